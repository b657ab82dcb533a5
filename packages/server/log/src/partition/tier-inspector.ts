/** Adds to the summary of a damaged log what a repair would restore from tiered storage. Changes nothing. */
import { ConcurrencyLimit, deferred, formatPartition, InvariantError } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import type { LogManagerOptions } from '../api/manager-options.js';
import type { LogSummary, OffsetRange } from '../api/partition-log.js';
import type { RemoteSegment, RemoteSegments } from '../api/tiered-storage.js';
import type { TopicPartition } from '../api/topic-partition.js';
import { patchesOf } from './recover-from-tier.js';
import { findContinuation } from './tiered-history.js';

export interface Inspection {
  readonly log: TopicPartition;
  readonly scan: LogScan;
  readonly options: ScanOptions;
  readonly summary: LogSummary;
}

/** Each holds one read's batches in memory. */
const MAX_CONCURRENT_INSPECTIONS = 8;
/** The time limit keeps a slow store from blocking the election of a replica that does not need it. */
const MAX_INSPECTION_MS = 3_000;

export class TierInspector {
  readonly #limit = new ConcurrencyLimit(MAX_CONCURRENT_INSPECTIONS);
  #started = 0;

  constructor(private readonly environment: Pick<LogManagerOptions, 'remote' | 'timers' | 'logger'>) {}

  /** Reports as much as it can read in time. It waits for its turn for as long as other logs get theirs. */
  async inspect(inspection: Inspection): Promise<LogSummary> {
    const { remote, timers, logger } = this.environment;
    let { summary } = inspection;
    if (remote === undefined) return summary;
    const partition = formatPartition(inspection.log);
    const timeout = deferred<boolean>();
    let timer: Timer | undefined;
    let isOver = false;
    const wait = (started: number): void => {
      timer = timers.after(MAX_INSPECTION_MS, () =>
        this.#started > started ? wait(this.#started) : timeout.resolve(false),
      );
    };
    wait(this.#started);
    // A request that outlasts the timeout keeps its turn, so that requests to a hung store do not pile up.
    const reading = this.#limit.run(async () => {
      if (isOver) return false;
      this.#started++;
      timer?.cancel();
      wait(Infinity);
      for await (summary of summariesOf(remote, inspection)) if (isOver) break;
      return true;
    });
    try {
      if (!(await Promise.race([reading, timeout.promise]))) {
        logger.warn(`Stopped reading the damaged records of a log from tiered storage after ${MAX_INSPECTION_MS} ms`, {
          partition,
          action: 'preview an unclean election before you run it; it counts the unread records as lost',
        });
      }
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      logger.warn('Failed to read the damaged records of a log from tiered storage', {
        partition,
        error,
        action: 'repair tiered storage and restart this broker, or an unclean election may prefer another replica',
      });
    } finally {
      isOver = true;
      timer?.cancel();
    }
    return summary;
  }
}

/** Yields a more complete summary after each step. */
async function* summariesOf(
  remote: RemoteSegments,
  { log, scan, options, summary }: Inspection,
): AsyncGenerator<LogSummary, void> {
  const objects = await remote.segments(log);
  yield summary;
  const continuation = await findContinuation(remote, objects, scan, options);
  const [first, last] = [continuation[0], continuation.at(-1)];
  if (first !== undefined && last !== undefined) return yield continued(summary, first, last);
  let tieredGaps: readonly OffsetRange[] = [];
  for await (const { fromOffset, toOffset } of patchesOf(log, remote, objects, scan)) {
    tieredGaps = [...tieredGaps, { fromOffset, toOffset }].sort((a, b) => a.fromOffset - b.fromOffset);
    yield { ...summary, tieredGaps };
  }
}

/** The objects may hold the whole partition, so they are not read. Their names give only their last epochs. */
function continued(summary: LogSummary, { baseOffset }: RemoteSegment, last: RemoteSegment): LogSummary {
  const { endOffset, leaderEpoch } = last;
  const isNotEmpty = ({ fromOffset, toOffset }: OffsetRange): boolean => fromOffset < toOffset;
  const gaps = [...summary.gaps, { fromOffset: summary.logEndOffset, toOffset: endOffset }].filter(isNotEmpty);
  const tieredGaps = gaps
    .map((gap) => ({ fromOffset: Math.max(gap.fromOffset, baseOffset), toOffset: Math.min(gap.toOffset, endOffset) }))
    .filter(isNotEmpty);
  const isLaterEpoch = leaderEpoch > (summary.epochs.at(-1)?.leaderEpoch ?? -1);
  return {
    ...summary,
    logEndOffset: Math.max(summary.logEndOffset, endOffset),
    gaps,
    tieredGaps,
    epochs: isLaterEpoch ? [...summary.epochs, { leaderEpoch, startOffset: endOffset - 1 }] : summary.epochs,
    isEndKnown: summary.isEndKnown && endOffset <= summary.logEndOffset,
  };
}
