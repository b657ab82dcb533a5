/** The topics of a run and the guarantees expected of each. */
import type { Rng } from '../kernel/rng.js';

export interface TopicPlan {
  readonly name: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  /** Synced by count and time, so acknowledged records may be lost if several machines lose power. */
  readonly isRelaxed: boolean;
  /** Unclean elections are allowed: a surviving replica may become leader even if it lacks committed records. */
  readonly isUnclean: boolean;
  /** May be deleted and recreated. */
  readonly isDeletable: boolean;
  readonly config: Readonly<Record<string, string>>;
}

/** A topic property that a run needs in order to trigger an injected bug. */
export type TopicRequirement = 'relaxed' | 'deletable' | 'minIsr2' | 'minIsr1' | 'manyPartitions';

type WeakenedGuarantees = Pick<TopicPlan, 'isRelaxed' | 'isUnclean' | 'isDeletable'>;

const FULL_GUARANTEES: WeakenedGuarantees = { isRelaxed: false, isUnclean: false, isDeletable: false };

export function planTopics(rng: Rng, needs: readonly TopicRequirement[]): readonly TopicPlan[] {
  const replicationFactor = 3;
  const minIsr = needs.includes('minIsr1') ? 1 : needs.includes('minIsr2') ? 2 : rng.pick([1, 2]);
  const strict = topic(rng, 'strict', replicationFactor, minIsr, FULL_GUARANTEES, needs.includes('manyPartitions'));
  const replicas = needs.includes('relaxed') ? replicationFactor : rng.pick([1, 2, 3]);
  const other = topic(rng, 'other', replicas, rng.pick([1, 2]), {
    isRelaxed: rng.chance(0.3) || needs.includes('relaxed'),
    isUnclean: rng.chance(0.05),
    isDeletable: rng.chance(0.3) || needs.includes('deletable'),
  });
  const wantsOther = needs.includes('relaxed') || needs.includes('deletable');
  return rng.chance(0.5) || wantsOther ? [strict, other] : [strict];
}

function topic(
  rng: Rng,
  name: string,
  replicationFactor: number,
  minIsr: number,
  weakened: WeakenedGuarantees,
  isWide = false,
): TopicPlan {
  const config: Record<string, string> = {
    'segment.ms': String(rng.between(500, 10_000)),
    'file.delete.delay.ms': String(rng.between(0, 500)),
    'retention.ms': '-1',
    'min.insync.replicas': String(Math.min(minIsr, replicationFactor)),
  };
  if (weakened.isRelaxed) {
    config['flush.messages'] = String(rng.between(2, 200));
    config['flush.ms'] = String(rng.between(10, 1000));
  }
  if (weakened.isUnclean) config['unclean.leader.election.enable'] = 'true';
  return { name, partitions: isWide ? 4 : rng.pick([1, 2, 4]), replicationFactor, ...weakened, config };
}
