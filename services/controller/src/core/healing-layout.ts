/** The cluster as self-healing sees it: where replicas are or will be, which brokers can take more, and their disks. */
import { HEALING_LEFT_PREFIX } from '@barnabas/metadata';
import type { HealingMoveImage, MetadataImage } from '@barnabas/metadata';
import { BrokerPool, failureDomains, keepsSpread, pickBest, ReplicaMover } from '@barnabas/metadata/placement';
import type { BrokerRing, Domains, PlacementBroker } from '@barnabas/metadata/placement';
import type { internal } from '@barnabas/protocol';
import { moveKey } from './healing-history.js';
import type { HealingHistory } from './healing-history.js';
import type { HealingRules } from './healing-rules.js';
import type { PartitionAt } from './leader-election.js';
import { brokerSetsOf, placeableBrokers } from './replica-assignment.js';

/** A repair may fill a disk up to this fraction, because a missing replica is the greater risk. */
const MAX_REPAIR_USAGE = 0.95;
/** Other moves leave this fraction free below the limit, so that they never cause a move back. */
const DISK_MARGIN = 0.1;

export const keyOf = ({ topic, number }: PartitionAt): string => `${topic.id}/${number}`;
export const departureKey = (partitionRef: PartitionAt, brokerId: number): string =>
  `${HEALING_LEFT_PREFIX}${keyOf(partitionRef)}/${brokerId}`;
export const usageOf = ({ totalBytes, usableBytes }: internal.DiskReport, moreBytes = 0): number =>
  totalBytes > 0 ? (totalBytes - usableBytes + moreBytes) / totalBytes : 0;

export class HealingLayout {
  /** The serving brokers that accept replicas, sorted by id. */
  readonly open: readonly PlacementBroker[];
  readonly ring: BrokerRing;
  readonly #openIds: ReadonlySet<number>;
  readonly #mover: ReplicaMover;
  readonly #domains: readonly Domains[];
  /** For each kind of domain, how many the open brokers cover. */
  readonly #openDomains: readonly number[];
  /** The changes of this step to the brokers' replica counts. */
  readonly #counts = new Map<number, number>();
  /** The same for their preferred leaderships. */
  readonly #leaderCounts = new Map<number, number>();
  readonly #incomingBytes = new Map<number, number>();
  /** Brokers that have an offline replica, and so may have a failing disk. */
  readonly #suspect = new Set<number>();

  constructor(
    private readonly image: MetadataImage,
    private readonly history: HealingHistory,
    private readonly rules: HealingRules,
    withFailedDisks: ReadonlySet<number>,
  ) {
    const brokers = [...image.brokers.values()];
    this.open = placeableBrokers(image).filter(({ id, serving }) => serving && !withFailedDisks.has(id));
    this.#domains = rules.domains(...failureDomains(brokers));
    this.#openIds = new Set(this.open.map(({ id }) => id));
    this.ring = brokerSetsOf(image, withFailedDisks).serving.ring;
    this.#mover = new ReplicaMover(new BrokerPool(this.ring, this.open, this.#domains), (id) => this.countOf(id));
    this.#openDomains = this.#domains.map(
      (domainByBroker) => new Set(this.open.map(({ id }) => domainByBroker.get(id))).size,
    );
    for (const { partition } of image.topics.index.partitionsWith('withOfflineReplicas'))
      for (const id of partition.offlineReplicas) this.#suspect.add(id);
  }

  /** The number of replicas that the broker has once all reassignments have completed. */
  countOf(brokerId: number): number {
    const { replicas, removing } = this.image.topics.index.ofBroker(brokerId);
    return replicas - removing + (this.#counts.get(brokerId) ?? 0);
  }

  /** The number of partitions whose preferred leader the broker is once all reassignments have completed. */
  leadersOf(brokerId: number): number {
    return this.image.topics.index.ofBroker(brokerId).preferred + (this.#leaderCounts.get(brokerId) ?? 0);
  }

  /** 0 for a log that is not among the largest of its disk. */
  sizeOf(partitionRef: PartitionAt): number {
    const key = keyOf(partitionRef);
    return Math.max(
      0,
      ...partitionRef.partition.replicas.map((id) => sizesIn(this.history.disks.get(id)).get(key) ?? 0),
    );
  }

  /** Accounts for a new target that is not in the image yet. */
  retarget(before: readonly number[], after: readonly number[]): void {
    for (const id of before) add(this.#counts, id, -1);
    for (const id of after) add(this.#counts, id, 1);
    for (const id of before.slice(0, 1)) add(this.#leaderCounts, id, -1);
    for (const id of after.slice(0, 1)) add(this.#leaderCounts, id, 1);
  }

  /** Accounts for the space that a move will take, or has taken since the last disk report. */
  reserve({ to, bytes }: HealingMoveImage): void {
    for (const id of to) add(this.#incomingBytes, id, bytes);
  }

  /** The broker that should join these replicas in a repair: as well spread as the open brokers allow, and near them. */
  replacementFor(partitionRef: PartitionAt, others: readonly number[]): number | undefined {
    const usage = (id: number): number => this.#usageWith(id, partitionRef);
    return this.#mover.choose(others, {
      isExcluded: (id) => partitionRef.partition.offlineReplicas.includes(id),
      accepts: (id) => usage(id) <= MAX_REPAIR_USAGE,
      isLastResort: (id) => this.#suspect.has(id) || usage(id) > this.rules.settings.maxDiskUsage,
    });
  }

  /** Whether a move that is not a repair may take the replica from one broker to the other. */
  mayMove(partitionRef: PartitionAt, from: number, to: number): boolean {
    const { replicas } = partitionRef.partition;
    return (
      !replicas.includes(to) &&
      !this.#suspect.has(to) &&
      keepsSpread(this.#domains, replicas, from, to) &&
      this.#usageWith(to, partitionRef) <= this.rules.settings.maxDiskUsage - DISK_MARGIN &&
      !this.image.controllerState.has(departureKey(partitionRef, to))
    );
  }

  /** The emptiest of the nearest open brokers to which `mayMove` and `accepts` allow the replica to go. */
  destination(partitionRef: PartitionAt, from: number, accepts?: (to: number) => boolean): number | undefined {
    const staying = partitionRef.partition.replicas.filter((id) => id !== from);
    const isAllowed = (to: number): boolean =>
      this.#openIds.has(to) && this.mayMove(partitionRef, from, to) && (accepts?.(to) ?? true);
    for (let level = 0; level <= this.ring.maxLevel; level++) {
      const best = pickBest(this.ring.neighborhood(staying, level).filter(isAllowed), (id) => [this.countOf(id)]);
      if (best !== undefined) return best;
    }
    return undefined;
  }

  /** Whether another of the replicas is on the broker's machine or in its rack. */
  sharesDomain(replicas: readonly number[], id: number): boolean {
    return this.#domains.some((kind) => replicas.some((other) => other !== id && kind.get(other) === kind.get(id)));
  }

  /** The number of machines and racks that the replicas could use in addition. */
  unusedDomains(replicas: readonly number[]): number {
    return this.#domains.reduce((sum, domainByBroker, kind) => {
      const possible = Math.min(replicas.length, this.#openDomains[kind] ?? 0);
      return possible <= 1
        ? sum
        : sum + Math.max(0, possible - new Set(replicas.map((id) => domainByBroker.get(id))).size);
    }, 0);
  }

  /** Uses the broker's fullest disk, because the broker chooses the directory. */
  #usageWith(brokerId: number, partitionRef: PartitionAt): number {
    const bytes = (this.#incomingBytes.get(brokerId) ?? 0) + this.sizeOf(partitionRef);
    return Math.max(0, ...(this.history.disks.get(brokerId) ?? []).map((disk) => usageOf(disk, bytes)));
  }
}

const sizesByReport = new WeakMap<readonly internal.DiskReport[], ReadonlyMap<string, number>>();

/** The sizes of the logs in a broker's report, by `moveKey`. */
function sizesIn(disks: readonly internal.DiskReport[] = []): ReadonlyMap<string, number> {
  const sizes =
    sizesByReport.get(disks) ??
    new Map(disks.flatMap(({ replicas }) => replicas.map((log) => [moveKey(log), log.sizeBytes])));
  if (disks.length > 0) sizesByReport.set(disks, sizes);
  return sizes;
}

function add(sums: Map<number, number>, id: number, amount: number): void {
  sums.set(id, (sums.get(id) ?? 0) + amount);
}
