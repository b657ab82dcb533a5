/** Logs rejected writes that were sent with acks=0, because their producers get no response. */
import type { Clock, Logger } from '@barnabas/common';
import { errorFromProto } from '@barnabas/protocol';
import type { BarnabasError, v1 } from '@barnabas/protocol';

/** A producer can repeat the failure as fast as it can send. */
const LOG_INTERVAL_MS = 10_000;

export class DroppedWrites {
  #loggedAtMs = -Infinity;
  #suppressed = 0;

  constructor(
    private readonly logger: Pick<Logger, 'warn'>,
    private readonly clock: Pick<Clock, 'monotonic'>,
  ) {}

  reportErrors({ results }: v1.ProduceResponse): void {
    for (const { topic, error } of results) if (error !== undefined) this.report(topic, errorFromProto(error));
  }

  report(topic: string | undefined, error: BarnabasError): void {
    const nowMs = this.clock.monotonic();
    if (nowMs - this.#loggedAtMs < LOG_INTERVAL_MS) {
      this.#suppressed += 1;
      return;
    }
    this.logger.warn('Dropped records that were sent with acks=0', {
      action: 'fix the cause, or use acks=1 or acks=all so that the producer receives the error and can retry',
      topic,
      suppressedErrors: this.#suppressed,
      error,
    });
    this.#loggedAtMs = nowMs;
    this.#suppressed = 0;
  }
}
