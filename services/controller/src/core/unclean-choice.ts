/**
 * Chooses the leader of an unclean election from the replicas' logs, and states what that choice loses (KIP-966). Pure.
 *
 * The most recent log, by last epoch and end offset, defines the partition's history. The replica that has the most
 * offsets of that history intact wins, and among equals the one with the most committed offsets.
 * Protocol: docs/protocols/replication.md, section 12.
 */
import { isDamagedReplica } from '@barnabas/metadata';
import type { PartitionImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';

const { LogCondition } = internal;
type Log = internal.LogSummary;

/** The responses of a partition's brokers, by broker id. */
export type InspectedLogs = ReadonlyMap<number, internal.InspectedLog>;

export interface UncleanChoice {
  readonly brokerId: number;
  readonly isDamaged: boolean;
  readonly loss: v1.ElectionLoss;
}

export interface ChoiceOptions {
  readonly serves: (brokerId: number) => boolean;
  /** unclean.leader.election.enable has caused the election, not an operator. */
  readonly isAutomatic: boolean;
  /** Recent elections have not restored the partition, so a replica with a disk error gets no further attempt. */
  readonly skipsFailed?: boolean;
}

interface Replica {
  readonly id: number;
  /** Undefined if the replica could not be inspected. */
  readonly log: Log | undefined;
  readonly isDamaged: boolean;
  /** It is offline after a disk error. */
  readonly isFailed: boolean;
  /** The metadata says that it has lost some records, but not its whole disk. */
  readonly isPartlyLost: boolean;
}

const MAX_LISTED_RANGES = 10;

/** Returns undefined if no replica can lead. */
export function chooseUncleanLeader(
  partition: PartitionImage,
  inspected: InspectedLogs,
  { serves, isAutomatic, skipsFailed = false }: ChoiceOptions,
): UncleanChoice | undefined {
  const replicas = partition.replicas.map((id) => replicaOf(partition, id, inspected.get(id)));
  const candidates = replicas.filter(
    ({ id, log, isFailed }) => serves(id) && (!isFailed || (!skipsFailed && log !== undefined)),
  );
  // The setting allows electing a usable replica. Another one is accepted only because it loses less than that.
  if (isAutomatic && candidates.every(({ isDamaged, isFailed }) => isDamaged || isFailed)) return undefined;
  const logs = replicas.flatMap(({ log }) => log ?? []);
  const history = best(logs, (log) => [lastEpochOf(log), log.logEndOffset]);
  const startOffset = Math.max(0, ...logs.map(({ logStartOffset }) => logStartOffset));
  const committedEnd = Math.max(0, ...logs.map(({ highWatermark }) => highWatermark));
  const chosen = best(candidates, ({ id, log, isDamaged, isFailed, isPartlyLost }) => {
    const isLastLeader = partition.lastKnownElr.includes(id);
    if (log === undefined || history === undefined) {
      // An unknown log may hold anything, so it beats an empty one. The last in-sync log probably holds the most.
      const isPreferred = isPartlyLost && !(isAutomatic && inspected.has(id));
      return [isPreferred ? Infinity : 0, isDamaged ? -1 : Infinity, isLastLeader];
    }
    // Tiered storage cannot continue a log with records of an epoch that neither of them has.
    const laterEpoch = history.epochs.find(({ leaderEpoch }) => leaderEpoch > lastEpochOf(log));
    const restoredTo = log.tieredGaps.length > 0 ? (laterEpoch?.startOffset ?? Infinity) : Infinity;
    const endOffset = Math.min(sharedEndOffset(log, history), restoredTo);
    const kept = intactOffsets(log, startOffset, endOffset);
    // Among empty logs, one that knows of its loss skips the offsets that may have been used.
    return [
      kept,
      log.logStartOffset + intactOffsets(log, 0, log.logEndOffset) > 0,
      intactOffsets(log, startOffset, Math.min(endOffset, committedEnd)),
      endOffset,
      !isFailed,
      isDamaged === (kept === 0),
      intactOffsets({ ...log, tieredGaps: [] }, startOffset, endOffset),
      isLastLeader,
    ];
  });
  return chosen && { brokerId: chosen.id, isDamaged: chosen.isDamaged, loss: lossOf(chosen, replicas, partition) };
}

function replicaOf(partition: PartitionImage, id: number, inspected: internal.InspectedLog | undefined): Replica {
  const lost = partition.lostReplicas?.find((one) => one.brokerId === id && isDamagedReplica(one));
  const log = inspected?.summary;
  const isDamaged = lost !== undefined || inspected?.condition === LogCondition.DAMAGED;
  const isOffline =
    inspected === undefined ? partition.offlineReplicas.includes(id) : inspected.condition !== LogCondition.ONLINE;
  const isPartlyLost = lost !== undefined && ((lost.fromOffset ?? 0) > 0 || lost.toOffset !== undefined);
  return { id, log, isDamaged, isFailed: isOffline && !isDamaged, isPartlyLost };
}

/** The first item with the highest rank. Ranks are compared element by element. */
function best<T>(items: readonly T[], rankOf: (item: T) => readonly (number | boolean)[]): T | undefined {
  const ranked = items.map((item) => ({ item, rank: rankOf(item).map(Number) }));
  return ranked.sort((a, b) => {
    const at = a.rank.findIndex((value, index) => value !== b.rank[index]);
    return (b.rank[at] ?? 0) - (a.rank[at] ?? 0);
  })[0]?.item;
}

function lastEpochOf({ epochs }: Log): number {
  return epochs.at(-1)?.leaderEpoch ?? -1;
}

/** The offset from which `log` has records that `other` never had, or else the end of `log`. */
function sharedEndOffset(log: Log, other: Log): number {
  const epochAt = ({ epochs, gaps }: Log, offset: number): number | undefined =>
    gaps.some(({ fromOffset, toOffset }) => fromOffset <= offset && offset < toOffset)
      ? undefined
      : epochs.findLast(({ startOffset }) => startOffset <= offset)?.leaderEpoch;
  const differences = [log, other]
    .flatMap(({ epochs, gaps }) => [
      ...epochs.map(({ startOffset }) => startOffset),
      ...gaps.map(({ toOffset }) => toOffset),
    ])
    .filter((offset) => {
      const [own, others] = [epochAt(log, offset), epochAt(other, offset)];
      return own !== undefined && others !== undefined && own !== others;
    });
  return differences.reduce((a, b) => Math.min(a, b), Math.min(log.logEndOffset, other.logEndOffset));
}

/** Includes the gaps that tiered storage can fill. The stated loss still lists them, because the fill may fail. */
function intactOffsets({ logStartOffset, gaps, tieredGaps }: Log, startOffset: number, endOffset: number): number {
  const overlap = (from: number, to: number): number =>
    Math.max(0, Math.min(to, endOffset) - Math.max(from, startOffset, logStartOffset));
  const sizeOf = (ranges: Log['gaps']): number =>
    ranges.reduce((sum, { fromOffset, toOffset }) => sum + overlap(fromOffset, toOffset), 0);
  return overlap(0, endOffset) - sizeOf(gaps) + sizeOf(tieredGaps);
}

function lossOf(chosen: Replica, replicas: readonly Replica[], { isr }: PartitionImage): v1.ElectionLoss {
  const { log } = chosen;
  const unaskedBrokers = replicas.filter((replica) => replica.log === undefined).map(({ id }) => id);
  const others = replicas.flatMap((replica) => replica.log ?? []);
  const lostOffsets =
    log === undefined
      ? []
      : merged([
          ...log.gaps,
          ...others.map((other) => ({ fromOffset: sharedEndOffset(other, log), toOffset: other.logEndOffset })),
        ]);
  // Only an in-sync log shows how far records were committed. Damage that left no gap may have cut off its end.
  const showsEnd = ({ id, log: own, isDamaged }: Replica): boolean =>
    isr.includes(id) && own?.isEndKnown === true && (!isDamaged || own.gaps.length > 0);
  const isComplete = log !== undefined && replicas.some(showsEnd);
  const loss = {
    lostOffsets,
    uncertainFromOffset: isComplete ? -1 : (log?.highWatermark ?? 0),
    undecidedFromOffset: log?.undecidedFromOffset ?? -1,
    unaskedBrokers,
  };
  return { ...loss, summary: summaryOf(chosen, loss) };
}

function merged(ranges: readonly v1.LostOffsets[]): v1.LostOffsets[] {
  const result: v1.LostOffsets[] = [];
  for (const { fromOffset, toOffset } of ranges.toSorted((a, b) => a.fromOffset - b.fromOffset)) {
    const last = result.at(-1);
    if (last !== undefined && fromOffset <= last.toOffset) last.toOffset = Math.max(last.toOffset, toOffset);
    else if (fromOffset < toOffset) result.push({ fromOffset, toOffset });
  }
  return result;
}

function summaryOf({ id, log, isFailed }: Replica, loss: Omit<v1.ElectionLoss, 'summary'>): string {
  const { lostOffsets, uncertainFromOffset, undecidedFromOffset, unaskedBrokers } = loss;
  const ranges = lostOffsets
    .slice(0, MAX_LISTED_RANGES)
    .map(({ fromOffset, toOffset }) =>
      toOffset - fromOffset === 1 ? `${fromOffset}` : `${fromOffset} to ${toOffset - 1}`,
    );
  if (lostOffsets.length > ranges.length) ranges.push(`and ${lostOffsets.length - ranges.length} more ranges`);
  const sentences = [
    log !== undefined && `The log of broker ${id} ends at offset ${log.logEndOffset}.`,
    ranges.length > 0 && `Lost offsets: ${ranges.join(', ')}.`,
    ranges.length === 0 && uncertainFromOffset < 0 && 'No record is lost.',
    uncertainFromOffset >= 0 &&
      `Any records from offset ${uncertainFromOffset} on that broker ${id} lacks are lost; their number is unknown.`,
    undecidedFromOffset >= 0 &&
      `Transactions from offset ${undecidedFromOffset} on are aborted if their outcome is lost.`,
    unaskedBrokers.length > 0 &&
      `Brokers that could not be asked, and may have more records: ${unaskedBrokers.join(', ')}.`,
    isFailed && `Broker ${id} had a disk error; repair its disk, or stop it and repeat the election.`,
  ];
  return sentences.filter((sentence) => sentence !== false).join(' ');
}
