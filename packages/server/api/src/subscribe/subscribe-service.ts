/** Accepts and counts a node's Subscribe streams, and ends them when the node shuts down. */
import type { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { BidiHandler } from '@barnabas/rpc';
import { SubscribeSession } from './subscribe-session.js';
import type { SubscribeParts } from './subscribe-session.js';
import type { SubscribeOutput } from './wire.js';

export class SubscribeService {
  readonly #parts: SubscribeParts;
  readonly #sessions = new Set<SubscribeSession>();
  /** The error for new streams, once the node is shutting down. */
  #rejection: BarnabasError | undefined;

  constructor(parts: SubscribeParts) {
    this.#parts = parts;
    parts.metrics.sample({
      streams: () => this.#sessions.size,
      unacknowledgedRecords: () => {
        let records = 0;
        for (const session of this.#sessions) records += session.unacknowledgedRecords;
        return records;
      },
    });
  }

  /** For GroupService.subscribe of ServedGroupService. */
  readonly handler: BidiHandler<v1.SubscribeRequest, SubscribeOutput> = (stream, context) => {
    if (this.#rejection !== undefined) throw this.#rejection;
    const session: SubscribeSession = new SubscribeSession(stream, context, this.#parts, () =>
      this.#sessions.delete(session),
    );
    this.#sessions.add(session);
  };

  /** Ends all streams. Clients resume on another node immediately, and keep their memberships. */
  stop(error: BarnabasError): void {
    this.#rejection = error;
    for (const session of [...this.#sessions]) session.stop(error);
  }
}
