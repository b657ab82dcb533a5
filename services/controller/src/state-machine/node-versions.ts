/**
 * DescribeNodes: the version that each node runs. Every broker and gateway reports its version to the controller whose
 * metadata log it follows, so the active controller asks all controllers. Nothing is stored, so a version is never stale.
 * The response also lists hung disks. Brokers report theirs in heartbeats.
 */
import { BUILD_VERSION } from '@barnabas/common/build-info';
import { formatAddress } from '@barnabas/common/config';
import { internal, v1 } from '@barnabas/protocol';
import type { Connector } from '@barnabas/rpc';
import type { ControllerRuntime } from './controller-runtime.js';

/** The response comes from memory, so a controller that takes longer is considered down. */
const TIMEOUT_MS = 1_000;

/** The version, location and disk of this controller, and the nodes that follow it. */
export function localVersions({
  feeds,
  disk,
  location,
}: Pick<ControllerRuntime, 'feeds' | 'disk' | 'location'>): internal.NodeVersions {
  const versions = { controllerVersion: BUILD_VERSION, followers: feeds.followers, ...location };
  if (disk === undefined || disk.state === 'responsive') return versions;
  const { directory, isHung, stalledMs } = disk;
  return { ...versions, stalledDisk: { directory, isHung, stalledMs, topics: [] } };
}

export async function describeNodes(runtime: ControllerRuntime, connector: Connector): Promise<v1.NodeVersion[]> {
  runtime.checkActive();
  const { voters = [], observers = [], nodeId } = runtime.raft?.status ?? {};
  const controllers = await Promise.all(
    [...voters, ...observers].map(async ({ id, endpoint }) => {
      const versions = id === nodeId ? localVersions(runtime) : await versionsAt(endpoint, connector);
      return { id, endpoint, versions };
    }),
  );
  const followers = controllers.flatMap(({ versions }) => versions?.followers ?? []);
  const reported = new Map(followers.map(({ id, version }) => [id, version]));
  const brokers = [...runtime.timeline.committed.brokers.values()].map(({ id, fenced, endpoints: [endpoint] }) => ({
    role: v1.NodeRole.BROKER,
    id,
    address: endpoint === undefined ? '' : formatAddress(endpoint),
    version: reported.get(id) ?? '',
    ...hungDisksField(fenced ? [] : runtime.cluster.stalledDisks.hungDisksOf(id)),
  }));
  const failures = runtime.auditFailures.current(runtime.now());
  return [
    ...controllers.map(({ id, endpoint, versions }) => ({
      role: v1.NodeRole.CONTROLLER,
      id,
      address: endpoint,
      version: versions?.controllerVersion ?? '',
      machine: versions?.machine,
      rack: versions?.rack,
      ...(id === nodeId && failures.length > 0 && { auditFailures: { failures } }),
      ...hungDisksField(versions?.stalledDisk?.isHung === true ? [versions.stalledDisk] : []),
    })),
    ...brokers,
    ...followers.filter(({ role }) => role === v1.NodeRole.GATEWAY),
  ].sort((a, b) => a.role - b.role || a.id - b.id || a.address.localeCompare(b.address));
}

function hungDisksField(hung: readonly internal.StalledDisk[]): Pick<v1.NodeVersion, 'hungDisks'> {
  const disks = hung.map(({ directory, stalledMs }) => ({ directory, stalledMs }));
  return disks.length === 0 ? {} : { hungDisks: { disks } };
}

/** Undefined if the controller is down, or its release does not report versions. */
export async function versionsAt(endpoint: string, connector: Connector): Promise<internal.NodeVersions | undefined> {
  try {
    const client = connector.channel(endpoint).client(internal.ControllerServiceDefinition);
    return (await client.describeQuorum({ withVersions: true }, { timeoutMs: TIMEOUT_MS })).versions;
  } catch {
    return undefined;
  }
}
