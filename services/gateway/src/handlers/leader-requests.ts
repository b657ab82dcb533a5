/**
 * Routes each entry of a request to its partition's leader, calling all leaders in parallel and retrying transient
 * failures. Used by LogService/DeleteRecords and by the offset lookups in ../fetch/routed-log.ts.
 *
 * DeleteRecords fails with INVALID_REQUEST if it has too many entries. Errors per entry: INVALID_TOPIC_EXCEPTION,
 * UNKNOWN_TOPIC_OR_PARTITION, INVALID_REQUEST, OFFSET_OUT_OF_RANGE (deletion above the high watermark),
 * UNKNOWN_LEADER_EPOCH (ListOffsets: the client's epoch is newer than the gateway's), INCONSISTENT_TOPIC_ID
 * (ListOffsets: the topic id differs), LEADER_NOT_AVAILABLE (no leader responded in time), KAFKA_STORAGE_ERROR.
 */
import { callLeaders } from '@barnabas/client/internals';
import type { ClusterRouter, LeaderCall, TopicMetadata } from '@barnabas/client/internals';
import { timeToTry } from '@barnabas/api/log';
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import type { CallContext } from '@barnabas/rpc';
import type { FollowedView } from '@barnabas/api/routing';
import { checkPartition } from '../cluster/partition-checks.js';

const MAX_ENTRIES = 10_000;

export interface LeaderRequestParts {
  readonly router: ClusterRouter;
  readonly view: FollowedView;
}

export async function deleteRecords(
  parts: LeaderRequestParts,
  request: v1.DeleteRecordsRequest,
  context: Pick<CallContext, 'timeoutMs'> & Partial<Pick<CallContext, 'caller'>>,
): Promise<v1.DeleteRecordsResponse> {
  const { entries } = request;
  if (entries.length > MAX_ENTRIES) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A request may have at most ${MAX_ENTRIES} entries. Split it into several requests.`,
    );
  }
  let mayBeApplied = false;
  const outcomes = await callPartitionLeaders(parts, entries, timeToTry(context), {
    send: async (channel, part, options) => {
      const leader = channel.client(v1.LogServiceDefinition);
      const forCaller = { ...options, onBehalfOf: context.caller };
      const { results } = await leader.deleteRecords({ entries: part }, forCaller).catch((error: unknown) => {
        mayBeApplied = true;
        throw error;
      });
      // An attempt that failed may have deleted the records.
      mayBeApplied ||= results.some(({ error }) => error !== undefined);
      return mayBeApplied ? results.map(({ unchanged: _unchanged, ...result }) => result) : results;
    },
  });
  const results = outcomes.map((outcome, index) => {
    if (!(outcome instanceof BarnabasError)) return outcome;
    const { topic = '', partition = -1 } = entries[index] ?? {};
    return { topic, partition, logStartOffset: -1, error: errorToProto(outcome) };
  });
  return { results };
}

interface LeaderCallOf<Entry extends PartitionEntry, Result extends EntryResult>
  extends Pick<LeaderCall<Entry, Result>, 'send'> {
  /** Throws if the gateway cannot route the entry now. Called only for partitions that exist. */
  readonly check?: (entry: Entry, topic: TopicMetadata) => void;
}

interface EntryResult {
  readonly error?: v1.Error | undefined;
}

interface PartitionEntry {
  readonly topic: string;
  readonly partition: number;
}

/** Returns the outcome of each entry, in order. Entries for unknown partitions fail without contacting a broker. */
export async function callPartitionLeaders<Entry extends PartitionEntry, Result extends EntryResult>(
  { router, view }: LeaderRequestParts,
  entries: readonly Entry[],
  timeoutMs: number,
  { check, send }: LeaderCallOf<Entry, Result>,
): Promise<(Result | BarnabasError)[]> {
  const rejections = entries.map((entry) => entryError(view, entry, check));
  const requested = entries.filter((_, index) => rejections[index] === undefined);
  const call = { entries: requested, send, timeoutMs };
  const responses = (await callLeaders<Entry, Result>(router, call)).values();
  return rejections.map((error) => error ?? (responses.next().value as Result | BarnabasError));
}

function entryError<Entry extends PartitionEntry>(
  view: FollowedView,
  entry: Entry,
  check: ((entry: Entry, topic: TopicMetadata) => void) | undefined,
): BarnabasError | undefined {
  try {
    const topic = view.knownTopic(entry.topic);
    checkPartition(topic, entry.partition);
    check?.(entry, topic);
    return undefined;
  } catch (error) {
    if (error instanceof BarnabasError) return error;
    throw error;
  }
}
