/**
 * Lets all attempts of a call with an idempotency key agree on one record. The first attempt appends a claim to the reply
 * topic, on the condition that the key has none. Every attempt then writes the record that the claim describes, under a
 * request id derived from the claim, so the log stores it once even if the first gateway dies in between.
 *
 * The request id alone would not do: requests with different record keys go to different partitions, and a retry must
 * learn the correlation id under which the reply arrives.
 */
import { keyHistory } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import { MINUTE_MS } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { IDEMPOTENCY_KEY } from './call-records.js';
import type { ReplyTerms } from './call-records.js';
import { KeyedAppends, keyedLogOf, READ_OPTIONS } from './keyed-appends.js';

/** The stored value, as JSON. */
interface ClaimValue {
  /** The hash of the request. */
  readonly digest: string;
  readonly atMs: number;
  /** Absent for a one-way call. */
  readonly reply?: ReplyTerms | undefined;
}

export interface Claim extends ClaimValue {
  /** In partition 0 of the reply topic. */
  readonly offset: number;
}

/** Partitions remember a request id for at least this long. */
const WINDOW_MS = 10 * MINUTE_MS;

export class CallClaims {
  readonly #appends: KeyedAppends;

  constructor(private readonly router: ClusterRouter) {
    this.#appends = new KeyedAppends(keyedLogOf(router));
  }

  /**
   * Returns the claim that is in force, which is a new one if there is none, or if it is `outdated`. Throws
   * INVALID_REQUEST if that claim is for another request.
   */
  async claim(
    topic: string,
    callId: string,
    wanted: Omit<ClaimValue, 'atMs'>,
    signal: AbortSignal,
    outdated?: Claim,
  ): Promise<Claim> {
    const { clock } = this.router.environment;
    const key = `claim/${callId}`;
    for (let lastOffset = outdated?.offset ?? -1; ; ) {
      const value = { ...wanted, atMs: clock.now() };
      const record = { key, value: JSON.stringify(value), lastOffset };
      const { isAppended, offset } = await this.#appends.append(topic, record, signal);
      if (isAppended) return { ...value, offset };
      lastOffset = offset;
      const found = lastOffset === -1 ? undefined : await this.#read(topic, key, lastOffset);
      if (found === undefined || clock.now() - found.atMs >= WINDOW_MS) continue;
      if (found.digest === wanted.digest) return found;
      throw new BarnabasError(
        'INVALID_REQUEST',
        `This ${IDEMPOTENCY_KEY} was already used for a different request. Use a new key for each request.`,
      );
    }
  }

  close(): Promise<void> {
    return this.#appends.close();
  }

  async #read(topic: string, key: string, from: number): Promise<Claim> {
    const options = { ...READ_OPTIONS, from };
    for await (const { value, offset } of keyHistory(this.router, topic, key, options))
      return { ...(JSON.parse(String(value)) as ClaimValue), offset };
    throw new BarnabasError(
      'OPERATION_NOT_ATTEMPTED',
      `Another attempt with this ${IDEMPOTENCY_KEY} is being stored. Retry the call.`,
    );
  }
}
