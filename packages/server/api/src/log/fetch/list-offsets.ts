/**
 * LogService/ListOffsets: looks up an offset by timestamp, the start or end of a partition, or the first record at or
 * after a given offset.
 *
 * The call fails with INVALID_REQUEST if it has too many entries. Other errors come from the node and are reported per
 * entry.
 */
import { present } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { timeToTry } from '@barnabas/rpc';
import type { CallContext } from '@barnabas/rpc';
import type { LogReads } from './port.js';

const MAX_ENTRIES = 10_000;

export async function listOffsets(
  { entries, isolationLevel }: v1.ListOffsetsRequest,
  log: Pick<LogReads, 'findOffsets'>,
  context: Pick<CallContext, 'timeoutMs'>,
): Promise<v1.ListOffsetsResponse> {
  if (entries.length > MAX_ENTRIES) {
    throw new BarnabasError('INVALID_REQUEST', `A request can list at most ${MAX_ENTRIES} offsets`);
  }
  const found: v1.ListOffsetsResult[] = [];
  const lookup = { entries, isolationLevel, rack: '', timeoutMs: timeToTry(context) };
  await log.findOffsets(lookup, (index, result) => {
    found[index] = result;
  });
  return { results: entries.map((_, index) => present(found[index], 'a result for each entry')) };
}
