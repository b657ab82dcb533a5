/**
 * LogService/InitProducerId. Producer ids come from blocks that the controller allocates exclusively to this broker
 * (KIP-730), so most calls do not contact the controller.
 *
 * Errors: NETWORK_EXCEPTION, REQUEST_TIMED_OUT or NOT_CONTROLLER from the call to the controller, and
 * BROKER_NOT_AVAILABLE while the broker is re-registering.
 */
import type { v1 } from '@barnabas/protocol';

/** The `left` remaining ids, starting at `next`. */
interface Block {
  next: number;
  left: number;
}

export interface ProducerIdBlock {
  readonly firstProducerId: number;
  readonly count: number;
}

export class ProducerIds {
  #block: Block = { next: 0, left: 0 };
  #asking: Promise<void> | undefined;

  constructor(private readonly allocate: () => Promise<ProducerIdBlock>) {}

  /** Returns a producer id that is unique in the cluster. */
  async next(): Promise<number> {
    // There may be more waiting callers than a block has ids.
    while (this.#block.left === 0) {
      this.#asking ??= this.#refill().finally(() => (this.#asking = undefined));
      await this.#asking;
    }
    this.#block.left -= 1;
    return this.#block.next++;
  }

  async #refill(): Promise<void> {
    const { firstProducerId, count } = await this.allocate();
    this.#block = { next: firstProducerId, left: count };
  }
}

export async function initProducerId(ids: ProducerIds): Promise<v1.InitProducerIdResponse> {
  return { producerId: await ids.next(), producerEpoch: 0 };
}
