/** When a gateway's dispatcher sends a batch that a response has released. The tests run each event loop turn. */
import { BarnabasError, BatchBuilder, v1 } from '@barnabas/protocol';
import { Harness, settle } from '../testing/index.js';
import { BatchState } from '../batching/batch-state.js';
import { ProducerPartition } from '../batching/producer-partition.js';
import { ProduceDispatcher } from './produce-dispatcher.js';

class TestBatch extends BatchState {
  constructor(private readonly onSettled: () => void) {
    super({ isIdempotent: false, createdMs: 0, deadlineMs: Infinity });
    this.builder = new BatchBuilder({ maxBytes: 1_000 });
    this.tryAppendRecord({ key: null, value: null, headers: [], timestamp: 1 });
  }

  split(): readonly TestBatch[] {
    return [this];
  }

  settle(): void {
    this.isSettled = true;
    this.onSettled();
  }
}

let harness: Harness;
let dispatcher: ProduceDispatcher;
let endOfTurn: (() => void)[];

beforeEach(async () => {
  harness = new Harness({ brokers: 1, topics: { t: 2 } });
  const { router } = harness.client;
  await harness.run(router.view.ensureTopic('t', { timeoutMs: 1_000, allowAutoTopicCreation: false }));
  endOfTurn = [];
  Object.assign(router.environment.timers, { afterIo: (callback: () => void) => endOfTurn.push(callback) });
  const limits = { maxInFlight: 5, maxRequestSize: 1_000_000, requestTimeoutMs: 1_000 };
  dispatcher = new ProduceDispatcher(router, { ...limits, acks: v1.Acks.ALL, gathersTurn: true });
});

afterEach(async () => {
  dispatcher.close(new BarnabasError('NETWORK_EXCEPTION', 'The test has ended'));
  await harness.close();
});

function send(partition: number, onSettled: () => void = () => {}, isOpen = false): void {
  const queue = new ProducerPartition<TestBatch>({ topic: 't', partition, ids: undefined, retries: 0, onSplit() {} });
  queue.add(new TestBatch(onSettled));
  dispatcher.ready(queue.lane, Infinity, isOpen);
}

/** Runs turns, and returns the number of records in each partition. */
async function afterTurns(turns: number): Promise<number[]> {
  for (let turn = 0; turn < turns; turn++) {
    for (const callback of endOfTurn.splice(0)) callback();
    await settle();
  }
  return [0, 1].map((partition) => harness.cluster.records('t', partition).length);
}

test('sends a batch at the end of its turn if no response has released one', async () => {
  send(0);
  expect(await afterTurns(1)).toEqual([1, 0]);
  send(0);
  expect(await afterTurns(1)).toEqual([2, 0]);
});

test('sends a batch that a response has released with those of the next few turns', async () => {
  send(0, () => send(0));
  expect(await afterTurns(4)).toEqual([1, 0]);
  send(1);
  expect(await afterTurns(3)).toEqual([1, 0]);
  expect(await afterTurns(1)).toEqual([2, 1]);
});

test.each([
  [31, true, 1],
  [32, false, 1],
  [32, true, 7],
])('with %d batches that can grow (%s), sends in turn %d', async (batches, isOpen, turn) => {
  for (let index = 0; index < batches; index++) send(0, undefined, isOpen);
  expect(await afterTurns(turn - 1)).toEqual([0, 0]);
  expect(await afterTurns(1)).toEqual([batches, 0]);
});

test('stops waiting for more batches after 10 ms on a busy event loop', async () => {
  send(0, () => send(0));
  expect(await afterTurns(2)).toEqual([1, 0]);
  harness.environment.time.advance(10);
  expect(await afterTurns(1)).toEqual([2, 0]);
});
