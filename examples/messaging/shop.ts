// A shop with one queue per step: workers charge for orders, ship them, and remind customers who have not paid.
import { RejectRecord } from '@barnabas/client';
import type { BarnabasClient, Queue, QueueRecord } from '@barnabas/client';

export interface Order {
  readonly id: string;
  readonly customer: string;
  readonly amount: number;
  readonly card: string;
}

/** Charges a card. Throws RejectRecord for a permanent failure, and any other error for a retriable one. */
export type Bank = (order: Order) => Promise<void>;

export interface ShopOptions {
  readonly bank: Bank;
  readonly log: (text: string) => void;
  /** The delay before a customer who has not paid is reminded. */
  readonly reminderMs: number;
}

export const QUEUES = ['payments', 'shipping', 'reminders'] as const;

export class Shop {
  readonly #payments: Queue;
  readonly #shipping: Queue;
  readonly #reminders: Queue;
  readonly #paid = new Set<string>();

  constructor(
    client: BarnabasClient,
    private readonly options: ShopOptions,
  ) {
    this.#payments = client.queue('payments', { retryBackoffMs: 500, deliveryCountLimit: 4 });
    this.#shipping = client.queue('shipping');
    this.#reminders = client.queue('reminders');
  }

  /** Places an order. Once this resolves, the order survives a crash of this program. */
  async order(order: Order): Promise<void> {
    const value = JSON.stringify(order);
    // Payments with the same key (customer) are processed in order, without blocking other customers.
    await this.#payments.send({ key: order.customer, value });
    await this.#reminders.send({ value, delayMs: this.options.reminderMs });
  }

  /** Starts the workers. Any number of processes can run them at the same time. */
  work({ ships = true }: { readonly ships?: boolean } = {}): void {
    const { bank, log } = this.options;
    this.#payments.process(
      async (record) => {
        const order = parseOrder(record);
        try {
          await bank(order);
        } catch (error) {
          const next = error instanceof RejectRecord ? 'rejected' : 'will retry';
          log(`${order.id}: ${(error as Error).message}; ${next} (delivery ${record.deliveryCount})`);
          throw error;
        }
        this.#paid.add(order.id);
        log(`${order.id}: paid by ${order.customer}`);
        await this.#shipping.send({ key: order.customer, value: JSON.stringify(order) });
      },
      { concurrency: 5 },
    );
    if (ships) this.#shipping.process((record) => log(`${parseOrder(record).id}: shipped`));
    this.#reminders.process((record) => {
      const { id, customer } = parseOrder(record);
      if (!this.#paid.has(id)) log(`${id}: sent a payment reminder to ${customer}`);
    });
  }
}

function parseOrder(record: QueueRecord): Order {
  return JSON.parse(String(record.value)) as Order;
}
