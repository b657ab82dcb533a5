/** Dedicated message brokers on loopback, from Debian's packages, with their data in temporary directories. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { reservePort } from '../../support/ports.js';
import { requireTools } from '../../support/tools.js';

const folderFor = (name: string): string => fs.mkdtempSync(path.join(os.tmpdir(), `barnabas-${name}-`));

async function untilListening(port: number, child: ChildProcess): Promise<void> {
  for (;;) {
    const isOpen = await new Promise<boolean>((resolve) => {
      const socket = net.connect(port, '127.0.0.1', () => resolve(true)).on('error', () => resolve(false));
      socket.on('connect', () => socket.destroy());
    });
    if (isOpen) return;
    if (child.exitCode !== null) throw new Error(`${child.spawnfile} ended with ${child.exitCode}`);
    await sleep(100);
  }
}

async function waitForExit(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGTERM');
  await exited;
}

export class MosquittoServer {
  private constructor(
    private readonly child: ChildProcess,
    private readonly folder: string,
    readonly port: number,
  ) {}

  static async start(): Promise<MosquittoServer> {
    requireTools('mosquitto');
    const [folder, port] = [folderFor('mosquitto'), await reservePort()];
    const file = path.join(folder, 'mosquitto.conf');
    const lines = [`listener ${port} 127.0.0.1`, 'allow_anonymous true', 'max_queued_messages 0', 'persistence false'];
    fs.writeFileSync(file, `${lines.join('\n')}\n`);
    const child = spawn('/usr/sbin/mosquitto', ['-c', file], { stdio: 'ignore' });
    await untilListening(port, child);
    return new MosquittoServer(child, folder, port);
  }

  async stop(): Promise<void> {
    await waitForExit(this.child);
    fs.rmSync(this.folder, { recursive: true });
  }
}

const RABBIT = '/usr/lib/rabbitmq/bin/rabbitmq-server';

export class RabbitServer {
  private constructor(
    private readonly children: readonly ChildProcess[],
    private readonly folder: string,
    readonly url: string,
  ) {}

  static async start(): Promise<RabbitServer> {
    requireTools('rabbitmq');
    const folder = folderFor('rabbitmq');
    const [port, names, nodes] = [await reservePort(), await reservePort(), await reservePort()];
    const env = {
      ...process.env,
      HOME: folder,
      ERL_EPMD_ADDRESS: '127.0.0.1',
      ERL_EPMD_PORT: String(names),
      RABBITMQ_NODENAME: 'barnabas@localhost',
      RABBITMQ_DIST_PORT: String(nodes),
      RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
      RABBITMQ_NODE_PORT: String(port),
      RABBITMQ_MNESIA_BASE: path.join(folder, 'data'),
      RABBITMQ_LOG_BASE: path.join(folder, 'log'),
      RABBITMQ_CONFIG_FILE: path.join(folder, 'none'),
      RABBITMQ_CONF_ENV_FILE: path.join(folder, 'none'),
      RABBITMQ_ENABLED_PLUGINS_FILE: path.join(folder, 'plugins'),
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    };
    // Erlang would start it by itself, listening everywhere, and leave it behind.
    const mapper = spawn('epmd', { env, stdio: 'ignore' });
    await untilListening(names, mapper);
    const broker = spawn(RABBIT, { env, stdio: 'ignore' });
    await untilListening(port, broker);
    return new RabbitServer([broker, mapper], folder, `amqp://127.0.0.1:${port}`);
  }

  async stop(): Promise<void> {
    for (const child of this.children) await waitForExit(child);
    fs.rmSync(this.folder, { recursive: true });
  }
}
