/** Builds and runs examples/spring-boot, the application that docs/kafka-clients.md shows. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { repository } from '../../support/node-process.js';
import { waitFor } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';

const EXAMPLE = path.join(repository, 'examples/spring-boot');
const LAUNCHER = 'org.springframework.boot.loader.launch.JarLauncher';

export async function runSpringBoot(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const page = fs.readFileSync(path.join(repository, 'docs/kafka-clients.md'), 'utf8');
  const shown = /```java\n(.*?)```/s.exec(page)?.[1];
  const source = fs.readFileSync(path.join(EXAMPLE, 'src/main/java/shop/Shop.java'), 'utf8');
  if (shown === undefined || !source.endsWith(shown)) return ['docs/kafka-clients.md does not show Shop.java'];

  await promisify(execFile)('mvn', ['-q', '-B', 'package'], { cwd: EXAMPLE });
  const args = [`--spring.kafka.bootstrap-servers=${cluster.kafka}`];
  const log = path.join(cluster.directory, 'spring-boot.log');
  const program = new JavaProgram(LAUNCHER, args, log, path.join(EXAMPLE, 'target/shop.jar'));
  try {
    await waitFor('Spring Boot to receive its record', () => program.lines.includes('shipping lamp'));
    await cluster.client.producer().send({ topic: 'purchases', key: 'bob', value: 'desk' });
    await waitFor('Spring Boot to receive a record from gRPC', () => program.lines.includes('shipping desk'));
  } finally {
    await program.end('SIGTERM');
  }
  const [lag] = await cluster.client.admin().groupLag(['shipping']);
  const committed = lag?.partitions.reduce((sum, { committedOffset }) => sum + (committedOffset ?? 0), 0);
  step(`Spring Boot has committed ${committed} records`);
  return committed === 2 ? [] : [`Spring Boot committed ${committed} of 2 records`];
}
