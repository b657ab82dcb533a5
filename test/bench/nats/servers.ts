/** Starts the servers that the comparison with NATS measures. Only the sync interval of NATS differs from the defaults. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { repository } from '../../support/node-process.js';
import { reserveRange } from '../../support/ports.js';
import { processTree, signalAll } from '../../support/process-tree.js';

const PARTITIONS = 12;
/** More than `barnabas up` needs. */
const PORTS = 400;
/** A reservation lasts as long as the process, so every round uses the same one. */
let basePort: Promise<number> | undefined;

export interface Servers {
  readonly protocol: 'barnabas' | 'nats';
  readonly address: string;
  readonly pids: readonly number[];
  createTopic?(name: string): Promise<void>;
  stop(): Promise<void>;
}

/** Runs the commands, and resolves when each has printed its ready line. */
async function launch(
  commands: readonly (readonly string[])[],
  ready: RegExp,
): Promise<Pick<Servers, 'pids' | 'stop'>> {
  const children = commands.map(([program = '', ...rest]) => spawn(program, rest));
  const closed = Promise.all(children.map((child) => once(child, 'close')));
  const pids = (): number[] => children.flatMap(({ pid }) => (pid === undefined ? [] : processTree(pid)));
  const stop = async (): Promise<void> => {
    signalAll(pids(), 'SIGKILL');
    await closed;
  };
  await Promise.all(children.map((child) => printed(child, ready))).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return { pids: pids(), stop };
}

function printed(child: ChildProcess, line: RegExp): Promise<void> {
  return new Promise((resolve, reject) => {
    let output = '';
    const onData = (data: Buffer): void => {
      output = output.slice(-2000) + data.toString();
      if (line.test(output)) resolve();
    };
    child.stdout?.on('data', onData);
    child.stderr?.on('data', onData);
    child.once('close', () => reject(new Error(`${child.spawnfile} exited: ${output}`)));
  });
}

/** One process, or a gateway, a controller and a broker for each replica. */
export async function startBarnabas(directory: string, replicas: number): Promise<Servers> {
  const port = await (basePort ??= reserveRange(PORTS));
  const flags =
    replicas === 1
      ? `start --json --port ${port} --http-port 0 --broker-port ${port + 1} --controller-port ${port + 2}`
      : `up --brokers ${replicas} --controllers 1 --gateways 1 --base-port ${port}`;
  const command = [
    process.execPath,
    path.join(repository, 'bin/barnabas'),
    ...flags.split(' '),
    '--data-dir',
    directory,
  ];
  const address = `127.0.0.1:${port}`;
  const createTopic = async (name: string): Promise<void> => {
    const client = new BarnabasClient({ bootstrap: address });
    await client
      .admin()
      .createTopics([{ name, partitions: PARTITIONS, replicationFactor: replicas }])
      .finally(() => client.close());
  };
  return { protocol: 'barnabas', address, createTopic, ...(await launch([command], /"ready":true/)) };
}

export async function startNats(
  program: string,
  directory: string,
  replicas: number,
  isSynced: boolean,
): Promise<Servers> {
  const port = await reserveRange(2 * replicas);
  const peers = Array.from({ length: replicas }, (_, id) => `127.0.0.1:${port + replicas + id}`);
  const commands = peers.map((peer, id) => {
    const file = path.join(directory, `${id}.json`);
    const config = {
      server_name: `n${id}`,
      listen: `127.0.0.1:${port + id}`,
      jetstream: { store_dir: path.join(directory, String(id)), sync_interval: isSynced ? 'always' : undefined },
      cluster:
        replicas === 1 ? undefined : { name: 'c', listen: peer, routes: peers.map((other) => `nats://${other}`) },
    };
    fs.writeFileSync(file, JSON.stringify(config, null, 2));
    return [program, '-c', file];
  });
  const ready = replicas === 1 ? /Server is ready/ : /new (JetStream cluster )?metadata leader/;
  return { protocol: 'nats', address: `127.0.0.1:${port}`, ...(await launch(commands, ready)) };
}

/** Plain grpc-js servers of the same shape as Barnabas's. */
export async function startChain(directory: string, replicas: number): Promise<Servers> {
  const port = await reserveRange(replicas + 1);
  const commands = Array.from({ length: replicas === 1 ? 1 : replicas + 1 }, (_, id) => [
    process.execPath,
    path.join(__dirname, 'bare-chain.js'),
    directory,
    ...[port, replicas, id].map(String),
  ]);
  return { protocol: 'barnabas', address: `127.0.0.1:${port}`, ...(await launch(commands, /ready/)) };
}
