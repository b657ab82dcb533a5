/** Lets concurrent callers share the syncs of a path. Each call waits for a sync that starts after it. */
export class SharedSync {
  readonly #running = new Map<string, Promise<void>>();
  readonly #next = new Map<string, Promise<void>>();

  constructor(private readonly syncPath: (path: string) => Promise<void>) {}

  sync(path: string): Promise<void> {
    const running = this.#running.get(path);
    if (running === undefined && !this.#next.has(path)) return this.#start(path);
    const start = (): Promise<void> => {
      this.#next.delete(path);
      return this.#start(path);
    };
    const next = this.#next.get(path) ?? Promise.resolve(running).then(start, start);
    this.#next.set(path, next);
    return next;
  }

  #start(path: string): Promise<void> {
    const running = this.syncPath(path).finally(() => this.#running.delete(path));
    this.#running.set(path, running);
    return running;
  }
}
