/** Converts a coordinator error for inclusion in a response. Invariant violations are rethrown. */
import { InvariantError } from '@barnabas/common';
import { errorToProto, toBarnabasError } from '@barnabas/protocol';
import type { ErrorMessage } from '@barnabas/protocol';

export function errorOf(error: unknown): ErrorMessage {
  if (error instanceof InvariantError) throw error;
  return errorToProto(toBarnabasError(error));
}
