/** Injected bugs in gateways, key indexes, tables and queues. */
import { partitionForKey } from '@barnabas/client';
import { WEEK_MS } from '@barnabas/common';
import { GROWTH_PREFIX } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import { withStateWrites } from '../disk/state-edits.js';
import { withOverrides } from '../kernel/overrides.js';
import { STOCK } from './plan.js';
import type { GatewayBug, GatewaysWorld } from './world.js';

export const NO_GATEWAY_BUG: GatewayBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };

const growKeyIndex: GatewayBug = {
  name: 'grow-key-index',
  description: 'partitions can be added to a topic with a key index',
  caughtBy: ['output'],
  topicConfig: { 'key.index.allow.added.partitions': 'true' },
};

const repartitionRetries: GatewayBug = {
  name: 'repartition-retries',
  description: 'a gateway partitions a retried request by the current partition count',
  caughtBy: ['output'],
  onReceive: ({ method, isRequest, to, message }) => {
    if (method !== 'FollowMetadata' || isRequest || !to.startsWith('gateway')) return message;
    const { part } = message as internal.FollowMetadataResponse;
    for (const { record } of part?.$case === 'records' ? part.records.records : []) {
      const state = record?.$case === 'controllerState' ? record.controllerState : undefined;
      if (state?.key.startsWith(GROWTH_PREFIX) === true) state.value = undefined;
    }
    return message;
  },
};

const loseMovedRows: GatewayBug = {
  name: 'lose-moved-rows',
  description: "a table looks for a row only in its key's current partition",
  caughtBy: ['table', 'output'],
  table: (table, world) =>
    withOverrides(table, {
      get: (key) => {
        const row = table.row(key);
        return row && row.partition === partitionForKey(row.key, world.partitionCount(STOCK)) ? row.value : undefined;
      },
    }),
};

const forgetActiveProducers: GatewayBug = {
  name: 'forget-active-producers',
  description: 'after idle weeks, a partition forgets a producer that has written to it since',
  caughtBy: ['output'],
  table: (table, { scheduler }) => {
    const written = new Set<unknown>();
    return withOverrides(table, {
      set: (key, ...rest) => {
        if (written.has(key))
          throw new BarnabasError('UNKNOWN_PRODUCER_ID', 'An earlier attempt had an unknown outcome');
        if (scheduler.clock().monotonic() > scheduler.elapsedMs + WEEK_MS / 2) written.add(key);
        return table.set(key, ...rest);
      },
    });
  },
};

const orderWithinPartitions: GatewayBug = {
  name: 'order-within-partitions',
  description: "a queue orders a key's records only within each partition",
  caughtBy: ['key-order'],
  shard: (shard) => {
    const { group: groupOf } = shard;
    shard.group = (groupId) => {
      const group = groupOf.call(shard, groupId);
      for (const partition of group?.partitions() ?? [])
        Object.defineProperty(partition, 'gate', { get: () => undefined, set: () => {}, configurable: true });
      return group;
    };
  },
};

const reviveExpiredRequests: GatewayBug = {
  name: 'revive-expired-requests',
  description: "a log that is recovered from its database does not know its producers' ages",
  caughtBy: ['revival'],
  files: (files) => withStateWrites(files, () => []),
};

const transactBeforeMetadata: GatewayBug = {
  name: 'transact-before-metadata',
  description: 'a gateway that has no metadata yet derives another digest from the request id of a transaction',
  caughtBy: ['output'],
  onReceive: ({ method, isRequest, to, message }, context) => {
    const gateway =
      method === 'Transact' && isRequest
        ? (context as GatewaysWorld).gateways.find(({ name }) => name === to)
        : undefined;
    if (gateway?.hasMetadata !== false) return message;
    const request = message as v1.TransactRequest;
    return { ...request, requestId: `unscoped ${request.requestId}` };
  },
};

const trustRecentHeartbeat: GatewayBug = {
  name: 'trust-recent-heartbeat',
  description: 'a leader reports its end offset without a confirmation until it has missed two heartbeats',
  caughtBy: ['end-offset'],
  coordinator: (options, context) => {
    const patch = (): void => {
      const leaderSide = context.nodeOf(`broker-${options.nodeId}`)?.leaderSide;
      if (leaderSide === undefined) return;
      const { confirmLeadership } = leaderSide;
      leaderSide.confirmLeadership = (replica) => {
        const isCoordinator = replica.topic.startsWith('__');
        return (
          (!isCoordinator && options.confirmLeadership() === undefined) || confirmLeadership.call(leaderSide, replica)
        );
      };
    };
    // The node does not exist yet.
    options.timers.after(1000, patch);
    return options;
  },
};

export const GATEWAY_BUGS: readonly GatewayBug[] = [
  growKeyIndex,
  repartitionRetries,
  loseMovedRows,
  forgetActiveProducers,
  orderWithinPartitions,
  reviveExpiredRequests,
  transactBeforeMetadata,
  trustRecentHeartbeat,
];
