// A shop: orders are paid and shipped by workers, and customers who do not pay are reminded. Each step is a queue.
import { RejectRecord } from '@barnabas/client';
import type { BarnabasClient, Queue, QueueRecord } from '@barnabas/client';

export interface Order {
  readonly id: string;
  readonly customer: string;
  readonly amount: number;
  readonly card: string;
}

/** Charges a card. Throws RejectRecord for a card that will never work, and any other error for what may pass. */
export type Bank = (order: Order) => Promise<void>;

export interface ShopOptions {
  readonly bank: Bank;
  readonly say: (text: string) => void;
  /** Until a customer who has not paid is reminded. */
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

  /** The order is safe when this resolves, whatever becomes of this program. */
  async order(order: Order): Promise<void> {
    const value = JSON.stringify(order);
    // One customer's payments are made in order; others do not wait for them.
    await this.#payments.send({ key: order.customer, value });
    await this.#reminders.send({ value, delayMs: this.options.reminderMs });
  }

  /** Starts the workers. Any number of programs may do so. */
  work(): void {
    const { bank, say } = this.options;
    this.#payments.process(
      async (record) => {
        const order = orderOf(record);
        try {
          await bank(order);
        } catch (error) {
          const next = error instanceof RejectRecord ? 'rejected' : 'will retry';
          say(`${order.id}: ${(error as Error).message}; ${next} (delivery ${record.deliveryCount})`);
          throw error;
        }
        this.#paid.add(order.id);
        say(`${order.id}: paid by ${order.customer}`);
        await this.#shipping.send({ key: order.customer, value: JSON.stringify(order) });
      },
      { concurrency: 5 },
    );
    this.#shipping.process((record) => say(`${orderOf(record).id}: shipped`));
    this.#reminders.process((record) => {
      const { id, customer } = orderOf(record);
      if (!this.#paid.has(id)) say(`${id}: sent a payment reminder to ${customer}`);
    });
  }
}

function orderOf(record: QueueRecord): Order {
  return JSON.parse(String(record.value)) as Order;
}
