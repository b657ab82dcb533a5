/** A share coordinator whose log temporarily rejects appends. */
import { VirtualTime } from '@barnabas/common';
import { emptyImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { CoordinatorRuntime } from '../coordinator/coordinator-runtime.js';
import { FakePartition } from '../group/test-kit/fake-partition.js';
import { Backlog, DEFAULT_SHARE_SETTINGS, ShareShard } from './core/index.js';
import type { ShareRecord } from './core/index.js';
import type { Entry } from './core/share-partition.js';
import { SHARE_RECORDS } from './share-runner.js';
import { RetryingWrites } from './retrying-writes.js';

const SHARE_PARTITION = { groupId: 'g', topicId: 't', partition: 0 };
const LOCK_MS = 1_000;
const COMMIT_MS = 500;

/** A group whose only consumer has the first of two records. */
function group() {
  const time = new VirtualTime();
  const state = new FakePartition();
  const log = state.lead();
  const shard = new ShareShard(DEFAULT_SHARE_SETTINGS);
  const runtime = new CoordinatorRuntime<ShareShard, ShareRecord>({
    shard,
    log,
    codec: SHARE_RECORDS,
    hooks: {},
    commitTimeoutMs: COMMIT_MS,
    maxPauseMs: 60_000,
    image: () => emptyImage,
    clock: time,
    timers: time,
    confirmLeadership: () => undefined,
    onFault: (fault) => {
      throw fault;
    },
  });
  log.listen({ onHighWatermark: () => runtime.advance(), onUnavailable: (error) => runtime.stop(error) });
  const writes: RetryingWrites = new RetryingWrites({
    runtime,
    log,
    timers: time,
    onRetried: () => void writes.decide((target, now) => target.expire(now)),
  });
  const settings = v1.ShareGroupSettings.create({ recordLockDurationMs: LOCK_MS, deliveryCountLimit: 3 });
  runtime.decide(() => ({
    records: [
      { type: 'group', groupId: 'g', value: { settings, config: undefined } },
      { type: 'partition', ...SHARE_PARTITION, value: { startOffset: 0 } },
    ],
    response: undefined,
  }));
  const partition = shard.group('g')?.partition('t', 0);
  const member = {
    memberId: 'm',
    clientId: '',
    topicIds: ['t'],
    maxRecords: 1,
    demand: Infinity,
    isBlocked: false,
    unsentBytes: 0,
    holdMs: Infinity,
    held: new Set<Entry>(),
    backlog: new Backlog(),
  };
  shard.group('g')?.addMember(member);
  partition?.begin();
  const record = { timestampMs: 0, keyHash: -1, deliverAtMs: 0, expiresAtMs: Infinity };
  partition?.offer(
    [0, 1].map((offset) => ({ ...record, offset })),
    2,
    0,
  );
  runtime.decide((target, now) => target.dispatch('g', now));
  for (const entry of member.held) entry.partition.sent(entry, LOCK_MS);
  const acknowledge = (type: v1.AcknowledgeType): Promise<number[]> =>
    writes.request((target, now) =>
      target.acknowledge('g', 'm', { topicId: 't', partition: 0, offsets: [0], type, reason: '' }, now),
    );
  return { time, state, shard, runtime, writes, partition, acknowledge };
}

const lacksReplicas = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');

test('an acknowledgement survives rejected appends, even if the record’s lock expires meanwhile', async () => {
  const { time, state, writes, partition, acknowledge } = group();
  state.appendError = lacksReplicas;
  const accepted = acknowledge(v1.AcknowledgeType.ACCEPT);
  time.advance(2 * LOCK_MS);
  expect([writes.isPaused, partition?.acquired]).toEqual([true, 1]);
  state.appendError = undefined;
  time.advance(LOCK_MS);
  expect(await accepted).toEqual([]);
  expect([writes.isPaused, partition?.startOffset, partition?.progress.tried(0)]).toEqual([false, 1, undefined]);
});

test('a share group acknowledgement gets its response when it is committed, even after the commit timeout', async () => {
  const { time, state, acknowledge } = group();
  state.commits = false;
  let response: readonly number[] | undefined;
  const accepted = acknowledge(v1.AcknowledgeType.ACCEPT).then((rejected) => (response = rejected));
  for (let round = 0; round < 5; round++) {
    time.advance(COMMIT_MS);
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(response).toBeUndefined();
  state.commit();
  expect(await accepted).toEqual([]);
});

test('pending acknowledgements fail when the coordinator stops', async () => {
  const { state, runtime, writes, acknowledge } = group();
  state.appendError = lacksReplicas;
  const released = acknowledge(v1.AcknowledgeType.RELEASE);
  runtime.stop(new BarnabasError('NOT_COORDINATOR', 'another leads'));
  writes.stop();
  await expect(released).rejects.toMatchObject({ errorName: 'NOT_COORDINATOR' });
});
