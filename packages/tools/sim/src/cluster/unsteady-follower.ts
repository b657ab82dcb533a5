/**
 * The fault sequence that exposes most replication races. A follower loses contact with its leader until it drops out
 * of the ISR, returns while the controllers are responding slowly, and may lose contact again. Then the leader fails.
 */
import { NO_LEADER } from '@barnabas/metadata';
import { onceAdmitted } from './admission.js';
import type { At } from './admission.js';
import type { Cluster } from './cluster.js';
import type { BrokerNode } from './nodes/broker-node.js';
import type { Outages } from './outages.js';

interface Pair extends At {
  readonly leader: BrokerNode;
  readonly follower: BrokerNode;
}

export function unsteadyFollower(cluster: Cluster, outages: Outages): void {
  const { dice, controllers, plan } = cluster;
  const pair = somePair(cluster);
  if (pair === undefined) return;
  const { leader, follower } = pair;
  const lagMs = plan.brokerConfig['replica.lag.time.max.ms'];
  const awayMs = dice.between(lagMs, 3 * lagMs);
  outages.separate([leader], [follower], awayMs);
  if (dice.chance(0.4)) outages.slow(leader, controllers, dice.between(50, 1500), awayMs + 2000);
  else if (dice.chance(0.7))
    cluster.troubleAfter(awayMs, 'an admission will be late', () => admitLate(cluster, outages, pair));
  const later = awayMs + dice.between(5, 500);
  if (dice.chance(0.6)) {
    cluster.troubleAfter(later, 'the follower goes again', () => {
      outages.separate([leader], [follower], dice.between(100, 3000));
    });
  }
  const end = dice.float();
  if (end < 0.3) return;
  const loses = (node: BrokerNode): void => lose(cluster, outages, node);
  if (end < 0.6) cluster.troubleAfter(later + dice.between(0, 800), 'the leader goes', () => loses(leader));
  else onceAdmitted(cluster, pair, dice.pick([1, 2]), loses);
}

/** Once the follower is back, delays its leader's next request so that it may be stale on arrival. */
function admitLate(cluster: Cluster, outages: Outages, { leader, follower }: Pair): void {
  const { dice, network, controllers, plan } = cluster;
  // After this timeout, the leader abandons the request and resends it.
  const patienceMs = plan.brokerConfig['request.timeout.ms'];
  const extraMs = dice.between(patienceMs / 2, 3 * patienceMs);
  const goesMeanwhile = dice.chance(0.5);
  const goes = (): void => outages.separate([leader], [follower], extraMs + dice.between(0, 1000));
  for (const { name } of controllers) {
    network.links.holdUp(leader.name, name, 'AlterPartition', extraMs, () => {
      if (goesMeanwhile) cluster.troubleAfter(dice.between(0, 2 * patienceMs), 'the follower goes meanwhile', goes);
    });
  }
}

function lose({ dice, nodes, trace }: Cluster, outages: Outages, leader: BrokerNode): void {
  if (leader.isDown) return;
  trace.note(`  ${leader.name} goes`);
  const how = dice.below(4);
  if (how === 0) leader.losePower(dice.chance(0.5));
  else if (how === 1) outages.separate([leader], nodes, dice.between(500, 5000));
  else if (how === 2) leader.freeze(dice.between(500, 5000));
  else leader.kill();
}

/** The leader and a follower of some partition. */
function somePair({ dice, brokers, image }: Cluster): Pair | undefined {
  const pairs = [...(image?.topics.values() ?? [])].flatMap(({ name, partitions }) =>
    partitions.flatMap(({ leader, replicas }, partition) => {
      const followers = leader === NO_LEADER ? [] : replicas.filter((id) => id !== leader);
      return followers.flatMap((follower): Pair[] => {
        const [one, other] = [brokers[leader - 1], brokers[follower - 1]];
        return one === undefined || other === undefined
          ? []
          : [{ topic: name, partition, leader: one, follower: other }];
      });
    }),
  );
  return pairs.length === 0 ? undefined : dice.pick(pairs);
}
