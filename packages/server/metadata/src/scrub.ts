/** The configuration keys and metrics that the scrubbers of brokers and controllers share. */
import type { Counter, DiskMonitor, Gauge, Metrics, StoredCopy } from '@barnabas/common';
import { key, long } from '@barnabas/common/config';
import type { v1 } from '@barnabas/protocol';

export const scrubKeys = {
  'barnabas.scrub.interval.ms': key(long({ min: 0 }), {
    default: 7 * 24 * 60 * 60 * 1000,
    doc: 'How often the scrubber verifies all logs on each disk. With 0, it runs only on demand.',
  }),
  'barnabas.scrub.bytes.per.second': key(long({ min: 1024 }), {
    default: 8 * 1024 * 1024,
    doc: 'Maximum bytes per second that the scrubber reads from each disk. The default covers up to 5 TB in a week.',
  }),
};

/** How often a scrubber checks whether it is due. The first check is this long after startup. */
export const SCRUB_CHECK_INTERVAL_MS = 10 * 60 * 1000;
export const MAX_SCRUB_PROBLEMS = 100;

const MAX_LISTED_COPIES = 100;

interface NodeDisks {
  readonly disks?: readonly DiskMonitor[] | undefined;
  readonly copiesIn?: ((directory: string) => readonly StoredCopy[]) | undefined;
}

/** Adds what the node knows about the directory to a scrubber's status. */
export function reportedScrub(scrub: v1.DiskScrub, { disks = [], copiesIn }: NodeDisks): v1.DiskScrub {
  const all = copiesIn?.(scrub.path) ?? [];
  // The brokers report their logs themselves, in CleanupStatus.
  const toReview = all.filter(({ needsReview, partition }) => needsReview && partition === undefined);
  const copies = {
    count: all.length,
    sizeBytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
    pathsToReview: toReview.slice(0, MAX_LISTED_COPIES).map(({ path }) => path),
  };
  const status = all.length === 0 ? scrub : { ...scrub, copies };
  // A scrub cannot cancel its read of a hung disk. It resumes with the disk, and nobody should wait for it until then.
  if (!disks.some(({ directory, isHung }) => isHung && directory === status.path)) return status;
  const problem = `The disk of ${status.path} is hung. Check the disk; scrubbing resumes when it responds.`;
  return { ...status, isRunning: false, problems: [problem, ...status.problems] };
}

export class ScrubMetrics {
  readonly #lastVerified: Gauge;
  readonly #problems: Gauge;
  readonly #bytes: Counter;

  constructor(metrics: Metrics) {
    this.#lastVerified = metrics.gauge({
      name: 'barnabas_scrub_last_verified_timestamp_seconds',
      help: 'When the last complete scrub of a directory ended, or 0 if there was none.',
      labels: ['directory'],
    });
    this.#problems = metrics.gauge({
      name: 'barnabas_scrub_problems',
      help: 'Logs that the latest scrub of a directory could not read or repair.',
      labels: ['directory'],
    });
    this.#bytes = metrics.counter({
      name: 'barnabas_scrub_verified_bytes_total',
      help: 'Bytes that the scrubber has read and verified.',
      labels: ['directory'],
    });
  }

  verified(directory: string, bytes: number): void {
    this.#bytes.add(bytes, { directory });
  }

  show({ path: directory, lastVerifiedMs, problems }: v1.DiskScrub): void {
    this.#lastVerified.set(lastVerifiedMs / 1000, { directory });
    this.#problems.set(problems.length, { directory });
  }
}
