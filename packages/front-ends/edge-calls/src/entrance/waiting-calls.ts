/**
 * Holds the calls that wait for a reply. The transport has charged their memory to the budget, of which they may use only
 * a part. A service may take at most half of what the other services have left of that part, so a dead target harms only
 * its own callers.
 */
import { Replies } from '@barnabas/client/internals';
import type { ClusterRouter, ExpectedReply } from '@barnabas/client/internals';
import type { MemoryBudget } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { Claim } from './call-claims.js';

const BUDGET_SHARE = 0.25;
/** The HTTP/2 stream and the state here, and the copies of a request that the transport charges. */
const CALL_BYTES = 12 * 1024;
const REQUEST_COPIES = 3;

export class WaitingCalls {
  /** By reply topic. */
  readonly #replies = new Map<string, Replies>();
  readonly #followers = new Set<Replies>();
  readonly #bytes = new Map<string, number>();
  #totalBytes = 0;
  #closed: BarnabasError | undefined;

  constructor(
    private readonly router: ClusterRouter,
    private readonly memory: MemoryBudget,
  ) {}

  /** Returns the function that ends the wait. Throws THROTTLING_QUOTA_EXCEEDED. */
  admit(service: string, requestBytes: number): () => void {
    const bytes = CALL_BYTES + REQUEST_COPIES * requestBytes;
    const own = this.#bytes.get(service) ?? 0;
    if (own > 0 && own + bytes > this.memory.limitBytes * BUDGET_SHARE - this.#totalBytes) {
      throw new BarnabasError(
        'THROTTLING_QUOTA_EXCEEDED',
        `Too many calls of ${service} are waiting for a response on this gateway. The call was not stored. Check the service's server, and retry later.`,
      );
    }
    this.#charge(service, bytes);
    return () => this.#charge(service, -bytes);
  }

  /** Expects the reply to a new call. */
  expect(topic: string): ExpectedReply {
    if (this.#closed !== undefined) throw this.#closed;
    let replies = this.#replies.get(topic);
    if (replies === undefined) {
      const onIdle = (): void => void this.#replies.delete(topic);
      this.#replies.set(topic, (replies = new Replies(this.router, topic, { allowAutoTopicCreation: false, onIdle })));
    }
    return replies.expect();
  }

  /** Expects the reply to an earlier attempt, which may have arrived already. */
  follow(topic: string, { offset, reply }: Claim): ExpectedReply {
    if (this.#closed !== undefined) throw this.#closed;
    const earlier = { correlationId: reply?.correlationId ?? '', offsets: new Map([[0, offset]]) };
    const replies = new Replies(this.router, topic, { allowAutoTopicCreation: false, earlier });
    this.#followers.add(replies);
    const expected = replies.expect();
    const end = (): void => {
      this.#followers.delete(replies);
      replies.close();
    };
    expected.reply.then(end, end);
    return expected;
  }

  /** Fails the waiting calls and all later ones. */
  close(error: BarnabasError): void {
    this.#closed = error;
    for (const replies of [...this.#replies.values(), ...this.#followers]) replies.close(error);
  }

  #charge(service: string, bytes: number): void {
    const own = (this.#bytes.get(service) ?? 0) + bytes;
    this.#totalBytes += bytes;
    if (own === 0) this.#bytes.delete(service);
    else this.#bytes.set(service, own);
  }
}
