/** SeaweedFS with its S3 gateway on loopback. Unlike moto, it verifies signatures. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { reservePorts } from '../../support/ports.js';

export interface Store {
  readonly url: string;
  stop(): Promise<void>;
}

export async function startSeaweed(accessKey: string, secretKey: string): Promise<Store> {
  const directory = fs.mkdtempSync(path.join(tmpdir(), 'barnabas-seaweed-'));
  const identities = [{ name: 'test', credentials: [{ accessKey, secretKey }], actions: ['Admin'] }];
  fs.writeFileSync(path.join(directory, 's3.json'), JSON.stringify({ identities }));
  const flags = ['s3', 'master', 'volume', 'filer'].flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`]);
  const ports = await reservePorts(flags.length);
  const child = spawn(
    'weed',
    [
      ...['server', '-dir=.', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false'],
      ...['-master.volumeSizeLimitMB=64', '-volume.max=32', '-s3', '-s3.config=s3.json', '-s3.port.iceberg=0'],
      ...flags.map((flag, index) => `${flag}=${ports[index]}`),
    ],
    { cwd: directory, stdio: 'ignore' },
  );
  const exited = once(child, 'exit');
  return {
    url: `http://127.0.0.1:${ports[0]}`,
    async stop() {
      child.kill('SIGKILL');
      await exited;
      fs.rmSync(directory, { recursive: true });
    },
  };
}
