/** One consumer group with two partitions for each member, on a real broker. Its members join, and a tenth of them expire. */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { toError } from '@barnabas/common';
import { errorFromProto, v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import type { ProbedNodes } from './probed-nodes.js';

const TOPIC = 'orders';
const SESSION_MS = 45_000;
/** Below the limit of concurrent streams on one connection. */
const MEMBERS_PER_CONNECTION = 90;
const JOINS_PER_SECOND = 500;

class Member {
  owned: readonly v1.GroupPartition[] = [];
  isRunning = true;

  /** Sends heartbeats, and releases revoked partitions at once. */
  async run(connector: Connector, address: string, memberId: string): Promise<void> {
    const groups = connector.channel(address).client(v1.GroupServiceDefinition);
    let [memberEpoch, appliedVersion] = [0, 0];
    while (this.isRunning) {
      const state =
        memberEpoch === 0
          ? { subscription: { topics: [TOPIC] }, rebalanceTimeoutMs: 300_000 }
          : { owned: { partitions: [...this.owned], appliedVersion }, maxWaitMs: SESSION_MS };
      const request = { groupId: 'large', memberId, memberEpoch, incarnation: 1, ...state };
      const response = await groups.consumerGroupHeartbeat(v1.ConsumerGroupHeartbeatRequest.create(request), {
        timeoutMs: SESSION_MS,
      });
      if (response.error !== undefined) {
        if (!errorFromProto(response.error).retriable) throw errorFromProto(response.error);
        await sleep(100);
        continue;
      }
      ({ memberEpoch } = response);
      if (response.assignment !== undefined)
        ({ partitions: this.owned, version: appliedVersion } = response.assignment);
    }
  }
}

export async function measureLargeGroup(nodes: ProbedNodes, count: number): Promise<void> {
  const ports = ['--port', '--broker-port', '--controller-port'].flatMap((option) => [option, '0']);
  const address = await nodes.start('node', ports, { 'group.consumer.session.timeout.ms': SESSION_MS });
  const client = new BarnabasClient({ bootstrap: address });
  await nodes
    .measure(`a topic of ${2 * count} partitions`, 'node', async () => {
      await client.admin().createTopics([{ name: TOPIC, partitions: 2 * count }]);
      await client.admin().describeReplicas({ topics: [{ topic: TOPIC }] });
    })
    .finally(() => client.close());
  const connectors: Connector[] = [];
  const members: Member[] = [];
  let failure: Error | undefined;
  const balanced = (running: readonly Member[]): Promise<void> =>
    nodes.waitFor('a balanced assignment', () => {
      if (failure !== undefined) throw failure;
      const loads = running.map(({ owned }) => owned.length);
      if (loads.reduce((sum, load) => sum + load, 0) !== 2 * count) return false;
      const distinct = new Set(running.flatMap(({ owned }) => owned.map(({ partition }) => partition)));
      return distinct.size === 2 * count && Math.max(...loads) - Math.min(...loads) <= 1;
    });
  try {
    await nodes.measure(`${count} members join`, 'node', async () => {
      for (let index = 0; index < count; index++) {
        const connector = (connectors[Math.floor(index / MEMBERS_PER_CONNECTION)] ??= createConnector());
        const member = new Member();
        members.push(member);
        member.run(connector, address, `member-${index}`).catch((error: unknown) => (failure ??= toError(error)));
        await sleep(1000 / JOINS_PER_SECOND);
      }
      await balanced(members);
    });
    const lost = Math.ceil(count / 10);
    await nodes.measure(`${lost} members expire`, 'node', () => {
      for (const member of members.slice(0, lost)) member.isRunning = false;
      return balanced(members.slice(lost));
    });
  } finally {
    for (const member of members) member.isRunning = false;
    for (const connector of connectors) connector.close();
  }
}
