/**
 * Synchronizes the state of the source's share groups to this cluster: start offsets, finished records after them, and
 * the delivery counts of the others. After a failover, a queue's workers therefore resume where they left off. Delayed
 * records need only their headers, which are mirrored with them.
 *
 * A group that has local consumers is skipped and reported. State for records that the mirror does not have yet is
 * omitted, because their offsets may be reused after a promotion.
 */
import { readShareGroupState, writeShareGroupState } from '@barnabas/client';
import type { Admin } from '@barnabas/client';
import type { Logger } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { DISCARD_POSITION, clipped } from '../share/core/index.js';
import { DeletionDetector, syncEachGroup, hasLocalMembers, reportRemovedOffsets } from './group-sync.js';
import type { CapListener } from './group-sync.js';
import type { MirroredTopic, SourceCluster } from './source-cluster.js';

export class ShareStateSync {
  readonly #missing = new DeletionDetector();

  constructor(
    private readonly source: Pick<SourceCluster, 'admin'>,
    private readonly admin: Pick<Admin, 'shareGroups' | 'listOffsets'>,
    private readonly logger: Pick<Logger, 'warn'>,
  ) {}

  /** Synchronizes the groups, and returns the failures of those that could not be synchronized. */
  async follow(
    pairs: readonly MirroredTopic[],
    isFollowed: (groupId: string) => boolean,
    onCapped: CapListener,
  ): Promise<readonly string[]> {
    if (pairs.length === 0) return [];
    this.#missing.begin();
    const [listed, local] = await Promise.all([listShareGroups(this.source.admin), listShareGroups(this.admin)]);
    const sourceGroupIds = new Set(listed);
    return syncEachGroup('share group', [...new Set([...listed, ...local])].filter(isFollowed), (groupId) =>
      this.#syncGroup(groupId, sourceGroupIds.has(groupId), pairs, onCapped),
    );
  }

  async #syncGroup(
    groupId: string,
    isListed: boolean,
    pairs: readonly MirroredTopic[],
    onCapped: CapListener,
  ): Promise<void> {
    const local = await stateOf(this.admin, groupId);
    // An unlisted group may only be hidden from the link. A request for the group itself reveals that.
    if (!isListed && local?.mirrored !== true) return;
    const remote = await stateOf(this.source.admin, groupId);
    const wanted = await this.#clampToLogEnds(remote === undefined ? [] : asMirrored(remote, pairs), onCapped);
    const names = new Set(pairs.map(({ mirror }) => mirror.name));
    const known = new Map((local?.partitions ?? []).map((item) => [keyOf(item), item]));
    const retainedKeys = new Set(wanted.map(keyOf));
    const removed = [...known.values()].filter(
      (item) =>
        local?.mirrored === true &&
        names.has(item.topic) &&
        !retainedKeys.has(keyOf(item)) &&
        this.#missing.isDeleted(`${keyOf(item)}/${groupId}`),
    );
    const offsets = removed.map(({ topic, partition, startOffset }) => ({ topic, partition, offset: startOffset }));
    const report = (): void => reportRemovedOffsets(this.logger, groupId, offsets);
    // Kafka reports a deleted group as having no state, not as missing.
    if (removed.length > 0 && removed.length === known.size && wanted.length === 0) {
      await this.#unlessActive(() => this.admin.shareGroups().delete([groupId]).then(report));
      return;
    }
    const { settings, config } = remote ?? local ?? {};
    const state: v1.ShareGroupState = {
      groupId,
      mirrored: true,
      settings: withMirrors(settings, pairs),
      config: withMirrors(config, pairs),
      partitions: [],
    };
    const isInSync = local !== undefined && isSame(state, { ...local, partitions: [] });
    const changed = wanted.filter((item) => {
      const before = known.get(keyOf(item));
      return before === undefined || !isSame(asState(item), asState(before));
    });
    const partitions = [...changed, ...removed.map((item) => ({ ...item, startOffset: DISCARD_POSITION, pages: [] }))];
    if (partitions.length === 0 && (isInSync || wanted.length === 0)) return;
    await this.#unlessActive(() => writeShareGroupState(this.admin, { ...state, partitions }).then(report));
  }

  async #clampToLogEnds(
    partitions: readonly v1.ShareGroupPartitionState[],
    onCapped: CapListener,
  ): Promise<v1.ShareGroupPartitionState[]> {
    if (partitions.length === 0) return [];
    const ends = await this.admin.listOffsets(
      partitions.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const })),
    );
    const endOf = new Map(partitions.map((partition, index) => [keyOf(partition), ends[index]?.offset ?? 0]));
    return partitions.map((partition, index) => {
      const endOffset = ends[index]?.offset ?? 0;
      const kept = clipped(partition, endOffset);
      if (!isSame(asState(kept), asState(partition))) onCapped(partition.topic, partition.partition, endOffset);
      const records = kept.redriven?.records.filter(
        ({ deadLetterTopic, deadLetter }) =>
          (deadLetter?.offset ?? 0) < (endOf.get(`${deadLetter?.partition}/${deadLetterTopic}`) ?? 0),
      );
      return { ...kept, redriven: records?.length ? { records } : undefined };
    });
  }

  async #unlessActive(write: () => Promise<void>): Promise<void> {
    try {
      await write();
    } catch (error) {
      const name = error instanceof BarnabasError ? error.errorName : undefined;
      // The topic was promoted meanwhile.
      if (name === 'POLICY_VIOLATION') return;
      throw name === 'NON_EMPTY_GROUP' ? hasLocalMembers() : error;
    }
  }
}

/** Returns an empty list if the cluster's release does not support share groups. */
export async function listShareGroups(admin: Pick<Admin, 'shareGroups'>): Promise<readonly string[]> {
  try {
    return (await admin.shareGroups().list()).map(({ groupId }) => groupId);
  } catch (error) {
    if (error instanceof BarnabasError && error.errorName === 'UNSUPPORTED_VERSION') return [];
    throw error;
  }
}

async function stateOf(admin: Pick<Admin, 'shareGroups'>, groupId: string): Promise<v1.ShareGroupState | undefined> {
  try {
    return await readShareGroupState(admin, groupId);
  } catch (error) {
    if (error instanceof BarnabasError && error.errorName === 'GROUP_ID_NOT_FOUND') return undefined;
    throw error;
  }
}

/** The group's mirrored partitions, under their local topic names. */
function asMirrored(
  { partitions }: v1.ShareGroupState,
  pairs: readonly MirroredTopic[],
): v1.ShareGroupPartitionState[] {
  return partitions.flatMap((partition) => {
    // Earlier releases do not send the topic id.
    const pair = pairs.find(({ source }) =>
      partition.topicId === '' ? source.name === partition.topic : source.topicId === partition.topicId,
    );
    if (pair === undefined || pair.mirror.partitions.length <= partition.partition) return [];
    // A redriven record is only a pointer to its dead letter, so it needs a mirror of the dead letter topic.
    const records = (partition.redriven?.records ?? []).flatMap((record) => {
      const mirror = pairs.find(({ source }) => source.name === record.deadLetterTopic)?.mirror;
      return mirror?.partitions[record.deadLetter?.partition ?? 0] ? [{ ...record, deadLetterTopic: mirror.name }] : [];
    });
    const redriven = records.length === 0 ? undefined : { records };
    return [{ ...partition, redriven, topic: pair.mirror.name, topicId: pair.mirror.id }];
  });
}

function withMirrors(
  settings: v1.ShareGroupSettings | undefined,
  pairs: readonly MirroredTopic[],
): v1.ShareGroupSettings | undefined {
  const pair = pairs.find(({ source }) => source.name === settings?.deadLetterTopic);
  return settings === undefined || pair === undefined ? settings : { ...settings, deadLetterTopic: pair.mirror.name };
}

function keyOf({ topic, partition }: v1.ShareGroupPartitionState): string {
  return `${partition}/${topic}`;
}

function asState(partition: v1.ShareGroupPartitionState): v1.ShareGroupState {
  return v1.ShareGroupState.create({ partitions: [partition] });
}

function isSame(one: v1.ShareGroupState, other: v1.ShareGroupState): boolean {
  const bytes = (state: v1.ShareGroupState): Uint8Array => v1.ShareGroupState.encode(state).finish();
  return Buffer.compare(bytes(one), bytes(other)) === 0;
}
