/**
 * Lets a node without an active controller distinguish a lost quorum, during which it keeps working, from its own
 * isolation, during which the cluster continues without it.
 */
import type { Clock } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { internal, toBarnabasError, v1 } from '@barnabas/protocol';
import { HealthDefinition, isConnectFailure } from '@barnabas/rpc';
import type { Channel, Connector } from '@barnabas/rpc';
import { nodeEndpointOf } from '../image.js';
import type { MetadataSource } from '../publisher.js';
import type { ControllerAddress, ControllerDirectory } from './controller-directory.js';

export interface PeerSurveyOptions {
  /** This broker's id. Absent on a gateway. */
  readonly brokerId?: number;
  readonly source: Pick<MetadataSource, 'image'>;
  readonly controllers: ControllerDirectory;
  readonly toControllers: Connector;
  readonly toBrokers: Connector;
  readonly interBrokerListener: string | undefined;
  readonly clock: Clock;
}

/** `absent`: its name does not resolve, or nothing accepts connections there. `silent`: any other failure. */
export type ControllerContact = 'responding' | 'absent' | 'silent';

export interface PeerReports {
  readonly controllers: readonly ControllerContact[];
  /** Whether this node's metadata has an unfenced broker other than itself. */
  readonly hasPeers: boolean;
  /** The responses of other brokers. */
  readonly brokers: readonly Pick<v1.GetMetadataResponse, 'metadataOffset' | 'brokers' | 'controllerId'>[];
}

const CALL = { timeoutMs: 2_000 };
const SURVEY_INTERVAL_MS = 2_000;
/** grpc.health.v1.HealthCheckResponse.ServingStatus */
const NOT_SERVING = 2;

export class PeerSurvey {
  #last: { readonly atMs: number; readonly reports: PeerReports } | undefined;

  constructor(private readonly options: PeerSurveyOptions) {}

  /** Describes how this node is cut off. Undefined if it is not. */
  async isolation(): Promise<string | undefined> {
    const { clock, source, brokerId } = this.options;
    if (this.#last === undefined || clock.monotonic() - this.#last.atMs >= SURVEY_INTERVAL_MS) {
      const [brokers, controllers] = await Promise.all([
        this.#askBrokers(),
        Promise.all(this.options.controllers.addresses.map((address) => this.#contactWith(address))),
      ]);
      const hasPeers = this.#peers().some(({ fenced }) => !fenced);
      this.#last = { atMs: clock.monotonic(), reports: { brokers, controllers, hasPeers } };
    }
    return isolationOf(this.#last.reports, source.image.offset, brokerId);
  }

  /** Whether there are other unfenced brokers, and all of them report that they are shutting down. */
  async areAllBrokersStopping(): Promise<boolean> {
    const request = { service: v1.MetadataServiceDefinition.fullName };
    const peers = this.#peers().filter(({ fenced }) => !fenced);
    const calls = await Promise.allSettled(
      peers.map(({ channel }) => channel.client(HealthDefinition).check(request, CALL)),
    );
    return calls.length > 0 && calls.every((call) => call.status === 'fulfilled' && call.value.status === NOT_SERVING);
  }

  async #contactWith(controller: ControllerAddress): Promise<ControllerContact> {
    const channel = this.options.toControllers.channel(formatAddress(controller));
    try {
      await channel.client(internal.ControllerServiceDefinition).describeQuorum({}, CALL);
      return 'responding';
    } catch (caught) {
      const error = toBarnabasError(caught);
      if (error.errorName === 'NOT_CONTROLLER') return 'responding';
      return isConnectFailure(error) ? 'absent' : 'silent';
    }
  }

  async #askBrokers(): Promise<v1.GetMetadataResponse[]> {
    const request = { topics: [], allowAutoTopicCreation: false, brokersOnly: true };
    const calls = this.#peers().map(({ channel }) =>
      channel.client(v1.MetadataServiceDefinition).getMetadata(request, CALL),
    );
    return (await Promise.allSettled(calls)).flatMap((call) => (call.status === 'fulfilled' ? [call.value] : []));
  }

  #peers(): { readonly fenced: boolean; readonly channel: Channel }[] {
    const { source, brokerId, toBrokers, interBrokerListener } = this.options;
    return [...source.image.brokers.values()].flatMap((broker) => {
      const endpoint = nodeEndpointOf(broker, interBrokerListener);
      if (broker.id === brokerId || endpoint === undefined) return [];
      return [{ fenced: broker.fenced, channel: toBrokers.channel(formatAddress(endpoint)) }];
    });
  }
}

export function isolationOf(reports: PeerReports, ownOffset: number, brokerId: number | undefined): string | undefined {
  const { controllers, hasPeers } = reports;
  const newer = reports.brokers.filter(({ metadataOffset }) => metadataOffset > ownOffset);
  if (brokerId === undefined) {
    // Newer metadata alone proves nothing: a quorum's last records may have reached only some nodes.
    if (newer.some(({ controllerId }) => controllerId !== -1))
      return 'the brokers have newer metadata from a controller that is unreachable';
  } else if (newer.some(({ brokers }) => brokers.find(({ id }) => id === brokerId)?.fenced !== false)) {
    return 'other brokers report that this broker is fenced';
  }
  if (reports.brokers.length > 0 || controllers.includes('responding')) return undefined;
  if (hasPeers || brokerId === undefined) return 'no controller or other broker is reachable';
  // A sole broker has no witness. It can have been fenced only if a majority of the controllers may be running.
  const silent = controllers.filter((contact) => contact === 'silent');
  return silent.length > controllers.length / 2 ? 'the controllers accept connections but do not respond' : undefined;
}
