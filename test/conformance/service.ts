/** Controls a driver's `service`: a consumer with its own client, whose handlers end when and how a scenario decides. */
import assert from 'node:assert/strict';
import { present } from '@barnabas/common';
import { waitFor } from './driver.js';
import type { Driver, Outcome, Run, ServiceCommand, Style } from './driver.js';
import type { Lane } from './library-run.js';

export interface Delivery {
  readonly id: number;
  readonly numbers: readonly number[];
}

export type ServiceOptions = Pick<ServiceCommand, 'topic' | 'style'> & Partial<ServiceCommand>;

export function stylesOf({ options: { library, lacksQueues } }: Lane): readonly Style[] {
  const common: Style[] = ['records', 'batches', 'run'];
  if (!lacksQueues) common.push('queue');
  if (library === 'typescript') return [...common, 'poll', 'stored-batches', 'run-partitions', 'run-batches'];
  return library === 'go' ? common : [...common, 'poll'];
}

/** Runs a step for several styles at once, and rejects with the failures of all. */
export async function inStyles(styles: readonly Style[], step: (style: Style) => Promise<void>): Promise<void> {
  const failures: string[] = [];
  await Promise.all(
    styles.map((style) => step(style).catch((error: Error) => failures.push(`${style}: ${error.message}`))),
  );
  if (failures.length > 0) throw new Error(failures.join('\n'));
}

export class Service {
  isClosing = false;
  readonly #finished = new Set<number>();
  #failureCount = 0;

  static async start({ driver }: Lane, options: ServiceOptions): Promise<Service> {
    const run = driver.start({ op: 'service', autoCommit: true, limit: 3, maxWaitMs: 20, ...options });
    await waitFor('the service to start', () => run.isDone || run.count('started') > 0);
    return new Service(driver, run);
  }

  private constructor(
    private readonly driver: Driver,
    readonly run: Run,
  ) {}

  /** The deliveries whose handlers are running. Throws if the service has failed. */
  get held(): readonly Delivery[] {
    assert(!this.run.isDone || this.isClosing, 'the service ended by itself');
    return this.run.events.flatMap(({ delivery: id, numbers = [] }) =>
      id === undefined || this.#finished.has(id) ? [] : [{ id, numbers }],
    );
  }

  /** Waits until a handler is running for this record. */
  async deliveryOf(n: number): Promise<Delivery> {
    const find = (): Delivery | undefined => this.held.find(({ numbers }) => numbers.includes(n));
    await waitFor(`record ${n}`, () => find() !== undefined);
    return present(find(), 'the delivery');
  }

  finish({ id }: Delivery, outcome: Outcome = 'return'): void {
    this.#finished.add(id);
    if (outcome === 'fail') this.#failureCount++;
    this.driver.start({ op: 'finish', target: this.run.id, delivery: id, outcome });
  }

  /** For loops: waits until every requested failure has ended its loop. */
  async failuresThrown(): Promise<void> {
    await waitFor('the failed loop to end', () => this.run.count('interrupted') >= this.#failureCount);
  }

  /** Commits from outside the handlers, as a timer would. */
  async commit(): Promise<void> {
    await this.driver.call({ op: 'commit', target: this.run.id });
  }

  beginClosing(): void {
    if (!this.isClosing) this.driver.start({ op: 'stop', target: this.run.id });
    this.isClosing = true;
  }

  async close(): Promise<void> {
    this.beginClosing();
    await waitFor('the service to close', () => this.run.isDone);
  }
}
