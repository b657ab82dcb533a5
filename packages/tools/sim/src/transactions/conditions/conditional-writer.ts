/**
 * A program that makes a decision from its view of a partition or key, and appends on the condition that nothing has
 * been written since. Other programs compete for the same keys. It occasionally reads a key's history.
 */
import type { Producer } from '@barnabas/client';
import { BarnabasError, conflictOf } from '@barnabas/protocol';
import { ClientProcess } from '../../cluster/clients/client-process.js';
import { tagOf } from '../../cluster/truth/record-tags.js';
import { tagIn } from '../../cluster/truth/replica-log.js';
import type { TransactionsWorld } from '../world.js';
import { CONDITIONAL_TOPIC } from '../world.js';
import type { Attempt, Attempts, HistoryEntry } from './append-checker.js';

const KEYS = ['a', 'b', 'c'];
/**
 * The session number of the first attempt. Each attempt has its own session, so that a delayed one may appear after
 * others.
 */
const FIRST_SESSION = 1000;

export class ConditionalWriter {
  readonly #process: ClientProcess;
  readonly #producer: Producer;
  /** The partition end offsets and last key offsets reported to this client. */
  readonly #knownOffsets = new Map<string, number>();
  #created = 0;
  #isDone = false;

  constructor(
    private readonly world: TransactionsWorld,
    private readonly attempts: Attempts,
    private readonly number: number,
  ) {
    this.#process = new ClientProcess(world, `decider-${number}`);
    this.#producer = this.#process.client.producer({
      requestTimeoutMs: 1500,
      deliveryTimeoutMs: 6000,
      maxBlockMs: 8000,
      allowAutoCreateTopics: false,
    });
    this.#work().catch((error: unknown) => world.fail(error));
  }

  /** Whether it has appended a record since all faults were healed. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** Reads the key's history and compares it with the known offsets. */
  async readHistory(partition: string, key: string, existing: ReadonlySet<number>): Promise<void> {
    const entries: HistoryEntry[] = [];
    const at = { partition: partitionIn(partition), timeoutMs: 8000 };
    for await (const { offset, value } of this.#process.client.history(CONDITIONAL_TOPIC, key, at))
      entries.push({ offset, tag: value === null ? '' : tagIn(value) });
    this.world.counters.count('histories read');
    this.world.runCheck(() => this.attempts.history(partition, key, entries, existing));
  }

  async #work(): Promise<void> {
    const { rng, counters, trace } = this.world;
    while (!this.#isDone) {
      await this.#process.scope.delay(rng.between(1, 300), 'decides');
      if (!this.world.isReady) continue;
      const wasHealed = this.world.isWindingDown;
      const partition = `${CONDITIONAL_TOPIC}-${rng.below(this.world.conditionalPartitions)}`;
      const key = rng.pick(KEYS);
      try {
        if (rng.chance(0.2)) await this.readHistory(partition, key, this.attempts.known(partition, key));
        else if ((await this.#append(partition, key)) && wasHealed) this.#isDone = true;
      } catch (error) {
        if (!(error instanceof BarnabasError)) throw error;
        trace.note(`  decider-${this.number} failed: ${error.errorName} ${error.message}`);
        counters.count(`conditional appends that failed with ${error.errorName}`);
      }
    }
  }

  /** Returns whether the record was appended. */
  async #append(partition: string, key: string): Promise<boolean> {
    const { rng, counters, truth, trace } = this.world;
    const session = FIRST_SESSION * (this.number + 1) + this.#created++;
    const tag = tagOf(session, true, partition, 0);
    const ofKey = `${partition}/${key}`;
    const isOnEnd = rng.chance(0.4);
    const attempt: Attempt = {
      tag,
      partition,
      key,
      ...(isOnEnd
        ? { expectedEndOffset: this.#knownOffsets.get(partition) ?? 0 }
        : { expectedLastOffset: this.#knownOffsets.get(ofKey) ?? -1 }),
    };
    this.attempts.begin(attempt);
    const record = { topic: CONDITIONAL_TOPIC, partition: partitionIn(partition), key, value: tag };
    try {
      const { offset } = await this.#producer.send(record, attempt);
      trace.note(`  decider-${this.number}: ${tag} at ${offset}`);
      counters.count('conditional appends');
      this.attempts.acknowledged(attempt, offset);
      if (offset >= 0) this.world.runCheck(() => truth.checkReported('acknowledged', partition, offset, tag));
      this.#knownOffsets.set(ofKey, offset);
      this.#knownOffsets.set(partition, offset + 1);
      return true;
    } catch (error) {
      const conflict = error instanceof BarnabasError ? conflictOf(error) : undefined;
      if (conflict === undefined) throw error;
      counters.count('conditional appends rejected');
      this.#knownOffsets.set(isOnEnd ? partition : ofKey, conflict.actualOffset);
      this.world.runCheck(() => this.attempts.rejected(attempt, conflict.actualOffset));
      return false;
    }
  }
}

const partitionIn = (name: string): number => Number(name.slice(name.lastIndexOf('-') + 1));
