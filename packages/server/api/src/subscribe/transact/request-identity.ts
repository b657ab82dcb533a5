/**
 * Identifies a Transact call, so that a retry of a committed call writes nothing.
 *
 * A call is identified by its request id. A call without one is identified by its contents, but only if it carries the
 * offsets of a group member: other callers may write the same records twice on purpose. The transaction coordinator
 * stores the digests of the last committed calls, atomically with the commit decision.
 *
 * The digest of a request id has two parts: one covers the id and the principal, the other the records and offsets. A
 * call that matches only the first part reuses an id for different content, and is rejected.
 * Protocol: docs/protocols/transactions.md, "Retries of Transact".
 */
import { createHash } from 'node:crypto';
import { BarnabasError, v1 } from '@barnabas/protocol';

const DIGEST_BYTES = 8;
const ID_BYTES = 5;
const MAX_REQUEST_ID_LENGTH = 255;

export class RequestIdentity {
  readonly #hash = createHash('sha256');
  readonly #isExplicit: boolean;
  #digest: Buffer | undefined;
  #hasMemberOffsets = false;
  /** The digest that earlier releases store for this request id. Set only if `#digest` has two parts. */
  readonly #unscoped: Buffer | undefined;
  readonly #positions: string[] = [];
  #hasContent = false;

  /** Takes the first message of the call. Without `principal`, a request id is digested as in earlier releases. */
  constructor({ requestId }: v1.TransactRequest, principal?: string) {
    this.#isExplicit = requestId !== undefined;
    if (requestId === undefined) return;
    if (requestId.length === 0 || requestId.length > MAX_REQUEST_ID_LENGTH) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `request_id has ${requestId.length} characters. Use 1 to ${MAX_REQUEST_ID_LENGTH}, or omit it.`,
      );
    }
    this.#digest = digestOf(`id:${requestId}`);
    if (principal === undefined) return;
    this.#unscoped = this.#digest;
    this.#digest = digestOf(JSON.stringify([principal, requestId]));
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
      if (!message.prepare) return this.#addContent(message);
      throw new BarnabasError(
        'INVALID_REQUEST',
        'request_id cannot be combined with prepare. Omit it: CompleteTransaction is safe to retry.',
      );
    }
    this.#hasMemberOffsets ||= message.offsets.some((offset) => offset.memberId !== '' && offset.positions.length > 0);
    const isLast = message.commit || message.prepare;
    const isIdentified = this.#hasMemberOffsets && !message.prepare;
    // Skips the cost of hashing for a whole call that has no offsets.
    if (isFirst && isLast && !isIdentified) return;
    this.#hash.update(v1.TransactRequest.encode(message).finish());
    if (isLast && isIdentified) this.#digest = this.#hash.digest().subarray(0, DIGEST_BYTES);
  }

  /** Independent of how a stream divides the content into messages, and of the member's epoch and the timestamps. */
  #addContent({ records, offsets, commit }: v1.TransactRequest): void {
    if (this.#unscoped === undefined || this.#digest === undefined) return;
    for (const part of records) {
      for (const { key, value, headers } of part.records) {
        const kept = headers.filter((header) => header.key !== 'traceparent' && header.key !== 'tracestate');
        const fields = [key, value, ...kept.map((header) => header.value)];
        const names = [part.topic, part.partition, ...kept.map((header) => header.key)];
        this.#hash.update(JSON.stringify([names, fields.map((bytes) => bytes?.length)]));
        for (const bytes of fields) if (bytes !== undefined) this.#hash.update(bytes);
      }
    }
    for (const { groupId, positions } of offsets) {
      for (const { topic, partition, offset } of positions)
        this.#positions.push(JSON.stringify([groupId, topic, partition, offset]));
    }
    if (!commit) return;
    const content = this.#hash.update(this.#positions.sort().join()).digest();
    this.#digest = Buffer.concat([this.#digest.subarray(0, ID_BYTES), content], DIGEST_BYTES);
    this.#hasContent = true;
  }

  /**
   * Whether the call is among `committed`: concatenated digests, oldest first. A call without a request id matches only
   * the latest one, because a member that seeks back may repeat earlier contents on purpose. Throws
   * INVALID_REQUEST if its request id was committed with different content.
   */
  isAmong(committed: Uint8Array): boolean {
    const first = this.#isExplicit ? 0 : Math.max(0, committed.length - DIGEST_BYTES);
    for (let index = first; index < committed.length; index += DIGEST_BYTES) {
      const stored = committed.subarray(index, index + DIGEST_BYTES);
      if (this.#digest?.equals(stored) === true || this.#unscoped?.equals(stored) === true) return true;
      if (this.#unscoped === undefined || this.#digest?.compare(stored, 0, ID_BYTES, 0, ID_BYTES) !== 0) continue;
      if (!this.#hasContent) return true;
      throw new BarnabasError(
        'INVALID_REQUEST',
        'A different transaction with this request_id has already been committed. Use a unique id for each request.',
      );
    }
    return false;
  }
}

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest().subarray(0, DIGEST_BYTES);
