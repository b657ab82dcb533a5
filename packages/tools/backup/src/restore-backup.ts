/**
 * Carries out a restore (restore-plan.ts): creates mirrors, waits for their records, restores the groups and settings,
 * and promotes the mirrors. Every step can be repeated, and none changes a topic that is already promoted.
 */
import type { Admin, BarnabasClient } from '@barnabas/client';
import { listTopicSummaries } from '@barnabas/client/internals';
import { BarnabasError } from '@barnabas/protocol';
import { count } from '@barnabas/common/quantities';
import { CliError } from '@barnabas/common/exit';
import type { BackupContext } from './backup-context.js';
import type { Catalog } from './backup-directory.js';
import { brokerChangesOf, changesOf, finishedAhead, restoreShareGroups } from './cluster-state.js';
import type { Generation } from './generation.js';
import { createMirror, LINK, removeLink, setLink, waitForRecords } from './restore-link.js';
import type { RecordSource, RestoredTopic } from './restore-link.js';
import { planRestore } from './restore-plan.js';
import type { RestorePlan, RestoreSelection } from './restore-plan.js';

/** `serve` starts the server from which the brokers fetch the records. Returns the generation that was restored. */
export async function restoreBackup(
  context: BackupContext,
  client: BarnabasClient,
  catalog: Catalog,
  selection: RestoreSelection,
  serve: (plan: RestorePlan) => Promise<RecordSource>,
): Promise<Generation> {
  const existing = (await listTopicSummaries(client.admin())).map(({ name }) => name);
  const plan = planRestore(catalog, selection, existing, await client.admin().describeMirrors());
  const source = await serve(plan);
  await carryOut(context, client, plan, source).finally(() => source.close());
  return plan.generation;
}

async function carryOut(
  context: BackupContext,
  client: BarnabasClient,
  plan: RestorePlan,
  source: RecordSource,
): Promise<void> {
  const { generation, link, started } = plan;
  const admin = client.admin();
  const pending = plan.topics.filter(({ target }) => started.get(target) !== true);
  // Once a topic is promoted, the cluster is in use, and its settings may be newer than the backup's.
  const restoresCluster = link === LINK && pending.length === plan.topics.length;
  await setLink(admin, link, source);
  // These come first, because the default retention would otherwise apply to the records.
  if (restoresCluster) await admin.incrementalAlterConfigs(brokerChangesOf(generation));
  for (const topic of pending.filter(
    ({ name, target }) => !started.has(target) && source.damageOf(name) === undefined,
  )) {
    await createMirror(client, topic, {
      link,
      topic: topic.name,
      topicId: source.topicIdOf(topic.name),
      clusters: [generation.id],
    });
  }
  for (const topic of pending.filter(({ name }) => source.damageOf(name) === undefined))
    await reportRetention(context, client, source, generation, topic);
  await waitForRecords(context, client, link, source, pending);
  const complete = pending.filter(({ name }) => source.damageOf(name) === undefined);
  const names = new Set(complete.filter(({ name, target }) => name === target).map(({ name }) => name));
  if (restoresCluster) {
    // Topics are created with their settings, unless an earlier release began the restore. Setting them again would
    // undo a retention.ms that the operator has raised since the warning.
    const topics = complete.filter(({ target }) => generation.version === 1 && started.has(target));
    await admin.incrementalAlterConfigs(changesOf({ ...generation, topics }));
    await admin.alterClientQuotas(generation.quotas);
    await restoreShareGroups(admin, generation, names);
  }
  await restorePositions(context, admin, generation, names, restoresCluster);
  if (complete.length > 0) await admin.alterMirrors(link, 'promote', { topics: complete.map(({ target }) => target) });
  await reportReplication(context, admin, plan);
  for (const { name, partitions } of complete) {
    for (const [partition, { wasUnavailable, endOffset }] of partitions.entries()) {
      if (wasUnavailable !== true) continue;
      context.note(
        `${name}-${partition} was unavailable during this backup, so it lacks any records from offset ${endOffset} on.`,
      );
    }
  }
  const damaged = pending.filter((topic) => !complete.includes(topic));
  if (damaged.length > 0) {
    const problems = damaged.map(({ name, target }) => `${target} (${source.damageOf(name)})`).join(', ');
    throw new CliError(
      `These topics are incomplete and remain read-only: ${problems}. Everything else is restored. Repair the backup and run the command again, or restore them with --topic, --as and another --generation.`,
    );
  }
  await removeLink(admin, link);
}

/** In a cluster that is in use, a group with members keeps its position. */
async function restorePositions(
  context: BackupContext,
  admin: Admin,
  { groups, shareGroups }: Generation,
  topics: ReadonlySet<string>,
  restoresCluster: boolean,
): Promise<void> {
  const unlessActive = (groupId: string) => (error: unknown) => {
    if (!(error instanceof BarnabasError) || !['UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP'].includes(error.errorName))
      throw error;
    if (restoresCluster) throw new CliError(`Group ${groupId} has members. Stop them, and run the command again.`);
    context.note(
      `The offsets of group ${groupId} are not restored, because it has members. It may read records again.`,
    );
  };
  for (const { groupId, offsets } of groups) {
    // The retention period of a mirrored offset starts at the promotion.
    const copies = offsets.filter(({ topic }) => topics.has(topic)).map((offset) => ({ ...offset, mirrored: true }));
    if (copies.length > 0) await admin.alterGroupOffsets(groupId, copies).catch(unlessActive(groupId));
  }
  for (const { groupId, starts, state } of shareGroups) {
    const own = starts.filter(({ topic }) => topics.has(topic));
    // The restore of a cluster has written the complete state, if the backup has it.
    if (own.length === 0 || (restoresCluster && state !== undefined)) continue;
    if (!restoresCluster) await admin.shareGroups().alterOffsets(groupId, own).catch(unlessActive(groupId));
    const finished = state === undefined ? undefined : finishedAhead(state, topics);
    if (finished === 0) continue;
    context.note(
      `Queue ${groupId} resumes at its first unfinished job, so ${finished === undefined ? 'the jobs that were finished after it' : count(finished, 'finished job')} will run again.`,
    );
  }
}

/** Records keep their timestamps, so old ones expire as soon as they are restored. */
async function reportRetention(
  context: BackupContext,
  client: BarnabasClient,
  source: RecordSource,
  { takenAt }: Generation,
  { name: sourceName, target: name, ends, partitions }: RestoredTopic,
): Promise<void> {
  if (ends.every((end, index) => end <= (partitions[index]?.startOffset ?? 0))) return;
  const [described] = await client.admin().describeConfigs([{ type: 'topic', name }]);
  const setting = (wanted: string): string => described?.entries.find(({ key }) => key === wanted)?.value ?? '';
  const retentionMs = Number(setting('retention.ms'));
  if (!setting('cleanup.policy').includes('delete') || retentionMs < 0) return;
  const oldestMs = (await source.oldestTimestampOf?.(sourceName)) ?? Date.parse(takenAt);
  if (client.router.environment.clock.now() - oldestMs <= retentionMs) return;
  context.note(
    `The backup has records that are older than retention.ms of topic ${name} (${retentionMs}), so the next retention check may delete them, even during the restore. To keep them, run "barnabas configs alter --topic ${name} --set retention.ms=-1" now. They remain in the backup.`,
  );
}

async function reportReplication(
  context: BackupContext,
  admin: Admin,
  { generation, topics }: RestorePlan,
): Promise<void> {
  const remedy = 'Add replicas with "barnabas reassign generate" once enough brokers run.';
  if (generation.version === 1) {
    context.note(
      `This backup does not record replication factors, so its topics have the cluster's default. ${remedy}`,
    );
  }
  const factors = new Map(
    (await listTopicSummaries(admin)).map(({ name, replicationFactor }) => [name, replicationFactor]),
  );
  for (const { target, replicationFactor = 0 } of topics) {
    const actual = factors.get(target) ?? replicationFactor;
    if (actual < replicationFactor)
      context.note(`Topic ${target} has ${count(actual, 'replica')} instead of ${replicationFactor}. ${remedy}`);
  }
}
