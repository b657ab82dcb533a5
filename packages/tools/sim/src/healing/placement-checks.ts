/**
 * Checks the controller's choice of brokers in a large cluster. Partitions that were reassigned by hand do not count.
 *
 *   placement-racks   a new partition has its replicas in different racks while each rack has a serving broker
 *   placement-peers   a topic that is created while at most one broker is down gives no broker more than 7 peers, and
 *                     brokers keep at most 6 on average through self-healing. Random placement gives about 9.
 */
import type { MetadataImage } from '@barnabas/metadata';
import type { Cluster } from '../cluster/cluster.js';
import { Violation } from '../kernel/violation.js';
import { TOPIC } from './plan.js';

const MAX_INITIAL_PEERS = 7;
const MAX_MEAN_PEERS = 6;

export class PlacementChecks {
  #isCreated = false;
  /** Whether the topic was created on nearly all brokers. Otherwise self-healing must fill many. */
  #isBounded = false;

  constructor(private readonly cluster: Cluster) {
    cluster.watch((image) => {
      cluster.runCheck(() => this.#check(image));
      return false;
    });
  }

  #check(image: MetadataImage): void {
    const topic = image.topics.named(TOPIC);
    if (topic === undefined) return;
    const manual = image.controllerState.get(`manual/${topic.id}`)?.split(',') ?? [];
    const lists = topic.partitions
      .filter((_, number) => !manual.includes(String(number)))
      .map(({ replicas, removingReplicas }) => replicas.filter((id) => !removingReplicas.includes(id)));
    const peers = peerCounts(lists);
    if (!this.#isCreated) this.#checkCreation(image, lists, peers);
    this.#isCreated = true;
    const mean = peers.reduce((sum, count) => sum + count, 0) / peers.length;
    if (this.#isBounded && mean > MAX_MEAN_PEERS)
      throw new Violation('placement-peers', `brokers have ${mean} peers on average`, { lists: lists.join(' ') });
  }

  #checkCreation(image: MetadataImage, lists: readonly (readonly number[])[], peers: readonly number[]): void {
    const serving = [...image.brokers.values()].filter(
      ({ fenced, inControlledShutdown }) => !fenced && !inControlledShutdown,
    );
    const racks = new Set(serving.map(({ rack }) => rack)).size;
    const crowded = lists.find(
      (ids) => new Set(ids.map((id) => image.brokers.get(id)?.rack)).size < Math.min(racks, ids.length),
    );
    if (crowded !== undefined) throw new Violation('placement-racks', `replicas ${crowded.join(', ')} share a rack`);
    this.#isBounded = serving.length >= image.brokers.size - 1;
    if (!this.#isBounded) return;
    this.cluster.counters.count('placements checked');
    if (Math.max(...peers) > MAX_INITIAL_PEERS)
      throw new Violation('placement-peers', `a broker has ${Math.max(...peers)} peers`, { lists: lists.join(' ') });
  }
}

function peerCounts(lists: readonly (readonly number[])[]): readonly number[] {
  const together = new Map<number, ReadonlySet<number>>();
  for (const ids of lists) for (const id of ids) together.set(id, new Set([...(together.get(id) ?? []), ...ids]));
  return [...together.values()].map(({ size }) => size - 1);
}
