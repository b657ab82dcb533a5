/**
 * Determines a controller's quorum membership at startup: an initial voter of a new cluster, or an observer that joins
 * one. If the disk is already formatted, the voters in its log apply instead.
 */
import { formatAddress } from '@barnabas/common/config';
import { isWildcardHost } from '@barnabas/common/hosts';
import { randomUuid } from '@barnabas/metadata';
import type { Random } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { randomDirectoryId } from '@barnabas/raft';
import type { Identity, RaftOptions, Voter } from '@barnabas/raft';
import type { BoundAddress } from '@barnabas/rpc';
import type { ControllerConfig } from '../config.js';
import type { IntendedRole } from '../state-machine/readiness.js';

export interface MembershipFacts {
  /** The identity stored on disk, or undefined if the disk is new. */
  readonly identity: Pick<Identity, 'clusterId'> | undefined;
  readonly bound: BoundAddress;
  readonly random: Random;
}

type Membership = Pick<RaftOptions, 'clusterId' | 'endpoint'> &
  Required<Pick<RaftOptions, 'initialVoters' | 'bootstrapServers'>>;

/** Throws INVALID_CONFIG if a controller with a new disk must join a cluster but has not been given the cluster id. */
export function membershipOf(config: ControllerConfig, { identity, bound, random }: MembershipFacts): Membership {
  const voters = votersOf(config);
  const servers = config['controller.quorum.bootstrap.servers']?.map(formatAddress);
  const endpoint = endpointOf(config, voters, bound);
  const self = { id: config['node.id'], endpoint };
  const initialVoters = voters ?? (servers === undefined ? [self] : []);
  const isInitialVoter = initialVoters.some(({ id }) => id === self.id);
  const clusterId = config['cluster.id'] ?? identity?.clusterId ?? (isInitialVoter ? randomUuid(random) : undefined);
  if (clusterId === undefined) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      `Controller ${self.id} is joining an existing cluster, but its storage is not formatted. Run "barnabas storage format" with that cluster's id, or set cluster.id.`,
    );
  }
  return {
    clusterId,
    endpoint,
    initialVoters: isInitialVoter ? named(initialVoters, random) : [],
    bootstrapServers: servers ?? initialVoters.map((voter) => voter.endpoint),
  };
}

/**
 * Without cluster.id, an operator formats and promotes each controller in turn, and may wait for its readiness in
 * between. With it, as in the Helm chart, controllers join unattended.
 */
export function intendedRoleOf(config: ControllerConfig): IntendedRole {
  const voters = config['controller.quorum.voters'];
  if (voters !== null) return voters.some(({ id }) => id === config['node.id']) ? 'voter' : 'observer';
  const [own] = config['controller.advertised.listeners'] ?? config['controller.listeners'];
  const servers = config['controller.quorum.bootstrap.servers']?.map(formatAddress) ?? [];
  const isListed = own !== undefined && servers.includes(formatAddress(own));
  return isListed && config['cluster.id'] !== null ? 'member' : 'observer';
}

function votersOf(config: ControllerConfig): readonly Voter[] | undefined {
  return config['controller.quorum.voters']?.map((voter) => ({ id: voter.id, endpoint: formatAddress(voter) }));
}

/** Returns the address at which other controllers reach this one. */
function endpointOf(config: ControllerConfig, voters: readonly Voter[] | undefined, bound: BoundAddress): string {
  const advertised = config['controller.advertised.listeners']?.[0];
  if (advertised !== undefined) return formatAddress(advertised);
  const self = voters?.find(({ id }) => id === config['node.id']);
  if (self !== undefined) return self.endpoint;
  if (isWildcardHost(bound.host)) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      'This controller listens on all interfaces, so it has no address to advertise. Set controller.advertised.listeners.',
    );
  }
  return formatAddress(bound);
}

/**
 * Gives a sole initial voter a random directory id, since no other voter needs to know it. If the disk is lost and
 * reformatted, the controller is then a different voter and cannot be mistaken for one that still has its Raft state.
 */
function named(initialVoters: readonly Voter[], random: Random): readonly Voter[] {
  return initialVoters.length === 1
    ? initialVoters.map((voter) => ({ ...voter, directoryId: randomDirectoryId(random) }))
    : initialVoters;
}
