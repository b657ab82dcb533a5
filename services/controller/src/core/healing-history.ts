/**
 * What self-healing knows beyond the metadata: since when things have been as they are, and the brokers' disks. None of
 * it is replicated. Every controller observes the committed log on its own monotonic clock, so a successor knows how long
 * a broker has been gone, a restart can only delay a move, and a wrong wall clock has no effect.
 */
import { HEALING_LEFT_PREFIX, HEALING_MOVES_KEY, healingMovesOf } from '@barnabas/metadata';
import type { BrokerImage, HealingMoveImage, MetadataImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import { serves } from './broker-states.js';
import { HealingScans } from './healing-scan.js';
import { InternalTopicGoals } from './internal-topic-goals.js';

export interface TimedMove {
  readonly move: HealingMoveImage;
  readonly atMs: number;
}

const MAX_ENDED_MOVES = 1_000;

export const moveKey = ({ topicId, partition }: { readonly topicId: string; readonly partition: number }): string =>
  `${topicId}/${partition}`;

/** A broker that keeps registering without ever serving stays down. */
const stateOf = (broker: BrokerImage): string => (serves(broker) ? `serving ${broker.epoch}` : 'down');

export class HealingHistory {
  /** The latest report of each broker. */
  readonly disks = new Map<number, readonly internal.DiskReport[]>();
  readonly internalTopics = new InternalTopicGoals();
  readonly scans = new HealingScans();
  #brokers = new Map<number, { readonly state: string; readonly sinceMs: number }>();
  #seen: (Pick<MetadataImage, 'brokers'> & { readonly moves: string | undefined }) | undefined;
  #started = new Map<string, TimedMove>();
  #endedMoves: readonly TimedMove[] = [];
  #left = new Map<string, number>();
  /** By `moveKey` and broker id. */
  #offlineSinceMs = new Map<string, number>();
  #changedAtMs = 0;

  /** Call with every committed image. */
  observe(image: MetadataImage, nowMs: number): void {
    const { brokers } = image;
    const moves = image.controllerState.get(HEALING_MOVES_KEY);
    if (brokers !== this.#seen?.brokers) this.#observeBrokers(image, nowMs);
    if (moves !== this.#seen?.moves) this.#observeMoves(image, nowMs);
    this.#seen = { brokers, moves };
  }

  /** Call after a snapshot, which may hide restarts. */
  restart(image: MetadataImage, nowMs: number): void {
    this.#brokers.clear();
    this.#observeBrokers(image, nowMs);
    this.observe(image, nowMs);
  }

  /** Call when this controller becomes active. Brokers may not have been able to register until now. */
  activate(nowMs: number): void {
    this.#changedAtMs = nowMs;
    this.disks.clear();
    this.#left.clear();
    this.#offlineSinceMs.clear();
  }

  /** Times the `healing/left` entries. Only the active controller does so, because it takes a scan. */
  observeDepartures({ controllerState }: MetadataImage, nowMs: number): void {
    const left = new Map<string, number>();
    for (const [key] of controllerState) {
      if (!key.startsWith(HEALING_LEFT_PREFIX)) continue;
      const isMoving = this.#started.has(key.slice(HEALING_LEFT_PREFIX.length, key.lastIndexOf('/')));
      left.set(key, isMoving ? nowMs : (this.#left.get(key) ?? nowMs));
    }
    this.#left = left;
  }

  /** Times the offline replicas. Only the active controller does so, because it takes a scan. */
  observeOfflineReplicas({ topics }: MetadataImage, withFailedDisks: ReadonlySet<number>, nowMs: number): void {
    const sinceMs = new Map<string, number>();
    let open: ReadonlySet<string> | undefined;
    for (const { topic, number, partition } of topics.index.partitionsWith('withOfflineReplicas')) {
      for (const id of partition.offlineReplicas) {
        // A replica that is being copied again stays listed as offline until it is in sync.
        const key = `${moveKey({ topicId: topic.id, partition: number })}/${id}`;
        if ((open ??= this.#openReplicas(withFailedDisks)).has(key)) continue;
        sinceMs.set(key, this.#offlineSinceMs.get(key) ?? nowMs);
      }
    }
    this.#offlineSinceMs = sinceMs;
  }

  #openReplicas(withFailedDisks: ReadonlySet<number>): ReadonlySet<string> {
    // A broker without a working disk sends no new report.
    const current = [...this.disks].filter(([id]) => !withFailedDisks.has(id));
    return new Set(
      current.flatMap(([id, disks]) => disks.flatMap(({ replicas }) => replicas.map((log) => `${moveKey(log)}/${id}`))),
    );
  }

  /** How long the broker's replica of the partition with this `moveKey` has been offline. */
  offlineMs(key: string, brokerId: number, nowMs: number): number {
    return nowMs - (this.#offlineSinceMs.get(`${key}/${brokerId}`) ?? nowMs);
  }

  /** The keys of the `healing/left` entries whose moves ended at or before this time. */
  departuresUntil(ms: number): readonly string[] {
    return [...this.#left].filter(([, sinceMs]) => sinceMs <= ms).map(([key]) => key);
  }

  /** How long the broker has been serving, or down. 0 if that change is not committed yet. */
  unchangedMs(broker: BrokerImage, nowMs: number): number {
    const existingBroker = this.#brokers.get(broker.id);
    return existingBroker?.state === stateOf(broker) ? nowMs - existingBroker.sinceMs : 0;
  }

  /** How long no broker has started or stopped, and this controller has been active. */
  quietMs({ brokers }: MetadataImage, nowMs: number): number {
    return Math.min(
      nowMs - this.#changedAtMs,
      ...[...brokers.values()].map((broker) => this.unchangedMs(broker, nowMs)),
    );
  }

  ageOf(move: HealingMoveImage, nowMs: number): number {
    return nowMs - (this.#started.get(moveKey(move))?.atMs ?? nowMs);
  }

  /** The moves that have completed, the latest first. */
  get ended(): readonly TimedMove[] {
    return this.#endedMoves;
  }

  #observeBrokers({ brokers }: MetadataImage, nowMs: number): void {
    const states = [...brokers.values()].map((broker) => {
      const existingBroker = this.#brokers.get(broker.id);
      return [
        broker.id,
        existingBroker?.state === stateOf(broker) ? existingBroker : { state: stateOf(broker), sinceMs: nowMs },
      ] as const;
    });
    this.#brokers = new Map(states);
  }

  #observeMoves(image: MetadataImage, nowMs: number): void {
    const before = this.#started;
    this.#started = new Map(
      healingMovesOf(image).moves.map((move) => {
        const existing = before.get(moveKey(move));
        return [moveKey(move), { move, atMs: existing?.move.to.join() === move.to.join() ? existing.atMs : nowMs }];
      }),
    );
    const endedMoves = [...before.values()].filter(({ move }) => {
      const partition = image.topics.partition(move.topicId, move.partition);
      if (partition === undefined) return false;
      const { replicas, addingReplicas } = partition;
      // A move whose destination is gone may have been redirected to the original replicas, and then adds none.
      const hasArrived =
        move.to.length > 0 && move.to.every((id) => replicas.includes(id) && !addingReplicas.includes(id));
      return hasArrived && !move.from.some((id) => replicas.includes(id));
    });
    this.#endedMoves = [...endedMoves.map(({ move }) => ({ move, atMs: nowMs })), ...this.#endedMoves].slice(
      0,
      MAX_ENDED_MOVES,
    );
  }
}
