/**
 * Warns about subscribed topics that do not exist. The group has nothing to assign for them, so the member would
 * otherwise wait silently.
 */
import type { Timer } from '@barnabas/common';
import { ERRORS, v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { noSuchTopic, waitsOf } from '../cluster/waits.js';

const FIRST_LOOK_MS = 3_000;
const NEXT_LOOK_MS = 60_000;
const ANSWER_MS = 5_000;

export class MissingTopics {
  /** Topics that have existed at some point. Their deletion is reported elsewhere. */
  readonly #seen = new Set<string>();
  #timer: Timer | undefined;

  constructor(
    private readonly router: ClusterRouter,
    private readonly topics: () => readonly string[],
  ) {}

  start(): void {
    this.#lookAfter(FIRST_LOOK_MS);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #lookAfter(delayMs: number): void {
    this.stop();
    const timer = this.router.environment.timers.after(delayMs, () => {
      void this.#look().finally(() => {
        if (this.#timer === timer) this.#lookAfter(NEXT_LOOK_MS);
      });
    });
    this.#timer = timer;
  }

  async #look(): Promise<void> {
    const topics = this.topics().filter(
      (topic) => !this.#seen.has(topic) && this.router.view.topic(topic) === undefined,
    );
    if (topics.length === 0) return;
    const request = { topics, allowAutoTopicCreation: false, brokersOnly: false };
    const answer = await this.router
      .callAnyNode((channel, call) => channel.client(v1.MetadataServiceDefinition).getMetadata(request, call), {
        timeoutMs: ANSWER_MS,
      })
      // An unresponsive cluster is reported elsewhere.
      .catch(() => undefined);
    for (const { name, error } of answer?.topics ?? []) {
      if (error === undefined) this.#seen.add(name);
      else if (error.code === ERRORS.UNKNOWN_TOPIC_OR_PARTITION.code) waitsOf(this.router).tell(noSuchTopic(name));
    }
  }
}
