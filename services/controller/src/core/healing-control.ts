/**
 * The operator's side of self-healing: its mode, and the partitions that were placed by hand.
 *
 * Errors of AlterHealing: UNSUPPORTED_VERSION, INVALID_REQUEST (mode OFF), RESOURCE_NOT_FOUND.
 */
import {
  hasControllerState,
  HEALING_MODE_KEY,
  HEALING_MOVES_KEY,
  healingMovesOf,
  MANUAL_PLACEMENT_PREFIX,
  requireSupport,
  stateRecord,
} from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { reply, withRecords } from './decision.js';
import type { Decision } from './decision.js';

export function healingModeOf(image: MetadataImage): 'on' | 'paused' | 'off' {
  if (!hasControllerState(image)) return 'off';
  const mode = image.controllerState.get(HEALING_MODE_KEY);
  return mode === undefined ? 'on' : mode === 'paused' ? 'paused' : 'off';
}

export function alterHealing(image: MetadataImage, { mode, releaseTopics }: v1.AlterHealingRequest): Decision<void> {
  requireSupport(image, 'controllerState');
  const changes = new Map<string, string | undefined>();
  if (mode === v1.HealingMode.ON) changes.set(HEALING_MODE_KEY, undefined);
  else if (mode === v1.HealingMode.PAUSED) changes.set(HEALING_MODE_KEY, 'paused');
  else if (mode !== v1.HealingMode.UNSPECIFIED)
    throw new BarnabasError('INVALID_REQUEST', 'The mode must be ON or PAUSED');
  for (const name of releaseTopics) {
    const topic = image.topics.named(name);
    // UNKNOWN_TOPIC_OR_PARTITION is retriable, so a client would repeat the call until its timeout.
    if (topic === undefined)
      throw new BarnabasError('RESOURCE_NOT_FOUND', `Topic ${JSON.stringify(name)} does not exist`);
    changes.set(MANUAL_PLACEMENT_PREFIX + topic.id, undefined);
  }
  const changed = [...changes].filter(([key, value]) => image.controllerState.get(key) !== value);
  return withRecords(
    image,
    reply(undefined),
    changed.map(([key, value]) => stateRecord(key, value)),
  );
}

const COMMA = 0x2c;

export class ManualPlacements {
  readonly #counts = new Map<string, number>();
  readonly #byTopic = new Map<string, ReadonlySet<number>>();

  constructor(private readonly image: MetadataImage) {}

  of(topicId: string): ReadonlySet<number> {
    let partitions = this.#byTopic.get(topicId);
    if (partitions === undefined) {
      partitions = new Set(
        this.image.controllerState
          .get(MANUAL_PLACEMENT_PREFIX + topicId)
          ?.split(',')
          .map(Number),
      );
      this.#byTopic.set(topicId, partitions);
    }
    return partitions;
  }

  /** Whether all of the topic's partitions were placed by hand. Unlike `of`, this parses nothing. */
  hasAll({ id, partitions }: TopicImage): boolean {
    return this.#countOf(id) === partitions.length;
  }

  has(topicId: string, partition: number): boolean {
    return this.of(topicId).has(partition);
  }

  get count(): number {
    return [...this.image.topics.values()].reduce((sum, { id }) => sum + this.#countOf(id), 0);
  }

  #countOf(topicId: string): number {
    let count = this.#counts.get(topicId);
    if (count === undefined) {
      const text = this.image.controllerState.get(MANUAL_PLACEMENT_PREFIX + topicId) ?? '';
      count = text === '' ? 0 : 1;
      for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) === COMMA) count++;
      this.#counts.set(topicId, count);
    }
    return count;
  }
}

interface Placed {
  readonly topicId: string;
  readonly partition: number;
}

/** Marks the new partitions for which CreateTopics or CreatePartitions gave assignments. */
export function markAssigned<R>(
  image: MetadataImage,
  decision: Decision<R>,
  topics: readonly { readonly name: string; readonly assignments: readonly unknown[] }[],
): Decision<R> {
  const placements = topics.flatMap(({ name, assignments }): Placed[] => {
    const topic = decision.image?.topics.named(name);
    if (topic === undefined || assignments.length === 0) return [];
    const first = image.topics.named(name)?.partitions.length ?? 0;
    return [...topic.partitions.keys()].slice(first).map((partition) => ({ topicId: topic.id, partition }));
  });
  return withRecords(image, decision, manualRecords(image, placements));
}

/**
 * Marks the partitions that a client has reassigned, and takes them out of self-healing's moves. Cancelling one of those
 * moves counts too, because it would otherwise start again at once.
 */
export function markReassigned(
  image: MetadataImage,
  decision: Decision<v1.PartitionReassignmentResult[]>,
  { partitions, allowHealing = false }: Pick<v1.AlterPartitionReassignmentsRequest, 'partitions' | 'allowHealing'>,
): Decision<v1.PartitionReassignmentResult[]> {
  const state = healingMovesOf(image);
  const taken = new Set<Placed>();
  const placements = partitions.flatMap(({ topic, partition, replicas }, index): Placed[] => {
    if (decision.response[index]?.error !== undefined) return [];
    const topicId = image.topics.named(topic)?.id ?? '';
    const move = state.moves.find((candidate) => candidate.topicId === topicId && candidate.partition === partition);
    if (move !== undefined) taken.add(move);
    return !allowHealing && (replicas.length > 0 || move !== undefined) ? [{ topicId, partition }] : [];
  });
  const moves = state.moves.filter((move) => !taken.has(move));
  const records = taken.size === 0 ? [] : [stateRecord(HEALING_MOVES_KEY, JSON.stringify({ ...state, moves }))];
  return withRecords(image, decision, [...records, ...manualRecords(image, placements)]);
}

function manualRecords(image: MetadataImage, placed: readonly Placed[]): readonly internal.MetadataRecord[] {
  if (!hasControllerState(image)) return [];
  const placements = new ManualPlacements(image);
  const added = new Map<string, number[]>();
  for (const { topicId, partition } of placed) {
    if (placements.has(topicId, partition)) continue;
    if (!added.has(topicId)) added.set(topicId, [...placements.of(topicId)]);
    added.get(topicId)?.push(partition);
  }
  return [...added].map(([topicId, partitions]) => stateRecord(MANUAL_PLACEMENT_PREFIX + topicId, partitions.join()));
}
