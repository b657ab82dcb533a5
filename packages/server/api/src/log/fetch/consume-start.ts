/** Validates a Consume request and resolves its start and end offsets in each partition. */
import {
  BarnabasError,
  checkFilter,
  checkMaxRecordBytes,
  checkPosition,
  errorFromProto,
  lineageFrom,
  noSuchPartition,
} from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { LogReads, ReadTopic } from './port.js';

/** The offset range to read from one partition. */
export interface Extent {
  /** The first offset to read. */
  readonly from: number;
  /** Exclusive. With stop_at_end, the partition's end offset when the call arrived; otherwise infinity. */
  readonly until: number;
}

/**
 * The partitions to read. Throws INVALID_REQUEST for a partition named twice or a negative count or time,
 * OFFSET_OUT_OF_RANGE for a negative offset, UNKNOWN_TOPIC_OR_PARTITION and INCONSISTENT_TOPIC_ID.
 */
export function checkConsume(request: v1.ConsumeRequest, topic: ReadTopic): readonly number[] {
  const { partitions, maxRecords, start, positions } = request;
  if (maxRecords < 0) throw invalid('max_records must not be negative');
  if (new Set(partitions).size !== partitions.length)
    throw invalid('partitions must not list a partition more than once');
  checkStart(start?.position);
  checkMaxRecordBytes(request.maxRecordBytes);
  if (request.filter !== undefined) checkFilter(request.filter);
  if (positions !== undefined) checkPositions(request, positions, topic);
  for (const partition of [...partitions, ...(positions?.partitions ?? []).map((each) => each.partition)]) {
    if (partition < 0 || partition >= topic.partitionCount) {
      throw noSuchPartition({ topic: request.topic, partition }, topic.partitionCount);
    }
  }
  return partitions.length > 0 ? partitions : Array.from({ length: topic.partitionCount }, (_, index) => index);
}

function checkStart(position: v1.StartPosition['position']): void {
  if (position?.$case === 'timestampMs' && position.timestampMs < 0) throw invalid('timestamp_ms must not be negative');
  if (position?.$case === 'offset' && position.offset < 0) {
    throw new BarnabasError('OFFSET_OUT_OF_RANGE', 'The start offset must not be negative', {
      offset: position.offset,
    });
  }
}

function checkPositions(request: v1.ConsumeRequest, positions: v1.ConsumePositions, topic: ReadTopic): void {
  if (positions.topicId !== '' && positions.topicId !== topic.topicId) checkContinued(request.topic, positions, topic);
  checkStart(positions.defaultStart?.position);
  const [wanted, seen] = [new Set(request.partitions), new Set<number>()];
  for (const { partition, offset } of positions.partitions) {
    if (seen.has(partition)) throw invalid(`positions lists partition ${partition} twice. List each partition once.`);
    if (wanted.size > 0 && !wanted.has(partition)) {
      throw invalid(
        `positions lists partition ${partition}, which is not in partitions. Add it to partitions or remove its position.`,
      );
    }
    checkStart({ $case: 'offset', offset });
    seen.add(partition);
  }
}

/** Positions from another topic are valid in its mirror or restored copy. */
function checkContinued(name: string, { topicId, partitions }: v1.ConsumePositions, topic: ReadTopic): void {
  // A partition that the copy lacks is reported like any other unknown partition.
  const existing = partitions.filter(({ partition }) => partition < topic.partitionCount);
  for (const { partition, offset } of [{ partition: 0, offset: 0 }, ...existing]) {
    const message = topic.lineageOf?.(partition);
    const result = checkPosition(lineageFrom(topic.topicId, message), { topicId, offset });
    if (result.kind === 'valid') continue;
    if (result.kind === 'diverged') {
      throw new BarnabasError(
        'OFFSET_OUT_OF_RANGE',
        `Cannot resume reading ${name}-${partition} at offset ${offset}: this copy of the topic has the same records only up to offset ${result.offset}. The later ones were lost in a failover or restore. Resume at offset ${result.offset}.`,
        { topic: name, partition, offset, divergingOffset: result.offset },
      );
    }
    if (message?.isRecording === true && result.kind === 'pending')
      throw new BarnabasError(
        'LEADER_NOT_AVAILABLE',
        `The promotion of topic ${name} is not complete. Retry the call.`,
      );
    const reason =
      result.kind === 'pending'
        ? `it is a copy with id ${topic.topicId}, whose promotion is not recorded below metadata.version 13. Omit topic_id to keep the offsets`
        : `it has been recreated with id ${topic.topicId}. Read it without positions`;
    throw new BarnabasError(
      'INCONSISTENT_TOPIC_ID',
      `Cannot resume reading topic ${name}: the positions are for topic id ${topicId}, but ${reason}.`,
      { topic: name },
    );
  }
}

export interface ExtentLookup {
  readonly topic: string;
  readonly topicId: string;
  readonly partitions: readonly number[];
  readonly start: v1.StartPosition['position'];
  /** Per-partition resume offsets, which override `start`. */
  readonly resumed?: ReadonlyMap<number, number> | undefined;
  readonly stopAtEnd: boolean;
  readonly isolationLevel: v1.IsolationLevel;
  readonly rack: string;
  readonly timeoutMs: number;
}

type OffsetSpec = NonNullable<v1.ListOffsetsEntry['spec']>;

const LATEST: OffsetSpec = { $case: 'latest', latest: true };

/** Reports each partition's range, or the lookup error, as soon as its leader responds. */
export async function findExtents(
  log: Pick<LogReads, 'findOffsets'>,
  { resumed, ...lookup }: ExtentLookup,
  onFound: (partition: number, extent: Extent | BarnabasError) => void,
): Promise<void> {
  const placed = lookup.partitions.filter((partition) => resumed?.has(partition) === true);
  const others = lookup.partitions.filter((partition) => resumed?.has(partition) !== true);
  await Promise.all([
    // For these partitions only the end offset is looked up, and only with stop_at_end.
    findFrom(log, { ...lookup, partitions: placed, start: { $case: 'offset', offset: 0 } }, (partition, found) =>
      onFound(partition, found instanceof BarnabasError ? found : { ...found, from: resumed?.get(partition) ?? 0 }),
    ),
    findFrom(log, { ...lookup, partitions: others }, onFound),
  ]);
}

async function findFrom(
  log: Pick<LogReads, 'findOffsets'>,
  { topic, topicId, partitions, start, stopAtEnd, isolationLevel, rack, timeoutMs }: ExtentLookup,
  onFound: (partition: number, extent: Extent | BarnabasError) => void,
): Promise<void> {
  if (partitions.length === 0) return;
  const specs = specsOf(start, stopAtEnd);
  const toExtent = (offsets: readonly number[]): Extent => {
    const end = offsets.at(-1) ?? 0;
    return { from: startOffset(start, offsets[0] ?? -1, end), until: stopAtEnd ? end : Infinity };
  };
  if (specs.length === 0) {
    for (const partition of partitions) onFound(partition, toExtent([]));
    return;
  }
  const found = partitions.map((): { readonly offsets: number[]; open: number } => ({
    offsets: [],
    open: specs.length,
  }));
  const entries = partitions.flatMap((partition) =>
    specs.map((spec): v1.ListOffsetsEntry => ({ topic, topicId, partition, spec, currentLeaderEpoch: undefined })),
  );
  await log.findOffsets({ entries, isolationLevel, rack, timeoutMs }, (index, { offset, error }) => {
    const which = Math.floor(index / specs.length);
    const [partition, answers] = [partitions[which], found[which]];
    if (partition === undefined || answers === undefined || answers.open === 0) return;
    if (error !== undefined) {
      answers.open = 0;
      onFound(partition, errorFromProto(error));
      return;
    }
    answers.offsets[index % specs.length] = offset;
    answers.open -= 1;
    if (answers.open === 0) onFound(partition, toExtent(answers.offsets));
  });
}

/** The end offset is requested last. It is also the start for a timestamp after the last record. */
function specsOf(start: v1.StartPosition['position'], stopAtEnd: boolean): readonly OffsetSpec[] {
  switch (start?.$case) {
    case 'offset':
      return stopAtEnd ? [LATEST] : [];
    case 'earliest':
      return stopAtEnd ? [start, LATEST] : [start];
    case 'timestampMs':
      return [start, LATEST];
    case 'latest':
    case undefined:
      return [LATEST];
  }
}

function startOffset(start: v1.StartPosition['position'], found: number, end: number): number {
  if (start?.$case === 'offset') return start.offset;
  return found < 0 ? end : found;
}

function invalid(why: string): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', why);
}
