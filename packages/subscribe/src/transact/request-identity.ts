/**
 * Identifies a Transact call, so that a retry of a committed call writes nothing.
 *
 * A call is identified by its request id. A call without one is identified by its contents, but only if it carries the
 * offsets of a group member: other callers may write the same records twice on purpose. The transaction coordinator
 * stores the digests of the last committed calls, atomically with the commit decision.
 * Protocol: docs/protocols/transactions.md, "Retries of Transact".
 */
import { createHash } from 'node:crypto';
import { BarnabasError, v1 } from '@barnabas/protocol';

const DIGEST_BYTES = 8;
const MAX_REQUEST_ID_LENGTH = 255;

export class RequestIdentity {
  readonly #hash = createHash('sha256');
  readonly #isExplicit: boolean;
  #digest: Buffer | undefined;
  #hasMemberOffsets = false;

  /** Takes the first message of the call. */
  constructor({ requestId }: v1.TransactRequest) {
    this.#isExplicit = requestId !== undefined;
    if (requestId === undefined) return;
    if (requestId.length === 0 || requestId.length > MAX_REQUEST_ID_LENGTH) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `request_id has ${requestId.length} characters. Use 1 to ${MAX_REQUEST_ID_LENGTH}, or omit it.`,
      );
    }
    this.#digest = this.#hash.update(`id:${requestId}`).digest().subarray(0, DIGEST_BYTES);
  }

  get isExplicit(): boolean {
    return this.#isExplicit;
  }

  /** Undefined if the call cannot be identified, or not before its last message. */
  get digest(): Buffer | undefined {
    return this.#digest;
  }

  /** Takes every message of the call, in order. */
  add(message: v1.TransactRequest, isFirst: boolean): void {
    if (this.#isExplicit) {
      if (!message.prepare) return;
      throw new BarnabasError(
        'INVALID_REQUEST',
        'request_id cannot be combined with prepare. Omit it: CompleteTransaction is safe to retry.',
      );
    }
    this.#hasMemberOffsets ||= message.offsets.some((one) => one.memberId !== '' && one.positions.length > 0);
    const isLast = message.commit || message.prepare;
    const isIdentified = this.#hasMemberOffsets && !message.prepare;
    // Skips the cost of hashing for a whole call that has no offsets.
    if (isFirst && isLast && !isIdentified) return;
    this.#hash.update(v1.TransactRequest.encode(message).finish());
    if (isLast && isIdentified) this.#digest = this.#hash.digest().subarray(0, DIGEST_BYTES);
  }

  /**
   * Whether the call is among `committed`: concatenated digests, oldest first. A call without a request id matches only
   * the latest one, because a member that seeks back may repeat earlier contents on purpose.
   */
  isAmong(committed: Uint8Array): boolean {
    const first = this.#isExplicit ? 0 : Math.max(0, committed.length - DIGEST_BYTES);
    for (let at = first; at < committed.length; at += DIGEST_BYTES) {
      if (this.#digest?.equals(committed.subarray(at, at + DIGEST_BYTES)) === true) return true;
    }
    return false;
  }
}
