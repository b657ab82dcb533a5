/**
 * Warns about subscribed topics that do not exist. The group has nothing to assign for them, so the member would
 * otherwise wait silently.
 */
import type { Timer } from '@barnabas/common';
import { ERRORS, v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { noSuchTopic, waitsOf } from '../cluster/wait-warnings.js';

const FIRST_CHECK_MS = 3_000;
const CHECK_INTERVAL_MS = 60_000;
const RESPONSE_TIMEOUT_MS = 5_000;

export class MissingTopics {
  /** Topics that have existed at some point. Their deletion is reported elsewhere. */
  readonly #seen = new Set<string>();
  #timer: Timer | undefined;

  constructor(
    private readonly router: ClusterRouter,
    private readonly topics: () => readonly string[],
  ) {}

  start(): void {
    this.#scheduleCheck(FIRST_CHECK_MS);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #scheduleCheck(delayMs: number): void {
    this.stop();
    const timer = this.router.environment.timers.after(delayMs, () => {
      void this.#check().finally(() => {
        if (this.#timer === timer) this.#scheduleCheck(CHECK_INTERVAL_MS);
      });
    });
    this.#timer = timer;
  }

  async #check(): Promise<void> {
    const topics = this.topics().filter(
      (topic) => !this.#seen.has(topic) && this.router.view.topic(topic) === undefined,
    );
    if (topics.length === 0) return;
    const request = { topics, allowAutoTopicCreation: false, brokersOnly: false };
    const response = await this.router
      .callAnyNode((channel, call) => channel.client(v1.MetadataServiceDefinition).getMetadata(request, call), {
        timeoutMs: RESPONSE_TIMEOUT_MS,
      })
      // An unresponsive cluster is reported elsewhere.
      .catch(() => undefined);
    for (const { name, error } of response?.topics ?? []) {
      if (error === undefined) this.#seen.add(name);
      else if (error.code === ERRORS.UNKNOWN_TOPIC_OR_PARTITION.code) waitsOf(this.router).tell(noSuchTopic(name));
    }
  }
}
