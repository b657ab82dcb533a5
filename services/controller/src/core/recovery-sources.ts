/**
 * Chooses the metadata that a recovery continues from, and describes what the other sources have beyond it.
 *
 * Invariants:
 *   QR3  only the operator chooses between histories that each have changes which the other lacks
 *   QR4  a source that another one continues is used only if the loss is accepted
 */
import { present } from '@barnabas/common';
import {
  ACTIVATIONS_KEY,
  activationIdOf,
  compareImages,
  completeReplicasOf,
  fateInRecovery,
  historyIdOf,
  historyOf,
  isIncompleteIn,
  lacksPosition,
  recoveryEpochOf,
  topicsUnknownTo,
} from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';

export interface RecoverySource {
  /** A path or an address, for messages. */
  readonly name: string;
  readonly image: MetadataImage;
  /** A controller's log may end in entries that were never committed. A broker's copy does not. */
  readonly isControllerLog: boolean;
}

/** Sorted names. */
export interface RecoveryLosses {
  /** Topics that the recovered metadata neither has nor knows to be deleted. */
  readonly topics: readonly string[];
  /** Partitions that it lacks, or for which it counts on replicas that may lack records. */
  readonly partitions: readonly string[];
  /** Resources whose configuration differs, including users and ACLs. */
  readonly configs: readonly string[];
}

/** `sources` is not empty. Throws INVALID_REQUEST to enforce QR3 and QR4. */
export function chooseSource(
  sources: readonly RecoverySource[],
  chosen: RecoverySource | undefined,
  acceptsLoss: boolean,
): RecoverySource {
  if (chosen !== undefined) {
    const newer = latestStateOf(chosen, sources);
    if (newer === undefined || acceptsLoss) return chosen;
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Nothing was changed: ${newer.name} is a later state of ${chosen.name}. Use the later one, or add --accept-loss, which can lose acknowledged records.`,
    );
  }
  const candidates = newestFirst(
    [showsUncommitted, continues, hasGivenUp, replacesUnused].reduce(withoutOutranked, sources),
  );
  const tips = candidates.filter(
    (one) => candidates.find((other) => compareImages(one.image, other.image) === 'includes') === one,
  );
  if (tips.length === 1) return present(tips[0], 'the newest source');
  throw new BarnabasError(
    'INVALID_REQUEST',
    `Nothing was changed: the sources belong to different histories of the cluster, and each lacks changes of the others. Choose one with --use, and add --dry-run to see what it loses: ${tips.map(describe).join('; ')}.`,
  );
}

/** The newest source that continues `source`, if there is one. */
export function latestStateOf(source: RecoverySource, sources: readonly RecoverySource[]): RecoverySource | undefined {
  return newestFirst(withoutOutranked(sources, showsUncommitted)).find((other) => continues(other, source));
}

type Outranks = (other: RecoverySource, one: RecoverySource) => boolean;

function withoutOutranked(sources: readonly RecoverySource[], outranks: Outranks): readonly RecoverySource[] {
  const rest = sources.filter((one) => !sources.some((other) => other !== one && outranks(other, one)));
  return rest.length > 0 ? rest : sources;
}

const continues: Outranks = (other, one) => compareImages(other.image, one.image) === 'behind';

const hasGivenUp: Outranks = (other, one) => fateInRecovery(one.image, other.image) === 'discarded';

/** A log that lacks a committed term of its own history ends in the entries of a deposed leader. */
const showsUncommitted: Outranks = (other, one) =>
  one.isControllerLog &&
  !other.isControllerLog &&
  other.image.term > one.image.term &&
  recoveryEpochOf(other.image) === recoveryEpochOf(one.image) &&
  historyIdOf(other.image) === historyIdOf(one.image) &&
  // A rolled-back quorum can reach a later term too, so the operator decides if a topic is at stake.
  topicsUnknownTo(other.image, one.image).length === 0;

/** Nothing is lost with a recovery that was never started, or with a cluster that was founded again and never used. */
const replacesUnused: Outranks = (other, { image }) => {
  if (image.recovery !== undefined) {
    const [parent, own] = historyOf(image, ACTIVATIONS_KEY).slice(-2);
    if (own === undefined || own.id !== historyIdOf(image) || activationIdOf(other.image) === undefined) return false;
    return own.id !== historyIdOf(other.image) && !lacksPosition(other.image, parent?.id, own.branchOffset);
  }
  const hasDeletedThem = topicsUnknownTo(image, other.image).length < other.image.topics.size;
  return userTopicsOf(image).length === 0 && userTopicsOf(other.image).length > 0 && !hasDeletedThem;
};

function newestFirst(sources: readonly RecoverySource[]): RecoverySource[] {
  return [...sources].sort((one, other) => other.image.offset - one.image.offset);
}

function userTopicsOf({ topics }: MetadataImage): string[] {
  return [...topics.values()].map(({ name }) => name).filter((name) => !name.startsWith('__'));
}

function describe({ name, image }: RecoverySource): string {
  return `${name} (history ${historyIdOf(image) ?? 'unknown'}, offset ${image.offset}, topics: ${userTopicsOf(image).length})`;
}

/** `others` are the images that `image` does not include. */
export function lossesOf(image: MetadataImage, others: readonly MetadataImage[]): RecoveryLosses {
  const collect = (namesIn: (other: MetadataImage) => Iterable<string>): string[] =>
    [...new Set(others.flatMap((other) => [...namesIn(other)]))].sort();
  return {
    topics: collect((other) => topicsUnknownTo(image, other).map(({ name }) => name)),
    partitions: collect((other) => outdatedPartitions(image, other)),
    configs: collect((other) => changedConfigs(image, other)),
  };
}

function* outdatedPartitions(image: MetadataImage, other: MetadataImage): Generator<string> {
  for (const { id, name, partitions } of image.topics.values()) {
    const count = Math.max(partitions.length, other.topics.withId(id)?.partitions.length ?? 0);
    for (let index = 0; index < count; index++) {
      const state = partitions[index];
      if (state === undefined || completeReplicasOf(state).some((broker) => isIncompleteIn(other, id, index, broker)))
        yield `${name}-${index}`;
    }
  }
}

const CONFIG_KINDS = [
  'topics',
  'brokers',
  'users',
  'acls',
  'mirrors',
  'quotas',
  'clientMetrics',
  'groups',
  'tenants',
] as const;

function* changedConfigs(image: MetadataImage, other: MetadataImage): Generator<string> {
  for (const kind of CONFIG_KINDS) {
    const [own, others] = [image.configs[kind], other.configs[kind]];
    for (const name of [...own.keys(), ...others.keys()]) {
      const [one, two] = [own.get(name), others.get(name)];
      const isSame = one?.size === two?.size && [...(one ?? [])].every(([key, value]) => two?.get(key) === value);
      if (!isSame) yield name === '' ? kind : `${kind}/${name}`;
    }
  }
}
