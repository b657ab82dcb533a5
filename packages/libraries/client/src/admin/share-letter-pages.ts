/** Redrives or discards a selection of dead letters with as many calls as it takes. */
import { errorFromProto, v1 } from '@barnabas/protocol';
import type { CallOptions, ServiceClient } from '@barnabas/rpc';

/** Identifies a dead letter by its position in the group's dead letter topic. */
export interface DeadLetterPosition {
  /** The partition of the dead letter topic. */
  readonly partition: number;
  /** The offset in that partition. */
  readonly offset: number;
}

/** All open dead letters of a group, or those at these positions. */
export type DeadLetterSelection = 'all' | readonly DeadLetterPosition[];

/** A dead letter that a call has left unchanged. */
export interface SkippedDeadLetter {
  /** Its position in the dead letter topic. */
  readonly position: DeadLetterPosition;
  /** Why it was skipped. See `DeadLetterSkipReason` in the gRPC reference. */
  readonly reason: Exclude<keyof typeof v1.DeadLetterSkipReason, 'UNRECOGNIZED'>;
}

/** The result of a redrive or a discard. */
export interface DeadLetterResult {
  /** The number of dead letters that the call has redriven or discarded. */
  readonly count: number;
  /** The selected dead letters that it has not. */
  readonly skipped: readonly SkippedDeadLetter[];
}

/** Calls any node, and retries transient errors. */
export type ShareCall = <T>(
  run: (stub: ServiceClient<typeof v1.ShareServiceDefinition>, options: CallOptions) => Promise<T>,
) => Promise<T>;

const MAX_POSITIONS = 1_000;

export function withoutError<T extends { readonly error: v1.Error | undefined }>(response: T): T {
  if (response.error !== undefined) throw errorFromProto(response.error);
  return response;
}

export function redrivePages(
  call: ShareCall,
  groupId: string,
  selected: DeadLetterSelection,
  includeRequests: boolean,
): Promise<DeadLetterResult> {
  return closePages(selected, (selection) =>
    call(async (stub, options) => {
      const response = withoutError(await stub.redriveDeadLetters({ groupId, selection, includeRequests }, options));
      return { ...response, count: response.redriven };
    }),
  );
}

export function discardPages(
  call: ShareCall,
  groupId: string,
  selected: DeadLetterSelection,
): Promise<DeadLetterResult> {
  return closePages(selected, (selection) =>
    call(async (stub, options) => {
      const response = withoutError(await stub.discardDeadLetters({ groupId, selection }, options));
      return { ...response, count: response.discarded };
    }),
  );
}

type Page = Pick<v1.RedriveDeadLettersResponse, 'skipped' | 'nextPageToken'> & { readonly count: number };

async function closePages(
  selected: DeadLetterSelection,
  send: (selection: v1.DeadLetterSelection) => Promise<Page>,
): Promise<DeadLetterResult> {
  const pages: Page[] = [];
  if (selected === 'all') {
    do pages.push(await send({ all: true, positions: [], pageToken: pages.at(-1)?.nextPageToken ?? '' }));
    while (pages.at(-1)?.nextPageToken !== '');
  } else {
    for (let from = 0; from < selected.length; from += MAX_POSITIONS)
      pages.push(await send({ all: false, positions: selected.slice(from, from + MAX_POSITIONS), pageToken: '' }));
  }
  return {
    count: pages.reduce((sum, { count }) => sum + count, 0),
    skipped: pages.flatMap(({ skipped }) =>
      skipped.map(({ position = { partition: -1, offset: -1 }, reason }) => ({
        position,
        reason: (v1.DeadLetterSkipReason[reason] ?? 'UNSPECIFIED') as SkippedDeadLetter['reason'],
      })),
    ),
  };
}
