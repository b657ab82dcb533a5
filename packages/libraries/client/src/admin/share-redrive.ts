/**
 * The redrive for clusters below queue.version 1. It sends a share group's dead letters back to their source topics,
 * for that group only. The dead letters are read by a separate share group, `GROUP.redrive`, so that no two calls resend
 * the same record and an interrupted call can be resumed.
 *
 * A broker of 0.3.0 does not deliver a letter that names a group or has expired. If there is such a letter, the topic
 * is read directly instead, and concurrent calls may resend a record twice.
 */
import { sleep } from '@barnabas/common';
import { BarnabasError, REQUEST_HEADERS, v1 } from '@barnabas/protocol';
import { withoutError } from './share-letter-pages.js';
import type { ShareCall } from './share-letter-pages.js';
import { Consumer } from '../consumer/consumer.js';
import type { ConsumerRecord } from '../records/records.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { listOffsets } from '../offsets/list-offsets.js';
import { internalLoop } from '../loops/loop-body.js';
import { MAX_MESSAGE_BYTES } from '../options/option-table.js';
import { Producer } from '../producer/producer.js';
import { QueueConsumer } from '../queue/queue-consumer.js';
import { QUEUE_HEADERS, headerOf } from '../queue/queue-records.js';
import type { QueueRecord } from '../queue/queue-records.js';

const DEAD_LETTER = '__dlq.errors.';
const SPENT_HEADER = 'barnabas.spent';
/** Headers that have already taken effect and are removed. Otherwise an expired record would expire again. */
const CONSUMED_HEADERS: ReadonlySet<string> = new Set([
  ...(['deliverAt', 'expiresAt', 'groupId', 'deliveryCount'] as const).map((name) => QUEUE_HEADERS[name]),
  SPENT_HEADER,
]);
const BATCH_SIZE = 200;
const POLL_INTERVAL_MS = 100;
const RECORDS_PER_PAGE = 256;

interface RedrivenGroup {
  readonly deadLetterTopic: string;
  readonly partitions: readonly { readonly partition: number; readonly startOffset: number }[];
}

export interface RedriveParts {
  readonly router: ClusterRouter;
  readonly admin: {
    describe(groupIds: readonly string[]): Promise<readonly RedrivenGroup[]>;
  };
  readonly call: ShareCall;
  readonly timeoutMs: number;
}

interface LetterTopic {
  /** `GROUP.redrive`. */
  readonly groupId: string;
  readonly topic: string;
  readonly ends: readonly { readonly partition: number; readonly offset: number }[];
}

/**
 * Resolves with the number of records resent, once all dead letters that existed at the time of the call are resent.
 */
export async function redrive(groupId: string, parts: RedriveParts): Promise<number> {
  const { router, admin, timeoutMs } = parts;
  const [group] = await admin.describe([groupId]);
  const topic = group?.deadLetterTopic ?? '';
  if (topic === '') {
    throw new BarnabasError('INVALID_REQUEST', `Share group ${groupId} has no dead letter topic`, { groupId });
  }
  const { partitions } = await router.view.ensureTopic(topic, { timeoutMs, allowAutoTopicCreation: false });
  const queries = partitions.map(({ partition }) => ({ topic, partition, spec: 'latest' as const }));
  const ends = await listOffsets(router, queries, { isolationLevel: v1.IsolationLevel.READ_COMMITTED, timeoutMs });
  const source = { groupId: `${groupId}.redrive`, topic, ends };
  // A large record may fit into its topic only when it is compressed.
  const producer = new Producer(router, { lingerMs: 0, compressionType: 'gzip', maxRequestSize: MAX_MESSAGE_BYTES });
  let sent = 0;
  const resend = async (deadLetter: ConsumerRecord): Promise<void> => {
    const original = toOriginal(deadLetter, groupId, router.environment.clock.now());
    if (original === undefined) return;
    await producer.send(original);
    sent += 1;
  };
  try {
    await ((await hasUndeliverable(source, parts)) ? resendDirectly : resendFromQueue)(source, resend, parts);
    return sent;
  } finally {
    await producer.close();
  }
}

type Resend = (deadLetter: ConsumerRecord) => Promise<void>;

async function hasUndeliverable(source: LetterTopic, parts: RedriveParts): Promise<boolean> {
  for await (const { letters } of unfinishedLetters(source, parts))
    if (letters.some(({ headers }) => headers.some(({ key }) => CONSUMED_HEADERS.has(key)))) return true;
  return false;
}

async function resendDirectly(source: LetterTopic, resend: Resend, parts: RedriveParts): Promise<void> {
  const { groupId, topic } = source;
  const store = (offsets: v1.ShareGroupOffset[]) =>
    parts.call(async (stub, options) => withoutError(await stub.alterShareGroupOffsets({ groupId, offsets }, options)));
  // Fails before anything is sent if the progress could not be stored.
  await store([]);
  for await (const { letters, partition, nextOffset } of unfinishedLetters(source, parts)) {
    await Promise.all(letters.map(resend));
    await store([{ topic, partition, startOffset: nextOffset }]);
  }
}

/** Reads the letters that `GROUP.redrive` has not finished, in batches. */
async function* unfinishedLetters({ groupId, topic, ends }: LetterTopic, { router, call, timeoutMs }: RedriveParts) {
  const { state } = await call(async (stub, options) => {
    const response = await stub.readShareGroupState({ groupId }, options);
    return response.error?.code === v1.ErrorCode.GROUP_ID_NOT_FOUND ? response : withoutError(response);
  });
  const consumer = new Consumer(router, { autoOffsetReset: 'earliest', isolationLevel: 'read_committed' });
  const { clock } = router.environment;
  try {
    for (const { partition, offset: end } of ends) {
      const { startOffset = 0, pages = [] } =
        state?.partitions.find((one) => one.topic === topic && one.partition === partition) ?? {};
      const isFinished = (offset: number): boolean => {
        const index = offset % RECORDS_PER_PAGE;
        const page = pages.find((one) => one.page * RECORDS_PER_PAGE === offset - index);
        return (((page?.finished[index >> 3] ?? 0) >> (index & 7)) & 1) === 1;
      };
      if (startOffset < end) await consumer.assign([{ topic, partition, position: { offset: startOffset } }]);
      for (let nextOffset = startOffset, movedAtMs = clock.monotonic(); nextOffset < end; ) {
        const records = await consumer.poll(POLL_INTERVAL_MS);
        const position = Math.min(end, consumer.position({ topic, partition }));
        if (position > nextOffset) {
          nextOffset = position;
          yield { partition, nextOffset, letters: records.filter(({ offset }) => offset < end && !isFinished(offset)) };
          movedAtMs = clock.monotonic();
        } else if (clock.monotonic() - movedAtMs > timeoutMs) {
          throw new BarnabasError(
            'REQUEST_TIMED_OUT',
            `Cannot read the dead letters in ${topic}-${partition}. Retry the call.`,
          );
        }
      }
    }
  } finally {
    await consumer.close();
  }
}

async function resendFromQueue(source: LetterTopic, resend: Resend, { router, admin }: RedriveParts): Promise<void> {
  const { groupId: redriveGroupId, topic, ends } = source;
  const settings = v1.ShareGroupSettings.create({ order: v1.ShareOrder.NONE, deliveryCountLimit: 10_000 });
  const consumer = new QueueConsumer(router, {
    start: { groupId: redriveGroupId, topics: [topic], maxRecords: BATCH_SIZE, settings },
    topics: [topic],
    allowAutoTopicCreation: false,
    onClosed: () => undefined,
  });
  const endOf = new Map(ends.map(({ partition, offset }) => [partition, offset]));
  const republish = async (deadLetter: QueueRecord): Promise<void> => {
    // The record was dead-lettered after this call began, possibly for a second time. Leave it for the next call.
    if (deadLetter.offset >= (endOf.get(deadLetter.partition) ?? 0)) return consumer.acknowledge(deadLetter, 'RELEASE');
    await resend(deadLetter);
    await consumer.acknowledge(deadLetter, 'ACCEPT');
  };
  const isDone = async (): Promise<boolean> => {
    const [progress] = await admin.describe([redriveGroupId]).catch(() => []);
    const starts = new Map(progress?.partitions.map(({ partition, startOffset }) => [partition, startOffset]));
    return ends.every(({ partition, offset }) => (starts.get(partition) ?? -1) >= offset);
  };
  try {
    const working = (async () => {
      for await (const deadLetter of internalLoop(consumer)) {
        // A record that fails is redelivered.
        republish(deadLetter).catch(() => consumer.acknowledge(deadLetter, 'RELEASE').catch(() => undefined));
      }
    })();
    const failed = working.then(() => true);
    while (!(await Promise.race([isDone(), failed]))) await sleep(router.environment.timers, POLL_INTERVAL_MS);
  } finally {
    await consumer.close();
  }
}

/** Undefined for another group's letter, a reference to an oversized record, and a request whose caller has given up. */
function toOriginal(deadLetter: ConsumerRecord, groupId: string, nowMs: number) {
  const { key, value } = deadLetter;
  // The dead letter of a dead letter has two sets of headers.
  const added = {
    headers: deadLetter.headers.slice(
      deadLetter.headers.findLastIndex((header) => header.key === `${DEAD_LETTER}topic`),
    ),
  };
  if (headerOf(added, `${DEAD_LETTER}group`) !== groupId || headerOf(added, `${DEAD_LETTER}omitted`) !== undefined)
    return undefined;
  const hasEnded =
    headerOf(deadLetter, REQUEST_HEADERS.acceptsFailure) !== undefined ||
    Number(headerOf(deadLetter, QUEUE_HEADERS.expiresAt)) <= nowMs;
  if (hasEnded && headerOf(deadLetter, REQUEST_HEADERS.replyTo) !== undefined) return undefined;
  const headers = deadLetter.headers.filter(
    (header) => !header.key.startsWith(DEAD_LETTER) && !CONSUMED_HEADERS.has(header.key),
  );
  const topic = headerOf(added, `${DEAD_LETTER}topic`) ?? '';
  // Keeps the group from taking effect in another topic, if a consumer forwards the headers.
  const marker = `except=${topic}&${QUEUE_HEADERS.groupId}=${encodeURIComponent(Buffer.from(groupId).toString('latin1'))}`;
  return {
    topic,
    key,
    value,
    partition: Number(headerOf(added, `${DEAD_LETTER}partition`)),
    headers: [...headers, { key: QUEUE_HEADERS.groupId, value: groupId }, { key: SPENT_HEADER, value: marker }],
  };
}
