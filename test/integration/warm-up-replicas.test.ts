/** Warm-up replicas on a real node: which instance processes a task while its next owner restores the state. */
import { deferred } from '@barnabas/common';
import { MemoryStoreFactory } from '@barnabas/store';
import { Streams, StreamsBuilder } from '@barnabas/streams';
import type { StreamsOptions } from '@barnabas/streams';
import { addressOf, Nodes, until } from '../support/nodes';

const KEYS = 20;
/** The tasks assigned to the second instance. */
const MOVING = 1;

/** Writes nothing until the gate opens. */
class SlowStores extends MemoryStoreFactory {
  readonly begun = deferred<void>();
  readonly gate = deferred<void>();

  override async open(location: string) {
    const store = await super.open(location);
    const write = store.write.bind(store);
    store.write = async (...what) => {
      this.begun.resolve();
      await this.gate.promise;
      await write(...what);
    };
    return store;
  }
}

let nodes: Nodes;
const running: Streams[] = [];

beforeEach(() => {
  nodes = new Nodes();
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((streams) => streams.close(5_000)));
  await nodes.close();
}, 180_000);

test.each([
  ['the old owner keeps processing', 5, ['first 2', 'second 3']],
  // The injected bug: the task moves immediately, and stalls until its state is restored.
  ['processing stalls if any recovery lag is acceptable', Number.MAX_SAFE_INTEGER, ['second 2', 'second 3']],
])(
  'while the state of a task is being restored, %s',
  async (_, acceptableRecoveryLag, expected) => {
    const config = { 'offsets.topic.num.partitions': 1, 'group.consumer.heartbeat.interval.ms': 200 };
    const bootstrap = addressOf(await nodes.start({ name: 'node', config }), 'broker');
    const client = nodes.client({ bootstrap });
    await client.admin().createTopics([{ name: 'in', partitions: 2 }]);
    const counted: string[] = [];
    const start = async (name: string, more: Partial<StreamsOptions>) => {
      const builder = new StreamsBuilder();
      const counts = builder.stream('in').groupByKey().count({ name: 'counts' }).toStream();
      counts.foreach((key, count) => void (key === 'key-0' && counted.push(`${name} ${count}`)));
      const streams = new Streams(builder.build(), {
        applicationId: 'app',
        groupInstanceId: name,
        client: { bootstrap },
        commitIntervalMs: 20,
        stateDir: nodes.directory(name),
        acceptableRecoveryLag,
        ...more,
      });
      running.push(streams);
      await streams.start();
      return streams;
    };
    const producer = client.producer();
    const print = (key: string) => producer.send({ topic: 'in', partition: MOVING, key, value: '' });
    const ownerOf = async () => {
      const [group] = await client.admin().describeGroups(['app']);
      const has = ({ assignment }: { assignment: readonly { partition: number }[] }) =>
        assignment.some(({ partition }) => partition === MOVING);
      return group?.members.find(has)?.instanceId;
    };

    await start('first', { stores: new MemoryStoreFactory() });
    await Promise.all(Array.from({ length: KEYS }, (_unused, key) => print(`key-${key}`)));
    const written = async () =>
      (await client.admin().listOffsets([{ topic: 'app-counts-changelog', partition: MOVING, spec: 'latest' }]))[0];
    await until(async () => (await written())?.offset === KEYS);

    const stores = new SlowStores();
    await start('second', { stores });
    await stores.begun.promise;
    await print('key-0');
    const isStill = (await ownerOf()) === 'second';
    if (!isStill) await until(async () => counted.length === 2);
    expect(counted).toEqual(isStill ? ['first 1'] : ['first 1', 'first 2']);
    stores.gate.resolve();
    await until(async () => (await ownerOf()) === 'second' && counted.length === 2);
    await print('key-0');
    await until(async () => counted.length === 3);
    expect(counted.slice(1)).toEqual(expected);
    await producer.close();
  },
  180_000,
);
