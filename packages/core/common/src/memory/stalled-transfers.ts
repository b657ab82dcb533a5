/** Finds the transfers whose peers have stopped sending or reading, so that their memory can go to other clients. */
import type { Transfer } from './types.js';

/** A transfer is stalled if it makes no progress in this many consecutive checks. */
const STALLED_CHECKS = 3;
/** Progress is moving this fraction of the held bytes, so that a trickle cannot keep a large reservation. */
const PROGRESS_FRACTION = 1 / 32;

interface Progress {
  movedBytes: number;
  checks: number;
}

export class StalledTransfers {
  readonly #transfers = new Map<Transfer, Progress>();

  add(transfer: Transfer): void {
    this.#transfers.set(transfer, { movedBytes: transfer.movedBytes, checks: 0 });
  }

  delete(transfer: Transfer): void {
    this.#transfers.delete(transfer);
  }

  /** Aborts stalled transfers, largest first, until they add up to `wantedBytes`. Returns their number. */
  check(wantedBytes: number): number {
    const stalled: { readonly transfer: Transfer; readonly heldBytes: number }[] = [];
    for (const [transfer, progress] of this.#transfers) {
      const { heldBytes, movedBytes } = transfer;
      if (movedBytes - progress.movedBytes >= heldBytes * PROGRESS_FRACTION) {
        progress.movedBytes = movedBytes;
        progress.checks = 0;
      } else if (++progress.checks >= STALLED_CHECKS) stalled.push({ transfer, heldBytes });
    }
    let freedBytes = 0;
    let aborted = 0;
    for (const { transfer, heldBytes } of stalled.toSorted((one, other) => other.heldBytes - one.heldBytes)) {
      if (freedBytes >= wantedBytes) break;
      freedBytes += heldBytes;
      aborted += 1;
      this.#transfers.delete(transfer);
      transfer.abort();
    }
    return aborted;
  }
}
