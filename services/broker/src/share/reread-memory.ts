/**
 * Reserves memory for records that are read again, until they have been passed on. All rereads of one purpose count as
 * one client of the budget, so they always leave memory for the fetches that serve them.
 */
import type { MemoryAccount, MemoryBudget } from '@barnabas/common';

export class RereadMemory {
  /** Open while any reread runs or waits. */
  #account: MemoryAccount | undefined;
  #rereads = 0;

  /** `clientId` names the purpose to an operator. */
  constructor(
    private readonly budget: MemoryBudget,
    private readonly clientId: string,
  ) {}

  /**
   * Runs `read` with the bytes reserved. Calls `onWait` if they are not available at once. The wait has no timeout,
   * because a failed delivery would count against the records.
   */
  async during(bytes: number, read: () => Promise<void>, onWait?: () => void): Promise<void> {
    const { budget, clientId } = this;
    const account = (this.#account ??= budget.account({ protocol: 'local', address: '', principal: '', clientId }));
    this.#rereads += 1;
    if (!account.tryReserve('responses', bytes)) {
      onWait?.();
      await new Promise((resolve) => account.wait('responses', bytes, resolve, { timeoutMs: Infinity }));
    }
    try {
      await read();
    } finally {
      account.release('responses', bytes);
      if (--this.#rereads === 0) {
        account.close();
        this.#account = undefined;
      }
    }
  }
}
