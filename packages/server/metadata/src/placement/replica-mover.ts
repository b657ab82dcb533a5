/**
 * Chooses the broker for a replica that must move, for decommissioning and self-healing. The broker spreads the
 * partition as well as any, and is the emptiest of those near the partition's other replicas on the ring. A distant
 * broker is chosen only if no near one can take the replica, or if it is much emptier, as a replacement broker is.
 */
import type { BrokerPool } from './broker-pool.js';
import { groupBrokers, pickBest } from './rules.js';

/** A distant broker is worth its new peers if it has less than this share of a near broker's replicas. */
const SPARE_SHARE = 0.75;
const MAX_SPARES = 4;

export interface MoveRules {
  /** Brokers that must not take the replica, even if another then spreads the partition less well. */
  readonly isExcluded?: (id: number) => boolean;
  /** Whether the broker can take the replica. The spread is never made worse for lack of one that can. */
  readonly accepts?: (id: number) => boolean;
  /** Brokers that take the replica only if no other can, however distant. */
  readonly isLastResort?: (id: number) => boolean;
  /** The broker's replicas of the same topic, which count before its replicas of all topics. */
  readonly topicCountOf?: (id: number) => number;
}

export class ReplicaMover {
  #spares: readonly number[] | undefined;

  /** `countOf` returns a broker's replica count. The caller updates it after each move. */
  constructor(
    private readonly pool: BrokerPool,
    private readonly countOf: (id: number) => number,
  ) {}

  /** The emptiest broker of each of the emptiest racks, as of the first call. */
  #findSpares(): readonly number[] {
    if (this.#spares !== undefined) return this.#spares;
    const inPool = new Set(this.pool.ids);
    const emptiestFirst = this.pool.ring.brokers
      .filter(({ id }) => inPool.has(id))
      .sort((one, other) => this.countOf(one.id) - this.countOf(other.id) || one.id - other.id);
    const racks = [...groupBrokers(emptiestFirst, ({ rack }) => rack).values()].slice(0, MAX_SPARES);
    return (this.#spares = racks.flatMap(([first]) => first?.id ?? []));
  }

  /** Returns the broker that should join the replicas, or undefined if none can. */
  choose(replicas: readonly number[], rules: MoveRules = {}): number | undefined {
    const { isExcluded = () => false, accepts = () => true, isLastResort = () => false, topicCountOf } = rules;
    const rankOf = (id: number): readonly number[] => [topicCountOf?.(id) ?? 0, this.countOf(id)];
    let lastResort: number | undefined;
    for (const { near, extra } of this.pool.bestSpread(replicas, isExcluded, this.#findSpares())) {
      const isGood = (id: number): boolean => accepts(id) && !isLastResort(id);
      const best = pickBest(near.filter(isGood), rankOf);
      if (best !== undefined)
        return extra.find((id) => this.countOf(id) + 1 < SPARE_SHARE * this.countOf(best) && isGood(id)) ?? best;
      lastResort ??= pickBest(near.filter(accepts), rankOf);
    }
    return lastResort;
  }

  /** Returns the list with each leaving broker replaced, or undefined if there are too few brokers. */
  move(
    replicas: readonly number[],
    leaving: readonly number[],
    topicCountOf: (id: number) => number,
  ): readonly number[] | undefined {
    const moved = [...replicas];
    const isExcluded = (id: number): boolean => leaving.includes(id);
    for (const [index, from] of replicas.entries()) {
      if (!isExcluded(from)) continue;
      const staying = moved.filter((id) => !isExcluded(id));
      const to = this.choose(staying, { isExcluded, topicCountOf });
      if (to === undefined) return undefined;
      moved[index] = to;
    }
    return moved;
  }
}
