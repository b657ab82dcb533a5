/** Creates and removes a log's key index as key.index.enable changes. */
import { BarnabasError } from '@barnabas/protocol';
import type { KeyIndexParts } from './key-index.js';
import { LogKeys } from './log-keys.js';

export class KeyIndexSwitch {
  current: LogKeys | undefined;
  #changing: Promise<void> = Promise.resolve();

  constructor(
    private readonly topic: string,
    private readonly parts: KeyIndexParts,
  ) {}

  open(isEnabled: boolean): Promise<void> {
    this.current = isEnabled ? new LogKeys(this.parts) : undefined;
    return this.current?.open() ?? this.parts.store.destroy();
  }

  set(isEnabled: boolean): void {
    const before = this.current;
    if (isEnabled === (before !== undefined)) return;
    const keys = isEnabled ? new LogKeys(this.parts) : undefined;
    this.current = keys;
    this.#changing = this.#changing
      .then(() => before?.stop())
      .then(() => keys?.begin() ?? this.parts.store.destroy())
      .catch(this.parts.onFailure);
  }

  require(): LogKeys {
    if (this.current !== undefined) return this.current;
    const message = `Topic ${this.topic} has no key index. Set key.index.enable=true on the topic.`;
    throw new BarnabasError('INVALID_REQUEST', message);
  }

  async stop(): Promise<void> {
    await this.current?.stop();
    await this.#changing;
  }
}
