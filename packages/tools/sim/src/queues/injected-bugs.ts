/** Injected bugs in queues, at least one for each check in record-locks.ts, ledger.ts, committed-state.ts and operations.ts. */
import type { OpenLetters, ShareGroup, ShareShard } from '@barnabas/broker/parts';
import { v1 } from '@barnabas/protocol';
import type { ClusterBug, BugContext } from '../cluster/injected-bugs/injected-bug.js';
import { withOverrides } from '../kernel/overrides.js';

export interface QueueBug extends ClusterBug {
  /** Called once for each coordinator shard, after it is loaded. */
  shard?(shard: ShareShard, context: BugContext): void;
  letters?(letters: OpenLetters): void;
}

export const NO_QUEUE_BUG: QueueBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };

type Acknowledge = ShareShard['acknowledge'];

function changeAcknowledge(shard: ShareShard, change: (real: Acknowledge) => Acknowledge): void {
  const { acknowledge } = shard;
  shard.acknowledge = change((...request) => acknowledge.apply(shard, request));
}

/** Alters the coordinator's view of a group when it reads and dispatches records. */
function changeGroup(shard: ShareShard, change: (group: ShareGroup) => ShareGroup): void {
  const { group } = shard;
  shard.group = (groupId) => {
    const found = group.call(shard, groupId);
    return found === undefined ? undefined : change(found);
  };
}

const forgetAccepts: QueueBug = {
  name: 'forget-accepts',
  description: 'a coordinator occasionally confirms an ACCEPT without persisting it',
  caughtBy: ['accepted', 'redelivery'],
  shard: (shard, { rng }) =>
    changeAcknowledge(shard, (real) => (...request) => {
      const decision = real(...request);
      const forgets = request[2].type === v1.AcknowledgeType.ACCEPT && rng.chance(0.1);
      return forgets ? { ...decision, records: [] } : decision;
    }),
};

const acceptNeighbours: QueueBug = {
  name: 'accept-neighbours',
  description: 'accepting a record also accepts the next one',
  caughtBy: ['lost', 'dead-letters'],
  shard: (shard) =>
    changeAcknowledge(shard, (real) => (groupId, memberId, request, now) => {
      if (request.type !== v1.AcknowledgeType.ACCEPT) return real(groupId, memberId, request, now);
      const offsets = [...new Set(request.offsets.flatMap((offset) => [offset, offset + 1]))];
      const decision = real(groupId, memberId, { ...request, offsets }, now);
      return { ...decision, response: decision.response.filter((offset) => request.offsets.includes(offset)) };
    }),
};

const dropRejected: QueueBug = {
  name: 'drop-rejected',
  description: 'a rejected record is finished without a dead letter',
  caughtBy: ['dead-letters'],
  shard: (shard) =>
    changeAcknowledge(shard, (real) => (groupId, memberId, request, now) => {
      const { ACCEPT, REJECT } = v1.AcknowledgeType;
      return real(groupId, memberId, { ...request, type: request.type === REJECT ? ACCEPT : request.type }, now);
    }),
};

const ignoreKeys: QueueBug = {
  name: 'ignore-keys',
  description: 'records with the same key are delivered concurrently',
  caughtBy: ['order'],
  shard: (shard) =>
    changeGroup(shard, (group) =>
      withOverrides(group, { settings: { ...group.settings, ordersByKey: false } } as Partial<ShareGroup>),
    ),
};

const shortLocks: QueueBug = {
  name: 'short-locks',
  description: 'a record lock expires half a second too early',
  caughtBy: ['exclusive', 'order'],
  shard: (shard) => {
    const { expire, dueAt } = shard;
    const advanceTime = <T extends { readonly monotonicMs: number }>(now: T): T => ({
      ...now,
      monotonicMs: now.monotonicMs + 500,
    });
    shard.expire = (now) => expire.call(shard, advanceTime(now));
    shard.dueAt = (now, prepareMs) => Math.min(dueAt.call(shard, now, prepareMs), now.monotonicMs + 100);
  },
};

const uncountedTimeouts: QueueBug = {
  name: 'uncounted-time-outs',
  description: 'an expired lock does not increment the delivery count',
  caughtBy: ['counts'],
  shard: (shard) => {
    const { expire } = shard;
    shard.expire = (now) => {
      for (const group of shard.groups()) {
        for (const partition of group.partitions()) {
          for (const entry of partition.endedLocks(now.monotonicMs)) if (!entry.isAwaitingSend) entry.deliveries -= 1;
        }
      }
      return expire.call(shard, now);
    };
  },
};

const earlyDeliveries: QueueBug = {
  name: 'early-deliveries',
  description: 'delayed records are delivered immediately',
  caughtBy: ['early'],
  shard: (shard) => {
    const { dispatch } = shard;
    const existing = new WeakSet();
    shard.dispatch = (groupId, now) => {
      for (const partition of shard.group(groupId)?.partitions() ?? []) {
        if (existing.has(partition)) continue;
        existing.add(partition);
        const { offer } = partition;
        partition.offer = (records, nextOffset, nowMs) => offer.call(partition, records, nextOffset, nowMs + 60_000);
      }
      return dispatch.call(shard, groupId, now);
    };
  },
};

const deliverBeforePredecessorCommits: QueueBug = {
  name: 'rash-deliveries',
  description: 'a record is delivered before the completion of its predecessor with the same key is committed',
  caughtBy: ['order'],
  shard: (shard) => {
    const { dispatch } = shard;
    shard.dispatch = (groupId, now) => {
      for (const partition of shard.group(groupId)?.partitions() ?? []) {
        partition.isUnsettled = ({ deliveries }) => deliveries > 1;
      }
      return dispatch.call(shard, groupId, now);
    };
  },
};

export function changeAction(letters: OpenLetters, action: Parameters<OpenLetters['close']>[2]): void {
  const { close } = letters;
  letters.close = (groupId, selection) => close.call(letters, groupId, selection, action);
}

export const OPERATION_BUGS: readonly QueueBug[] = [
  {
    name: 'forget-redrives',
    description: 'a redrive closes a dead letter without delivering it',
    caughtBy: ['redriven'],
    letters: (letters) => changeAction(letters, 'discard'),
  },
  {
    name: 'revive-discards',
    description: 'a discard redrives the dead letter',
    caughtBy: ['discarded'],
    letters: (letters) => changeAction(letters, { includeRequests: true }),
  },
  {
    name: 'append-redrives',
    description: 'a redriven record that fails again is appended to its topic',
    caughtBy: ['duplicate'],
    shard: (shard) => {
      const { deadLetters } = shard;
      shard.deadLetters = (...request) =>
        deadLetters.apply(shard, request).map((one) => (one.letterOffset === undefined ? one : { ...one, dueMs: 1 }));
    },
  },
  {
    name: 'silent-failures',
    description: 'an abandoned request gets no failure reply',
    caughtBy: ['failure-replies'],
    shard: (shard) =>
      changeAcknowledge(shard, (real) => (groupId, memberId, request, now) => {
        const partition = shard.group(groupId)?.partition(request.topicId, request.partition);
        for (const offset of request.offsets)
          Object.assign(partition?.find(offset) ?? {}, { wantsFailureReply: false });
        return real(groupId, memberId, request, now);
      }),
  },
  {
    name: 'ignore-pauses',
    description: 'a pause is confirmed without being stored',
    caughtBy: ['paused'],
    shard: (shard) => {
      shard.pause = () => ({ records: [], response: undefined });
    },
  },
];

export const QUEUE_BUGS: readonly QueueBug[] = [
  ...[forgetAccepts, acceptNeighbours, dropRejected, ignoreKeys],
  ...[shortLocks, uncountedTimeouts, earlyDeliveries, deliverBeforePredecessorCommits],
  ...OPERATION_BUGS,
];
