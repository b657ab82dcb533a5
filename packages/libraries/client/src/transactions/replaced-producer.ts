/** Recognizes the errors after which work can be repeated with a new transactional producer. */
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';

const REPLACED: ReadonlySet<ErrorName> = new Set([
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'INVALID_TXN_STATE',
]);

/** Whether the producer was fenced, or its transactional id expired while it was idle. */
export function isProducerReplaced(error: unknown): boolean {
  return error instanceof BarnabasError && REPLACED.has(error.errorName);
}
