/**
 * Checks every move that self-healing starts against what an outside observer has seen. The observer sees each change
 * before any controller does, so its durations are never shorter, apart from clock drift.
 *
 *   healing-delay      no move starts while a broker with replicas has been down for less than the delay
 *   healing-restart    none starts soon after a broker has started or stopped
 *   healing-mass       none starts while more than a third of the brokers, and more than one, are gone
 *   healing-manual     none moves a partition that the administrator has reassigned
 *   healing-limit      only a few partitions move at a time
 *   healing-throttle   each move is throttled at the configured rate
 *   healing-racks      a partition stays in both racks while each has a serving broker
 *   healing-isr        removing a replica leaves at least as many in sync, up to the replication factor
 *   healing-return     except in a repair, a replica does not return to a broker that it has just left
 */
import { healingMovesOf, NO_LEADER } from '@barnabas/metadata';
import type { BrokerImage, HealingMoveImage, MetadataImage, PartitionImage } from '@barnabas/metadata';
import type { Cluster } from '../cluster/cluster.js';
import { Violation } from '../kernel/violation.js';
import { BYTES_PER_SECOND, DELAY_MS, MAX_MOVES, TOPIC } from './plan.js';

/** Allows for clock drift. */
const SLACK = 0.9;

const isServing = ({ fenced, inControlledShutdown }: BrokerImage): boolean => !fenced && !inControlledShutdown;
const partitionsOf = (image: MetadataImage | undefined): readonly PartitionImage[] =>
  image?.topics.named(TOPIC)?.partitions ?? [];
const targetOf = ({ replicas, removingReplicas }: PartitionImage) =>
  replicas.filter((id) => !removingReplicas.includes(id));
const pinnedOf = (image: MetadataImage, topicId: string): ReadonlySet<number> =>
  new Set(image.controllerState.get(`manual/${topicId}`)?.split(',').map(Number));

export class HealingChecks {
  /** Partitions whose replicas were seen to change without a move of self-healing. */
  readonly manual = new Set<number>();
  lastMoveMs = 0;
  readonly #brokers = new Map<number, { readonly state: string; readonly sinceMs: number }>();
  /** By `partition/broker`. */
  readonly #leftMs = new Map<string, number>();
  #before: MetadataImage | undefined;

  constructor(private readonly cluster: Cluster) {
    cluster.watch((image) => {
      cluster.runCheck(() => this.#runChecks(image));
      return false;
    });
  }

  #runChecks(image: MetadataImage): void {
    const before = this.#before ?? image;
    this.#before = image;
    const [existing, { moves }] = [healingMovesOf(before).moves, healingMovesOf(image)];
    for (const move of moves) {
      if (!existing.some((item) => JSON.stringify(item) === JSON.stringify(move)))
        this.#onMoveStarted(move, before, image);
    }
    for (const [number, partition] of partitionsOf(image).entries()) {
      const old = partitionsOf(before)[number];
      if (old === undefined || old === partition) continue;
      // The administrator may cancel or redirect a move. That pins the partition, and drops the new replica at once.
      const isHealing =
        moves.some((move) => move.partition === number) ||
        existing.some((move) => move.partition === number && !pinnedOf(image, move.topicId).has(number));
      if (isHealing) checkIsr(old, partition);
      else if (targetOf(old).join() !== targetOf(partition).join()) this.manual.add(number);
    }
    for (const broker of image.brokers.values()) {
      const state = isServing(broker) ? String(broker.epoch) : 'down';
      if (this.#brokers.get(broker.id)?.state !== state) this.#brokers.set(broker.id, { state, sinceMs: this.#now });
    }
  }

  get #now(): number {
    return this.cluster.scheduler.elapsedMs;
  }

  #onMoveStarted(move: HealingMoveImage, before: MetadataImage, image: MetadataImage): void {
    const require = (check: string, holds: boolean, what: string): void => {
      if (!holds) throw new Violation(`healing-${check}`, what, { move: JSON.stringify(move) });
    };
    this.cluster.counters.count(`moves: ${move.reason}`);
    this.lastMoveMs = this.#now;
    const brokers = [...before.brokers.values()];
    const ageOf = ({ id }: BrokerImage): number => this.#now - (this.#brokers.get(id)?.sinceMs ?? this.#now);
    const holders = (of: readonly PartitionImage[]) =>
      brokers.filter((broker) => !isServing(broker) && of.some(({ replicas }) => replicas.includes(broker.id)));
    const down = holders(partitionsOf(before));
    require('delay', down.every((broker) => ageOf(broker) >= SLACK * DELAY_MS), 'a broker may still return');
    require('restart', brokers.every(
      (broker) => ageOf(broker) >= (SLACK * DELAY_MS) / 3,
    ), 'brokers are being restarted');
    const pinned = pinnedOf(before, move.topicId);
    const goneCount = holders(partitionsOf(before).filter((_, number) => !pinned.has(number))).length;
    require('mass', goneCount <= 1 ||
      3 * goneCount <= goneCount + brokers.filter(isServing).length, 'many brokers are gone');
    require('manual', !this.manual.has(move.partition), 'the partition was reassigned manually');

    const { moves, bytesPerSecond } = healingMovesOf(image);
    const copying = moves.filter(({ partition }) => partitionsOf(before)[partition]?.leader !== NO_LEADER);
    const isNew = !healingMovesOf(before).moves.some(({ partition }) => partition === move.partition);
    require('limit', !isNew || copying.length <= MAX_MOVES, 'too many partitions move');
    require('throttle', bytesPerSecond === BYTES_PER_SECOND, 'the move is not throttled');

    const [old, partition] = [partitionsOf(before)[move.partition], partitionsOf(image)[move.partition]];
    if (old === undefined || partition === undefined) return;
    const racks = (ids: readonly number[]): number => new Set(ids.map((id) => image.brokers.get(id)?.rack)).size;
    // As of the broker's last heartbeat: its disk may have recovered since.
    const hasNoDisk = ({ id }: BrokerImage): boolean =>
      this.cluster.activeController?.runtime?.full.failed.has(id) === true;
    const usable = brokers
      .filter((broker) => isServing(broker) && !hasNoDisk(broker) && !old.offlineReplicas.includes(broker.id))
      .map(({ id }) => id);
    require('racks', racks(targetOf(partition)) >=
      Math.min(racks(usable), racks(targetOf(old))), 'the replicas share a rack');
    const isBack = move.to.some(
      (id) => this.#now - (this.#leftMs.get(`${move.partition}/${id}`) ?? -Infinity) < SLACK * 4 * DELAY_MS,
    );
    require('return', move.reason === 'gone' || !isBack, 'a replica moves back');
    for (const id of move.from) this.#leftMs.set(`${move.partition}/${id}`, this.#now);
  }
}

/** Only single changes are compared, because a broker may fail between two. */
function checkIsr(old: PartitionImage, now: PartitionImage): void {
  if (now.partitionEpoch !== old.partitionEpoch + 1 || old.isr.every((id) => now.replicas.includes(id))) return;
  if (now.isr.length >= Math.min(old.isr.length, 3)) return;
  throw new Violation('healing-isr', 'a move has removed an in-sync replica too early', {
    before: JSON.stringify(old),
    after: JSON.stringify(now),
  });
}
