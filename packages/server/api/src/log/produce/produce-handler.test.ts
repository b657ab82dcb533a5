import { VirtualTime } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { UNMETERED } from '@barnabas/rpc';
import type { Caller, MessageStream } from '@barnabas/rpc';
import { ManualSlicer } from '../../../../../../test/support/manual-slicer.js';
import { ProduceHandler } from './produce-handler.js';
import { WriteBudget } from './write-budget.js';
import type { Receipt, WriteOutcome, Writer, WriteTerms } from './write-port.js';

const CALLER: Caller = {
  principal: 'User:ANONYMOUS',
  clientId: '',
  listener: '',
  address: '127.0.0.1',
  gateway: undefined,
};
const APPENDED: WriteOutcome = { kind: 'appended', baseOffset: 1, logAppendTimeMs: -1, logStartOffset: 0 };

function batchEntry(batch: Buffer): v1.ProduceEntry {
  return { topic: 'orders', partition: 0, payload: { $case: 'batch', batch } };
}

function request(entries: v1.ProduceEntry[]): v1.ProduceRequest {
  return { acks: v1.Acks.ALL, timeoutMs: 0, entries };
}

/** A handler whose write port records its input. */
class Rig implements Writer {
  readonly time = new VirtualTime();
  readonly terms: WriteTerms[] = [];
  readonly receipts: Receipt[] = [];
  readonly budget = new WriteBudget({ totalBytes: 1_000_000, streamBytes: 1_000_000 });
  readonly warn = jest.fn();
  readonly recordEntryResponse = jest.fn();
  readonly handler = new ProduceHandler({
    logger: { warn: this.warn },
    port: { writer: () => this },
    limits: { maxRequestBytes: 1_000_000 },
    budget: this.budget,
    clock: this.time,
    timers: this.time,
    metrics: { recordEntryResponse: this.recordEntryResponse, recordRequestTime() {} },
  });

  appendBatches(_entry: v1.ProduceEntry, _batches: Buffer, terms: WriteTerms, receipt: Receipt): void {
    this.terms.push(terms);
    this.receipts.push(receipt);
  }

  appendRecords(_entry: v1.ProduceEntry, _records: readonly v1.Record[], _terms: WriteTerms, receipt: Receipt): void {
    this.receipts.push(receipt);
  }

  respond(...entries: number[]): void {
    for (const entry of entries) this.receipts[entry]?.answer(APPENDED);
  }
}

test('an entry is counted once, however many partitions its records went to', async () => {
  const rig = new Rig();
  const response = rig.handler.produce(request([batchEntry(Buffer.alloc(100))]), { caller: CALLER, peer: 'local' });
  const refused = { kind: 'refused', error: new BarnabasError('INVALID_RECORD', 'no key') } as const;
  rig.receipts[0]?.respondToParts(
    [APPENDED, refused, APPENDED].map((outcome, partition) => ({ partition, outcome, recordIndexes: [partition] })),
  );
  expect((await response).results).toHaveLength(3);
  expect(rig.recordEntryResponse.mock.calls).toEqual([
    ['orders', undefined, 100],
    ['orders', 'INVALID_RECORD', 100],
  ]);
});

describe('retaining the request buffer', () => {
  /** Batches as received: views of one message that has `around` bytes of other data. */
  function received(around: number): v1.ProduceEntry[] {
    const message = Buffer.alloc(around + 2_000);
    return [0, 1_000].map((at) => batchEntry(message.subarray(around + at, around + at + 1_000)));
  }

  test.each([
    ['keeps a request’s network buffer without copying if it consists mostly of batches', '127.0.0.1:5', 100, true],
    ['copies a request buffer that an in-process caller may still hold', 'local', 100, false],
    ['copies batches out of a request buffer that consists mostly of other data', '127.0.0.1:5', 5_000, false],
  ])('%s', async (_when, peer, around, isHandedOver) => {
    const rig = new Rig();
    const response = rig.handler.produce(request(received(around)), { caller: CALLER, peer });
    expect(rig.terms.map((terms) => terms.isHandedOver)).toEqual([isHandedOver, isHandedOver]);
    rig.respond(0, 1);
    expect((await response).results).toHaveLength(2);
  });
});

test('rejected entries and requests with acks=0 are logged, at a limited rate', () => {
  type Stream = MessageStream<v1.ProduceStreamRequest, v1.ProduceStreamResponse>;
  const rig = new Rig();
  const stream = { handle: jest.fn<void, Parameters<Stream['handle']>>(), write: jest.fn() };
  rig.handler.produceStream(stream as unknown as Stream, { caller: CALLER, peer: 'local', memory: UNMETERED });
  const send = (...sizes: number[]): void => {
    const silent = { ...request(sizes.map((size) => batchEntry(Buffer.alloc(size)))), acks: v1.Acks.NONE };
    stream.handle.mock.calls[0]?.[0].onMessage({ correlationId: 1, answerEarly: false, request: silent });
  };
  send(1, 1, 1);
  rig.respond(0);
  const error = new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'over the limit');
  for (const receipt of rig.receipts.slice(1)) receipt.answer({ kind: 'refused', error });
  rig.time.advance(10_000);
  send(1_000_001);
  const message = 'Dropped records that were sent with acks=0';
  expect(rig.warn.mock.calls).toMatchObject([
    [message, { topic: 'orders', suppressedErrors: 0, error: { errorName: 'THROTTLING_QUOTA_EXCEEDED' } }],
    [message, { topic: 'orders', suppressedErrors: 1, error: { errorName: 'RECORD_LIST_TOO_LARGE' } }],
  ]);
  expect(stream.write).not.toHaveBeenCalled();
});

test('a large request is charged at once and dispatched in slices, and only its own caller waits for it', () => {
  const [rig, slicer] = [new Rig(), new ManualSlicer()];
  Object.assign(rig.time, { slicer });
  const append = jest.spyOn(rig, 'appendBatches');
  const send = (caller: Caller, count: number, tag: string): void =>
    void rig.handler.produce(request(new Array(count).fill(batchEntry(Buffer.from(tag)))), { caller, peer: 'local' });
  send(CALLER, 600, 'a');
  send(CALLER, 1, 'b');
  send({ ...CALLER }, 1, 'c');
  expect(rig.budget.usedBytes).toBe(602);
  slicer.finish();
  expect(append.mock.calls.map(([, batch]) => batch).join('')).toBe(`${'a'.repeat(500)}c${'a'.repeat(100)}b`);
});

test.each([
  [v1.Acks.ALL, 29_999, 601],
  [v1.Acks.ALL, 30_000, 500],
  [v1.Acks.NONE, 30_000, 601],
])('suspended entries are not written once the client has given up (acks %d, %d ms)', async (acks, ms, written) => {
  const [rig, slicer] = [new Rig(), new ManualSlicer()];
  Object.assign(rig.time, { slicer });
  const responses = [600, 1].map((count) =>
    rig.handler.produce(
      { ...request(new Array(count).fill(batchEntry(Buffer.alloc(1)))), acks },
      { caller: CALLER, peer: 'local' },
    ),
  );
  rig.time.advance(ms);
  slicer.finish();
  expect(rig.receipts).toHaveLength(written);
  rig.respond(...rig.receipts.keys());
  const codes = (await Promise.all(responses)).flatMap(({ results }) =>
    results.flatMap(({ error }) => error?.code ?? []),
  );
  expect(codes).toEqual(new Array(601 - written).fill(v1.ErrorCode.THROTTLING_QUOTA_EXCEEDED));
  expect(rig.budget.usedBytes).toBe(0);
});

describe('produce responses', () => {
  let rig: Rig;
  let responses: string[];

  /** Four entries. `responses` lists the entries in the partial responses and in the final response. */
  function submit(isEarly: boolean): void {
    rig = new Rig();
    responses = [];
    const note = (kind: string) => (response: v1.ProduceResponse) => {
      responses.push(`${kind} ${response.results.map(({ entry }) => entry).join(',')}`);
    };
    rig.handler.submit(request([0, 1, 2, 3].map(() => batchEntry(Buffer.alloc(1)))), {
      writer: rig,
      account: rig.budget.of(CALLER),
      ownsBuffers: false,
      startedMs: rig.time.monotonic(),
      done: note('last'),
      early: isEarly ? note('early') : undefined,
    });
  }

  it('Produce sends one response, in entry order, when all entries complete quickly', () => {
    submit(true);
    rig.respond(2, 0);
    rig.time.advance(19);
    rig.respond(3, 1);
    rig.time.advance(1_000);
    expect(responses).toEqual(['last 0,1,2,3']);
  });

  it('Produce sends partial responses when some entries are slow', () => {
    submit(true);
    rig.respond(3);
    rig.time.advance(19);
    expect(responses).toEqual([]);
    rig.time.advance(1);
    expect(responses).toEqual(['early 3']);
    rig.respond(2, 0);
    rig.time.advance(0);
    expect(responses).toEqual(['early 3', 'early 0,2']);
    rig.respond(1);
    rig.time.advance(1_000);
    expect(responses).toEqual(['early 3', 'early 0,2', 'last 1']);
  });

  it('Produce sends one response to a client that does not accept partial responses, however long it takes', () => {
    submit(false);
    rig.respond(0, 1, 2);
    rig.time.advance(1_000);
    expect(responses).toEqual([]);
    rig.respond(3);
    expect(responses).toEqual(['last 0,1,2,3']);
  });
});

describe('memory accounting of entries', () => {
  const produce = (rig: Rig) =>
    rig.handler.produce(request([batchEntry(Buffer.alloc(100))]), { caller: CALLER, peer: 'local' });

  it('releases the memory of a produce entry when its response is sent', async () => {
    const rig = new Rig();
    const response = produce(rig);
    expect(rig.budget.usedBytes).toBe(100);
    rig.respond(0);
    await response;
    expect(rig.budget.usedBytes).toBe(0);
  });

  it('a produce entry that is still being written after its response releases its memory once the write completes', async () => {
    const rig = new Rig();
    const response = produce(rig);
    rig.receipts[0]?.appended();
    rig.respond(0);
    await response;
    expect(rig.budget.usedBytes).toBe(100);
    rig.receipts[0]?.written();
    expect(rig.budget.usedBytes).toBe(0);
  });

  it('empty records also count toward the memory limit for produce requests', () => {
    const rig = new Rig();
    const records = Array.from({ length: 10 }, () => v1.Record.create());
    const entry = { topic: 'orders', partition: 0, payload: { $case: 'records' as const, records: { records } } };
    void rig.handler.produce(request([entry]), { caller: CALLER, peer: 'local' });
    expect(rig.budget.usedBytes).toBeGreaterThan(100);
  });
});

describe('a request that times out in the queue', () => {
  const produceLarge = (rig: Rig) =>
    rig.handler.produce(request([batchEntry(Buffer.alloc(600_000))]), { caller: CALLER, peer: 'local' });

  it('rejects a queued produce request as soon as its timeout expires', async () => {
    const rig = new Rig();
    const first = produceLarge(rig);
    const late = produceLarge(rig);
    rig.time.advance(30_000);
    await expect(late).rejects.toMatchObject({ errorName: 'THROTTLING_QUOTA_EXCEEDED' });
    rig.respond(0);
    await first;
    expect(rig.receipts).toHaveLength(1);
    expect(rig.budget.usedBytes).toBe(0);
  });

  it('does not write a queued produce request that is admitted just as its timeout expires', async () => {
    const rig = new Rig();
    const first = produceLarge(rig);
    rig.time.after(30_000, () => rig.respond(0));
    const late = produceLarge(rig);
    rig.time.advance(30_000);
    await first;
    await expect(late).rejects.toMatchObject({ errorName: 'THROTTLING_QUOTA_EXCEEDED' });
    expect(rig.receipts).toHaveLength(1);
    expect(rig.budget.usedBytes).toBe(0);
  });
});

it('Produce rejects entries for internal topics, and writes the other entries', async () => {
  const rig = new Rig();
  const response = rig.handler.produce(
    request([{ ...batchEntry(Buffer.alloc(1)), topic: '__consumer_offsets' }, batchEntry(Buffer.alloc(1))]),
    { caller: CALLER, peer: 'local' },
  );
  rig.respond(0);
  const { results } = await response;
  expect(results.map(({ entry, error }) => [entry, error?.code])).toEqual([
    [0, v1.ErrorCode.INVALID_TOPIC_EXCEPTION],
    [1, undefined],
  ]);
});

it('Produce rejects transactional records that are not sent as batches', async () => {
  const rig = new Rig();
  const records = {
    topic: 'orders',
    partition: 0,
    payload: { $case: 'records' as const, records: { records: [v1.Record.create()] } },
  };
  const response = rig.handler.produce(
    { ...request([records]), transactionalId: 'one' },
    { caller: CALLER, peer: 'local' },
  );
  rig.respond(0);
  expect((await response).results.map(({ error }) => error?.code)).toEqual([v1.ErrorCode.INVALID_REQUEST]);
});
