/**
 * `barnabas storage recover-quorum`: makes a stopped controller the only voter of a new quorum, with the newest
 * metadata among its own log and the brokers' copies. The controller's core decides what that metadata is.
 */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { parseAddress } from '@barnabas/common/config';
import { systemRandom, tcpProbe } from '@barnabas/common/node';
import { readStoredMetadata, recoverMetadata, writeNewQuorum } from '@barnabas/controller';
import type { RecoveredMetadata, RecoverySource, StoredMetadata } from '@barnabas/controller';
import { layersOf, readMetadataCopies, readNodeConfig } from '@barnabas/node';
import type { NodeFlags } from '@barnabas/node';
import { generateClusterId } from '@barnabas/node/cluster-id';
import { openDataDirectory } from '@barnabas/node/data-directory';
import type { DataDirectory } from '@barnabas/node/data-directory';
import { storesWith } from '@barnabas/node/encryption';
import type { KeysFlag } from '@barnabas/node/encryption';
import type { Action, CommandContext } from '../command-context.js';
import { CliError } from '../errors.js';
import { needsConfirmation, requireConfirmation } from '../terminal/confirm.js';
import type { ConfirmFlags } from '../terminal/confirm.js';
import { count } from '../text/quantities.js';
import { endpointOf } from './storage.js';

interface RecoverFlags extends NodeFlags, KeysFlag, ConfirmFlags {
  readonly from?: readonly string[];
  readonly use?: string;
  readonly acceptLoss?: boolean;
  readonly dryRun?: boolean;
}

interface Found {
  readonly own: StoredMetadata | undefined;
  readonly sources: readonly RecoverySource[];
  /** The brokers whose copies are among the sources. */
  readonly brokers: ReadonlySet<number>;
}

const BACKUP_SUFFIX = '.before-recovery-';

export const recoverQuorum: Action<RecoverFlags> = async (context, _args, flags) => {
  const directory = openDataDirectory(flags.dataDir);
  try {
    await recover(context, directory, flags);
    return undefined;
  } finally {
    directory.release();
  }
};

async function recover(context: CommandContext, directory: DataDirectory, flags: RecoverFlags): Promise<void> {
  const { nodeId, node, controller } = await readNodeConfig({
    roles: ['controller'],
    layers: layersOf(flags, context.terminal.environment),
    dataDir: directory.path,
    stored: directory.identity,
    newClusterId: generateClusterId,
  });
  if (controller === undefined) throw new CliError('The configuration does not describe a controller');
  const keysFile = flags.encryptionKeys ?? node['encryption.keys.location'];
  const log = controller['metadata.log.dir'];
  const result = await find(context, { log, dataDir: directory.path, keysFile, from: flags.from ?? [] });
  const voters = (result.own?.voters ?? []).map(parseVoter);
  await checkMajorityIsDown(voters, nodeId);
  const nowMs = Date.now();
  const chosen = flags.use === undefined ? undefined : sourceNamed(result, path.resolve(flags.use));
  const recovered = recoverMetadata(result.sources, { nowMs, chosen, acceptsLoss: flags.acceptLoss === true });
  const { image } = recovered;
  const knownClusterId = directory.identity?.clusterId ?? image.clusterId;
  if (knownClusterId !== image.clusterId) {
    throw new CliError(
      `${directory.path} belongs to cluster ${knownClusterId}, but the metadata belongs to cluster ${image.clusterId}. Choose a new --data-dir.`,
    );
  }
  const endpoint = voters.find(({ id }) => id === nodeId)?.endpoint ?? endpointOf(controller);
  const backupPath = existsSync(log)
    ? log + BACKUP_SUFFIX + new Date(nowMs).toISOString().replaceAll(/[-:.]/g, '')
    : undefined;
  const withoutCopy = [...image.brokers.values()]
    .map(({ id }) => id)
    .filter((id) => !result.brokers.has(id))
    .sort((a, b) => a - b);
  const plan = {
    clusterId: image.clusterId,
    nodeId,
    endpoint,
    source: recovered.newest.name,
    keepAs: backupPath,
    withoutCopy,
  };
  if (!context.json) show(context, result, recovered, plan, flags);
  if (flags.dryRun !== true) {
    if (flags.yes !== true && !needsConfirmation(context, flags))
      throw new CliError('Nothing was changed. Add --yes to recover the quorum.');
    await requireConfirmation(context, flags, `Make controller ${nodeId} the only voter`);
    directory.claim({ clusterId: image.clusterId, nodeId });
    await writeNewQuorum({
      store: storesWith(keysFile),
      directory: log,
      keepAs: backupPath,
      nodeId,
      endpoint,
      image,
      random: systemRandom,
    });
  }
  if (context.json) context.output.json({ ...plan, recovered: flags.dryRun !== true });
  else if (flags.dryRun === true) context.output.line('Nothing was changed.');
  else context.output.line(`Recovered. Start controller ${nodeId}, then add the others with empty directories.`);
}

async function find(
  context: CommandContext,
  places: { log: string; dataDir: string; keysFile: string | null; from: readonly string[] },
): Promise<Found> {
  const { dataDir, keysFile, from } = places;
  const log = findExistingLog(places.log);
  const own =
    log === undefined
      ? undefined
      : await readStoredMetadata(storesWith(keysFile), log).catch((error: unknown) => {
          // With the wrong keys, the new log would be written without encryption.
          if ((error as { readonly kind?: string }).kind === 'wrong-key') throw error;
          context.note(`Cannot use ${log}: ${(error as Error).message}`);
          return undefined;
        });
  if (own?.problem !== undefined) context.note(`Only the start of ${log} can be used: ${own.problem}`);
  const sources: RecoverySource[] = [];
  if (log !== undefined && own !== undefined && own.image.clusterId !== '') {
    sources.push({ name: log, image: own.image, isControllerLog: true });
  }
  const brokers = new Set<number>();
  for (const location of new Set([dataDir, ...from.map((item) => path.resolve(item))])) {
    const { copies, problems } = await readMetadataCopies(location, keysFile);
    if (copies.length === 0 && location !== dataDir) {
      const reason = problems[0] ?? `${location} contains no copy of the metadata`;
      throw new CliError(`${reason}. Specify another broker's data directory, or omit this one.`);
    }
    for (const problem of problems) context.note(problem);
    for (const { file, brokerId, isForgotten, image } of copies) {
      sources.push({ name: file, image, isControllerLog: false, isForgotten });
      brokers.add(brokerId);
    }
  }
  if (sources.length > 0) return { own, sources, brokers };
  throw new CliError(`${dataDir} contains no metadata. Add --from with the data directory of each broker.`);
}

function sourceNamed({ sources }: Found, name: string): RecoverySource {
  const source = sources.find((candidate) => candidate.name === name);
  if (source !== undefined) return source;
  throw new CliError(
    `${name} is not one of the sources. Use one of these: ${sources.map((one) => one.name).join(', ')}`,
  );
}

/** The log, or its latest earlier version if a recovery was interrupted between its two renames. */
function findExistingLog(log: string): string | undefined {
  if (existsSync(log)) return log;
  const parent = path.dirname(log);
  const kept = existsSync(parent)
    ? readdirSync(parent).filter((name) => name.startsWith(path.basename(log) + BACKUP_SUFFIX))
    : [];
  const latest = kept.sort().at(-1);
  return latest && path.join(parent, latest);
}

interface Voter {
  readonly id: number;
  readonly endpoint: string;
}

/** Parses `id@host:port:directoryId`. */
function parseVoter(text: string): Voter {
  const index = text.indexOf('@');
  return { id: Number(text.slice(0, index)), endpoint: text.slice(index + 1, text.lastIndexOf(':')) };
}

/** A recovery would stop a working quorum, and lose its latest changes. */
async function checkMajorityIsDown(voters: readonly Voter[], nodeId: number): Promise<void> {
  const running: string[] = [];
  for (const { id, endpoint } of voters) {
    const address = parseAddress(endpoint);
    if (id !== nodeId && address !== undefined && (await tcpProbe(address)) === 'accepted')
      running.push(`${id} (${endpoint})`);
  }
  if (running.length <= voters.length / 2) return;
  throw new CliError(
    `Nothing was changed: controllers ${running.join(' and ')} accept connections, and are a majority of the voters. If they have a quorum, replace this controller instead (docs/operations.md). Otherwise stop them first.`,
  );
}

function show(
  { output }: CommandContext,
  { sources }: Found,
  { newest, image, discarded, missingTopics }: RecoveredMetadata,
  plan: { nodeId: number; endpoint: string; keepAs: string | undefined; withoutCopy: readonly number[] },
  { acceptLoss = false }: RecoverFlags,
): void {
  output.table(
    ['source', 'offset', 'term', 'topics', 'used'],
    sources.map((source) => [
      source.name,
      ...[source.image.offset, source.image.term, source.image.topics.size].map(String),
      source === newest ? 'yes' : 'no',
    ]),
  );
  const contents = [
    count(image.topics.size, 'topic'),
    count(image.brokers.size, 'broker'),
    count(image.configs.users.size, 'user'),
  ];
  output.line(
    `Controller ${plan.nodeId} at ${plan.endpoint} becomes the only voter of cluster ${image.clusterId}, with ${contents.join(', ')}.`,
  );
  output.line('Former voters can rejoin only with an empty directory.');
  if (plan.keepAs !== undefined) output.line(`The current metadata log is kept as ${plan.keepAs}.`);
  if (discarded.length > 0)
    output.line('The previous recovery used outdated metadata. Changes made since then are discarded.');
  if (missingTopics.length > 0) {
    output.line(
      `These topics of other sources are not recovered, but brokers keep their logs: ${missingTopics.join(', ')}. To choose another source, add --use.`,
    );
  }
  if (plan.withoutCopy.length === 0) return;
  const consequence = acceptLoss
    ? 'Any newer changes are lost, and acknowledged records may be lost with them.'
    : 'A broker that has seen newer metadata will stop until the recovery is repeated with --from and its data directory.';
  output.line(`No copy was given for these brokers: ${plan.withoutCopy.join(', ')}. ${consequence}`);
}
