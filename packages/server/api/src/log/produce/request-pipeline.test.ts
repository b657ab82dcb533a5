import { setImmediate as nextTurn } from 'node:timers/promises';
import { deferred, VirtualTime } from '@barnabas/common';
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import { UNMETERED } from '@barnabas/rpc';
import type { MessageStream } from '@barnabas/rpc';
import { produceOnce } from '../request-ids.js';
import { ProduceHandler } from './produce-handler.js';
import { WriteBudget } from './write-budget.js';
import type { Receipt, WriteOutcome, Writer } from './write-port.js';

type Stream = MessageStream<v1.ProduceStreamRequest, v1.ProduceStreamResponse>;

const CALLER = { principal: 'User:ann', clientId: '', listener: '', address: '127.0.0.1', gateway: undefined };
const APPENDED: WriteOutcome = { kind: 'appended', baseOffset: 1, logAppendTimeMs: -1, logStartOffset: 0 };
const REJECTED: WriteOutcome = { kind: 'refused', error: new BarnabasError('NOT_ENOUGH_REPLICAS', 'too few') };

/** A stream with request ids enabled. Request N writes to the topic "N". */
class Rig {
  readonly time = new VirtualTime();
  readonly budget = new WriteBudget({ totalBytes: 1_000_000, streamBytes: 1_000_000 });
  readonly partitionsOf = jest.fn(async () => [1]);
  readonly responses: v1.ProduceStreamResponse[] = [];
  readonly stream = {
    handle: jest.fn<void, Parameters<Stream['handle']>>(),
    write: (response: v1.ProduceStreamResponse): boolean => this.responses.push(response) > 0,
    pause: jest.fn(),
    resume: jest.fn(),
    end: jest.fn(),
  };
  readonly handler: ProduceHandler;
  readonly #receipts = new Map<number, Receipt>();

  constructor() {
    const writer: Writer = {
      appendBatches: ({ topic }, _batch, _terms, receipt) => void this.#receipts.set(Number(topic), receipt),
      appendRecords: jest.fn(),
    };
    this.handler = new ProduceHandler({
      logger: { warn: jest.fn() },
      port: { writer: () => writer },
      limits: { maxRequestBytes: 1_000_000 },
      budget: this.budget,
      clock: this.time,
      timers: this.time,
      metrics: { recordEntryResponse() {}, recordRequestTime() {} },
    });
    this.handler.produceStream(
      this.stream as unknown as Stream,
      { caller: CALLER, peer: 'local', memory: UNMETERED },
      (request, produce) =>
        produceOnce(request, { partitionsOf: this.partitionsOf, now: () => 0, timers: new VirtualTime(), produce }),
    );
    this.listener?.onMessage(v1.ProduceStreamRequest.create({ enableRequestIds: true }));
    expect(this.responses.pop()).toMatchObject({ requestIdsEnabled: true });
  }

  get listener(): Parameters<Stream['handle']>[0] | undefined {
    return this.stream.handle.mock.calls[0]?.[0];
  }

  get written(): number[] {
    return [...this.#receipts.keys()];
  }

  get outcomes(): string[] {
    return this.responses.map(({ response, error = response?.results[0]?.error }) =>
      error === undefined ? 'ok' : errorFromProto(error).errorName,
    );
  }

  async send(ids: readonly number[], { unordered = false, hasId = true } = {}): Promise<void> {
    for (const correlationId of ids) {
      const records = { records: [v1.Record.create({ value: Buffer.from('a') })] };
      const entries: v1.ProduceEntry[] = [{ topic: String(correlationId), payload: { $case: 'records', records } }];
      const request = { acks: v1.Acks.ALL, timeoutMs: 5_000, entries, requestId: hasId ? `id-${correlationId}` : '' };
      this.listener?.onMessage({ correlationId, request, answerEarly: false, unordered });
    }
    await nextTurn();
  }

  async finish(id: number, outcome: WriteOutcome = APPENDED): Promise<void> {
    this.#receipts.get(id)?.answer(outcome);
    await nextTurn();
  }
}

test('a request is charged while it waits for the earlier one, and reports only its own write time', async () => {
  const rig = new Rig();
  await rig.send([1]);
  const bytes = rig.budget.usedBytes;
  await rig.send([2]);
  expect([rig.written, rig.budget.usedBytes]).toEqual([[1], 2 * bytes]);
  for (const id of [1, 2]) {
    rig.time.advance(7);
    await rig.finish(id);
  }
  expect(rig.responses).toMatchObject([1, 2].map((correlationId) => ({ correlationId, writeTimeMs: 7 })));
  expect(rig.budget.usedBytes).toBe(0);
});

test('a request that is batched first does not overtake an earlier one', async () => {
  const [rig, creation] = [new Rig(), deferred<number[]>()];
  rig.partitionsOf.mockReturnValueOnce(creation.promise);
  await rig.send([1, 2]);
  creation.resolve([1]);
  await nextTurn();
  expect(rig.written).toEqual([1]);
});

test('nothing is written after a failure', async () => {
  const rig = new Rig();
  await rig.send([1, 2]);
  await rig.finish(1, REJECTED);
  await rig.send([3], { unordered: true });
  expect(rig.outcomes).toEqual(['NOT_ENOUGH_REPLICAS', 'OPERATION_NOT_ATTEMPTED', 'OPERATION_NOT_ATTEMPTED']);
  expect([rig.written, rig.budget.usedBytes]).toEqual([[1], 0]);
});

test('an unordered request does not wait, and the next ordered one waits for all', async () => {
  const rig = new Rig();
  await rig.send([1, 2], { unordered: true });
  await rig.send([3]);
  await rig.finish(2);
  expect(rig.written).toEqual([1, 2]);
  await rig.finish(1);
  expect(rig.written).toEqual([1, 2, 3]);
});

test.each([
  ['a gap in the correlation ids', 7, true],
  ['a request without an id', 3, false],
])('%s fails the later requests, but not the earlier ones', async (_what, id, hasId) => {
  const rig = new Rig();
  await rig.send([1, 2]);
  await rig.send([id], { hasId });
  await rig.send([4]);
  for (const earlier of [1, 2]) await rig.finish(earlier);
  expect(rig.outcomes).toEqual(['INVALID_REQUEST', 'ok', 'ok', 'OPERATION_NOT_ATTEMPTED']);
});

test.each<[string, (rig: Rig) => void]>([
  ['its client has left', (rig) => rig.listener?.onClose?.(undefined)],
  ['its timeout has expired', (rig) => rig.time.advance(5_000)],
])('a waiting request is dropped if %s', async (_when, giveUp) => {
  const rig = new Rig();
  await rig.send([1, 2]);
  giveUp(rig);
  await rig.finish(1);
  expect([rig.written, rig.budget.usedBytes]).toEqual([[1], 0]);
});

test('a full pipeline pauses the stream, and is completed during a shutdown', async () => {
  const [rig, ids] = [new Rig(), [1, 2, 3, 4, 5, 6, 7, 8]];
  await rig.send(ids);
  expect(rig.stream.pause).toHaveBeenCalledTimes(1);
  await rig.finish(1);
  expect(rig.stream.resume).toHaveBeenCalledTimes(1);
  void rig.handler.stop(new BarnabasError('BROKER_NOT_AVAILABLE', 'stopping'));
  for (const id of ids.slice(1)) await rig.finish(id);
  expect(rig.outcomes).toEqual(ids.map(() => 'ok'));
  expect(rig.stream.end).toHaveBeenCalledTimes(1);
});
