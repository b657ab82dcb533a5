/**
 * Reads the password hashes of users. No RPC returns them; only nodes receive them, through the metadata log. This
 * process therefore follows that log briefly with a node's credentials, or reads a broker's copy of the metadata. It
 * starts no node, which would open the ports of the one whose configuration it borrows.
 */
import { assert, deferred, messageOf, silentLogger } from '@barnabas/common';
import { loadYaml, systemRandom, systemTimers } from '@barnabas/common/node';
import type { Admin } from '@barnabas/client';
import { isLoaded } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { ControllerDirectory, MetadataFollower } from '@barnabas/metadata/follower';
import { readMetadataCopies, readNodeConfig, withNodeConnectors } from '@barnabas/node';
import type { BarnabasError } from '@barnabas/protocol';
import { isConnectFailure } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { CliError } from '@barnabas/common/exit';

const TIMEOUT_MS = 20_000;
/** The consecutive rejections that end the wait. A controller that shuts down can cause a single one. */
const MAX_REJECTIONS = 3;

/** Whether a running controller has refused the handshake or the credentials. Waiting helps only if it is down. */
const isRejection = (error: BarnabasError): boolean =>
  error.errorName === 'NETWORK_EXCEPTION' ? !isConnectFailure(error) : !error.retriable;

export async function usersFromMetadataLog(
  admin: Admin,
  configFile: string | undefined,
  dataDir: string,
): Promise<Record<string, Record<string, string>>> {
  // Unlike DescribeQuorum, this works without a quorum, and a single controller is enough to follow.
  const { clusterId, controllers: voters } = await admin.describeCluster();
  const addresses = voters.map(({ address }) => address);
  try {
    const config = await readNodeConfig({
      roles: ['gateway'],
      layers: [
        ...(configFile === undefined ? [] : [loadYaml(configFile)]),
        { source: 'flag', values: { 'controller.quorum.bootstrap.servers': addresses.join(',') } },
      ],
      dataDir,
      stored: undefined,
      newClusterId: () => clusterId,
    });
    assert(config.gateway !== undefined, 'the configuration was read for a gateway');
    const directory = ControllerDirectory.of(config.gateway);
    return usersIn(await withNodeConnectors(config, ({ controllers }) => loadImage(controllers, directory, clusterId)));
  } catch (error) {
    const reason = messageOf(error);
    throw new CliError(
      `Cannot copy users, because this machine cannot connect to the controllers as a node (${addresses.join(', ')}: ${reason}). Use --node-config with a gateway's configuration, --users-from with a broker's data directory, or --no-users.`,
    );
  }
}

async function loadImage(
  connector: Connector,
  controllers: ControllerDirectory,
  clusterId: string,
): Promise<MetadataImage> {
  const environment = { timers: systemTimers, random: systemRandom, logger: silentLogger };
  const rejected = deferred<never>();
  let rejections = 0;
  let reason = '';
  const onStreamFailed = (error: BarnabasError): void => {
    reason = `; ${error.message}`;
    if (isRejection(error)) rejections++;
    else rejections = 0;
    if (rejections >= Math.max(MAX_REJECTIONS, controllers.addresses.length)) rejected.reject(error);
  };
  const follower = new MetadataFollower({
    connector,
    controllers,
    nodeId: -1,
    clusterId,
    onStreamFailed,
    ...environment,
  });
  follower.start();
  try {
    if (await Promise.race([follower.failed, rejected.promise, follower.waitFor(isLoaded, TIMEOUT_MS)]))
      return follower.image;
    throw new Error(`no metadata arrived within ${TIMEOUT_MS / 1_000} s${reason}`);
  } finally {
    follower.stop();
  }
}

function usersIn({ configs }: MetadataImage): Record<string, Record<string, string>> {
  return Object.fromEntries([...configs.users].map(([name, credentials]) => [name, Object.fromEntries(credentials)]));
}

export async function copiedUsers(
  admin: Admin,
  location: string,
  keysFile: string | null,
): Promise<Record<string, Record<string, string>>> {
  const { clusterId } = await admin.describeCluster();
  const { copies, problems } = await readMetadataCopies(location, keysFile);
  const images = copies
    .filter(({ isForgotten }) => !isForgotten)
    .map(({ image }) => image)
    .filter((image) => image.clusterId === clusterId);
  const [newest] = images.sort((one, other) => other.offset - one.offset);
  if (newest === undefined) {
    throw new CliError(
      problems[0] ?? `${location} has no metadata of cluster ${clusterId}. Specify a broker's data directory.`,
    );
  }
  return usersIn(newest);
}
