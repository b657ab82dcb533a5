/** Lets the acknowledgements of several partitions share one write. */
import type { ShareRecord } from './record.js';
import type { AbandonedRecords } from './share-group.js';
import type { Acknowledgement, ShareDecision } from './share-shard.js';

/** Splits the requests wherever a partition repeats, because its records derive from the state before the write. */
export function independentRuns(requests: readonly Acknowledgement[]): Acknowledgement[][] {
  const runs: Acknowledgement[][] = [];
  for (const request of requests) {
    const run = runs.at(-1);
    const isRepeated = run?.some(
      ({ topicId, partition }) => partition === request.partition && topicId === request.topicId,
    );
    if (run === undefined || isRepeated === true) runs.push([request]);
    else run.push(request);
  }
  return runs;
}

export function combined<T>(decisions: readonly ShareDecision<T>[]): ShareDecision<T[]> {
  const records: ShareRecord[] = [];
  const abandoned: AbandonedRecords[] = [];
  for (const decision of decisions) {
    for (const record of decision.records) records.push(record);
    if (decision.abandoned !== undefined) abandoned.push(...decision.abandoned);
  }
  return { records, abandoned, response: decisions.map(({ response }) => response) };
}
