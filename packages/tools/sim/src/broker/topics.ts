/** The topics of a run and the guarantees expected of each. */
import type { Rng } from '../kernel/rng.js';

export interface TopicPlan {
  readonly name: string;
  readonly partitions: number;
  /** Synced by count and time, as in Kafka, so acknowledged records may be lost in a power failure. */
  readonly isRelaxed: boolean;
  /** Old records may be deleted. */
  readonly hasRetention: boolean;
  /** May be deleted and recreated. */
  readonly isDeletable: boolean;
  readonly config: Readonly<Record<string, string>>;
}

type WeakenedGuarantees = Pick<TopicPlan, 'isRelaxed' | 'hasRetention' | 'isDeletable'>;

export function planTopics(rng: Rng, wanted: Partial<WeakenedGuarantees>): readonly TopicPlan[] {
  return [
    // At least one topic has all the guarantees.
    topic('strict', rng.between(1, 2), rng, FULL_GUARANTEES),
    topic('other', rng.between(1, 2), rng, {
      isRelaxed: rng.chance(0.4) || wanted.isRelaxed === true,
      hasRetention: rng.chance(0.5),
      isDeletable: rng.chance(0.5) || wanted.isDeletable === true,
    }),
  ];
}

/** Picks a setting that can change on a live topic without affecting its guarantees. */
export function newSetting({ isRelaxed, hasRetention }: TopicPlan, rng: Rng): readonly [key: string, value: string] {
  const settings: [string, string][] = [['segment.ms', String(rng.between(20, 2000))]];
  if (isRelaxed) settings.push(['flush.messages', String(rng.between(1, 200))]);
  if (hasRetention) settings.push(['retention.bytes', String(rng.between(500, 20_000))]);
  return rng.pick(settings);
}

const FULL_GUARANTEES: WeakenedGuarantees = { isRelaxed: false, hasRetention: false, isDeletable: false };

function topic(name: string, partitions: number, rng: Rng, weakened: WeakenedGuarantees): TopicPlan {
  const { isRelaxed, hasRetention, isDeletable } = weakened;
  const config: Record<string, string> = {
    'segment.ms': String(rng.between(20, 2000)),
    'file.delete.delay.ms': String(rng.between(0, 500)),
    'retention.ms': '-1',
  };
  if (isRelaxed) {
    config['flush.messages'] = String(rng.between(2, 200));
    config['flush.ms'] = String(rng.between(10, 1000));
  }
  if (hasRetention && rng.chance(0.5)) config['retention.ms'] = String(rng.between(200, 5000));
  if (hasRetention) config['retention.bytes'] = String(rng.between(500, 20_000));
  if (rng.chance(0.2)) config['message.timestamp.type'] = 'LogAppendTime';
  if (rng.chance(0.1)) config['compression.type'] = rng.pick(['lz4', 'uncompressed', 'gzip']);
  return { name, partitions, isRelaxed, hasRetention, isDeletable, config };
}
