/** Finds the transfers whose peers have stopped sending or reading, so that their memory can go to other clients. */
import type { Transfer } from './types.js';

/** Time is counted in checks, so that a node that is itself too busy does not blame its clients. */
export const CHECK_INTERVAL_MS = 1_000;
const DEFAULT_STALL_MS = 3_000;
/** Progress is moving this fraction of the held bytes, so that a trickle cannot keep a large reservation. */
const PROGRESS_FRACTION = 1 / 32;

interface Progress {
  readonly transfer: Transfer;
  movedBytes: number;
  checks: number;
}

export class StalledTransfers {
  /** Not a Map: V8 chains a busy Map's discarded tables, which carries every finished call into the old generation. */
  readonly #watched: Progress[] = [];

  add(transfer: Transfer): void {
    transfer.watchIndex ??= this.#watched.length;
    this.#watched[transfer.watchIndex] = { transfer, movedBytes: transfer.movedBytes, checks: 0 };
  }

  delete(transfer: Transfer): void {
    const index = transfer.watchIndex;
    if (index === undefined) return;
    const last = this.#watched.pop() as Progress;
    last.transfer.watchIndex = index;
    transfer.watchIndex = undefined;
    if (last.transfer !== transfer) this.#watched[index] = last;
  }

  /** Aborts stalled transfers, largest first, until they add up to `wantedBytes`. Returns their number. */
  check(wantedBytes: number): number {
    const stalled: { readonly transfer: Transfer; readonly heldBytes: number }[] = [];
    for (const progress of this.#watched) {
      const { transfer } = progress;
      const { heldBytes, movedBytes, stallMs = DEFAULT_STALL_MS } = transfer;
      if (movedBytes - progress.movedBytes >= heldBytes * PROGRESS_FRACTION) {
        progress.movedBytes = movedBytes;
        progress.checks = 0;
      } else if (++progress.checks * CHECK_INTERVAL_MS >= stallMs) stalled.push({ transfer, heldBytes });
    }
    let freedBytes = 0;
    let aborted = 0;
    for (const { transfer, heldBytes } of stalled.toSorted((one, other) => other.heldBytes - one.heldBytes)) {
      if (freedBytes >= wantedBytes) break;
      freedBytes += heldBytes;
      aborted += 1;
      this.delete(transfer);
      transfer.abort();
    }
    return aborted;
  }
}
