/** Stores the definitions in their topic, and follows it from the moment that it exists. */
import { SharedState } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { Timer } from '@barnabas/common';
import { CALLS_TOPIC } from '@barnabas/edge/local-server';
import { BarnabasError } from '@barnabas/protocol';
import { Definitions } from './definitions.js';

const POLL_MS = 1_000;

export class DefinitionStore extends SharedState<Definitions> {
  readonly #listeners: ((definitions: Definitions) => void)[] = [];
  #timer: Timer | undefined;
  #stopWaiting: (() => void) | undefined;
  #isClosed = false;
  #isFailing = false;

  constructor(
    private readonly router: ClusterRouter,
    makeTopic: () => Promise<void>,
  ) {
    super({
      router,
      topic: CALLS_TOPIC,
      makeTopic,
      empty: () => new Definitions(router.environment.logger),
      onChange: () => this.#schedule(0),
    });
  }

  /** The listener receives complete states only: after each change, and every second while the topic exists. */
  watch(listener: (definitions: Definitions) => void): void {
    this.#listeners.push(listener);
  }

  /** Resolves with a state that includes all earlier changes, and rejects if that cannot be ensured. */
  current(): Promise<Definitions> {
    let hasCaughtUp = !this.#hasTopic;
    return this.read((state) => {
      if (hasCaughtUp) return state;
      // `read` catches up after an error, and then checks again.
      hasCaughtUp = true;
      throw new BarnabasError('BROKER_NOT_AVAILABLE', `Topic ${CALLS_TOPIC} has not been read yet`);
    });
  }

  follow(): void {
    this.#stopWaiting = this.router.onChange(() => {
      if (this.#timer === undefined && this.#hasTopic) this.#schedule(0);
    });
    this.#schedule(0);
  }

  override close(): Promise<void> {
    this.#isClosed = true;
    this.#stopWaiting?.();
    this.#timer?.cancel();
    return super.close();
  }

  get #hasTopic(): boolean {
    return this.router.view.topic(CALLS_TOPIC) !== undefined;
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#isClosed) this.#timer = this.router.environment.timers.after(delayMs, () => void this.#publish());
  }

  async #publish(): Promise<void> {
    this.#timer = undefined;
    if (this.#hasTopic) this.#schedule(POLL_MS);
    try {
      const definitions = this.#hasTopic
        ? await this.read((state) => state)
        : new Definitions(this.router.environment.logger);
      if (this.#isClosed) return;
      for (const listener of this.#listeners) listener(definitions);
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing && !this.#isClosed) {
        this.router.environment.logger.warn('Cannot read push subscriptions and registered services; retrying', {
          error,
          action: `check that topic ${CALLS_TOPIC} has a leader`,
        });
      }
      this.#isFailing = true;
    }
  }
}
