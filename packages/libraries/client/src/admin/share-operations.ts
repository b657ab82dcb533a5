/**
 * An operator's tasks on a queue: pausing it, and handling its dead letters. They are functions rather than methods of
 * ShareGroupAdmin for the reason given in share-group-state.ts.
 */
import type { v1 } from '@barnabas/protocol';
import type { ConsumerRecord } from '../records/records.js';
import type { Admin } from './admin.js';
import { ShareGroupAdmin } from './share-group-admin.js';
import { discardPages, redrivePages, withoutError } from './share-letter-pages.js';
import type { DeadLetterPosition, DeadLetterResult, DeadLetterSelection, ShareCall } from './share-letter-pages.js';

/** A record that a share group has abandoned. `topic`, `partition` and `offset` are those of the original record. */
export interface DeadLetter
  extends Pick<ConsumerRecord, 'topic' | 'partition' | 'offset' | 'key' | 'value' | 'headers'> {
  /** Its position in the dead letter topic, by which it is selected. */
  readonly position: DeadLetterPosition;
  /** Why it was abandoned. */
  readonly reason: string;
  /** The number of delivery attempts. */
  readonly attempts: number;
  /** When it became a dead letter, in milliseconds since the Unix epoch. */
  readonly timestamp: number;
  /** The size of the whole value, in bytes. */
  readonly valueBytes: number;
  /** The key, the value or the headers are incomplete. */
  readonly truncated: boolean;
  /** Empty unless the dead letter is only a reference to a record that was too large. It then gives the reason. */
  readonly omitted: string;
  /** The record is a request that has expired or has had a failure reply. */
  readonly callerGaveUp: boolean;
}

/** Options of `listDeadLetters`. */
export interface ListDeadLettersOptions {
  /** Values are truncated to this size, up to 1 MiB. bytes, default 1,024. */
  readonly maxValueBytes?: number;
}

/** Options of `redriveDeadLetters`. */
export interface RedriveOptions {
  /** Also redrive requests whose callers have given up. Default false. */
  readonly includeRequests?: boolean;
}

const callOf =
  (admin: Pick<Admin, 'shareGroups'>): ShareCall =>
  (run) =>
    ShareGroupAdmin.call(admin.shareGroups(), run);

/** Stops a share group's deliveries. Its consumers stay connected, and can acknowledge the records that they hold. */
export async function pauseShareGroup(admin: Pick<Admin, 'shareGroups'>, groupId: string): Promise<void> {
  await callOf(admin)(async (stub, call) => withoutError(await stub.pauseShareGroup({ groupId, paused: true }, call)));
}

/** Resumes a paused share group's deliveries. */
export async function resumeShareGroup(admin: Pick<Admin, 'shareGroups'>, groupId: string): Promise<void> {
  await callOf(admin)(async (stub, call) => withoutError(await stub.pauseShareGroup({ groupId, paused: false }, call)));
}

/** Iterates over a share group's dead letters that have not been redriven or discarded, ordered by position. */
export async function* listDeadLetters(
  admin: Pick<Admin, 'shareGroups'>,
  groupId: string,
  { maxValueBytes }: ListDeadLettersOptions = {},
): AsyncGenerator<DeadLetter, void, undefined> {
  let pageToken = '';
  do {
    const request = { groupId, pageToken, maxValueBytes, maxResults: 500 };
    const page = await callOf(admin)(async (stub, call) => withoutError(await stub.listDeadLetters(request, call)));
    yield* page.deadLetters.map(toDeadLetter);
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
}

/** Delivers dead letters to their share group again, with fresh attempts. No other consumer sees them. */
export function redriveDeadLetters(
  admin: Pick<Admin, 'shareGroups'>,
  groupId: string,
  selection: DeadLetterSelection,
  { includeRequests = false }: RedriveOptions = {},
): Promise<DeadLetterResult> {
  return redrivePages(callOf(admin), groupId, selection, includeRequests);
}

/** Closes dead letters without delivering them. They remain in the dead letter topic until retention deletes them. */
export function discardDeadLetters(
  admin: Pick<Admin, 'shareGroups'>,
  groupId: string,
  selection: DeadLetterSelection,
): Promise<DeadLetterResult> {
  return discardPages(callOf(admin), groupId, selection);
}

function toDeadLetter(letter: v1.DeadLetter): DeadLetter {
  const { position = { partition: -1, offset: -1 }, timestampMs, key = null, value = null, headers, ...rest } = letter;
  return {
    position,
    ...rest,
    timestamp: timestampMs,
    key,
    value,
    headers: headers.map((header) => ({ key: header.key, value: header.value ?? null })),
  };
}
