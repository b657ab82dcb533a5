/**
 * Runs jobs one at a time in FIFO order. In Node.js, races occur across `await`, so a component that makes all its
 * state changes through one queue has none.
 *
 * A failed job rejects only its own promise, and the queue continues. Closing the queue rejects pending jobs and waits
 * for the running one.
 */
export class EventQueue {
  readonly #jobs: { run: () => Promise<void>; reject: (error: Error) => void }[] = [];
  #running: Promise<void> | undefined;
  #closed = false;

  /** The number of waiting jobs, excluding the running one. */
  get length(): number {
    return this.#jobs.length;
  }

  push<T>(job: () => Promise<T> | T): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.#closed) {
        reject(new Error('The event queue is closed'));
        return;
      }
      this.#jobs.push({
        run: async () => {
          try {
            resolve(await job());
          } catch (error) {
            reject(error);
          }
        },
        reject,
      });
      this.#running ??= this.#drain();
    });
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const job of this.#jobs.splice(0)) job.reject(new Error('The event queue is closed'));
    await this.#running;
  }

  async #drain(): Promise<void> {
    // Yields once so that a job never runs inside the push that queued it.
    await Promise.resolve();
    for (let job = this.#jobs.shift(); job !== undefined; job = this.#jobs.shift()) await job.run();
    this.#running = undefined;
  }
}
