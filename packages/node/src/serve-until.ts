/** Ends a node's process: gracefully on a stop request, or with a failure status after a fault. */
import type { Logger, Timers } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/node';
import { EXIT_FAILED, EXIT_OK } from '@barnabas/common/exit';
import type { RunningNode } from './start-node.js';

/** After a fault the other roles get this long at most: what is broken may never answer. */
const GRACE_AFTER_FAULT_MS = 5_000;

export interface ServeOptions {
  /** Resolves with the milliseconds that the stop may take. */
  readonly stopRequested: Promise<number>;
  /** How long a stop may take at most. */
  readonly graceMs: number;
  /** How much of it the node serves on, no longer ready. Default: not at all. */
  readonly drainMs?: number;
  readonly logger: Logger;
  readonly timers?: Timers;
}

/** Until the node is told to stop, or fails. Returns the exit code. */
export async function serveUntil(
  node: Pick<RunningNode, 'stop' | 'drain' | 'failed'>,
  { stopRequested, graceMs, drainMs = 0, logger, timers = systemTimers }: ServeOptions,
): Promise<number> {
  try {
    const mayTakeMs = await Promise.race([stopRequested, node.failed]);
    const servesOnMs = Math.min(drainMs, mayTakeMs);
    if (servesOnMs > 0) {
      node.drain();
      await Promise.race([new Promise<void>((resolve) => timers.after(servesOnMs, resolve)), node.failed]);
    }
    await node.stop(mayTakeMs - servesOnMs);
    return EXIT_OK;
  } catch (fault) {
    logger.error('A role failed; the node ends', { action: 'look at the error, then start it again', error: fault });
    await node.stop(Math.min(graceMs, GRACE_AFTER_FAULT_MS));
    return EXIT_FAILED;
  }
}

/** An uncaught error is a fault: it is logged, and the process ends before it does more harm. Returns the undo. */
export function endOnUnhandledErrors(logger: Logger): () => void {
  const onError = (error: unknown) => {
    logger.error('An unhandled error; the process ends', { action: 'report it with this line', error });
    process.exit(EXIT_FAILED);
  };
  process.on('uncaughtException', onError);
  process.on('unhandledRejection', onError);
  return () => {
    process.off('uncaughtException', onError);
    process.off('unhandledRejection', onError);
  };
}
