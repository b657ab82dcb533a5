/** Every kind of client, as one operation that needs all brokers. The library's options are the defaults. */
import type { BarnabasClient, Consumer, Producer } from '@barnabas/client';
import { internalLoop } from '@barnabas/client/internals';
import { deferred } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { ORDERS } from '../calls/service.js';
import { checkResults } from '../gateways/clients/thin-client.js';
import { PARTITIONS, TOPICS } from './plan.js';

interface ClientParts {
  readonly client: BarnabasClient;
  /** The channel to the first bootstrap address, for generated stubs. */
  readonly gateway: Channel;
  /** The id of a group or a transactional producer. The seed varies it, and so the coordinator. */
  readonly id: string;
  fail(error: unknown): void;
}

/** Gets a value that no other attempt has. */
export type Operation = (value: string) => Promise<unknown>;

export interface ClientKind {
  readonly name: string;
  /** Whether it uses generated stubs, and so needs a gateway. */
  readonly isStub?: boolean;
  /** Whether it makes no request during the fault, so that its connections are idle. */
  readonly isIdle?: boolean;
  start(parts: ClientParts): Operation;
}

const writeEverywhere = (producer: Pick<Producer, 'send'>, topic: string, value: string): Promise<unknown> =>
  Promise.all(PARTITIONS.map((partition) => producer.send({ topic, partition, value })));

/** Writes a record to each partition, and waits until a reader has reported all of them. */
class RoundTrip {
  readonly #producer: Producer;
  readonly #awaited = new Map<string, () => void>();

  constructor(
    client: BarnabasClient,
    private readonly topic: string,
  ) {
    this.#producer = client.producer();
  }

  readonly run: Operation = (value) => {
    const arrivals = PARTITIONS.map((partition) => {
      const arrival = deferred<void>();
      this.#awaited.set(`${partition}/${value}`, () => arrival.resolve());
      return arrival.promise;
    });
    return Promise.all([writeEverywhere(this.#producer, this.topic, value), ...arrivals]);
  };

  received({ partition, value }: { readonly partition: number; readonly value: unknown }): void {
    this.#awaited.get(`${partition}/${String(value)}`)?.();
  }

  async read(consumer: Consumer): Promise<void> {
    for await (const record of internalLoop(consumer)) this.received(record);
  }
}

function startProducer({ client }: ClientParts): Operation {
  const producer = client.producer();
  return (value) => writeEverywhere(producer, TOPICS.written, value);
}

export const CLIENT_KINDS: readonly ClientKind[] = [
  { name: 'producer', start: startProducer },
  { name: 'idle-producer', isIdle: true, start: startProducer },
  {
    name: 'consumer',
    start({ client, fail }) {
      const trip = new RoundTrip(client, TOPICS.read);
      const consumer = client.consumer({ autoOffsetReset: 'earliest' });
      const assigned = consumer.assign(PARTITIONS.map((partition) => ({ topic: TOPICS.read, partition })));
      assigned.then(() => trip.read(consumer)).catch(fail);
      return trip.run;
    },
  },
  {
    name: 'group-consumer',
    start({ client, id, fail }) {
      const trip = new RoundTrip(client, TOPICS.grouped);
      const consumer = client.consumer({ groupId: id, autoOffsetReset: 'earliest', enableAutoCommit: false });
      consumer.subscribe([TOPICS.grouped]);
      trip.read(consumer).catch(fail);
      return (value) => trip.run(value).then(() => consumer.commit());
    },
  },
  {
    name: 'queue-worker',
    start({ client, id, fail }) {
      const trip = new RoundTrip(client, TOPICS.queued);
      const queue = client.queue(TOPICS.queued, { groupId: id });
      queue.process((record) => trip.received(record)).done.catch(fail);
      return trip.run;
    },
  },
  {
    name: 'transactional-producer',
    start({ client, id }) {
      const producer = client.producer({ transactionalId: id });
      return (value) => producer.transaction((open) => writeEverywhere(open, TOPICS.written, value));
    },
  },
  {
    name: 'admin-writer',
    start({ client }) {
      const resource = { type: 'topic', name: TOPICS.written } as const;
      let bytes = 500_000;
      return () =>
        client
          .admin()
          .incrementalAlterConfigs([{ resource, ops: [{ key: 'max.message.bytes', value: `${bytes++}` }] }]);
    },
  },
  {
    name: 'admin-reader',
    start:
      ({ client }) =>
      () =>
        client.admin().listGroups(),
  },
  {
    name: 'stub-producer',
    isStub: true,
    start:
      ({ gateway }) =>
      async (value) => {
        const payload = { $case: 'records' as const, records: { records: [{ value: Buffer.from(value) }] } };
        const entries = PARTITIONS.map((partition) => ({ topic: TOPICS.written, partition, payload }));
        const request = v1.ProduceRequest.create({ requestId: value, entries });
        checkResults((await gateway.client(v1.LogServiceDefinition).produce(request)).results);
      },
  },
  {
    name: 'durable-caller',
    isStub: true,
    start:
      ({ gateway }) =>
      async (id) => {
        const order = { id, key: id, idempotencyKey: id, hasDeadline: true };
        const { status, text } = await gateway.client(ORDERS).quote(order);
        if (status !== 'OK') throw new BarnabasError('NETWORK_EXCEPTION', `The call ended with ${status}: ${text}`);
      },
  },
];
