/** The member state machine: its heartbeats and its handling of responses. docs/protocols/groups.md, sections 4 and 6. */
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import type { GroupTopicPartition } from '../group-types.js';
import { Member } from './member.js';
import type { CallResult, MemberEffect, MemberSettings } from './member-rules.js';

const INTERVAL = 5_000;
const REBALANCE = 60_000;

function partition(number: number, topicId = 'id'): GroupTopicPartition {
  return { topic: 't', topicId, partition: number };
}

class Script {
  now = 0;
  readonly member: Member;
  effects: MemberEffect[] = [];

  constructor(settings: Partial<MemberSettings> = {}) {
    let ids = 0;
    this.member = new Member({
      instanceId: '',
      rebalanceTimeoutMs: REBALANCE,
      subscription: { topics: ['t'], pattern: '' },
      isResumable: false,
      resume: undefined,
      newMemberId: () => `m${++ids}`,
      ...settings,
    });
  }

  start(): this {
    this.member.start(this.now);
    return this;
  }

  /** Effects since the last call. */
  take(): MemberEffect[] {
    return this.member.takeEffects();
  }

  kinds(): string[] {
    return this.take().map(({ kind }) => kind);
  }

  /** The heartbeat that is sent now, ignoring all other effects. */
  sent() {
    const sent = this.take().filter((effect) => effect.kind === 'send');
    expect(sent).toHaveLength(1);
    return sent[0] as Extract<MemberEffect, { kind: 'send' }>;
  }

  respond(id: number, change: Partial<CallResult> = {}): void {
    const response = { memberEpoch: 1, heartbeatIntervalMs: INTERVAL, sessionTimeoutMs: 45_000, assignment: undefined };
    this.member.answered(id, { ...response, ...change }, this.now);
  }

  assign(id: number, version: number, partitions: readonly GroupTopicPartition[], memberEpoch = 1): void {
    this.respond(id, { memberEpoch, assignment: { version, partitions } });
  }

  fail(id: number, name: ErrorName): void {
    this.member.failed(id, new BarnabasError(name, 'refused'), this.now);
  }

  /** Joins with these partitions. Returns the id of the pending long-poll heartbeat. */
  joined(partitions: readonly GroupTopicPartition[]): number {
    const { id } = this.start().sent();
    this.assign(id, 1, partitions);
    return this.sent().id;
  }
}

function effectOfKind(effects: readonly MemberEffect[], kind: MemberEffect['kind']): MemberEffect | undefined {
  return effects.find((effect) => effect.kind === kind);
}

test('a member joins the group with epoch 0 and all of its settings, and then owns the assigned partitions', () => {
  const script = new Script().start();
  const { id, heartbeat } = script.sent();
  expect(heartbeat).toMatchObject({
    kind: 'join',
    memberId: 'm1',
    memberEpoch: 0,
    incarnation: 1,
    hasFullDescription: true,
  });
  expect(heartbeat).toMatchObject({ subscription: { topics: ['t'], pattern: '' }, owned: undefined, maxWaitMs: 0 });
  script.assign(id, 3, [partition(0), partition(1)], 7);
  const effects = script.take();
  expect(effects.map(({ kind }) => kind)).toEqual(['joined', 'assigned', 'send']);
  expect(effectOfKind(effects, 'assigned')).toMatchObject({ partitions: [partition(0), partition(1)] });
  expect(effectOfKind(effects, 'send')).toMatchObject({
    heartbeat: {
      kind: 'wait',
      memberEpoch: 7,
      hasFullDescription: false,
      subscription: undefined,
      maxWaitMs: INTERVAL,
      owned: { appliedVersion: 3, partitions: [partition(0), partition(1)] },
    },
  });
});

test('a member cancels an idle long-poll heartbeat to send an update, but never cancels one that carries an update', () => {
  const script = new Script();
  const waiting = script.joined([partition(0)]);
  script.member.subscribe({ topics: ['t', 'u'], pattern: '' }, 1);
  const effects = script.take();
  expect(effects[0]).toEqual({ kind: 'cancel', id: waiting });
  expect(effects[1]).toMatchObject({ heartbeat: { kind: 'say', maxWaitMs: 0, subscription: { topics: ['t', 'u'] } } });
  script.member.enforceRebalance(2);
  expect(script.kinds()).toEqual([]);
  script.respond((effects[1] as { id: number }).id);
  const next = script.sent();
  expect(next.heartbeat).toMatchObject({ kind: 'say', enforceRebalance: true, subscription: undefined });
  script.respond(next.id);
  expect(script.sent().heartbeat).toMatchObject({ kind: 'wait', enforceRebalance: false });
});

test('a member sends one heartbeat per interval if the coordinator does not long-poll', () => {
  const script = new Script();
  const waiting = script.joined([]);
  script.respond(waiting);
  expect(script.kinds()).toEqual([]);
  expect(script.member.nextDeadlineMs).toBe(INTERVAL);
  script.member.tick(INTERVAL - 1);
  expect(script.kinds()).toEqual([]);
  script.member.tick(INTERVAL);
  expect(script.sent().heartbeat.kind).toBe('wait');
});

test.each(['answered', 'failed'] as const)(
  'a member that stalled for a session timeout treats its membership as unconfirmed until a new heartbeat has %s',
  (outcome) => {
    const script = new Script();
    const waiting = script.joined([partition(0)]);
    expect(script.member.isInDoubt(44_999)).toBe(false);
    script.now = 60_000;
    expect(script.member.isInDoubt(script.now)).toBe(true);
    // A heartbeat from before the stall proves nothing about the present.
    script.respond(waiting);
    script.take();
    expect(script.member.isInDoubt(script.now)).toBe(true);
    script.member.confirmMembership(script.now);
    const sentRequest = script.sent();
    expect(sentRequest.heartbeat.kind).toBe('say');
    script.member.confirmMembership(script.now);
    expect(script.kinds()).toEqual([]);
    if (outcome === 'answered') script.respond(sentRequest.id);
    else script.member.failed(sentRequest.id, new BarnabasError('COORDINATOR_NOT_AVAILABLE', 'away'), script.now);
    expect(script.member.isInDoubt(script.now)).toBe(false);
  },
);

test('a member reports a revoked partition as owned until the application releases it', () => {
  const script = new Script();
  const waiting = script.joined([partition(0), partition(1)]);
  script.assign(waiting, 2, [partition(0)]);
  const effects = script.take();
  expect(effectOfKind(effects, 'revoked')).toEqual({
    kind: 'revoked',
    partitions: [partition(1)],
    graceMs: REBALANCE * 0.9,
  });
  expect(effectOfKind(effects, 'send')).toMatchObject({
    heartbeat: { owned: { appliedVersion: 2, partitions: [partition(0), partition(1)] } },
  });
  script.member.released([{ topic: 't', partition: 1 }], 10);
  expect(script.sent().heartbeat).toMatchObject({
    kind: 'say',
    owned: { appliedVersion: 2, partitions: [partition(0)] },
  });
});

test('a member gives up a revoked partition that the application has not released within the grace period', () => {
  const script = new Script();
  script.assign(script.joined([partition(0)]), 2, []);
  script.take();
  const overMs = REBALANCE * 0.9;
  script.member.tick(overMs - 1);
  expect(script.kinds()).not.toContain('cancel');
  expect(script.member.nextDeadlineMs).toBeLessThanOrEqual(overMs);
  script.member.tick(overMs);
  expect(script.sent().heartbeat).toMatchObject({ kind: 'say', owned: { partitions: [] } });
});

test('a member ignores the application’s release of a partition that is not being revoked', () => {
  const script = new Script();
  script.joined([partition(0)]);
  script.member.released([{ topic: 't', partition: 0 }], 10);
  expect(script.kinds()).toEqual([]);
  expect(script.member.owns(partition(0))).toBe(true);
});

test('a member starts a recreated topic only after releasing the deleted topic, but reports it as owned immediately', () => {
  const script = new Script();
  script.assign(script.joined([partition(0, 'old')]), 2, [partition(0, 'new')]);
  const effects = script.take();
  expect(effectOfKind(effects, 'assigned')).toBeUndefined();
  expect(effectOfKind(effects, 'send')).toMatchObject({
    heartbeat: { owned: { partitions: [partition(0, 'new'), partition(0, 'old')] } },
  });
  script.member.released([{ topic: 't', partition: 0 }], 5);
  expect(effectOfKind(script.take(), 'assigned')).toMatchObject({ partitions: [partition(0, 'new')] });
});

test.each<ErrorName>(['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID'])(
  'after %s, a member loses all partitions and rejoins with a higher incarnation number',
  (name) => {
    const script = new Script();
    const waiting = script.joined([partition(0)]);
    script.fail(waiting, name);
    const effects = script.take();
    expect(effects.map(({ kind }) => kind)).toEqual(['lost', 'send']);
    expect(effects[0]).toMatchObject({ partitions: [partition(0)], error: { errorName: name } });
    expect(effects[1]).toMatchObject({
      heartbeat: { kind: 'join', memberId: 'm1', memberEpoch: 0, incarnation: 2, subscription: { topics: ['t'] } },
    });
    script.assign((effects[1] as { id: number }).id, 1, [partition(0)]);
    expect(script.kinds()).toEqual(['joined', 'assigned', 'send']);
  },
);

test('a member that is fenced repeatedly backs off before rejoining', () => {
  const script = new Script();
  script.fail(script.joined([]), 'UNKNOWN_MEMBER_ID');
  script.fail(script.sent().id, 'FENCED_MEMBER_EPOCH');
  expect(script.kinds()).toEqual(['lost']);
  script.member.tick(script.member.nextDeadlineMs);
  expect(script.sent().heartbeat).toMatchObject({ kind: 'join', incarnation: 3 });
});

test('a member ignores the response to a heartbeat that it has cancelled', () => {
  const script = new Script();
  const waiting = script.joined([partition(0)]);
  script.member.ask(1);
  script.take();
  script.assign(waiting, 9, []);
  script.fail(waiting, 'FENCED_MEMBER_EPOCH');
  expect(script.kinds()).toEqual([]);
  expect(script.member.owns(partition(0))).toBe(true);
});

test('a member emits an event for every change of its member epoch', () => {
  const script = new Script();
  const waiting = script.joined([partition(0)]);
  script.respond(waiting, { memberEpoch: 2 });
  expect(script.kinds()).toEqual(['moved', 'send']);
  expect(script.member.identity.memberEpoch).toBe(2);
});

test('a member retries a heartbeat with a backoff after a retriable error', () => {
  const script = new Script();
  const waiting = script.joined([]);
  script.fail(waiting, 'COORDINATOR_NOT_AVAILABLE');
  expect(script.kinds()).toEqual([]);
  script.member.tick(script.member.nextDeadlineMs);
  expect(script.sent().heartbeat.kind).toBe('wait');
});

describe('static members', () => {
  test('a static member leaves temporarily, with member epoch -2', () => {
    const script = new Script({ instanceId: 'i' });
    script.joined([partition(0)]);
    script.member.leave(1);
    const effects = script.take();
    expect(effects.map(({ kind }) => kind)).toEqual(['cancel', 'send']);
    expect(effects[1]).toMatchObject({ heartbeat: { kind: 'leave', memberEpoch: -2, owned: undefined } });
  });

  test('a static member waits a limited time for another member to release its instance id', () => {
    const script = new Script({ instanceId: 'i' }).start();
    script.fail(script.sent().id, 'UNRELEASED_INSTANCE_ID');
    expect(script.kinds()).toEqual(['waiting']);
    while (script.now < REBALANCE) {
      script.now = script.member.nextDeadlineMs;
      script.member.tick(script.now);
      const { id, heartbeat } = script.sent();
      expect(heartbeat).toMatchObject({ kind: 'join', memberId: 'm1', incarnation: 1 });
      script.fail(id, 'UNRELEASED_INSTANCE_ID');
    }
    expect(script.kinds()).toEqual(['fatal']);
    expect(script.member.isOver).toBe(true);
  });

  test('a suspension or a coordinator outage does not count toward the wait for an instance id', () => {
    const script = new Script({ instanceId: 'i' }).start();
    script.fail(script.sent().id, 'UNRELEASED_INSTANCE_ID');
    script.take();
    script.now += 10 * REBALANCE;
    script.member.tick(script.now);
    script.fail(script.sent().id, 'UNRELEASED_INSTANCE_ID');
    expect(script.kinds()).toEqual([]);
    script.now = script.member.nextDeadlineMs;
    script.member.tick(script.now);
    expect(script.sent().heartbeat.kind).toBe('join');
  });

  test('a static member that closes while its instance id is still in use sends no leave heartbeat', () => {
    const script = new Script({ instanceId: 'i' }).start();
    script.fail(script.sent().id, 'UNRELEASED_INSTANCE_ID');
    script.take();
    script.member.leave(script.now);
    expect(script.kinds()).toEqual(['left']);
  });

  test('a fenced static member stops without sending a leave heartbeat', () => {
    const script = new Script({ instanceId: 'i' });
    script.fail(script.joined([partition(0)]), 'FENCED_INSTANCE_ID');
    expect(script.kinds()).toEqual(['fatal']);
  });
});

test('a fatal error ends the group membership and notifies the coordinator', () => {
  const script = new Script();
  script.fail(script.joined([partition(0)]), 'INVALID_REGULAR_EXPRESSION');
  const effects = script.take();
  expect(effects.map(({ kind }) => kind)).toEqual(['farewell', 'fatal']);
  expect(effects[0]).toMatchObject({ heartbeat: { memberEpoch: -1 } });
  script.member.tick(1_000_000);
  expect(script.kinds()).toEqual([]);
});

describe('rejected subscription changes', () => {
  test('a member reverts a rejected subscription change without losing partitions', () => {
    const script = new Script();
    script.joined([partition(0)]);
    script.member.subscribe({ topics: [], pattern: '(' }, 1);
    script.fail(script.sent().id, 'INVALID_REGULAR_EXPRESSION');
    const effects = script.take();
    expect(effectOfKind(effects, 'refused')).toMatchObject({
      error: { errorName: 'INVALID_REGULAR_EXPRESSION' },
      subscription: { topics: ['t'], pattern: '' },
    });
    const rejoin = effectOfKind(effects, 'send') as Extract<MemberEffect, { kind: 'send' }>;
    expect(rejoin.heartbeat).toMatchObject({
      kind: 'say',
      subscription: { topics: ['t'] },
      owned: { appliedVersion: 1 },
    });
    script.respond(rejoin.id);
    expect(script.sent().heartbeat).toMatchObject({ kind: 'wait', subscription: undefined });
    expect(script.member.owns(partition(0))).toBe(true);
  });

  test('reverting a rejected subscription does not overwrite a newer subscription', () => {
    const script = new Script();
    script.joined([]);
    script.member.subscribe({ topics: [], pattern: '(' }, 1);
    const { id } = script.sent();
    script.member.subscribe({ topics: ['u'], pattern: '' }, 2);
    script.fail(id, 'INVALID_REGULAR_EXPRESSION');
    const effects = script.take();
    expect(effectOfKind(effects, 'refused')).toMatchObject({ subscription: { topics: ['u'] } });
    expect(effectOfKind(effects, 'send')).toMatchObject({ heartbeat: { subscription: { topics: ['u'] } } });
  });

  test('a membership ends if the member is fenced during a subscription change, or the previous subscription is rejected too', () => {
    const script = new Script();
    script.joined([]);
    script.member.subscribe({ topics: ['u'], pattern: '' }, 1);
    script.fail(script.sent().id, 'INVALID_REQUEST');
    script.fail(script.sent().id, 'INVALID_REQUEST');
    expect(script.kinds()).toEqual(['farewell', 'fatal']);
    const fenced = new Script({ instanceId: 'i' });
    fenced.joined([]);
    fenced.member.subscribe({ topics: ['u'], pattern: '' }, 1);
    fenced.fail(fenced.sent().id, 'FENCED_INSTANCE_ID');
    expect(fenced.kinds()).toEqual(['fatal']);
  });
});

describe('leaving the group', () => {
  test('leaving a group completes when the coordinator confirms it or does not know the member', () => {
    for (const end of [
      (script: Script, id: number) => script.respond(id),
      (script: Script, id: number) => script.fail(id, 'UNKNOWN_MEMBER_ID'),
    ]) {
      const script = new Script();
      script.joined([partition(0)]);
      script.member.leave(1);
      const { id, heartbeat } = script.sent();
      expect(heartbeat).toMatchObject({ memberEpoch: -1 });
      end(script, id);
      expect(script.take()).toEqual([{ kind: 'left', error: undefined }]);
    }
  });

  test('a member sends a leave heartbeat while its join is in flight, but not if it never tried to join', () => {
    const joining = new Script().start();
    joining.member.leave(1);
    expect(joining.kinds()).toEqual(['send', 'cancel', 'send']);
    const idle = new Script();
    idle.member.leave(1);
    expect(idle.kinds()).toEqual(['left']);
  });
});

describe('resumed membership', () => {
  const resume = { memberId: 'known', memberEpoch: 4, incarnation: 3, owned: [partition(0), partition(1)] };

  test('a member that resumes an earlier membership sends its previous incarnation and partitions, and assignment version -1', () => {
    const script = new Script({ resume }).start();
    const { id, heartbeat } = script.sent();
    expect(heartbeat).toMatchObject({
      kind: 'say',
      memberId: 'known',
      memberEpoch: 4,
      incarnation: 3,
      hasFullDescription: true,
      owned: { appliedVersion: -1, partitions: [partition(0), partition(1)] },
    });
    script.assign(id, 6, [partition(1), partition(2)], 4);
    const effects = script.take();
    expect(effects.map(({ kind }) => kind)).toEqual(['joined', 'revoked', 'assigned', 'send']);
    expect(effectOfKind(effects, 'revoked')).toMatchObject({ partitions: [partition(0)] });
    expect(effectOfKind(effects, 'assigned')).toMatchObject({ partitions: [partition(1), partition(2)] });
  });

  test('a member that resumes an earlier membership without topic ids keeps the partitions that are still assigned', () => {
    const owned = [partition(0, ''), partition(1, '')];
    const script = new Script({ resume: { ...resume, owned } }).start();
    script.assign(script.sent().id, 6, [partition(1)], 4);
    const effects = script.take();
    expect(effectOfKind(effects, 'assigned')).toMatchObject({ partitions: [partition(1)] });
    expect(effectOfKind(effects, 'revoked')).toMatchObject({ partitions: [partition(0, '')] });
  });

  test('a member whose resumed member id is fenced rejoins under a new id, and tries to release the old id', () => {
    const script = new Script({ resume, isResumable: true }).start();
    script.fail(script.sent().id, 'FENCED_MEMBER_EPOCH');
    const effects = script.take();
    expect(effects.map(({ kind }) => kind)).toEqual(['lost', 'farewell', 'send']);
    expect(effects[1]).toMatchObject({ heartbeat: { memberId: 'known', incarnation: 3, memberEpoch: -1 } });
    expect(effects[2]).toMatchObject({ heartbeat: { kind: 'join', memberId: 'm1', incarnation: 1 } });
  });

  test('a static member that resumes an earlier membership fails permanently if it is fenced', () => {
    const script = new Script({ resume, isResumable: true, instanceId: 'i' }).start();
    script.fail(script.sent().id, 'FENCED_MEMBER_EPOCH');
    expect(script.kinds()).toEqual(['lost', 'fatal']);
  });
});
