/** Wraps the programs of Kafka's system tests, which print one line of JSON per event. */
import fs from 'node:fs';
import path from 'node:path';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';
import type { ConsumerEvent, Placed } from './kills-checker.js';

/** The value of the last record of a partition. */
export const END = 'end';

interface Line {
  readonly name?: string;
  readonly partition: number;
  readonly offset: number;
  readonly value: string;
  readonly success?: boolean;
  readonly offsets?: readonly { readonly partition: number; readonly offset: number }[];
  readonly totalProcessed?: number;
}

abstract class Verifiable {
  /** Unexpected errors that the program reported. */
  readonly problems: string[] = [];
  readonly ended: Promise<number | null>;
  readonly #program: JavaProgram;

  constructor(main: string, words: string, file: string, config: readonly string[] = []) {
    if (config.length > 0) fs.writeFileSync(`${file}.properties`, config.join('\n'));
    const args = [...words.split(' '), ...(config.length > 0 ? ['--command-config', `${file}.properties`] : [])];
    this.#program = new JavaProgram(`org.apache.kafka.tools.${main}`, args, `${file}.log`);
    this.ended = this.#program.ended;
  }

  /** Parses new output, and returns the number of records processed so far. */
  progress(): number {
    for (const line of this.#program.lines.splice(0)) this.take(JSON.parse(line) as Line);
    return this.count();
  }

  async end(): Promise<void> {
    await this.#program.end('SIGTERM');
    await this.ended;
    this.progress();
  }

  protected abstract take(line: Line): void;
  protected abstract count(): number;
}

export class VerifiableProducer extends Verifiable {
  readonly acknowledged: Placed[] = [];

  constructor({ kafka, directory }: Cluster, topic: string, recordsPerSecond: number) {
    const words = `--bootstrap-server ${kafka} --topic ${topic} --throughput ${recordsPerSecond} --repeating-keys 100`;
    // The program turns retries off; these are the defaults of the client.
    const config = ['enable.idempotence=true', `retries=${2 ** 31 - 1}`];
    super('VerifiableProducer', words, path.join(directory, 'producer'), config);
  }

  protected take(line: Line): void {
    const { name, partition, offset, value } = line;
    if (name === 'producer_send_success') this.acknowledged.push({ partition, offset, value: Number(value) });
    if (name === 'producer_send_error') this.problems.push(`the producer gave up a record: ${JSON.stringify(line)}`);
  }

  protected count(): number {
    return this.acknowledged.length;
  }
}

export class VerifiableConsumer extends Verifiable {
  readonly events: ConsumerEvent[] = [];
  readonly records: Placed[] = [];
  /** The partitions in which it has reached END. */
  readonly finished = new Set<number>();

  constructor({ kafka, directory }: Cluster, topic: string, group: string, protocol: 'classic' | 'consumer') {
    const words = `--bootstrap-server ${kafka} --topic ${topic} --group-id ${group} --group-protocol ${protocol} --verbose`;
    super('VerifiableConsumer', words, path.join(directory, group), ['isolation.level=read_committed']);
  }

  protected take({ name, partition, offset, value, success, offsets = [] }: Line): void {
    if (name === 'offsets_committed' && success === true) {
      this.events.push(...offsets.map((one) => ({ type: 'commit' as const, ...one })));
    } else if (name === 'record_data' && value === END) {
      this.finished.add(partition);
    } else if (name === 'record_data') {
      const record = { type: 'read' as const, partition, offset, value: Number(value) };
      this.records.push(record);
      this.events.push(record);
    }
  }

  protected count(): number {
    return this.records.length;
  }
}

/** Aborts a third of its transactions. Ends when it has copied as many records as there were at its start. */
export class TransactionalCopier extends Verifiable {
  #copied = 0;

  constructor({ kafka, directory }: Cluster, from: string, to: string, recordsPerTransaction: number) {
    const words = [
      `--broker-list ${kafka} --input-topic ${from} --input-partition 0 --output-topic ${to}`,
      `--transactional-id copier --transaction-size ${recordsPerTransaction} --enable-random-aborts`,
      '--consumer-group copiers --group-mode --use-group-metadata',
    ];
    super('TransactionalMessageCopier', words.join(' '), path.join(directory, 'copier'));
  }

  protected take({ totalProcessed = this.#copied }: Line): void {
    this.#copied = totalProcessed;
  }

  protected count(): number {
    return this.#copied;
  }
}
