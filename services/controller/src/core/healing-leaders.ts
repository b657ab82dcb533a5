/**
 * Chooses the partitions whose preferred leader changes after growth. Only the order of their replicas changes, so no data
 * is copied. A broker shares partitions with few peers, so a leadership may have to pass through several brokers before
 * it reaches one that leads too little.
 *
 * It converges: a change either reduces the sum of the squared leader counts, or shortens the path to one that does.
 */
import type { TopicImage } from '@barnabas/metadata';
import type { HealingLayout } from './healing-layout.js';
import type { PartitionAt } from './leader-election.js';

export interface LeaderChange {
  readonly partitionRef: PartitionAt;
  readonly to: number;
}

/** Serves one step of self-healing. */
export class LeaderChanges {
  /** The partitions of each open broker as their preferred leader. */
  readonly #led: ReadonlyMap<number, PartitionAt[]>;

  constructor(
    topics: readonly TopicImage[],
    private readonly layout: HealingLayout,
    private readonly isIdle: (partitionRef: PartitionAt) => boolean,
  ) {
    this.#led = new Map(layout.open.map(({ id }) => [id, []]));
    for (const topic of topics)
      for (const [number, partition] of topic.partitions.entries())
        this.#led.get(partition.replicas[0] ?? -1)?.push({ topic, number, partition });
  }

  /** Returns the last change on a shortest path from the busiest possible broker to one that leads at least two fewer. */
  next(): LeaderChange | undefined {
    const counts = new Map([...this.#led.keys()].map((id) => [id, this.layout.leadersOf(id)]));
    const visited = new Set<number>();
    for (const most of [...new Set(counts.values())].sort((one, other) => other - one)) {
      let frontier = [...counts.keys()].filter((id) => counts.get(id) === most && !visited.has(id));
      while (frontier.length > 0) {
        for (const id of frontier) visited.add(id);
        const reached = this.#changesFrom(frontier, visited);
        frontier = [...reached.keys()].sort((one, other) => (counts.get(one) ?? 0) - (counts.get(other) ?? 0));
        const [least] = frontier;
        if (least !== undefined && this.layout.leadersOf(least) + 2 <= most) return reached.get(least);
      }
    }
    return undefined;
  }

  /** One change for each unvisited broker that can take a leadership from these brokers. */
  #changesFrom(ids: readonly number[], visited: ReadonlySet<number>): ReadonlyMap<number, LeaderChange> {
    const changes = new Map<number, LeaderChange>();
    for (const partitionRef of ids.flatMap((id) => this.#led.get(id) ?? []))
      for (const to of partitionRef.partition.replicas)
        if (this.#led.has(to) && !visited.has(to) && !changes.has(to) && this.isIdle(partitionRef))
          changes.set(to, { partitionRef, to });
    return changes;
  }
}
