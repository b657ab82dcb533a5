/**
 * Lets a node without an active controller distinguish a lost quorum, during which it keeps working, from its own
 * isolation, during which the cluster continues without it.
 */
import type { Clock } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { internal, toBarnabasError, v1 } from '@barnabas/protocol';
import type { Connector } from '@barnabas/rpc';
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

export interface PeerReports {
  /** A controller responded, or is known to be down. */
  readonly reachesControllerHost: boolean;
  /** The responses of other brokers. */
  readonly brokers: readonly Pick<v1.GetMetadataResponse, 'metadataOffset' | 'brokers'>[];
}

const CALL = { timeoutMs: 2_000 };
const SURVEY_INTERVAL_MS = 2_000;

export class PeerSurvey {
  #last: { readonly atMs: number; readonly reports: PeerReports } | undefined;

  constructor(private readonly options: PeerSurveyOptions) {}

  /** Describes how this node is cut off. Undefined if it is not. */
  async isolation(): Promise<string | undefined> {
    const { clock, controllers, source, brokerId } = this.options;
    if (this.#last === undefined || clock.monotonic() - this.#last.atMs >= SURVEY_INTERVAL_MS) {
      const hosts = Promise.all(controllers.addresses.map((address) => this.#reachesHostOf(address)));
      const reports = { brokers: await this.#askBrokers(), reachesControllerHost: (await hosts).includes(true) };
      this.#last = { atMs: clock.monotonic(), reports };
    }
    return isolationOf(this.#last.reports, source.image.offset, brokerId);
  }

  async #reachesHostOf(controller: ControllerAddress): Promise<boolean> {
    const channel = this.options.toControllers.channel(formatAddress(controller));
    try {
      await channel.client(internal.ControllerServiceDefinition).describeQuorum({}, CALL);
      return true;
    } catch (caught) {
      const { errorName, message } = toBarnabasError(caught);
      return errorName === 'NOT_CONTROLLER' || message.includes('ECONNREFUSED');
    }
  }

  async #askBrokers(): Promise<v1.GetMetadataResponse[]> {
    const { source, brokerId, toBrokers, interBrokerListener } = this.options;
    const calls = [...source.image.brokers.values()].flatMap((broker) => {
      const endpoint = nodeEndpointOf(broker, interBrokerListener);
      if (broker.id === brokerId || endpoint === undefined) return [];
      const client = toBrokers.channel(formatAddress(endpoint)).client(v1.MetadataServiceDefinition);
      return [client.getMetadata({ topics: [], allowAutoTopicCreation: false, brokersOnly: true }, CALL)];
    });
    return (await Promise.allSettled(calls)).flatMap((call) => (call.status === 'fulfilled' ? [call.value] : []));
  }
}

export function isolationOf(reports: PeerReports, ownOffset: number, brokerId: number | undefined): string | undefined {
  const newer = reports.brokers.filter(({ metadataOffset }) => metadataOffset > ownOffset);
  if (
    brokerId !== undefined &&
    newer.some(({ brokers }) => brokers.find(({ id }) => id === brokerId)?.fenced !== false)
  )
    return 'other brokers report that this broker is fenced';
  if (reports.reachesControllerHost) return undefined;
  if (reports.brokers.length === 0) return 'no controller or other broker is reachable';
  return brokerId === undefined && newer.length > 0
    ? 'no controller is reachable, and the brokers have newer metadata'
    : undefined;
}
