/**
 * Detects unhandled promise rejections in the components under test. In production each would terminate the process, so
 * each fails the run.
 */
export class UnhandledRejections {
  #first: unknown;
  #some = false;
  readonly #listener = (reason: unknown): void => {
    if (!this.#some) this.#first = reason;
    this.#some = true;
  };

  constructor() {
    process.on('unhandledRejection', this.#listener);
  }

  get first(): Error | undefined {
    if (!this.#some) return undefined;
    const reason = this.#first;
    const text = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
    return new Error(`a promise was rejected without a handler: ${text}`);
  }

  stop(): void {
    process.off('unhandledRejection', this.#listener);
  }
}
