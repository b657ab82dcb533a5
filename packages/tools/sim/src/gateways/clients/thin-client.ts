/** A program that uses generated stubs, and reaches a random gateway with each call, as it would through a balancer. */
import { BarnabasError, errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { ClientProcess } from '../../cluster/clients/client-process.js';
import type { GatewaysWorld } from '../world.js';

export const CALL = { timeoutMs: 3000 };

export class ThinClient {
  readonly process: ClientProcess;
  /** The error with which the program has ended. */
  error: string | undefined;
  #isRunning = false;

  constructor(
    readonly world: GatewaysWorld,
    readonly name: string,
  ) {
    this.process = new ClientProcess(world, name);
  }

  /** For `Workload.pending`. */
  get pending(): string | undefined {
    return this.#isRunning ? 'a request is in flight' : undefined;
  }

  gateway(): Channel {
    return this.process.connector.channel(`${this.world.rng.pick(this.world.gateways).name}:7600`);
  }

  sleep(maxMs: number): Promise<void> {
    return this.process.scope.delay(this.world.rng.between(1, maxMs), 'waits');
  }

  /** Runs `step` again and again until the faults are healed, or it fails with an error of the product. */
  repeat(pauseMs: number, step: (number: number) => Promise<void>): void {
    const { world } = this;
    const run = async (): Promise<void> => {
      for (let number = 0; !world.isWindingDown; await this.sleep(pauseMs)) {
        if (!world.isReady || world.isPaused) continue;
        world.openRequests += 1;
        await step(number++).finally(() => (world.openRequests -= 1));
      }
    };
    this.#isRunning = true;
    run()
      .catch((error: unknown) => this.failed(error))
      .finally(() => (this.#isRunning = false));
  }

  failed(error: unknown): void {
    if (error instanceof BarnabasError) this.error = `${error.errorName}: ${error.message}`;
    else this.world.fail(error);
  }

  /** Repeats a call after each retriable error. */
  async retry<T>(call: (gateway: Channel) => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call(this.gateway());
      } catch (error) {
        if (!(error instanceof BarnabasError && error.retriable)) throw error;
        this.world.trace.note(`  ${this.name} retries after ${error.errorName}: ${error.message}`);
        await this.sleep(200);
      }
    }
  }

  /** Like `retry`, but some responses are lost, and the call is then repeated later. */
  async retryWithLoss<T>(call: (gateway: Channel) => Promise<T>): Promise<T> {
    const { rng, counters } = this.world;
    for (;;) {
      const response = await this.retry(call);
      if (this.world.isWindingDown || rng.chance(0.7)) return response;
      counters.count('responses lost');
      await this.sleep(1000);
    }
  }
}

/** Throws the first error among the results. */
export function checkResults(results: readonly { readonly error?: v1.Error | undefined }[]): void {
  for (const { error } of results) if (error !== undefined) throw errorFromProto(error);
}
