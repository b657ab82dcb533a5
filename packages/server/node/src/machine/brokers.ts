/**
 * The broker role of a node with several brokers (barnabas.brokers.per.machine). Each broker runs in its own process,
 * so that it has its own core, heap and port.
 *
 * A broker that exits is restarted with increasing backoff. A broker that hangs is killed, because probes check only
 * the parent node. The role fails, and the node with it, when a broker cannot start and no other broker is serving.
 */
import { Backoff, deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import type { Address } from '@barnabas/common/config';
import type { MetricsPage } from '@barnabas/common/node';
import type { Environment, Role } from '@barnabas/rpc';
import { CliError } from '@barnabas/common/exit';
import type { BrokerProcess } from './broker-process.js';
import { mergePages } from './metrics.js';
import type { MachineBroker } from './plan.js';

const PAUSES = { minMs: 500, maxMs: 30_000 };
const LOOK_MS = 10_000;
/** The same tolerance that the Kubernetes liveness probe gives the node. */
const SILENT_MS = 60_000;

export interface MachineBrokersOptions {
  readonly brokers: readonly MachineBroker[];
  readonly startProcess: (broker: MachineBroker) => BrokerProcess;
  readonly environment: Pick<Environment, 'clock' | 'timers' | 'random' | 'logger'>;
}

/** A running broker, as the node reports it. */
export interface RunningBroker {
  readonly id: number;
  readonly pid: number | undefined;
  readonly address: Address;
}

interface Kept {
  readonly broker: MachineBroker;
  readonly backoff: Backoff;
  readonly firstServes: Deferred<void>;
  readonly firstReady: Deferred<void>;
  process?: BrokerProcess | undefined;
  /** The address of the current process, while it is serving. */
  address?: Address | undefined;
  isReady: boolean;
}

export class MachineBrokers implements Role {
  readonly name = 'broker';
  readonly services = [];
  readonly #kept: readonly Kept[];
  readonly #failed: Deferred<never> = deferred<never>();
  readonly #stopping: Deferred<void> = deferred<void>();
  #isStopping = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(private readonly options: MachineBrokersOptions) {
    this.#failed.promise.catch(() => {});
    this.#kept = options.brokers.map((broker) => ({
      broker,
      isReady: false,
      backoff: new Backoff(PAUSES, options.environment.random),
      firstServes: deferred<void>(),
      firstReady: deferred<void>(),
    }));
  }

  get failed(): Promise<never> {
    return this.#failed.promise;
  }

  /** Rejects with the error of a broker that cannot start. */
  async start(): Promise<void> {
    this.#running = Promise.all(this.#kept.map((kept) => this.#keep(kept)));
    await Promise.all(this.#kept.map(({ firstServes }) => firstServes.promise));
  }

  async ready(): Promise<void> {
    await Promise.all(this.#kept.map(({ firstReady }) => firstReady.promise));
  }

  async stop(graceMs: number): Promise<void> {
    this.#isStopping = true;
    this.#stopping.resolve();
    await Promise.all(this.#kept.map(async ({ process }) => process?.stop(graceMs)));
    await this.#running;
  }

  /** The brokers that are currently serving. */
  get running(): readonly RunningBroker[] {
    return this.#kept.flatMap(({ broker: { id }, process, address }) =>
      address === undefined ? [] : [{ id, pid: process?.pid, address }],
    );
  }

  /** Why the machine is not ready; undefined while all its brokers are. */
  get notReady(): string | undefined {
    const missing = this.#kept.filter(({ isReady }) => !isReady).map(({ broker }) => broker.id);
    if (missing.length === 0) return undefined;
    return `${missing.length === 1 ? 'broker' : 'brokers'} ${missing.join(', ')} not ready`;
  }

  /** Merges the node's own metrics with those of its brokers. */
  pageWith(own: MetricsPage): MetricsPage {
    return {
      contentType: own.contentType,
      expose: async () => {
        const pages = await Promise.all([own.expose(), ...this.#kept.map(({ process }) => process?.metrics())]);
        return mergePages(pages.filter((page) => page !== undefined));
      },
    };
  }

  async #keep(kept: Kept): Promise<void> {
    const { clock, logger } = this.options.environment;
    const { id } = kept.broker;
    let hasServed = false;
    while (!this.#isStopping) {
      const served = await this.#runOnce(kept);
      if (this.#isStopping) return;
      const { reason, code } = served.end;
      if (!hasServed && !served.hasServed) {
        kept.firstServes.reject(new CliError(`Broker ${id} cannot start: ${reason}`, undefined, code));
        return;
      }
      hasServed = true;
      if (!served.hasServed && this.running.length === 0) {
        this.#failed.reject(
          new CliError(`No broker is running on this machine, and broker ${id} cannot start: ${reason}`),
        );
        return;
      }
      const pauseMs = kept.backoff.afterEnd(clock.monotonic());
      const action = `it will be restarted in ${(pauseMs / 1_000).toFixed(1)} s; if this recurs, check its earlier log lines`;
      logger.warn('Broker process exited', { action, nodeId: id, reason });
      await this.#pause(pauseMs);
    }
  }

  /** Runs the broker until its process exits. */
  async #runOnce(kept: Kept) {
    const process = this.options.startProcess(kept.broker);
    kept.process = process;
    let hasServed = false;
    void process.serves.then((address) => {
      if (kept.process !== process) return;
      hasServed = true;
      kept.address = address;
      kept.firstServes.resolve();
    });
    void process.ready.then(() => {
      if (kept.process !== process) return;
      kept.isReady = true;
      kept.firstReady.resolve();
    });
    this.#watch(kept, process, this.options.environment.clock.monotonic());
    const end = await process.ended;
    kept.process = kept.address = undefined;
    kept.isReady = false;
    return { end, hasServed };
  }

  /** Kills a process that stays unresponsive, since it would keep its partitions without serving them. */
  #watch(kept: Kept, process: BrokerProcess, answeredMs: number): void {
    const { clock, timers, logger } = this.options.environment;
    const look = async (): Promise<void> => {
      if (kept.process !== process || this.#isStopping) return;
      const lastMs = (await process.answers()) ? clock.monotonic() : answeredMs;
      if (clock.monotonic() - lastMs < SILENT_MS) {
        this.#watch(kept, process, lastMs);
        return;
      }
      const action = 'it will be restarted; check its earlier log lines to see what blocked its event loop';
      logger.warn('Killing unresponsive broker process', { action, nodeId: kept.broker.id });
      process.kill();
    };
    const timer = timers.after(LOOK_MS, () => void look());
    void process.ended.then(() => timer.cancel());
  }

  /** Waits for `ms`, or until shutdown begins. */
  async #pause(ms: number): Promise<void> {
    const over = deferred<void>();
    const timer = this.options.environment.timers.after(ms, () => over.resolve());
    await Promise.race([over.promise, this.#stopping.promise]);
    timer.cancel();
  }
}
