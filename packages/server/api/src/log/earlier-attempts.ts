/**
 * Writes a request with an id to a topic that has recently been given more partitions. Only the partition that stored a
 * batch recognizes its retry, so each entry must be partitioned as its earlier attempt was, if there was one.
 *
 * The batches of each earlier partition count are first sent as probes, with a condition that cannot hold. A log checks
 * for a duplicate before it evaluates a condition, so a probe succeeds exactly if its batch is stored. An attempt that
 * is still in flight cannot be stored after the probe, because leaders reject an outdated `partition_count`.
 *
 * A client may retry only the records that failed. By another count, these could belong in a partition that has stored
 * other records under the same id, and would reject them. They then keep their earlier partitioning too.
 * Protocol: docs/protocols/added-partitions.md.
 */
import { errorFromProto, toBarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { payloadOf } from './produce/entries.js';

/** The records of a request's entry that go to one partition. */
export interface PartBatch {
  /** The index of the entry in the caller's request. */
  readonly entry: number;
  /** Indexes into that entry's records. */
  readonly indexes: number[];
  /** The partition count by which it was built, or 0 if the entry names its partition. */
  readonly count: number;
  readonly sent: v1.ProduceEntry;
}

export interface AttemptPorts {
  /** The number of partition counts, including the current one. */
  readonly ages: number;
  /** Partitions the request by the count at this index. */
  batch(age: number): PartBatch[] | Promise<PartBatch[]>;
  send(entries: v1.ProduceEntry[]): Promise<v1.ProduceResult[]>;
}

/** The `entry` of a result is an index into `parts`. */
export interface WrittenParts {
  readonly parts: readonly PartBatch[];
  readonly results: readonly v1.ProduceResult[];
}

/** The search for one entry's earlier attempt. */
interface Search {
  /** The first partitioning that has all batches found so far. */
  chosen: readonly PartBatch[];
  /** The result of a probe that leaves the outcome unknown. */
  failure?: v1.ProduceResult;
}

/** The outcome of a probe. `occupied` means that the partition has another batch of the same request. */
type Finding = 'stored' | 'occupied' | 'absent' | 'unknown';

/** `current` is the request as partitioned by the current counts. */
export async function resumeEarlierAttempts(current: readonly PartBatch[], ports: AttemptPorts): Promise<WrittenParts> {
  const searches = new Map<number, Search>([...byEntry(current)].map(([entry, chosen]) => [entry, { chosen }]));
  for (let age = 1; age < ports.ages; age++) await probe(searches, await batchesOf(age, ports), ports);
  const all = [...searches.values()];
  const parts = all.flatMap(({ chosen, failure }) => (failure === undefined ? chosen : []));
  const written = parts.length === 0 ? [] : await ports.send(parts.map(({ sent }) => sent));
  const results = shareUnknownOutcomes(parts, written);
  for (const { chosen, failure } of all) {
    if (failure === undefined) continue;
    for (const part of chosen)
      results.push({ ...failure, partition: part.sent.partition ?? -1, entry: parts.push(part) - 1 });
  }
  const entryOf = ({ entry }: v1.ProduceResult): number => parts[entry]?.entry ?? 0;
  return { parts, results: results.sort((one, other) => entryOf(one) - entryOf(other)) };
}

/**
 * If a batch of an earlier count may still be in flight, its whole entry gets that error. A retry of that batch alone
 * would find no trace of the earlier count, and write its records to other partitions as well.
 */
function shareUnknownOutcomes(parts: readonly PartBatch[], results: readonly v1.ProduceResult[]): v1.ProduceResult[] {
  const errors = new Map<number | undefined, v1.Error>();
  for (const { entry, error } of results) {
    const part = parts[entry];
    if (error === undefined || part === undefined || part.count === (part.sent.partitionCount ?? 0)) continue;
    if (errorFromProto(error).action === 'retry-if-idempotent') errors.set(part.entry, error);
  }
  return results.map((result) => ({ ...result, error: result.error ?? errors.get(parts[result.entry]?.entry) }));
}

/** No attempt can have written records that do not fit in their batch. */
async function batchesOf(age: number, ports: AttemptPorts): Promise<readonly PartBatch[]> {
  try {
    return await ports.batch(age);
  } catch (error) {
    if (toBarnabasError(error).errorName === 'MESSAGE_TOO_LARGE') return [];
    throw error;
  }
}

/**
 * Probes the batches in which an entry's chosen partitioning and an earlier one differ. If all stored batches are common
 * to both, either completes the attempt.
 */
async function probe(searches: Map<number, Search>, earlier: readonly PartBatch[], ports: AttemptPorts): Promise<void> {
  const comparisons = [...byEntry(earlier)].flatMap(([entry, parts]) => {
    const search = searches.get(entry);
    if (search === undefined || search.failure !== undefined) return [];
    const onlyChosen = without(search.chosen, parts);
    // An attempt with the earlier count cannot have written to an added partition.
    const contested = onlyChosen.filter(({ sent }) => (sent.partition ?? 0) < (parts[0]?.count ?? 0));
    const onlyEarlier = without(parts, search.chosen);
    return [{ search, parts, contested, onlyEarlier, onlyChosen: contested.length > 0 ? onlyChosen : [] }];
  });
  const findings = new Map<PartBatch, Finding>();
  // Two requests, so that neither is larger than the caller's.
  await Promise.all(
    (['onlyEarlier', 'onlyChosen'] as const).map(async (side) => {
      const probes = comparisons.flatMap((comparison) => comparison[side]);
      for (const result of probes.length === 0 ? [] : await ports.send(probes.map(probeOf))) {
        const part = probes[result.entry];
        const search = searches.get(part?.entry ?? -1);
        if (part === undefined || search === undefined) continue;
        findings.set(part, findingOf(result));
        if (findings.get(part) === 'unknown') search.failure = result;
      }
    }),
  );
  const has = (parts: readonly PartBatch[], finding: Finding): boolean =>
    parts.some((part) => findings.get(part) === finding);
  for (const { search, parts, contested, onlyEarlier, onlyChosen } of comparisons) {
    const avoidsRejection = has(contested, 'occupied') && !has(onlyChosen, 'stored') && !has(onlyEarlier, 'occupied');
    if (has(onlyEarlier, 'stored') || avoidsRejection) search.chosen = parts;
  }
}

function findingOf(result: v1.ProduceResult): Finding {
  if (result.error === undefined) return 'stored';
  const { errorName, retriable } = errorFromProto(result.error);
  if (errorName === 'OUT_OF_ORDER_SEQUENCE_NUMBER') return 'occupied';
  // INVALID_PRODUCER_EPOCH: a later request of the series has replaced this one.
  return retriable || errorName === 'INVALID_PRODUCER_EPOCH' ? 'unknown' : 'absent';
}

function without(parts: readonly PartBatch[], others: readonly PartBatch[]): PartBatch[] {
  const identities = new Set(others.map(identityOf));
  return parts.filter((part) => !identities.has(identityOf(part)));
}

function probeOf({ sent }: PartBatch): v1.ProduceEntry {
  const conditional = { payload: payloadOf(sent), expectedEndOffset: Number.MAX_SAFE_INTEGER, keys: [] };
  return { ...sent, payload: { $case: 'conditional', conditional } };
}

function identityOf({ entry, sent, indexes }: PartBatch): string {
  return `${entry}/${sent.partition}/${indexes.join()}`;
}

function byEntry(parts: readonly PartBatch[]): Map<number, PartBatch[]> {
  const entries = new Map<number, PartBatch[]>();
  for (const part of parts) {
    const known = entries.get(part.entry);
    if (known === undefined) entries.set(part.entry, [part]);
    else known.push(part);
  }
  return entries;
}
