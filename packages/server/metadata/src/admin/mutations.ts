/**
 * Enforces controller_mutation_rate (KIP-599), the rate at which a caller may create and delete partitions. A request
 * is evaluated topic by topic. Once the caller's quota is exhausted, further topics are rejected with
 * THROTTLING_QUOTA_EXCEEDED, and the others are processed.
 */
import { BarnabasError, errorToProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { MetadataImage } from '../image.js';

type Run = (request: unknown) => Promise<unknown>;
/** Charges this many partitions to the quota and returns 0, or charges none and returns the time to wait. */
type Admit = (partitions: number) => number;

export type Mutation = (request: never, image: MetadataImage, admit: Admit, run: Run) => Promise<unknown>;

interface Change {
  readonly name: string;
  readonly partitions: number;
  readonly wanted: unknown;
}

interface CallResult {
  readonly results: readonly unknown[];
  readonly metadataOffset: number;
}

async function change(changes: readonly Change[], admit: Admit, run: (wanted: unknown[]) => Promise<unknown>) {
  const waits = changes.map(({ partitions }) => admit(partitions));
  const admitted = changes.filter((_, index) => waits[index] === 0).map(({ wanted }) => wanted);
  const throttleTimeMs = Math.max(0, ...waits);
  if (throttleTimeMs === 0) return run(admitted);
  const response = admitted.length === 0 ? { results: [], metadataOffset: 0 } : ((await run(admitted)) as CallResult);
  const done = response.results[Symbol.iterator]();
  const results = changes.map(({ name }, index) => {
    const waitMs = waits[index] ?? 0;
    return waitMs === 0
      ? (done.next().value as unknown)
      : { ...NO_MUTATIONS, name, error: errorToProto(rejection(waitMs)) };
  });
  return { ...response, results, throttleTimeMs };
}

/** The fields of a rejected result other than its name and error. */
const NO_MUTATIONS = { topicId: '', partitions: 0, replicationFactor: 0 };

function rejection(waitMs: number): BarnabasError {
  const reason = `The caller has exceeded its quota for creating and deleting partitions (controller_mutation_rate). Retry after ${waitMs} ms.`;
  return new BarnabasError('THROTTLING_QUOTA_EXCEEDED', reason, { throttleTimeMs: waitMs });
}

export const createTopics: Mutation = (request: v1.CreateTopicsRequest, _image, admit, run) => {
  if (request.validateOnly) return run(request);
  const changes = request.topics.map((topic) => ({
    name: topic.name,
    wanted: topic,
    partitions: topic.assignments.length || Math.max(1, topic.partitions ?? 1),
  }));
  return change(changes, admit, (topics) => run({ ...request, topics }));
};

export const deleteTopics: Mutation = (request: v1.DeleteTopicsRequest, { topics }, admit, run) => {
  const changes = request.names.map((name) => ({
    name,
    wanted: name,
    partitions: topics.named(name)?.partitions.length ?? 0,
  }));
  return change(changes, admit, (names) => run({ ...request, names }));
};

export const createPartitions: Mutation = (request: v1.CreatePartitionsRequest, { topics }, admit, run) => {
  if (request.validateOnly) return run(request);
  const changes = request.topics.map((topic) => ({
    name: topic.name,
    wanted: topic,
    partitions: Math.max(0, topic.totalCount - (topics.named(topic.name)?.partitions.length ?? topic.totalCount)),
  }));
  return change(changes, admit, (grown) => run({ ...request, topics: grown }));
};
