/** Computes the backlog for workers from the state of each partition. Pure. */
import type { Trigger } from './trigger.js';

export interface PartitionState {
  readonly topic: string;
  readonly partition: number;
  /** The next offset that the group will consume, or undefined if it has not started. */
  readonly offset: number | undefined;
  /** The number of records available to the group, counted from its offset or from the start of the log. */
  readonly records: number;
}

export interface Demand {
  /** The scaling metric. The number of workers is this value divided by `lagThreshold`. */
  readonly metric: number;
  readonly isActive: boolean;
}

/** `isStuck` tests whether the group's offset in a partition is unchanged since the previous poll. */
export function computeDemand(
  trigger: Trigger,
  partitions: readonly PartitionState[],
  isStuck: (item: PartitionState) => boolean = () => false,
): Demand {
  const lags = partitions.map((partition) => {
    const lag = lagOf(trigger, partition);
    return { lag, counted: isStuck(partition) ? 0 : lag };
  });
  const total = sum(lags.map(({ lag }) => lag));
  const counted = lags.map((lag) => lag.counted);
  return { metric: limited(trigger, counted), isActive: total > trigger.activationLagThreshold };
}

function lagOf(trigger: Trigger, { offset, records }: PartitionState): number {
  if (offset !== undefined) return records;
  if (trigger.ignoresNewPartitions) return 0;
  // At least one worker must be started, or the group would never begin consuming.
  return trigger.startsAt === 'latest' ? 1 : records;
}

function limited({ limit, lagThreshold }: Trigger, lags: readonly number[]): number {
  const total = sum(lags);
  switch (limit) {
    case 'none':
      return total;
    case 'partitions':
      return Math.min(total, lags.length * lagThreshold);
    case 'partitions-with-lag':
      return Math.min(total, lags.filter((lag) => lag > 0).length * lagThreshold);
    case 'even': {
      if (total === 0) return 0;
      const even = lags.findIndex((_, index) => lags.length % (index + 1) === 0 && (index + 1) * lagThreshold >= total);
      return (even < 0 ? lags.length : even + 1) * lagThreshold;
    }
  }
}

const sum = (numbers: readonly number[]): number => numbers.reduce((left, right) => left + right, 0);

/** The offsets at the previous poll, for `excludePersistentLag`. Evicts the least recently polled triggers. */
export class LastOffsets {
  readonly #triggers = new Map<string, ReadonlyMap<string, number | undefined>>();

  constructor(private readonly maxTriggers = 1_000) {}

  /** Stores the offsets, and returns a test for whether a partition's offset is unchanged. */
  observe(trigger: string, partitions: readonly PartitionState[]): (item: PartitionState) => boolean {
    const before = this.#triggers.get(trigger);
    this.#triggers.delete(trigger);
    this.#triggers.set(trigger, new Map(partitions.map((partition) => [partitionKey(partition), partition.offset])));
    const [oldest] = this.#triggers.keys();
    if (this.#triggers.size > this.maxTriggers && oldest !== undefined) this.#triggers.delete(oldest);
    return (item) => item.offset !== undefined && before?.get(partitionKey(item)) === item.offset;
  }
}

export const partitionKey = ({ topic, partition }: Pick<PartitionState, 'topic' | 'partition'>): string =>
  `${topic}:${partition}`;
