/**
 * `barnabas backup create|restore`: copies a running cluster to a directory, and restores that copy to a new cluster,
 * preserving record offsets. A node that runs on the directory mirrors the source cluster, and is in turn mirrored by
 * the new cluster (backup/backup-node.ts).
 *
 * The backup is consistent. Group offsets are read first, then the end offsets of all partitions. The backup contains
 * everything below those end offsets, so each group resumes with the record after the last one it consumed.
 */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import type { Admin, BarnabasClient, TopicDescription } from '@barnabas/client';
import type { KeysFlag } from '@barnabas/node/encryption';
import { BackupNode, linkSettings } from '../backup/backup-node.js';
import {
  changesOf,
  limitsOf,
  positionsOf,
  readState,
  restoreShareGroups,
  rulesOf,
  settingsOf,
  shareGroupsOf,
  userNames,
  writeState,
} from '../backup/cluster-state.js';
import type { ClusterState } from '../backup/cluster-state.js';
import { copiedUsers, usersFromMetadataLog } from '../backup/user-credentials.js';
import type { Action, CommandContext } from '../command-context.js';
import { CliError, UsageError } from '../errors.js';
import { count } from '../text/quantities.js';
import { waitUntilDone } from './wait.js';

const LINK = 'barnabas-backup';
const POLL_INTERVAL_MS = 250;
/** After this long without progress, the command fails with the link's first problem. */
const STALL_TIMEOUT_MS = 60_000;

interface CreateFlags extends KeysFlag {
  readonly users: boolean;
  readonly nodeConfig?: string;
  readonly usersFrom?: string;
}

export const create: Action<CreateFlags> = async (context, [given = ''], flags) => {
  const directory = path.resolve(given);
  assertBackupDirectory(directory);
  const { bootstrap, security } = context;
  const keysFile = flags.encryptionKeys ?? null;
  const state = await context.withClient(async (client) => {
    const source = client.admin();
    const users = await usersOf(client, flags, directory);
    const node = await BackupNode.open(directory, { keysFile, signal: context.terminal.interrupted });
    const link = linkSettings(bootstrap, security);
    try {
      await setLink(node.admin, link.settings);
      const copied = await copy(context, client, node.admin);
      await waitUntilEncrypted(context, node);
      const { clusterId } = await source.describeCluster();
      return { version: 1 as const, clusterId, takenAt: new Date().toISOString(), ...copied, users };
    } finally {
      link.forget();
      await node.close();
    }
  }, LONG_GRACE);
  await writeState(directory, keysFile, state);
  printSummary(context, state, `is backed up in ${directory}`);
  return undefined;
};

interface RestoreFlags extends KeysFlag {
  readonly listen?: string;
}

export const restore: Action<RestoreFlags> = async (context, [given = ''], flags) => {
  const { listen } = flags;
  const directory = path.resolve(given);
  const keysFile = flags.encryptionKeys ?? null;
  const state = await readState(directory, keysFile);
  if (listen === undefined && !context.bootstrap.every(isLoopback)) {
    throw new UsageError(
      'The brokers must be able to fetch the records from this machine. Specify a reachable address with --listen host:port.',
    );
  }
  await context.withClient(async (client) => {
    const target = client.admin();
    // An interrupted restore can be resumed, because it leaves only mirror topics.
    const { topics: mirrors } = await target.describeMirrors();
    const startedTopics = new Set(
      mirrors.filter(({ link, state: now }) => link === LINK && now !== 'promoted').map(({ topic }) => topic),
    );
    const existing = (await target.listTopics()).map(({ name }) => name).filter((name) => !startedTopics.has(name));
    if (existing.length > 0) {
      throw new CliError(
        `A backup can only be restored into an empty cluster, but this cluster has topics: ${existing.join(', ')}`,
      );
    }
    const node = await BackupNode.open(directory, { keysFile, listen, signal: context.terminal.interrupted });
    try {
      // Otherwise a cluster with the source's id would treat the mirrors as its own topics in a failback.
      if ((await node.admin.describeMirrors()).links.length > 0) await node.admin.alterMirrors(LINK, 'promote');
      await setLink(target, { 'bootstrap.servers': node.address });
      const ends = new Map(state.topics.map(({ name, ends: all }) => [name, all]));
      await caughtUp(context, target, ends);
      await setLink(target, { 'sync.topic.configs.enabled': 'false' });
      await target.incrementalAlterConfigs(changesOf(state));
      await target.alterClientQuotas(state.quotas);
      // Restore the offsets as mirrored, so that their retention period starts at the promotion.
      for (const { groupId, offsets } of state.groups) {
        const copies = offsets.map((offset) => ({ ...offset, mirrored: true }));
        await target.alterGroupOffsets(groupId, copies);
      }
      await restoreShareGroups(target, state);
      await target.alterMirrors(LINK, 'promote');
      await removeLink(target);
    } finally {
      await node.close();
    }
  }, LONG_GRACE);
  printSummary(context, state, 'is restored');
  return undefined;
};

/** After Ctrl-C, the command still shuts down its node gracefully. */
const LONG_GRACE = { graceMs: 60_000 };

function assertBackupDirectory(directory: string): void {
  const isOther =
    existsSync(directory) && readdirSync(directory).length > 0 && !existsSync(path.join(directory, 'meta'));
  if (isOther)
    throw new CliError(`${directory} contains other files. Specify an empty directory or an earlier backup.`);
}

async function usersOf(
  client: BarnabasClient,
  { users, nodeConfig, usersFrom, encryptionKeys }: CreateFlags,
  directory: string,
) {
  if (!users || (await userNames(client)).length === 0) return {};
  if (usersFrom !== undefined) return copiedUsers(client.admin(), usersFrom, encryptionKeys ?? null);
  return usersFromMetadataLog(client.admin(), nodeConfig, directory);
}

async function copy(context: CommandContext, client: BarnabasClient, backup: Admin) {
  const source = client.admin();
  const topics = await source.listTopics();
  await dropDeleted(backup, topics);
  const names = new Set(topics.map(({ name }) => name));
  const [groups, shareGroups] = [await positionsOf(source, names), await shareGroupsOf(source, names)];
  const ends = new Map(
    await Promise.all(topics.map(async (topic) => [topic.name, await endsOf(source, topic)] as const)),
  );
  await caughtUp(context, backup, ends);
  const described = topics.map(async ({ name }) => ({
    name,
    ends: [...(ends.get(name) ?? [])],
    settings: await settingsOf(source, { type: 'topic', name }, 'DYNAMIC_TOPIC_CONFIG'),
  }));
  return {
    groups,
    shareGroups,
    ...(await limitsOf(source, groups)),
    topics: await Promise.all(described),
    clusterSettings: await settingsOf(source, { type: 'broker', name: '' }, 'DYNAMIC_DEFAULT_BROKER_CONFIG'),
    rules: await rulesOf(client),
  };
}

/** An earlier backup in the directory may contain topics that have since been deleted or recreated. */
async function dropDeleted(backup: Admin, topics: readonly TopicDescription[]): Promise<void> {
  const ids = new Set(topics.map(({ topicId }) => topicId));
  const mirrors = (await backup.describeMirrors()).topics;
  if (mirrors.some(({ state }) => state === 'promoted')) {
    throw new CliError(
      'Cannot update this backup because it has been restored. Create a new backup in another directory.',
    );
  }
  const deletedTopics = mirrors.filter(({ sourceTopicId }) => !ids.has(sourceTopicId)).map(({ topic }) => topic);
  if (deletedTopics.length > 0) await backup.deleteTopics(deletedTopics);
}

async function endsOf(admin: Admin, { name, partitions }: TopicDescription): Promise<readonly number[]> {
  const offsets = await admin.listOffsets(
    partitions.map(({ partition }) => ({ topic: name, partition, spec: 'latest' as const })),
  );
  return offsets.map(({ offset }) => offset);
}

/** An earlier backup may have been taken without encryption keys, or with different ones. */
async function waitUntilEncrypted(context: CommandContext, node: BackupNode): Promise<void> {
  const poll = async () => ({
    done: 0,
    total: 1,
    text: 'encrypting the earlier backup',
    ...(node.isRenewed ? { result: true } : {}),
  });
  await waitUntilDone(context, poll, {
    intervalMs: POLL_INTERVAL_MS,
    interrupted: 'Interrupted before the copy was complete',
  });
}

/** Resolves when the mirrors have reached these end offsets. */
async function caughtUp(
  context: CommandContext,
  mirrors: Admin,
  wanted: ReadonlyMap<string, readonly number[]>,
): Promise<void> {
  const total = [...wanted.values()].flat().reduce((sum, end) => sum + end, 0);
  let max = -1;
  let movedAt = performance.now();
  const poll = async () => {
    const topics = (await mirrors.listTopics()).filter(({ name }) => wanted.has(name));
    const reached = await Promise.all(topics.map((topic) => endsOf(mirrors, topic).catch(() => [])));
    const missing = topics.filter(({ name }, index) =>
      (wanted.get(name) ?? []).some((end, partition) => (reached[index]?.[partition] ?? -1) < end),
    );
    const done = reached.flat().reduce((sum, end) => sum + end, 0);
    if (done > max) [max, movedAt] = [done, performance.now()];
    const state = { done: Math.min(done, total), total, text: 'records' };
    if (missing.length === 0 && topics.length === wanted.size) return { ...state, result: true };
    if (performance.now() > movedAt + STALL_TIMEOUT_MS)
      throw new CliError(`The copy has stalled: ${await problemOf(mirrors)}`);
    return state;
  };
  await waitUntilDone(context, poll, {
    intervalMs: POLL_INTERVAL_MS,
    interrupted: 'Interrupted before the copy was complete',
  });
}

async function problemOf(mirrors: Admin): Promise<string> {
  const [link] = (await mirrors.describeMirrors({ links: [LINK] })).links;
  return link?.problems[0] ?? 'see "barnabas mirrors describe"';
}

async function setLink(admin: Admin, settings: Readonly<Record<string, string>>): Promise<void> {
  const all = { ...settings, groups: '', 'sync.topic.acls.enabled': 'false', 'refresh.interval.ms': '500' };
  const ops = Object.entries(all).map(([key, value]) => ({ key, value }));
  await admin.incrementalAlterConfigs([{ resource: { type: 'mirror', name: LINK }, ops }]);
}

async function removeLink(admin: Admin): Promise<void> {
  const [link] = (await admin.describeMirrors({ links: [LINK] })).links;
  const ops = Object.keys(link?.configs ?? {}).map((key) => ({ key, op: 'delete' as const }));
  await admin.incrementalAlterConfigs([{ resource: { type: 'mirror', name: LINK }, ops }]);
}

function isLoopback(address: string): boolean {
  return /^(localhost|127\.|\[::1\])/.test(address);
}

function printSummary({ json, output }: CommandContext, state: ClusterState, what: string): void {
  const { clusterId, takenAt, topics, groups, shareGroups, users, rules } = state;
  const facts = {
    topics: topics.length,
    groups: groups.length + shareGroups.length,
    users: Object.keys(users).length,
    rules: Object.keys(rules).length,
  };
  if (json) return output.json({ clusterId, takenAt, ...facts });
  const parts = [count(facts.topics, 'topic'), count(facts.groups, 'group'), count(facts.users, 'user')];
  output.line(`cluster ${clusterId} as of ${takenAt} ${what}: ${parts.join(', ')}, ${count(facts.rules, 'ACL')}`);
}
