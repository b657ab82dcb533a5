/**
 * Opens a store at its first use, and closes it once its users are done.
 *
 * Invariant: users start in the order of their calls, because a value file covers a range of keys.
 */
import type { Logger } from '@barnabas/common';
import { StoreError } from '@barnabas/store';
import type { KeyValueStore } from '@barnabas/store';

/** One opening of the store. */
interface Session {
  readonly store: Promise<KeyValueStore>;
  users: number;
  onUnused?: () => void;
}

export class StoreHandle {
  #session: Session | undefined;
  #available: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(
    private readonly location: () => string,
    private readonly open: () => Promise<KeyValueStore>,
    private readonly logger: Logger,
  ) {}

  /** Resolves after the jobs that were passed to whileClosed(). */
  get available(): Promise<unknown> {
    return this.#available;
  }

  async use<T>(work: (store: KeyValueStore) => Promise<T>): Promise<T> {
    const session = this.#enter();
    try {
      return await work(await session.store);
    } finally {
      if (--session.users === 0) session.onUnused?.();
    }
  }

  async *iterate<T>(work: (store: KeyValueStore) => AsyncIterable<T>): AsyncIterable<T> {
    const session = this.#enter();
    try {
      yield* work(await session.store);
    } finally {
      if (--session.users === 0) session.onUnused?.();
    }
  }

  /** Closes the store and runs the job. Later users wait for it, and then reopen the store. */
  whileClosed(job?: () => Promise<void>): Promise<void> {
    const session = this.#session;
    this.#session = undefined;
    const done = this.#available.then(async () => {
      if (session !== undefined && session.users > 0)
        await new Promise<void>((resolve) => (session.onUnused = resolve));
      const store = await session?.store.catch(() => undefined);
      await store?.close().catch((error: unknown) => reportFailedClose(this.logger, this.location(), error));
      await job?.();
    });
    this.#available = done.catch(() => undefined);
    return done;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.whileClosed();
  }

  #enter(): Session {
    if (this.#isClosed) throw new StoreError('closed', `the database at ${this.location()} is closed`, this.location());
    if (this.#session === undefined) {
      const store = this.#available.then(() => this.open());
      this.#session = { store, users: 0 };
      // Its users get the error, and the next one tries again.
      store.catch(() => {
        if (this.#session?.store === store) this.#session = undefined;
      });
    }
    this.#session.users++;
    return this.#session;
  }
}

export function reportFailedClose(logger: Logger, location: string, error: unknown): void {
  const action = 'check the disk; the log is recovered when it is next used';
  logger.error('Failed to close a partition database', { location, error, action });
}
