/**
 * Writes a request with an id to a topic that has recently been given more partitions. Only the partition that stored a
 * batch recognizes its retry, so each entry must be partitioned as its earlier attempt was, if there was one.
 *
 * The batches of each earlier partition count are first sent as probes, with a condition that cannot hold. A log checks
 * for a duplicate before it evaluates a condition, so a probe succeeds exactly if its batch is stored. An attempt that
 * is still in flight cannot be stored after the probe, because leaders reject an outdated `partition_count`.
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

/** `current` is the request as partitioned by the current counts. */
export async function resumeEarlierAttempts(current: readonly PartBatch[], ports: AttemptPorts): Promise<WrittenParts> {
  const searches = new Map<number, Search>([...byEntry(current)].map(([entry, chosen]) => [entry, { chosen }]));
  for (let age = 1; age < ports.ages; age++) await probe(searches, await batchesOf(age, ports), ports);
  const all = [...searches.values()];
  const parts = all.flatMap(({ chosen, failure }) => (failure === undefined ? chosen : []));
  const results = parts.length === 0 ? [] : await ports.send(parts.map(({ sent }) => sent));
  for (const { chosen, failure } of all) {
    if (failure === undefined) continue;
    for (const part of chosen)
      results.push({ ...failure, partition: part.sent.partition ?? -1, entry: parts.push(part) - 1 });
  }
  const entryOf = ({ entry }: v1.ProduceResult): number => parts[entry]?.entry ?? 0;
  return { parts, results: results.sort((one, other) => entryOf(one) - entryOf(other)) };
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
 * A stored batch that the chosen partitioning lacks shows that the attempt used this count or an earlier one. If all
 * stored batches are common to both, either partitioning completes the attempt.
 */
async function probe(searches: Map<number, Search>, earlier: readonly PartBatch[], ports: AttemptPorts): Promise<void> {
  const chosen = new Set([...searches.values()].flatMap((search) => search.chosen.map(identityOf)));
  const probes = earlier.filter((part) => !chosen.has(identityOf(part)) && !searches.get(part.entry)?.failure);
  if (probes.length === 0) return;
  const partitionings = byEntry(earlier);
  for (const result of await ports.send(probes.map(probeOf))) {
    const entry = probes[result.entry]?.entry ?? -1;
    const search = searches.get(entry);
    if (search === undefined) continue;
    const error = result.error && errorFromProto(result.error);
    if (error === undefined) search.chosen = partitionings.get(entry) ?? search.chosen;
    // INVALID_PRODUCER_EPOCH: a later request of the series has replaced this one.
    else if (error.retriable || error.errorName === 'INVALID_PRODUCER_EPOCH') search.failure = result;
  }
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
