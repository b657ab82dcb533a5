/** A program that calls the registered service, one call at a time, through any gateway. */
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { Call } from './ledger.js';
import { ORDERS } from './service.js';
import type { CallsWorld } from './world.js';

const KEYS = 8;
const PAUSE_MS = 500;
const MAX_ATTEMPTS = 4;
const TIMEOUTS_MS = [100, 500, 2000, 4000, 4000];

export class Caller {
  isDone = false;
  /** Multiplies the time between two calls. */
  pace = 1;
  readonly #process: ClientProcess;

  constructor(
    private readonly world: CallsWorld,
    readonly name: string,
  ) {
    this.#process = new ClientProcess(world, name);
    this.#run().catch((error: unknown) => world.fail(error));
  }

  async #run(): Promise<void> {
    const { world } = this;
    const { rng } = world;
    for (let number = 0; !world.isWindingDown; await this.#sleep(PAUSE_MS * this.pace)) {
      if (!world.isReady) continue;
      const id = `${this.name}/${number++}`;
      const call: Call = {
        id,
        key: `key ${rng.below(KEYS)}`,
        idempotencyKey: rng.chance(0.5) ? id : undefined,
        hasDeadline: rng.chance(0.8),
        method: rng.pick(['place', 'place', 'place', 'quote', 'quote', 'quote', 'book'] as const),
        kind: rng.chance(0.85) ? 'valid' : rng.pick(['invalid', 'invalid', 'invalid', 'failing', 'crashing'] as const),
      };
      world.ledger.began(call);
      for (let attempt = 1; ; attempt++) {
        // Some responses are lost in flight to the application.
        const isOver = (await this.#attempt(call)) && rng.chance(0.6);
        if (isOver || call.idempotencyKey === undefined || attempt === MAX_ATTEMPTS) break;
        world.counters.count('calls retried');
        await this.#sleep(200);
      }
    }
    this.isDone = true;
  }

  /** Resolves with whether the call got OK or a final status. */
  async #attempt(call: Call): Promise<boolean> {
    const { rng, ledger, counters, scheduler, trace } = this.world;
    const { id, key, idempotencyKey, hasDeadline, method } = call;
    const stub = this.world.anyGateway(this.#process).client(ORDERS);
    const [timeoutMs, beganMs] = [rng.pick(TIMEOUTS_MS), scheduler.clock().now()];
    const cancellation = new AbortController();
    if (rng.chance(0.1)) this.#process.scope.after(rng.between(1, 100), () => cancellation.abort(), 'cancels');
    const options = { timeoutMs, signal: cancellation.signal };
    try {
      const response = await stub[method]({ id, key, idempotencyKey, hasDeadline }, options);
      const { status, text, isFromGateway } = response;
      trace.note(`  ${id} gets ${status}: ${text}`);
      counters.count(`${method === 'place' ? 'one-way calls' : 'requests'} that got ${status}`);
      if (isFromGateway || (status !== 'OK' && status !== 'NOT_FOUND')) return false;
      ledger.responded(id, response);
      return true;
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      trace.note(`  ${id} fails with ${error.errorName}`);
      if (cancellation.signal.aborted) counters.count('calls cancelled');
      else if (error.errorName === 'REQUEST_TIMED_OUT') {
        counters.count('calls that timed out');
        ledger.timedOut(id, beganMs);
      }
      return false;
    }
  }

  #sleep(maxMs: number): Promise<void> {
    return this.#process.scope.delay(this.world.rng.between(1, maxMs), 'waits');
  }
}
