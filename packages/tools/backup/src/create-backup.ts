/**
 * Adds a generation to a backup directory. Group offsets are read first, then the end offsets of all partitions. The
 * generation contains everything below those, so no group skips a record. The cut is not atomic across partitions.
 *
 * Invariant:
 *   BAK4  a generation continues the cluster, metadata history and logs of the one before it, unless --adopt is given
 */
import type { BarnabasClient, ClusterDescription } from '@barnabas/client';
import { listTopicSummaries } from '@barnabas/client/internals';
import { sleep } from '@barnabas/common';
import { compareHistories } from '@barnabas/metadata';
import { isRestoreLink } from '@barnabas/protocol';
import { CliError } from '@barnabas/common/exit';
import type { BackupContext } from './backup-context.js';
import type { BackupFiles } from './backup-directory.js';
import { limitsOf, positionsOf, settingsOf, shareGroupsOf, withinCopies, withinTopics } from './cluster-state.js';
import { copyTopics, unavailability } from './copy-topics.js';
import { DEFAULT_KEEP_MS, segmentsOf } from './generation.js';
import type { Generation } from './generation.js';
import { upgradeLegacy } from './legacy-backup.js';
import { LINK } from './restore-link.js';

const MAX_SHOWN = 5;

export interface BackupOptions {
  /** The id of the new generation. */
  readonly id: string;
  readonly adopt: boolean;
  readonly keepMs: number | undefined;
  readonly users: () => Promise<Generation['users']>;
  readonly rules: () => Promise<Generation['rules']>;
  /** Removes the expired generations once the new one is complete. Returns the messages for the operator. */
  readonly expire: () => Promise<readonly string[]>;
}

/** Call it with the directory locked. */
export async function createBackup(
  context: BackupContext,
  client: BarnabasClient,
  directory: BackupFiles,
  options: BackupOptions,
): Promise<Generation> {
  const admin = client.admin();
  const { generations, damaged } = await directory.catalog();
  const { clusterId, metadata } = await admin.describeCluster();
  const requireAdoption = (difference: string | undefined): void => {
    if (difference === undefined || options.adopt) return;
    throw new CliError(
      `Cannot add to the backup in ${directory.root}: ${difference}. If this cluster has lost its data, restore it with "barnabas backup restore". If it replaces the backed-up cluster, run this command once with --adopt, which keeps the earlier generations. Otherwise use another directory.`,
    );
  };
  // Another cluster's key must not encrypt the backup. Version 1 has topic ids to compare only once it is renewed.
  const newest = generations.at(-1);
  if (newest !== undefined && (newest.id !== '' || newest.clusterId !== clusterId))
    requireAdoption(await differenceFrom(newest, client));
  const previous = (await renewAll(context, directory, generations)).at(-1);
  const difference = previous && (await differenceFrom(previous, client));
  requireAdoption(difference);
  const { topics: mirrors } = await admin.describeMirrors();
  const restored = mirrors.filter(({ link }) => isRestoreLink(link));
  const unfinished = new Set(restored.filter(({ state }) => state !== 'promoted').map(({ topic }) => topic));
  for (const name of unfinished) context.note(`Skipped topic ${name}, whose restore has not finished`);
  const users = await options.users();
  const listed = (await admin.listTopics()).filter(({ name }) => !unfinished.has(name));
  const names = new Set(listed.map(({ name }) => name));
  const missed: string[] = [];
  const onUnavailable = (what: string, { message }: Error): void => void missed.push(`${what} (${message})`);
  const orPrevious =
    <T>(what: string, fallback: T[] = []) =>
    (error: unknown): T[] => {
      onUnavailable(what, unavailability(error));
      return fallback;
    };
  const ids = new Set(listed.map(({ topicId }) => topicId));
  const continued = new Set(previous?.topics.filter(({ topicId }) => ids.has(topicId)).map(({ name }) => name));
  const earlier = previous && withinTopics(previous, continued);
  const groups = await positionsOf(admin, names).catch(orPrevious('the offsets of groups', earlier?.groups));
  const shareGroups = await shareGroupsOf(admin, names).catch(orPrevious('the state of queues', earlier?.shareGroups));
  const takenAt = new Date(client.router.environment.clock.now()).toISOString();
  const topicsWithLoss = new Set<string>();
  const onLoss = (topic: string, partition: number): void => {
    if (!options.adopt) {
      throw new CliError(
        `Cannot add to the backup in ${directory.root}: ${topic}-${partition} has lost records that generation ${previous?.number} holds, as after a disk rollback or an unclean election. Restore them with "barnabas backup restore --topic ${topic} --as NAME". To continue the backup, run this command once with --adopt, which keeps that generation.`,
      );
    }
    topicsWithLoss.add(topic);
  };
  const topics = await copyTopics({ context, client, directory, previous, onLoss, onUnavailable }, listed);
  const isRestored = (name: string): boolean =>
    names.has(name) &&
    restored.some(({ topic, link, clusters }) => topic === name && link === LINK && clusters.at(-1) === previous?.id);
  const isLastCopy =
    previous !== undefined &&
    (topicsWithLoss.size > 0 || (difference !== undefined && !previous.topics.every(({ name }) => isRestored(name))));
  const generation: Generation = {
    version: 2,
    number: Math.max(previous?.number ?? 0, ...damaged.keys()) + 1,
    id: options.id,
    clusterId,
    metadata,
    takenAt,
    keepMs: options.keepMs ?? previous?.keepMs ?? DEFAULT_KEEP_MS,
    pinned: [...(previous?.pinned ?? []), ...(isLastCopy ? [previous.number] : [])],
    keyName: directory.keyName,
    users,
    ...withinCopies({ groups, shareGroups }, topics),
    ...(await limitsOf(admin, groups)),
    clusterSettings: await settingsOf(admin, { type: 'broker', name: '' }, 'DYNAMIC_DEFAULT_BROKER_CONFIG'),
    rules: await options.rules(),
    topics,
  };
  const change = await differenceFrom(generation, client);
  if (change !== undefined) throw new CliError(`The cluster was replaced during the backup: ${change}`);
  await directory.commit(generation);
  for (const { name, topicId } of previous?.topics ?? []) {
    if (isRestored(name) || topics.some((topic) => topic.topicId === topicId)) continue;
    context.note(
      `Topic ${name} was deleted or recreated. Generation ${previous?.number} is the last with its records.`,
    );
  }
  for (const note of await options.expire()) context.note(note);
  if (missed.length > 0) {
    const shown =
      missed.length > MAX_SHOWN ? [...missed.slice(0, MAX_SHOWN), `${missed.length - MAX_SHOWN} more`] : missed;
    throw new CliError(
      `Generation ${generation.number} is incomplete. Everything else is saved, but these were unavailable, and keep their copy from the previous generation if there is one: ${shown.join('; ')}. Check "barnabas cluster health", and run the backup again.`,
    );
  }
  return generation;
}

/** Brings earlier generations up to date with the manifest format and the current encryption key. */
async function renewAll(
  context: BackupContext,
  directory: BackupFiles,
  generations: readonly Generation[],
): Promise<Generation[]> {
  const { keyName } = directory;
  const encrypted = new Set<string>();
  const renew = async (generation: Generation): Promise<Generation> => {
    if (generation.version === 1) return upgradeLegacy(context, directory, generation);
    for (const segment of segmentsOf(generation).filter(({ hash }) => !encrypted.has(hash))) {
      const batches = await directory.readSegment(segment);
      if (batches === undefined) context.note(`Cannot encrypt segment ${segment.hash}, which is missing or damaged`);
      else await directory.writeSegment(batches, segment.endOffset);
      encrypted.add(segment.hash);
    }
    return { ...generation, keyName };
  };
  const all: Generation[] = [];
  for (const generation of generations) {
    const renewed = generation.id !== '' && generation.keyName === keyName ? generation : await renew(generation);
    // The newest manifest may have survived only in backup.json, which is about to be replaced.
    if (renewed !== generation || generation === generations.at(-1)) await directory.writeManifest(renewed);
    all.push(renewed);
  }
  return all;
}

const OLDER_METADATA = "this cluster's metadata is older than the backup's, as after a rollback of the controllers";
/** The node that responds may merely lag. */
const LAG_WAITS_MS = [200, 1_000, 2_000];

async function differenceFrom(generation: Generation, client: BarnabasClient): Promise<string | undefined> {
  const admin = client.admin();
  for (let attempt = 0; ; attempt++) {
    const topicIds = (await listTopicSummaries(admin)).map(({ topicId }) => topicId);
    const difference = differenceBetween(generation, await admin.describeCluster(), new Set(topicIds));
    const waitMs = LAG_WAITS_MS[attempt];
    if (difference !== OLDER_METADATA || waitMs === undefined) return difference;
    await sleep(client.router.environment.timers, waitMs);
  }
}

/** Why the cluster does not continue the generation. Undefined if it does. */
export function differenceBetween(
  known: Generation,
  { clusterId, metadata }: Pick<ClusterDescription, 'clusterId' | 'metadata'>,
  topicIds: ReadonlySet<string>,
): string | undefined {
  if (clusterId !== known.clusterId) return `it belongs to cluster ${known.clusterId}, not to ${clusterId}`;
  switch (known.metadata && metadata ? compareHistories(known.metadata, metadata) : 'unknown') {
    case 'includes':
      return undefined;
    case 'behind':
      return OLDER_METADATA;
    case 'diverged':
      return "this cluster was recovered from metadata that is older than the backup's";
    case 'unrelated':
      return 'this is a new cluster with the same cluster id';
    case 'unknown':
      return known.topics.length === 0 || known.topics.some(({ topicId }) => topicIds.has(topicId))
        ? undefined
        : "this cluster has none of the backup's topics, so it may be a new one with the same cluster id";
  }
}
