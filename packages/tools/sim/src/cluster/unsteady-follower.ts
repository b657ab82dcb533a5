/**
 * The fault sequence that exposes most replication races. A follower loses contact with its leader until it drops out
 * of the ISR, returns while the controllers are responding slowly, and may lose contact again. Then the leader fails.
 */
import { NO_LEADER } from '@barnabas/metadata';
import { onIsrExpansion } from './isr-expansion.js';
import type { PartitionRef } from './isr-expansion.js';
import type { Cluster } from './cluster.js';
import type { BrokerNode } from './nodes/broker-node.js';
import type { Outages } from './outages.js';

interface Pair extends PartitionRef {
  readonly leader: BrokerNode;
  readonly follower: BrokerNode;
}

export function unsteadyFollower(cluster: Cluster, outages: Outages): void {
  const { rng, controllers, plan } = cluster;
  const pair = randomPair(cluster);
  if (pair === undefined) return;
  const { leader, follower } = pair;
  const lagMs = plan.brokerConfig['replica.lag.time.max.ms'];
  const awayMs = rng.between(lagMs, 3 * lagMs);
  outages.separate([leader], [follower], awayMs);
  if (rng.chance(0.4)) outages.slow(leader, controllers, rng.between(50, 1500), awayMs + 2000);
  else if (rng.chance(0.7))
    cluster.scheduleFault(awayMs, 'an ISR expansion is delayed', () => delayIsrExpansion(cluster, outages, pair));
  const later = awayMs + rng.between(5, 500);
  if (rng.chance(0.6)) {
    cluster.scheduleFault(later, 'the follower disconnects again', () => {
      outages.separate([leader], [follower], rng.between(100, 3000));
    });
  }
  const end = rng.float();
  if (end < 0.3) return;
  const fail = (node: BrokerNode): void => failBroker(cluster, outages, node);
  if (end < 0.6) cluster.scheduleFault(later + rng.between(0, 800), 'the leader fails', () => fail(leader));
  else onIsrExpansion(cluster, pair, rng.pick([1, 2]), fail);
}

/** Once the follower is back, delays its leader's next request so that it may be stale on arrival. */
function delayIsrExpansion(cluster: Cluster, outages: Outages, { leader, follower }: Pair): void {
  const { rng, network, controllers, plan } = cluster;
  // After this timeout, the leader abandons the request and resends it.
  const requestTimeoutMs = plan.brokerConfig['request.timeout.ms'];
  const extraMs = rng.between(requestTimeoutMs / 2, 3 * requestTimeoutMs);
  const disconnectsMeanwhile = rng.chance(0.5);
  const disconnect = (): void => outages.separate([leader], [follower], extraMs + rng.between(0, 1000));
  for (const { name } of controllers) {
    network.links.delayNext(leader.name, name, 'AlterPartition', extraMs, () => {
      if (disconnectsMeanwhile)
        cluster.scheduleFault(
          rng.between(0, 2 * requestTimeoutMs),
          'the follower disconnects during the delay',
          disconnect,
        );
    });
  }
}

function failBroker({ rng, nodes, trace }: Cluster, outages: Outages, leader: BrokerNode): void {
  if (leader.isDown) return;
  trace.note(`  ${leader.name} fails`);
  const variant = rng.below(4);
  if (variant === 0) leader.losePower(rng.chance(0.5));
  else if (variant === 1) outages.separate([leader], nodes, rng.between(500, 5000));
  else if (variant === 2) leader.freeze(rng.between(500, 5000));
  else leader.kill();
}

/** The leader and a follower of some partition. */
function randomPair({ rng, brokers, image }: Cluster): Pair | undefined {
  const pairs = [...(image?.topics.values() ?? [])].flatMap(({ name, partitions }) =>
    partitions.flatMap(({ leader, replicas }, partition) => {
      const followers = leader === NO_LEADER ? [] : replicas.filter((id) => id !== leader);
      return followers.flatMap((follower): Pair[] => {
        const [item, other] = [brokers[leader - 1], brokers[follower - 1]];
        return item === undefined || other === undefined
          ? []
          : [{ topic: name, partition, leader: item, follower: other }];
      });
    }),
  );
  return pairs.length === 0 ? undefined : rng.pick(pairs);
}
