/**
 * Feature levels (KIP-584), which can change while the cluster runs. A newer release writes new kinds of metadata only
 * after its level is enabled, which requires every node to support it.
 *
 * An update fails with FEATURE_UPDATE_FAILED if any controller or registered broker does not support the level. This
 * includes fenced brokers, which may come back. Brokers report their features when they register. Controllers are
 * queried, and one that does not respond is treated as supporting nothing.
 *
 * A downgrade must be allowed by the request. metadata.version can be lowered only if the lower level can represent all
 * current metadata. storage.version, streams.version and queue.version can never be lowered.
 *
 * Errors: FEATURE_UPDATE_FAILED, INVALID_REQUEST (duplicate feature, negative level, no updates).
 */
import {
  hasControllerState,
  HEALING_MODE_KEY,
  HISTORY_PREFIX,
  METADATA_VERSION,
  requiredLevel,
  requireSupport,
  SESSION_PREFIX,
  stateRecord,
  STORAGE_VERSION,
  STREAMS_VERSION,
  QUEUE_VERSION,
  supports,
  supportsLevel,
} from '@barnabas/metadata';
import type { FeatureRangeImage, MetadataImage, PartitionImage } from '@barnabas/metadata';
import { TOKEN_GROUPS, USER_GROUPS } from '@barnabas/metadata/acls';
import { BarnabasError } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import { configRecord } from './config-control.js';
import { Plan, reply } from './decision.js';
import type { Decision } from './decision.js';
import { MAX_FEATURES } from './limits.js';

export { describeFeatures } from '@barnabas/metadata';

// The checks under the names that 0.3.0 exports. New code calls `supports` or `requireSupport`.
export const isReplicationServed = (image: MetadataImage): boolean => supports(image, 'replication');
export const checkReplicationServed = (image: MetadataImage): void => requireSupport(image, 'replication');
export const checkMirrorsVersion = (image: MetadataImage): void => requireSupport(image, 'mirrors');

/** A controller and its supported features, which are undefined if it did not respond. */
export interface ControllerFeatures {
  readonly id: number;
  readonly supported: ReadonlyMap<string, FeatureRangeImage> | undefined;
}

/** `controllers` lists every member of the quorum, including this one. */
export function updateFeatures(
  image: MetadataImage,
  request: Pick<v1.UpdateFeaturesRequest, 'updates' | 'validateOnly'>,
  controllers: readonly ControllerFeatures[],
): Decision<void> {
  checkShape(request.updates);
  const records: internal.MetadataRecord[] = [];
  for (const update of request.updates) {
    const { name, level } = update;
    if (level === (image.features.get(name) ?? 0)) continue;
    checkDirection(image, update);
    checkControllers(controllers, name, level);
    checkBrokers(image, name, level);
    if (name === METADATA_VERSION) for (const record of stateChanges(image, level)) records.push(record);
    records.push({ record: { $case: 'featureLevel', featureLevel: { name, level } } });
  }
  if (request.validateOnly) return reply(undefined);
  const plan = new Plan(image);
  // A single unit makes the update atomic.
  plan.add(records);
  return plan.decide(undefined);
}

/** An upgrade leaves self-healing off until it is enabled. A downgrade drops the controller's own state. */
function stateChanges(image: MetadataImage, level: number): readonly internal.MetadataRecord[] {
  if (level >= requiredLevel('controllerState') && !hasControllerState(image))
    return [stateRecord(HEALING_MODE_KEY, 'off')];
  const levelOf = (key: string): number => {
    if (key.startsWith(SESSION_PREFIX)) return requiredLevel('credentials');
    return key.startsWith(HISTORY_PREFIX) ? requiredLevel('histories') : requiredLevel('controllerState');
  };
  const tokens =
    level < requiredLevel('credentials')
      ? [...image.configs.users].filter(([, entries]) => entries.has(TOKEN_GROUPS))
      : [];
  return [
    ...[...image.controllerState].filter(([key]) => level < levelOf(key)).map(([key]) => stateRecord(key, undefined)),
    ...tokens.map(([name]) => configRecord({ type: 'user', name }, TOKEN_GROUPS, undefined)),
  ];
}

function checkShape(updates: readonly v1.FeatureUpdate[]): void {
  const names = new Set(updates.map(({ name }) => name));
  const problem =
    updates.length === 0
      ? 'The request must name a feature and its level'
      : updates.length > MAX_FEATURES
        ? `A request may change at most ${MAX_FEATURES} features`
        : names.size < updates.length
          ? 'The request names a feature more than once'
          : updates.some(({ level }) => !Number.isInteger(level) || level < 0)
            ? 'A feature level must not be negative'
            : undefined;
  if (problem !== undefined) throw new BarnabasError('INVALID_REQUEST', problem);
}

function checkDirection(image: MetadataImage, { name, level, allowDowngrade }: v1.FeatureUpdate): void {
  const current = image.features.get(name) ?? 0;
  if (level > current) return;
  if (!allowDowngrade) {
    throw updateFailedError(`${name} is at level ${current}. Set allow_downgrade to lower it.`);
  }
  if (name === STORAGE_VERSION) {
    throw updateFailedError(
      `Cannot downgrade ${name}: brokers may have stored records in a format that earlier releases cannot read`,
    );
  }
  if (name === STREAMS_VERSION || name === QUEUE_VERSION) {
    throw updateFailedError(`Cannot downgrade ${name}: groups may have records that earlier releases cannot read`);
  }
  if (name !== METADATA_VERSION) return;
  const blocker =
    callersIn(image, level) ??
    mirrorsIn(image, level) ??
    usersIn(image, level) ??
    (level < requiredLevel('replication') ? replicationIn(image) : undefined);
  if (blocker === undefined) return;
  throw updateFailedError(`${name} ${level} cannot represent the current metadata: ${blocker}`);
}

function callersIn({ configs }: MetadataImage, level: number): string | undefined {
  if (level < requiredLevel('userGroups') && [...configs.users].some(([, entries]) => entries.has(USER_GROUPS)))
    return 'users have groups. Remove them with "barnabas users groups NAME --clear" first.';
  if (level < requiredLevel('tenants') && configs.tenants.size > 0) return 'tenants exist. Delete them first.';
  if (level < requiredLevel('clientMetrics') && configs.clientMetrics.size > 0)
    return 'client metrics subscriptions exist. Delete their keys first.';
  if (level < requiredLevel('groupConfigs') && configs.groups.size > 0)
    return 'consumer group configurations exist. Delete them first.';
  if (level < requiredLevel('quotas') && configs.quotas.size > 0) return 'quotas exist. Delete them first.';
  return undefined;
}

function mirrorsIn({ configs, topics }: MetadataImage, level: number): string | undefined {
  if (level >= requiredLevel('mirrors')) return undefined;
  if (configs.mirrors.size > 0) return 'cluster links exist. Remove them first.';
  const topic = [...topics.values()].find(({ mirror }) => mirror !== undefined);
  return topic === undefined ? undefined : `topic ${topic.name} is or was a mirror`;
}

function usersIn({ configs }: MetadataImage, level: number): string | undefined {
  if (level >= requiredLevel('users')) return undefined;
  if (configs.acls.size > 0) return 'ACLs exist. Remove them first.';
  if (configs.users.size === 0) return undefined;
  return `users exist (${configs.users.size}). Remove them first.`;
}

/** Returns the reason, if any, that prevents a downgrade to a level without replication. */
function replicationIn(image: MetadataImage): string | undefined {
  for (const { id, decommissioning } of image.brokers.values()) {
    if (decommissioning) return `broker ${id} is being decommissioned`;
  }
  for (const { name, partitions } of image.topics.values()) {
    if (partitions.some((partition) => !fitsFirstVersion(partition))) {
      return `topic ${name} has more than one replica, or other replication state`;
    }
  }
  return undefined;
}

function fitsFirstVersion(partition: PartitionImage): boolean {
  const { replicas, addingReplicas, removingReplicas, eligibleLeaderReplicas, lastKnownElr, offlineReplicas } =
    partition;
  const details = [addingReplicas, removingReplicas, eligibleLeaderReplicas, lastKnownElr, offlineReplicas];
  return replicas.length === 1 && details.every(({ length }) => length === 0);
}

function checkControllers(controllers: readonly ControllerFeatures[], name: string, level: number): void {
  for (const { id, supported } of controllers) {
    if (supported === undefined) {
      throw updateFailedError(
        `Controller ${id} did not report its supported features. Start it, or remove it from the quorum.`,
      );
    }
    if (!supportsLevel(supported, name, level))
      throw updateFailedError(unsupported(`controller ${id}`, supported, name, level));
  }
}

function checkBrokers(image: MetadataImage, name: string, level: number): void {
  for (const { id, features } of image.brokers.values()) {
    if (!supportsLevel(features, name, level))
      throw updateFailedError(unsupported(`broker ${id}`, features, name, level));
  }
}

function unsupported(
  node: string,
  supported: ReadonlyMap<string, FeatureRangeImage>,
  name: string,
  level: number,
): string {
  const range = supported.get(name);
  const description =
    range === undefined ? 'does not support this feature' : `supports levels ${range.minLevel} to ${range.maxLevel}`;
  return `Cannot set ${name} to ${level}: ${node} ${description}. Upgrade the node, or unregister it if it no longer exists.`;
}

function updateFailedError(text: string): BarnabasError {
  return new BarnabasError('FEATURE_UPDATE_FAILED', text);
}
