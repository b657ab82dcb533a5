/**
 * The RabbitMQ subject of the queue benchmark: a dedicated server on 127.0.0.1 with a quorum queue. Its directory,
 * ports and Erlang port mapper are cleaned up when it stops.
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'amqplib';
import type { ChannelModel } from 'amqplib';
import { reservePorts } from '../../support/ports.js';
import { ServerProcess } from '../kafka/processes.js';
import { PREFETCH } from './system-under-test.js';
import type { QueueUse, Subject } from './system-under-test.js';

/** The script of Debian's package that runs in the foreground, as the user who starts it. */
const SERVER = '/usr/lib/rabbitmq/bin/rabbitmq-server';
const START_MS = 120_000;

/** Returns undefined if RabbitMQ can be measured on this machine. */
export function rabbitUnavailableReason(): string | undefined {
  if (!fs.existsSync(SERVER)) return 'RabbitMQ is not installed: apt-get install rabbitmq-server';
  return spawnSync('epmd', ['-h']).error === undefined ? undefined : 'epmd, a part of Erlang, is not in the path';
}

export class RabbitMq implements Subject {
  readonly name = 'RabbitMQ';

  private constructor(
    private readonly processes: readonly ServerProcess[],
    private readonly port: number,
  ) {}

  static async start(directory: string): Promise<RabbitMq> {
    const homeDirectory = path.join(directory, 'rabbitmq');
    fs.mkdirSync(homeDirectory, { recursive: true });
    const [port = 0, distribution = 0, mapper = 0] = await reservePorts(3);
    const file = (name: string): string => path.join(homeDirectory, name);
    fs.writeFileSync(file('rabbitmq.conf'), `listeners.tcp.1 = 127.0.0.1:${port}\nlog.file.level = warning\n`);
    fs.writeFileSync(file('plugins'), '[].\n');
    const environment = {
      HOME: homeDirectory,
      ERL_EPMD_ADDRESS: '127.0.0.1',
      ERL_EPMD_PORT: String(mapper),
      RABBITMQ_NODENAME: `bench-${process.pid}@localhost`,
      RABBITMQ_DIST_PORT: String(distribution),
      RABBITMQ_MNESIA_BASE: file('data'),
      RABBITMQ_LOG_BASE: file('logs'),
      RABBITMQ_PID_FILE: file('pid'),
      RABBITMQ_CONFIG_FILE: file('rabbitmq.conf'),
      RABBITMQ_ENABLED_PLUGINS_FILE: file('plugins'),
      RABBITMQ_CONF_ENV_FILE: file('no-more-settings'),
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    };
    const log = file('output');
    // Otherwise the server would start its own port mapper, which outlives it.
    const epmd = new ServerProcess('epmd', [], { log, environment });
    const server = new ServerProcess(SERVER, [], { log, environment });
    const rabbit = new RabbitMq([server, epmd], port);
    try {
      await rabbit.#ready(log);
    } catch (error) {
      await rabbit.stop();
      throw error;
    }
    return rabbit;
  }

  async use(queue: string): Promise<QueueUse> {
    const connections = [await this.#connect()] as [ChannelModel, ...ChannelModel[]];
    const sender = await connections[0].createConfirmChannel();
    await sender.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
    let isClosing = false;
    return {
      send: (body) =>
        new Promise<void>((resolve, reject) => {
          sender.sendToQueue(queue, body, { persistent: true }, (error: Error | null) =>
            error ? reject(error) : resolve(),
          );
        }),
      consume: async (onMessage) => {
        const connection = await this.#connect();
        connections.push(connection);
        const channel = await connection.createChannel();
        await channel.prefetch(PREFETCH);
        await channel.consume(queue, (message) => {
          if (message === null || isClosing) return;
          onMessage(message.content);
          channel.ack(message);
        });
      },
      close: async () => {
        isClosing = true;
        await sender.deleteQueue(queue);
        await Promise.all(connections.map((connection) => connection.close()));
      },
    };
  }

  #connect(): Promise<ChannelModel> {
    return connect({ hostname: '127.0.0.1', port: this.port, heartbeat: 0 }, { noDelay: true });
  }

  async stop(): Promise<void> {
    for (const process of this.processes) await process.stop();
  }

  async #ready(log: string): Promise<void> {
    const deadlineMs = performance.now() + START_MS;
    for (;;) {
      try {
        await (await this.#connect()).close();
        return;
      } catch (error) {
        const hasEnded = this.processes.some((process) => process.hasEnded);
        if (hasEnded || performance.now() > deadlineMs) {
          throw new Error(`RabbitMQ does not serve: see ${log}`, { cause: error });
        }
        await sleep(200);
      }
    }
  }
}
