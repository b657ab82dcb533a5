/** Memberships on an in-memory cluster: timed heartbeats, coordinator changes, and commit epochs. */
import type { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { Harness, onMethod, settle, times } from '../testing/index.js';
import type { HarnessOptions, Interception } from '../testing/index.js';
import type { FetchedOffset, GroupTopicPartition } from './group-types.js';
import { Membership } from './membership.js';
import type { MembershipOptions } from './membership.js';

let harness: Harness;

afterEach(() => harness.close());

function start(options: HarnessOptions = {}): void {
  harness = new Harness({ brokers: 2, topics: { t: 4 }, ...options });
}

/** Records the events of a membership. Releases revoked partitions immediately unless the test disables that. */
class Application {
  readonly events: string[] = [];
  readonly owned = new Set<string>();
  readonly topicIds = new Map<string, string>();
  committed: readonly FetchedOffset[] = [];
  fatal: BarnabasError | undefined;
  releases = true;
  readonly membership: Membership;

  constructor(options: Partial<MembershipOptions> = {}) {
    const defaults = {
      groupId: 'g',
      topics: ['t'],
      pattern: '',
      instanceId: '',
      rackId: '',
      clientId: '',
      assignor: '',
    };
    this.membership = new Membership(
      harness.client.router,
      { ...defaults, rebalanceTimeoutMs: 60_000, ...options },
      {
        onJoined: ({ incarnation }) => this.events.push(`joined ${incarnation}`),
        onAssigned: (partitions, committed) => {
          this.committed = committed;
          this.#recordEvent('assigned', partitions);
          for (const partition of partitions) this.owned.add(nameOf(partition));
          for (const partition of partitions) this.topicIds.set(nameOf(partition), partition.topicId);
        },
        onRevoked: (partitions) => {
          this.#recordEvent('revoked', partitions);
          for (const partition of partitions) this.owned.delete(nameOf(partition));
          if (this.releases) this.membership.released(partitions);
        },
        onLost: (partitions) => {
          this.#recordEvent('lost', partitions);
          this.owned.clear();
        },
        onRefused: ({ errorName }, { topics, pattern }) =>
          this.events.push(`refused ${errorName}, back to ${topics.join()}${pattern}`),
        onFatal: (error) => {
          this.fatal = error;
        },
      },
    );
    this.membership.start();
  }

  #recordEvent(what: string, partitions: readonly GroupTopicPartition[]): void {
    this.events.push(`${what} ${partitions.map(nameOf).sort().join(' ')}`);
  }
}

function nameOf({ topic, partition }: { readonly topic: string; readonly partition: number }): string {
  return `${topic}-${partition}`;
}

function until(condition: () => boolean, limitMs?: number): Promise<number> {
  return harness.until(condition, limitMs);
}

async function leave(...applications: readonly Application[]): Promise<void> {
  await harness.run(Promise.all(applications.map(({ membership }) => membership.leave(1_000))));
}

function requests(method: string): v1.ConsumerGroupHeartbeatRequest[] {
  const seen: v1.ConsumerGroupHeartbeatRequest[] = [];
  harness.cluster.intercept((request) => {
    if (request.method === method) seen.push(request.message as v1.ConsumerGroupHeartbeatRequest);
    return undefined;
  });
  return seen;
}

test('the only member of a group receives all partitions, with their committed offsets', async () => {
  start();
  const application = new Application();
  await until(() => application.owned.size === 4);
  expect(application.events).toEqual(['joined 1', 'assigned t-0 t-1 t-2 t-3']);
  expect(application.committed.map(({ partition, offset }) => [partition, offset])).toEqual([
    [0, -1],
    [1, -1],
    [2, -1],
    [3, -1],
  ]);
  const outcomes = await harness.run(
    application.membership.commit([{ topic: 't', partition: 2, offset: 7, leaderEpoch: 3, metadata: 'x' }]),
  );
  expect(outcomes).toEqual([{ topic: 't', partition: 2, error: undefined }]);
  await leave(application);
  const next = new Application();
  await until(() => next.owned.size === 4);
  expect(next.committed[2]).toMatchObject({ offset: 7, leaderEpoch: 3, metadata: 'x' });
  await leave(next);
});

test('a group rebalances within 200 ms when a member joins or leaves, with few heartbeats', async () => {
  start();
  const firstApplication = new Application();
  await until(() => firstApplication.owned.size === 4);
  await until(() => false, 20_000).catch(() => undefined);
  const heartbeats = requests('ConsumerGroupHeartbeat');
  const secondApplication = new Application();
  const elapsedMs = await until(() => secondApplication.owned.size === 2 && firstApplication.owned.size === 2);
  expect(elapsedMs).toBeLessThan(200);
  const heartbeatCount = heartbeats.length;
  expect(heartbeatCount).toBeLessThan(12);
  await until(() => false, 20_000).catch(() => undefined);
  expect(heartbeats.length - heartbeatCount).toBeLessThanOrEqual(12);
  expect(firstApplication.events.slice(2)).toEqual([expect.stringMatching(/^revoked t-\d t-\d$/)]);
  await leave(secondApplication);
  await until(() => firstApplication.owned.size === 4, 200);
  await leave(firstApplication);
});

test('a partition moves to another member only after its previous owner has released it', async () => {
  start();
  const firstApplication = new Application();
  await until(() => firstApplication.owned.size === 4);
  firstApplication.releases = false;
  const secondApplication = new Application();
  await until(() => firstApplication.events.length === 3);
  await until(() => false, 30_000).catch(() => undefined);
  expect(secondApplication.owned.size).toBe(0);
  const revoked = ['t-0', 't-1', 't-2', 't-3'].filter((name) => !firstApplication.owned.has(name));
  firstApplication.membership.released([{ topic: 't', partition: Number(revoked[0]?.slice(2)) }]);
  await until(() => false, 1_000).catch(() => undefined);
  // The other partitions are released automatically when the grace period expires.
  await until(() => secondApplication.owned.size === 2);
  expect([...secondApplication.owned].sort()).toEqual(revoked);
  await leave(firstApplication, secondApplication);
});

test('a member that is removed from the group loses all partitions and rejoins', async () => {
  start();
  const application = new Application();
  await until(() => application.owned.size === 4);
  harness.cluster.groups.remove('g', application.membership.identity.memberId);
  await until(() => application.events.length === 5);
  expect(application.events.slice(2)).toEqual(['lost t-0 t-1 t-2 t-3', 'joined 2', 'assigned t-0 t-1 t-2 t-3']);
  await leave(application);
});

test.each([true, false])(
  'a member keeps its assignment when the coordinator moves (leader hint: %s)',
  async (namesLeaders) => {
    start({ namesLeaders });
    const application = new Application();
    await until(() => application.owned.size === 4);
    for (let partition = 0; partition < 4; partition++) {
      const { leader } = harness.cluster.partition('__consumer_offsets', partition);
      harness.cluster.moveLeader('__consumer_offsets', partition, leader === 1 ? 2 : 1);
    }
    const heartbeats = requests('ConsumerGroupHeartbeat');
    await harness.run(application.membership.commit([{ topic: 't', partition: 0, offset: 1 }]));
    await until(() => heartbeats.length >= 2);
    expect(harness.cluster.groups.committed('g', 't')).toBe(1);
    expect(application.events).toHaveLength(2);
    await leave(application);
  },
);

test('a member waits for a failed coordinator to return', async () => {
  start();
  const application = new Application();
  await until(() => application.owned.size === 4);
  const { cluster } = harness;
  cluster.stopBroker(1);
  cluster.stopBroker(2);
  const committing = application.membership.commit([{ topic: 't', partition: 0, offset: 1 }]);
  await until(() => false, 3_000).catch(() => undefined);
  cluster.startBroker(1);
  cluster.startBroker(2);
  await harness.run(committing);
  expect(application.events).toHaveLength(2);
  await leave(application);
});

test('a member abandons a request to an unreachable coordinator once a new coordinator has taken over', async () => {
  start();
  const application = new Application();
  await until(() => application.owned.size === 4);
  const { cluster, environment } = harness;
  const partition = cluster.partition('__consumer_offsets', 0);
  cluster.intercept(({ method, nodeId }) =>
    method === 'CommitOffsets' && nodeId === 1 ? { kind: 'drop' } : undefined,
  );
  for (let index = 0; index < 4; index++) cluster.moveLeader('__consumer_offsets', index, 1);
  await until(() => false, 500).catch(() => undefined);
  const startedMs = environment.time.monotonic();
  const committing = application.membership.commit([{ topic: 't', partition: 0, offset: 1 }]);
  await settle(20);
  for (let index = 0; index < 4; index++) cluster.moveLeader('__consumer_offsets', index, 2);
  await harness.run(committing);
  expect(environment.time.monotonic() - startedMs).toBeLessThan(2_000);
  expect(partition.leader).toBe(2);
  await leave(application);
});

describe('commits', () => {
  test('a member sends offset commits in the order in which they were requested', async () => {
    start();
    const application = new Application();
    await until(() => application.owned.size === 4);
    let release: () => void = () => undefined;
    const until1 = new Promise<void>((resolve) => {
      release = resolve;
    });
    harness.cluster.intercept(
      times(1, ({ method }) => (method === 'CommitOffsets' ? { kind: 'hold', until: until1 } : undefined)),
    );
    const first = application.membership.commit([{ topic: 't', partition: 0, offset: 9 }]);
    const second = application.membership.commit([{ topic: 't', partition: 0, offset: 4, rewinds: 1 }]);
    await settle(10);
    release();
    await harness.run(Promise.all([first, second]));
    expect(harness.cluster.groups.committed('g', 't')).toBe(4);
    await leave(application);
  });

  test('a member retries an offset commit only for the partition that the coordinator does not know yet', async () => {
    start();
    const application = new Application();
    await until(() => application.owned.size === 4);
    harness.cluster.intercept(
      times(2, ({ method }) =>
        method === 'CommitOffsets'
          ? { kind: 'offsets', error: ({ partition }) => (partition === 1 ? 'UNKNOWN_TOPIC_ID' : undefined) }
          : undefined,
      ),
    );
    const requested: number[][] = [];
    harness.cluster.intercept(({ method, message }) => {
      if (method === 'CommitOffsets') {
        requested.push((message as v1.CommitOffsetsRequest).offsets.map(({ partition }) => partition?.partition ?? -1));
      }
      return undefined;
    });
    const offsets = [0, 1, 2].map((partition) => ({ topic: 't', partition, offset: partition + 5 }));
    const outcomes = await harness.run(application.membership.commit(offsets));
    expect(outcomes).toEqual([0, 1, 2].map((partition) => ({ topic: 't', partition, error: undefined })));
    expect(requested).toEqual([[0, 1, 2], [1], [1]]);
    expect([0, 1, 2].map((partition) => harness.cluster.groups.committed('g', 't', partition))).toEqual([5, 6, 7]);
    await leave(application);
  });

  test('a partition whose commit fails until the timeout reports its last error, and the other partitions are committed', async () => {
    start();
    const application = new Application();
    await until(() => application.owned.size === 4);
    harness.cluster.intercept(({ method }) =>
      method === 'CommitOffsets'
        ? { kind: 'offsets', error: ({ partition }) => (partition === 1 ? 'UNKNOWN_TOPIC_ID' : undefined) }
        : undefined,
    );
    const { time } = harness.environment;
    const startedMs = time.monotonic();
    const offsets = [0, 1].map((partition) => ({ topic: 't', partition, offset: 5 }));
    const outcomes = await harness.run(application.membership.commit(offsets, { timeoutMs: 2_000 }));
    expect(outcomes.map(({ error }) => error?.errorName)).toEqual([undefined, 'UNKNOWN_TOPIC_ID']);
    expect(time.monotonic() - startedMs).toBeLessThanOrEqual(2_000);
    expect(time.monotonic() - startedMs).toBeGreaterThan(900);
    expect(harness.cluster.groups.committed('g', 't', 0)).toBe(5);
    await leave(application);
  });

  test.each([false, true])(
    'an offset commit for a deleted topic fails immediately, with an explanation (recreated: %s)',
    async (isRecreated) => {
      start({ topics: { t: 4, other: 1 } });
      const application = new Application({ topics: ['t', 'other'] });
      await until(() => application.owned.size === 5);
      await harness.client.router.view.ensureTopic('t', { timeoutMs: 1_000, allowAutoTopicCreation: false });
      // The coordinator's update about the deletion arrives later.
      const stop = harness.cluster.intercept(onMethod('ConsumerGroupHeartbeat', { kind: 'drop' }));
      harness.cluster.deleteTopic('t');
      if (isRecreated) harness.cluster.createTopic('t', 4);
      const { time } = harness.environment;
      const startedMs = time.monotonic();
      const outcomes = await harness.run(
        application.membership.commit([
          { topic: 't', partition: 0, offset: 5, topicId: application.topicIds.get('t-0') ?? '' },
          { topic: 'other', partition: 0, offset: 6 },
        ]),
      );
      expect(outcomes.map(({ error }) => error?.errorName)).toEqual(['UNKNOWN_TOPIC_ID', undefined]);
      expect(outcomes[0]?.error?.message).toMatch(/t-0.*deleted/);
      expect(time.monotonic() - startedMs).toBeLessThan(1_000);
      expect(harness.cluster.groups.committed('g', 'other', 0)).toBe(6);
      stop();
      await leave(application);
    },
  );

  test('a retried offset commit uses the member epoch at which the commit was requested', async () => {
    start();
    const firstApplication = new Application();
    await until(() => firstApplication.owned.size === 4);
    const epochs: number[] = [];
    let isHeld = true;
    harness.cluster.intercept(({ method, message }) => {
      if (method !== 'CommitOffsets') return undefined;
      epochs.push((message as v1.CommitOffsetsRequest).memberEpoch ?? -1);
      return isHeld ? { kind: 'error', error: 'COORDINATOR_NOT_AVAILABLE' } : undefined;
    });
    const requested = firstApplication.membership.identity.memberEpoch;
    const outcomes = [5, 6].map((offset) => firstApplication.membership.commit([{ topic: 't', partition: 0, offset }]));
    await until(() => epochs.length === 1);
    const secondApplication = new Application();
    await until(() => firstApplication.owned.size === 2 && secondApplication.owned.size === 2);
    expect(firstApplication.membership.identity.memberEpoch).toBeGreaterThan(requested);
    isHeld = false;
    await harness.run(Promise.all(outcomes));
    expect(epochs.length).toBeGreaterThan(2);
    expect(new Set(epochs)).toEqual(new Set([requested]));
    await leave(firstApplication, secondApplication);
  });

  test('a member retries the commit of an assigned partition that is not in the client metadata yet', async () => {
    start();
    const application = new Application();
    await until(() => application.owned.size === 4);
    const { view } = harness.client.router;
    await view.ensureTopic('t', { timeoutMs: 1_000, allowAutoTopicCreation: false });
    harness.cluster.freezeMetadata();
    harness.cluster.addPartitions('t', 5);
    await until(() => application.owned.size === 5);
    expect(view.topic('t')?.partitions).toHaveLength(4);
    const topicId = application.topicIds.get('t-4') ?? '';
    const rejection: Interception = { kind: 'offsets', error: () => 'UNKNOWN_TOPIC_OR_PARTITION' };
    harness.cluster.intercept(times(1, onMethod('CommitOffsets', rejection)));
    const outcomes = await harness.run(
      application.membership.commit([{ topic: 't', topicId, partition: 4, offset: 5 }]),
    );
    expect(outcomes).toEqual([{ topic: 't', partition: 4, error: undefined }]);
    harness.cluster.thawMetadata();
    await leave(application);
  });

  test('a member stops retrying an offset commit when it loses its membership', async () => {
    start();
    const application = new Application();
    await until(() => application.owned.size === 4);
    harness.cluster.intercept(({ method }) =>
      method === 'CommitOffsets'
        ? { kind: 'offsets', error: ({ partition }) => (partition === 1 ? 'UNKNOWN_TOPIC_ID' : undefined) }
        : undefined,
    );
    const offsets = [0, 1].map((partition) => ({ topic: 't', partition, offset: 5 }));
    const committing = application.membership.commit(offsets);
    await until(() => harness.cluster.groups.committed('g', 't', 0) === 5);
    harness.cluster.groups.remove('g', application.membership.identity.memberId);
    const outcomes = await harness.run(committing);
    expect(outcomes.map(({ error }) => error?.errorName)).toEqual([undefined, 'UNKNOWN_MEMBER_ID']);
    await leave(application);
  });

  test('a member that has rejoined does not send the offset commits of its lost membership', async () => {
    start();
    const application = new Application();
    await until(() => application.owned.size === 4);
    let release: () => void = () => undefined;
    const blocker = new Promise<void>((resolve) => {
      release = resolve;
    });
    harness.cluster.intercept(
      times(1, ({ method }) => (method === 'CommitOffsets' ? { kind: 'hold', until: blocker } : undefined)),
    );
    const first = application.membership.commit([{ topic: 't', partition: 0, offset: 1 }]);
    const second = application.membership.commit([{ topic: 't', partition: 0, offset: 5 }]);
    await settle(10);
    harness.cluster.groups.remove('g', application.membership.identity.memberId);
    await until(() => application.events.includes('joined 2'));
    release();
    const failures = await harness.run(Promise.allSettled([first, second]));
    expect(failures.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
    expect(harness.cluster.groups.committed('g', 't')).toBeUndefined();
    await leave(application);
  });
});

test('a partition that is revoked before its committed offset is fetched is never reported as assigned', async () => {
  start();
  const { cluster } = harness;
  let release: () => void = () => undefined;
  const blocker = new Promise<void>((resolve) => {
    release = resolve;
  });
  const stop = cluster.intercept(({ method }) =>
    method === 'FetchOffsets' ? { kind: 'hold', until: blocker } : undefined,
  );
  const firstApplication = new Application();
  await until(() => firstApplication.events.length === 1);
  const secondApplication = new Application();
  await until(() => cluster.groups.group('g').members.size === 2 && cluster.groups.group('g').isStable);
  stop();
  release();
  await until(() => firstApplication.owned.size === 2 && secondApplication.owned.size === 2);
  expect(firstApplication.events.filter((line) => line.startsWith('revoked'))).toEqual([]);
  await leave(firstApplication, secondApplication);
});

test('a group membership can be resumed after its node fails, without moving partitions', async () => {
  start();
  const firstApplication = new Application({ isResumable: true });
  const other = new Application();
  await until(() => firstApplication.owned.size === 2 && other.owned.size === 2);
  const { memberId, memberEpoch, incarnation } = firstApplication.membership.identity;
  const owned = [...firstApplication.owned].map((name) => ({
    topic: 't',
    topicId: firstApplication.topicIds.get(name) ?? '',
    partition: Number(name.slice(2)),
  }));
  firstApplication.membership.abandon();
  await until(() => false, 3_000).catch(() => undefined);
  const resumed = new Application({
    isResumable: true,
    resume: { memberId, memberEpoch, incarnation: incarnation + 1, owned },
  });
  await until(() => resumed.events.length === 2);
  await until(() => false, 10_000).catch(() => undefined);
  expect(resumed.events).toEqual(['joined 2', `assigned ${[...firstApplication.owned].sort().join(' ')}`]);
  expect(other.events).toHaveLength(other.events.filter((line) => !line.startsWith('lost')).length);
  expect(resumed.membership.identity.memberId).toBe(memberId);
  expect(cluster().members.size).toBe(2);
  await leave(resumed, other);
});

function cluster() {
  return harness.cluster.groups.group('g');
}

test('a static member that stops and returns keeps its partitions', async () => {
  start();
  const firstApplication = new Application({ instanceId: 'i' });
  const other = new Application();
  await until(() => firstApplication.owned.size === 2 && other.owned.size === 2);
  const before = [...firstApplication.owned];
  await leave(firstApplication);
  const restarted = new Application({ instanceId: 'i' });
  await until(() => restarted.owned.size === 2);
  expect([...restarted.owned].sort()).toEqual(before.sort());
  expect(other.events.filter((line) => line.startsWith('assigned')).length).toBeLessThanOrEqual(2);
  expect(restarted.membership.identity.memberId).not.toBe(firstApplication.membership.identity.memberId);
  await leave(restarted, other);
});

test('a member reports a fatal group error once', async () => {
  start();
  harness.cluster.intercept(({ method }) =>
    method === 'ConsumerGroupHeartbeat' ? { kind: 'error', error: 'GROUP_AUTHORIZATION_FAILED' } : undefined,
  );
  const application = new Application();
  await until(() => application.fatal !== undefined);
  expect(application.fatal?.errorName).toBe('GROUP_AUTHORIZATION_FAILED');
  expect(application.events).toEqual([]);
});

test('leaving a group returns within the given timeout', async () => {
  start();
  const application = new Application();
  await until(() => application.owned.size === 4);
  harness.cluster.stopBroker(1);
  harness.cluster.stopBroker(2);
  const { time } = harness.environment;
  const startedMs = time.monotonic();
  await harness.run(application.membership.leave(700));
  expect(time.monotonic() - startedMs).toBeLessThan(800);
});
