/** Waiting within a task: abortable operations, and a gate that is closed while the task is paused. */

/** Returns the result of the work, or rejects if the signal is aborted first. */
export async function raceWithAbort<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  let stop = (): void => undefined;
  const aborted = new Promise<never>((_, reject) => {
    stop = () => reject(new Error('The task stopped waiting for the operation'));
  });
  signal.addEventListener('abort', stop, { once: true });
  if (signal.aborted) stop();
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener('abort', stop);
  }
}

export class Gate {
  #isOpen = true;
  #open: (() => void)[] = [];

  get isOpen(): boolean {
    return this.#isOpen;
  }

  set(isOpen: boolean): void {
    this.#isOpen = isOpen;
    if (isOpen) for (const resolve of this.#open.splice(0)) resolve();
  }

  async whenOpen(): Promise<void> {
    if (!this.#isOpen) await new Promise<void>((resolve) => this.#open.push(resolve));
  }
}
