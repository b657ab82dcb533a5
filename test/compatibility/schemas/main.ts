/**
 * `npm run suite -- schemas`: Confluent's Python serializers against a gateway's schema registry and Kafka listener,
 * exchanging records with the TypeScript client in both directions. Needs Python 3 with venv, and installs its packages
 * once. Exits with status 1 on failure.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { SchemaSerde } from '@barnabas/schemas';
import { reservePort } from '../../support/ports.js';
import { repository, Server } from '../../support/server.js';
import { endWith } from '../../support/suite-helpers.js';

const PACKAGES = 'confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.2';
const KINDS = ['avro', 'json', 'protobuf'] as const;
const ORDERS = [1, 2, 3].map((id) => ({ id, name: 'ann' }));

/** The interpreter of an environment that has the packages. */
function python(): string {
  const environment = path.join(repository, '.cache', 'schemas-python');
  const program = path.join(environment, 'bin', 'python');
  const stamp = path.join(environment, PACKAGES.replaceAll(/\W+/g, '-'));
  if (!fs.existsSync(stamp)) {
    execFileSync('python3', ['-m', 'venv', '--clear', environment], { stdio: 'inherit' });
    execFileSync(program, ['-m', 'pip', 'install', '--quiet', PACKAGES], { stdio: 'inherit' });
    fs.writeFileSync(stamp, '');
  }
  return program;
}

/** A gateway does not print its Kafka port, so the port is chosen here. */
async function main(): Promise<number> {
  const program = python();
  const dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-schemas-'));
  const kafka = `127.0.0.1:${await reservePort()}`;
  const server = await Server.start({ dataDir, set: { 'kafka.listener': kafka } });
  const client = new BarnabasClient({ bootstrap: server.bootstrap });
  const peer = (does: 'read' | 'write', prefix: string): string => {
    const script = path.join(repository, 'test/compatibility/schemas/peer.py');
    const url = `http://${server.ready.http ?? ''}`;
    return execFileSync(program, [script, does, kafka, url, prefix], { encoding: 'utf8' });
  };
  const problems: string[] = [];
  const compare = (what: string, found: readonly unknown[]) => {
    const isEqual = JSON.stringify(found) === JSON.stringify(ORDERS);
    console.log(`${isEqual ? 'good' : 'BAD '} ${what}`);
    if (!isEqual) problems.push(`${what}: ${JSON.stringify(found)}`);
  };
  try {
    peer('write', 'python');
    const serde = new SchemaSerde(client);
    for (const kind of KINDS) {
      const consumer = client.consumer();
      await consumer.assign([{ topic: `python-${kind}`, partition: 0, position: 'earliest' }]);
      const results: unknown[] = [];
      for await (const { value } of consumer) if (results.push(await serde.decode(value)) === ORDERS.length) break;
      await consumer.close();
      compare(`${kind}: from Python to TypeScript`, results);
    }
    const producer = client.producer();
    for (const kind of KINDS) {
      const options = kind === 'protobuf' ? { message: 'Order' } : {};
      const writer = await serde.writer(`python-${kind}-value`, options);
      for (const order of ORDERS) await producer.send({ topic: `node-${kind}`, value: writer.encode(order) });
    }
    const read = peer('read', 'node')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { readonly topic: string; readonly value: unknown });
    for (const kind of KINDS) {
      const own = read.filter(({ topic }) => topic === `node-${kind}`).map(({ value }) => value);
      compare(`${kind}: from TypeScript to Python`, own);
    }
  } finally {
    await client.close(1_000);
    await server.stop();
    fs.rmSync(dataDir, { recursive: true, force: true });
  }
  for (const problem of problems) console.error(problem);
  return problems.length === 0 ? 0 : 1;
}

endWith(main);
