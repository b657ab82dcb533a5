/**
 * Copies a message broker's messages through a topic to files, and back to the broker, where duplicates are allowed.
 * The broker's own clients write and read the messages.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Channel, ChannelModel } from 'amqplib';
import type { Random } from '@barnabas/common';
import { Archive, compare } from './file-sink-output.js';
import type { MosquittoServer, RabbitServer } from './brokers.js';
import type { PoisonRecord } from './poison-records.js';
import type { Scenario } from './scenarios.js';

abstract class MessageBrokerScenario implements Scenario {
  abstract readonly name: string;
  abstract readonly poisonRecord: PoisonRecord;
  readonly #archive: Archive;
  readonly #written: string[] = [];
  readonly #returned = new Set<string>();

  constructor(folder: string) {
    this.#archive = new Archive(path.join(folder, 'messages'));
  }

  /** Whether the files must contain each message exactly once. */
  protected abstract readonly isExactlyOnce: boolean;
  abstract prepare(): Promise<void>;
  abstract close(): Promise<void>;
  protected abstract publish(text: string, random: Random): void;
  protected abstract ownConnectors(): ReturnType<Scenario['connectors']>;

  connectors(): ReturnType<Scenario['connectors']> {
    const files = {
      'connector.class': 'FileSink',
      topics: this.name,
      directory: this.#archive.folder,
      'flush.size': '500',
      'rotate.schedule.interval.ms': '2000',
    };
    return { ...this.ownConnectors(), [`${this.name}-files`]: files };
  }

  write(random: Random): Promise<void> {
    for (let remaining = random.below(20); remaining > 0; remaining--) {
      const text = JSON.stringify({ n: this.#written.length, text: 'é'.repeat(random.below(50)) });
      this.#written.push(text);
      this.publish(text, random);
    }
    return Promise.resolve();
  }

  protected received(text: string): void {
    this.#returned.add(text);
  }

  arrived(): Promise<string> {
    return Promise.resolve(`${this.#archive.files(this.name).length} ${this.#returned.size}`);
  }

  difference(): Promise<string | undefined> {
    const filed = this.#archive.values(this.name).map((value) => JSON.stringify(value));
    const difference = compare(this.#written, this.isExactlyOnce ? filed : [...new Set(filed)]);
    return Promise.resolve(difference ?? compare(this.#written, [...this.#returned]));
  }
}

const SOURCE = 'plant/+/state';

/** Metrics of devices, over MQTT. */
export class MqttScenario extends MessageBrokerScenario {
  readonly name = 'devices';
  // This character is illegal in an MQTT topic. The record has no value, so it appears in no file.
  readonly poisonRecord = { sink: 'devices-out', topic: 'devices', key: '"#"', value: null };
  protected readonly isExactlyOnce = false;
  readonly #programs: ChildProcess[] = [];

  constructor(
    folder: string,
    private readonly server: MosquittoServer,
  ) {
    super(folder);
  }

  async prepare(): Promise<void> {
    const locationArgs = ['-h', '127.0.0.1', '-p', String(this.server.port), '-q', '1'];
    // Messages sent before the first subscription would be lost, so this creates the connector's session and exits.
    const session = spawn('mosquitto_sub', [...locationArgs, '-c', '-i', 'barnabas-devices-in', '-t', SOURCE, '-E']);
    await once(session, 'exit');
    for (const device of ['a', 'b']) {
      this.#programs.push(spawn('mosquitto_pub', [...locationArgs, '-t', `plant/${device}/state`, '-l']));
    }
    const reader = spawn('mosquitto_sub', [...locationArgs, '-c', '-i', 'reader', '-t', 'copy/#']);
    createInterface({ input: reader.stdout }).on('line', (line) => this.received(line));
    this.#programs.push(reader);
  }

  protected ownConnectors(): ReturnType<Scenario['connectors']> {
    const url = `mqtt://127.0.0.1:${this.server.port}`;
    return {
      'devices-in': { 'connector.class': 'MqttSource', 'mqtt.url': url, 'mqtt.topics': SOURCE, topic: this.name },
      'devices-out': { 'connector.class': 'MqttSink', 'mqtt.url': url, topics: this.name, 'mqtt.topic': 'copy/${key}' },
    };
  }

  protected publish(text: string, random: Random): void {
    this.#programs[random.below(2)]?.stdin?.write(`${text}\n`);
  }

  async close(): Promise<void> {
    for (const program of this.#programs) {
      const exited = once(program, 'exit');
      program.kill();
      await exited;
    }
  }
}

/** Jobs in a queue of RabbitMQ, each with an id. */
export class RabbitMqScenario extends MessageBrokerScenario {
  readonly name = 'jobs';
  // Larger than an AMQP frame. The record has no value, so it appears in no file.
  readonly poisonRecord = {
    sink: 'jobs-out',
    topic: 'jobs',
    value: null,
    headers: [{ key: 'large', value: 'x'.repeat(200_000) }],
  };
  protected readonly isExactlyOnce = true;
  #connection: ChannelModel | undefined;
  #channel: Channel | undefined;
  #next = 0;

  constructor(
    folder: string,
    private readonly server: RabbitServer,
  ) {
    super(folder);
  }

  async prepare(): Promise<void> {
    const { connect } = await import('amqplib');
    this.#connection = await connect(this.server.url);
    const channel = await this.#connection.createChannel();
    for (const queue of ['jobs', 'copies']) await channel.assertQueue(queue);
    await channel.consume('copies', (message) => this.received(message?.content.toString() ?? ''), { noAck: true });
    this.#channel = channel;
  }

  protected ownConnectors(): ReturnType<Scenario['connectors']> {
    const url = this.server.url;
    return {
      'jobs-in': { 'connector.class': 'AmqpSource', 'amqp.url': url, 'amqp.queues': 'jobs' },
      'jobs-out': { 'connector.class': 'AmqpSink', 'amqp.url': url, topics: this.name, 'amqp.routing.key': 'copies' },
    };
  }

  protected publish(text: string): void {
    this.#channel?.sendToQueue('jobs', Buffer.from(text), { messageId: `job ${this.#next++}` });
  }

  async close(): Promise<void> {
    await this.#connection?.close();
  }
}
