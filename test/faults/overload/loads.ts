/** The loads of the overload suite. Each checks its own outcome, and disconnects its clients. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { isMetInTime } from '../../support/until.js';
import { conversions } from './conversions.js';
import { Crowd, times } from './crowd.js';
import type { Message } from './crowd.js';
import type { Probe } from './probe.js';

export interface Run {
  readonly channel: Channel;
  /** The gateway's HTTP URL. */
  readonly http: string;
  readonly probe: Probe;
  /** Multiplies the numbers of clients and jobs. */
  readonly scale: number;
  readonly checksLatency: boolean;
  check(isMet: boolean, text: string): void;
}

const VALUE = randomBytes(1_000_000);
const MEASURE_MS = 15_000;
const STALL_MS = 20_000;
const PRODUCE_MS = 30_000;
/** How much longer the producers retry while none has succeeded. */
const FIRST_ACKNOWLEDGEMENT_MS = 300_000;
const EARLIEST: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };

const requestOf = (topic: string, key: string): v1.ProduceRequest => {
  const records = { records: [{ key: Buffer.from(key), value: VALUE }] };
  return v1.ProduceRequest.create({ entries: [{ topic, payload: { $case: 'records', records } }] });
};

export async function createTopic(channel: Channel, name: string): Promise<void> {
  const request = v1.CreateTopicsRequest.create({ topics: [{ name, partitions: 1, replicationFactor: 1 }] });
  const error = (await channel.client(v1.AdminServiceDefinition).createTopics(request)).results[0]?.error;
  if (error !== undefined) throw new Error(error.message);
}

async function fill(channel: Channel, topic: string, count: number): Promise<void> {
  await createTopic(channel, topic);
  await times(count, 4, async (index) => {
    const { results } = await channel.client(v1.LogServiceDefinition).produce(requestOf(topic, String(index)));
    if (results[0]?.error !== undefined) throw new Error(results[0].error.message);
  });
}

/** The keys of the topic's records whose values are intact. */
function readKeys(channel: Channel, topic: string): Promise<ReadonlySet<string>> {
  const keys = new Set<string>();
  const request = v1.ConsumeRequest.create({ topic, start: EARLIEST, stopAtEnd: true });
  const log = channel.client(v1.LogServiceDefinition);
  return new Promise((resolve, reject) =>
    log.consume(request).handle({
      onMessage: ({ records }) => {
        for (const { key, value } of records) if (value?.equals(VALUE) === true) keys.add(String(key));
      },
      onClose: (error) => (error === undefined ? resolve(keys) : reject(error)),
    }),
  );
}

function stallConsumer(crowd: Crowd, client: number, topic: string): void {
  if (client % 10 === 0) {
    const start = v1.SubscribeStart.create({
      groupId: `group-${client}`,
      topics: [topic],
      autoOffsetReset: v1.AutoOffsetReset.EARLIEST,
    });
    const message = v1.SubscribeRequest.encode({ request: { $case: 'start', start } }).finish();
    crowd.stall(client, 'GroupService/Subscribe', [[message]], false);
  } else if (client % 2 === 0) {
    const requests: readonly v1.FetchRequest[] = [
      { request: { $case: 'subscribe', subscribe: v1.FetchSubscribe.create({ topic }) } },
      { request: { $case: 'credit', credit: { bytes: 2 ** 30 } } },
    ];
    const messages = requests.map((request) => [v1.FetchRequest.encode(request).finish()]);
    crowd.stall(client, 'LogService/Fetch', messages, false);
  } else {
    const message = v1.ConsumeRequest.encode(v1.ConsumeRequest.create({ topic, start: EARLIEST })).finish();
    crowd.stall(client, 'LogService/Consume', [[message]], true);
  }
}

/** Consumers with a backlog of 1 MB records start at once, and never read. */
async function consumers({ channel, probe, scale, check, checksLatency }: Run): Promise<void> {
  const [count, records] = [Math.ceil(5_000 * scale), 30];
  await fill(channel, 'backlog', records);
  const p99Over = (ms: number): Promise<number> => sleep(ms).then(() => probe.takeP99());
  await p99Over(MEASURE_MS / 3);
  const quietMs = await p99Over(MEASURE_MS);
  const crowd = new Crowd(channel.address);
  await crowd.connect(count);
  await probe.takeP99();
  for (let client = 0; client < count; client++) stallConsumer(crowd, client, 'backlog');
  const startMs = performance.now();
  const hasArrived = await isMetInTime(() => crowd.hasArrived);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  const arrivalMs = (await probe.takeP99()).toFixed(1);
  check(hasArrived, `all consumers are served or rejected after ${seconds} s, with a p99 of ${arrivalMs} ms meanwhile`);
  const loadedMs = await p99Over(MEASURE_MS);
  check(crowd.served > 0, `of ${count} consumers, ${crowd.connected} are connected and ${crowd.served} got records`);
  const ratio = loadedMs / quietMs;
  check(
    ratio <= 3 || !checksLatency,
    `p99 beside them is ${loadedMs.toFixed(1)} ms, ${ratio.toFixed(2)} times the quiet ${quietMs.toFixed(1)} ms`,
  );
  check(
    (await readKeys(channel, 'backlog')).size === records,
    'a consumer that reads gets the whole backlog beside them',
  );
  crowd.close();
}

/** Producers send a request of 4 MB at once, and retry it for some time. */
async function producers({ channel, scale, check }: Run): Promise<void> {
  const count = Math.ceil(2_000 * scale);
  await createTopic(channel, 'large');
  // Concatenated requests are one request with all their entries. The pieces around the key are shared.
  const placeholder = '#'.repeat(8);
  const template = Buffer.from(v1.ProduceRequest.encode(requestOf('large', placeholder)).finish());
  const at = template.indexOf(placeholder);
  const entryOf = (key: string): Message => [
    template.subarray(0, at),
    Buffer.from(key),
    template.subarray(at + key.length),
  ];
  const crowd = new Crowd(channel.address);
  await crowd.connect(count);
  const acknowledged: string[] = [];
  let rejections = 0;
  const endMs = performance.now() + PRODUCE_MS;
  await times(count, count, async (client) => {
    const keys = [0, 1, 2, 3].map((entry) => `${client}-${entry}`.padStart(placeholder.length));
    while (performance.now() < endMs + (acknowledged.length === 0 ? FIRST_ACKNOWLEDGEMENT_MS : 0)) {
      const response = await crowd.call(client, 'LogService/Produce', keys.flatMap(entryOf));
      if (response !== undefined) {
        const { results } = v1.ProduceResponse.decode(response);
        for (const { entry, error } of results) if (error === undefined) acknowledged.push(keys[entry] ?? '');
        return;
      }
      rejections += 1;
      await sleep(1_000 + (10_000 * client) / count);
    }
  });
  crowd.close();
  const stored = await readKeys(channel, 'large');
  const lost = acknowledged.filter((key) => !stored.has(key)).length;
  const outcome = `${acknowledged.length} records were acknowledged and ${lost} lost, with ${rejections} retriable rejections`;
  check(acknowledged.length > 0 && lost === 0, `from ${count} producers, ${outcome}`);
}

/** Workers that never read take jobs of 1 MB. After they have disconnected, other workers must get every job. */
async function queue({ channel, scale, check }: Run): Promise<void> {
  const [jobs, stalled] = [Math.ceil(1_000 * scale), Math.ceil(300 * scale)];
  await fill(channel, 'jobs', jobs);
  const start: v1.ShareConsumeRequest = {
    request: {
      $case: 'start',
      start: v1.ShareStart.create({
        groupId: 'workers',
        topics: ['jobs'],
        settings: { autoOffsetReset: v1.ShareOffsetReset.EARLIEST },
      }),
    },
  };
  const crowd = new Crowd(channel.address);
  await crowd.connect(stalled);
  for (let client = 0; client < stalled; client++)
    crowd.stall(client, 'ShareService/ShareConsume', [[v1.ShareConsumeRequest.encode(start).finish()]], false);
  await isMetInTime(() => crowd.served > 0);
  await sleep(STALL_MS);
  check(crowd.served > 0, `of ${stalled} workers that do not read, ${crowd.served} got jobs`);
  crowd.close();
  const done = new Set<string>();
  const finished = new AbortController();
  let failure: BarnabasError | undefined;
  const work = (): void => {
    const stream = channel.client(v1.ShareServiceDefinition).shareConsume({ signal: finished.signal });
    stream.handle({
      onMessage: ({ response }) => {
        for (const { record } of response?.$case === 'records' ? response.records.records : []) {
          if (record?.value?.equals(VALUE) !== true) continue;
          done.add(String(record.key));
          const acknowledge = v1.ShareAcknowledge.create({
            topic: 'jobs',
            offsets: [record.offset],
            type: v1.AcknowledgeType.ACCEPT,
          });
          stream.write({ request: { $case: 'acknowledge', acknowledge } });
        }
      },
      onClose: (error) => {
        if (error?.retriable === false) failure = error;
        else if (!finished.signal.aborted) setTimeout(work, 500);
      },
    });
    stream.write(start);
  };
  for (let worker = 0; worker < 8; worker++) work();
  await isMetInTime(() => done.size === jobs || failure !== undefined, { progress: () => done.size });
  finished.abort();
  if (failure !== undefined) throw failure;
  check(done.size === jobs, `the other workers finished ${done.size} of ${jobs} jobs`);
}

export const LOADS = { consumers, producers, queue, conversions } as const;
