/** The worker in virtual time, with a scripted share stream and target. */
import { MemoryBudget, MiB, noMetrics, SeededRandom, silentLogger, VirtualTime } from '@barnabas/common';
import { BarnabasError, internal, v1 } from '@barnabas/protocol';
import type { StreamListener } from '@barnabas/rpc';
import { CONNECTED } from '../targets/target.js';
import type { TargetRequest, TargetResponse } from '../targets/target.js';
import { PushWorker } from './push-worker.js';

const SPAN = `00-${'1'.repeat(32)}-${'3'.repeat(16)}-01`;

async function startWorker() {
  const time = new VirtualTime();
  const memory = new MemoryBudget(16 * MiB, time);
  const calls: { request: TargetRequest; respond: (response: TargetResponse) => void }[] = [];
  const acknowledged: string[] = [];
  const spans: unknown[] = [];
  let lastId = 0;
  let listener: StreamListener<v1.ShareConsumeResponse>;
  let demand = 0;
  const receive = (response: v1.ShareConsumeResponse['response']) => listener.onMessage({ response });
  const stream = {
    handle: (given: typeof listener) => (listener = given),
    write({ request }: v1.ShareConsumeRequest) {
      if (request?.$case === 'demand') demand = request.demand.records;
      if (request?.$case === 'start')
        time.after(0, () => receive({ $case: 'started', started: { memberId: 'm', recordLockDurationMs: 30_000 } }));
      if (request?.$case !== 'acknowledge') return;
      lastId = request.acknowledge.correlationId;
      for (const { type, offsets, unattempted } of [
        request.acknowledge,
        ...(request.acknowledge.more?.acknowledgements ?? []),
      ])
        acknowledged.push(
          `${unattempted ? 'returned' : type === v1.AcknowledgeType.ACCEPT ? 'accepted' : type} ${offsets.join()}`,
        );
    },
  };
  const begin = ({ parent }: { parent?: string | undefined }) => ({
    traceparent: SPAN,
    part() {},
    end: () => void spans.push(parent),
  });
  void new PushWorker({
    value: internal.PushSubscriptionValue.create({
      subscription: { name: 'q', target: { url: 'http://target.test/' } },
      signingSecret: `whsec_${Buffer.alloc(24).toString('base64')}`,
    }),
    origin: { id: 'id', name: 'q' },
    environment: {
      clock: time,
      timers: time,
      memory,
      random: new SeededRandom(1),
      logger: silentLogger,
      metrics: noMetrics,
      tracer: { begin },
    },
    metrics: { count() {}, observe() {} },
    target: {
      send: (request) => new Promise((respond) => calls.push({ request, respond })),
      probe: async () => CONNECTED,
      close() {},
    },
    outlivesCaller: () => false,
    shares: { shareConsume: () => stream as never },
    sendReply: () => Promise.reject(new BarnabasError('TOPIC_AUTHORIZATION_FAILED', 'denied')),
  });
  const pass = async (ms = 5) => {
    for (let step = 0; step < ms; step++) {
      time.advance(1);
      for (let turn = 0; turn < 10; turn++) await Promise.resolve();
    }
  };
  const deliver = (offset: number, given: Record<string, string | number> = {}, value = Buffer.alloc(1)) => {
    const headers = Object.entries(given).map(([key, text]) => ({ key, value: Buffer.from(String(text)) }));
    const record = v1.ConsumedRecord.create({ topic: 'q', offset, value, headers });
    receive({ $case: 'records', records: { records: [{ record, deliveryCount: 1 }] } });
  };
  const breakStream = () => listener.onClose(new BarnabasError('NETWORK_EXCEPTION', 'broken'));
  const refuse = (...refusedOffsets: number[]) =>
    receive({
      $case: 'acknowledged',
      acknowledged: v1.ShareAcknowledged.create({ correlationId: lastId, refusedOffsets }),
    });
  await pass(50);
  return { time, memory, calls, acknowledged, spans, pass, deliver, breakStream, refuse, demand: () => demand };
}

const OK = { ...CONNECTED, body: Buffer.from('done') };

test("an expired request is not delivered, and a caller's remaining time bounds the delivery", async () => {
  const { time, calls, acknowledged, pass, deliver } = await startWorker();
  for (const [offset, remainingMs] of [-1, 700].entries())
    deliver(offset, { 'barnabas.reply.to': 'q.replies', 'barnabas.expires.at.ms': time.now() + remainingMs });
  await pass();
  expect([acknowledged, calls.map(({ request }) => request.timeoutMs)]).toEqual([['returned 0'], [700]]);
});

test('a reply that cannot be written does not repeat the delivery', async () => {
  const { calls, acknowledged, pass, deliver } = await startWorker();
  deliver(0, { 'barnabas.reply.to': 'q.replies' });
  calls[0]?.respond(OK);
  await pass();
  expect(acknowledged).toEqual(['accepted 0']);
});

test('records draw on the memory budget, and those that exceed it are returned', async () => {
  const { memory, calls, acknowledged, pass, deliver, demand } = await startWorker();
  expect(demand()).toBe(4);
  for (let offset = 0; offset < 20; offset++) deliver(offset, {}, Buffer.alloc(MiB));
  await pass();
  expect([memory.usedBytes > 4 * MiB, memory.usedBytes < 16 * MiB, demand()]).toEqual([true, true, 0]);
  expect(acknowledged).toEqual([expect.stringMatching(/^returned .*,19$/)]);
  for (const { respond } of calls) {
    respond(OK);
    await pass();
  }
  expect([memory.usedBytes, demand() > 0]).toEqual([0, true]);
});

test('a broken stream repeats neither a running delivery nor one whose acceptance was lost', async () => {
  const { calls, acknowledged, pass, deliver, breakStream } = await startWorker();
  for (const offset of [0, 1]) deliver(offset);
  calls[0]?.respond(OK);
  await pass();
  breakStream();
  await pass(200);
  for (const offset of [0, 1]) deliver(offset);
  calls[1]?.respond(OK);
  await pass();
  expect([calls.length, acknowledged]).toEqual([2, ['accepted 0', 'accepted 0', 'accepted 1']]);
});

test('an acceptance that a new coordinator refuses is repeated if the record has been redelivered meanwhile', async () => {
  const { calls, acknowledged, pass, deliver, breakStream, refuse } = await startWorker();
  for (const offset of [0, 1]) deliver(offset);
  for (const { respond } of calls) respond(OK);
  await pass();
  breakStream();
  await pass(200);
  acknowledged.length = 0;
  deliver(0);
  refuse(0, 1);
  await pass();
  refuse(0);
  await pass();
  expect([calls.length, acknowledged]).toEqual([2, ['accepted 0']]);
});

test("a delivery has a span below the record's", async () => {
  const { calls, spans, pass, deliver } = await startWorker();
  const traceparent = SPAN.replaceAll('3', '2');
  deliver(0, { traceparent });
  calls[0]?.respond(OK);
  await pass();
  expect([calls[0]?.request.headers['traceparent'], spans]).toEqual([SPAN, [traceparent]]);
});
