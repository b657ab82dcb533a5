/**
 * Lets a node without an active controller distinguish a lost quorum, during which it keeps working, from its own
 * isolation, during which the cluster continues without it. A gateway that has a controller also checks its brokers.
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

/**
 * `absent`: its name does not resolve, or its machine refuses connections, so it is not running. `silent`: any other
 * failure, so it may be running out of reach.
 */
export type Contact = 'responding' | 'absent' | 'silent';

export interface PeerReports {
  /** One for each voter. */
  readonly controllers: readonly Contact[];
  /** One for each other broker that is unfenced in this node's metadata. */
  readonly peers: readonly Contact[];
  /** The responses of other brokers, fenced or not. */
  readonly brokers: readonly Pick<v1.GetMetadataResponse, 'metadataOffset' | 'brokers' | 'controllerId'>[];
}

const CALL = { timeoutMs: 2_000 };
const SURVEY_INTERVAL_MS = 2_000;
/** Both the interval and the timeout. */
const PROBE_MS = 5_000;
/** These probes take longer than the default session timeout, so brokers that are down have been fenced by then. */
const MAX_FAILED_PROBES = 3;
/** grpc.health.v1.HealthCheckResponse.ServingStatus */
const NOT_SERVING = 2;
const NO_RESPONSE: readonly string[] = ['NETWORK_EXCEPTION', 'REQUEST_TIMED_OUT'];
const NO_ROUTE = /ETIMEDOUT|EHOSTUNREACH|EHOSTDOWN|ENETUNREACH/;

export class PeerSurvey {
  #last: { readonly atMs: number; readonly reports: PeerReports } | undefined;
  #probedAtMs: number | undefined;
  #failedProbes = 0;

  constructor(private readonly options: PeerSurveyOptions) {}

  /**
   * For a gateway that reaches the controllers: describes how it is cut off from the brokers, if it is. Returns the
   * result of earlier probes, and starts the next one when it is due.
   */
  isolationFromBrokers(): string | undefined {
    const nowMs = this.options.clock.monotonic();
    this.#probedAtMs ??= nowMs;
    if (nowMs - this.#probedAtMs >= PROBE_MS) {
      this.#probedAtMs = nowMs;
      void this.#probeBrokers();
    }
    return this.#failedProbes < MAX_FAILED_PROBES ? undefined : 'most of the unfenced brokers are unreachable';
  }

  /** Describes how this node is cut off. Undefined if it is not. */
  async isolation(): Promise<string | undefined> {
    const { clock, source, brokerId } = this.options;
    if (this.#last === undefined || clock.monotonic() - this.#last.atMs >= SURVEY_INTERVAL_MS) {
      const { voters, addresses } = this.options.controllers;
      const [brokers, controllers] = await Promise.all([
        this.#askBrokers(),
        Promise.all((voters.length > 0 ? voters : addresses).map((address) => this.#contactWith(address))),
      ]);
      this.#last = { atMs: clock.monotonic(), reports: { ...brokers, controllers } };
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

  async #probeBrokers(): Promise<void> {
    const peers = this.#peers().filter(({ fenced }) => !fenced);
    const calls = await Promise.allSettled(
      peers.map(async ({ channel }) =>
        channel.client(HealthDefinition).check({ service: '' }, { timeoutMs: PROBE_MS }),
      ),
    );
    const lost = calls.filter(
      (call) => call.status === 'rejected' && NO_RESPONSE.includes(toBarnabasError(call.reason).errorName),
    );
    this.#failedProbes = lost.length > peers.length / 2 ? this.#failedProbes + 1 : 0;
  }

  async #contactWith(controller: ControllerAddress): Promise<Contact> {
    const channel = this.options.toControllers.channel(formatAddress(controller));
    try {
      await channel.client(internal.ControllerServiceDefinition).describeQuorum({}, CALL);
      return 'responding';
    } catch (caught) {
      return toBarnabasError(caught).errorName === 'NOT_CONTROLLER' ? 'responding' : contactAfter(caught);
    }
  }

  async #askBrokers(): Promise<Pick<PeerReports, 'brokers' | 'peers'>> {
    const request = { topics: [], allowAutoTopicCreation: false, brokersOnly: true };
    const brokers: v1.GetMetadataResponse[] = [];
    const peers: Contact[] = [];
    const ask = async (channel: Channel): Promise<Contact> => {
      brokers.push(await channel.client(v1.MetadataServiceDefinition).getMetadata(request, CALL));
      return 'responding';
    };
    await Promise.all(
      this.#peers().map(async ({ fenced, channel }) => {
        const contact = await ask(channel).catch(contactAfter);
        if (!fenced) peers.push(contact);
      }),
    );
    return { brokers, peers };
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

function contactAfter(failure: unknown): Contact {
  const error = toBarnabasError(failure);
  return isConnectFailure(error) && !NO_ROUTE.test(error.message) ? 'absent' : 'silent';
}

const count = (contacts: readonly Contact[], kind: Contact): number => contacts.filter((one) => one === kind).length;

/** Rules: docs/operations.md, "Readiness". */
export function isolationOf(reports: PeerReports, ownOffset: number, brokerId: number | undefined): string | undefined {
  const { controllers, peers } = reports;
  const newer = reports.brokers.filter(({ metadataOffset }) => metadataOffset > ownOffset);
  if (brokerId === undefined) {
    // Newer metadata alone proves nothing: a quorum's last records may have reached only some nodes.
    if (newer.some(({ controllerId }) => controllerId !== -1))
      return 'the brokers have newer metadata from a controller that is unreachable';
  } else if (newer.some(({ brokers }) => brokers.find(({ id }) => id === brokerId)?.fenced !== false)) {
    return 'other brokers report that this broker is fenced';
  }
  // No quorum can exist without these controllers, so the cluster has not continued elsewhere.
  if (count(controllers, 'responding') > controllers.length / 2) return undefined;
  const self = brokerId === undefined ? 0 : 1;
  const total = peers.length + self;
  const reached = count(peers, 'responding') + self;
  const reason = `no controller quorum is reachable, and only ${reached} of ${total} brokers are`;
  if (reached <= total / 2) return reason;
  if (count(controllers, 'silent') <= controllers.length / 2) return undefined;
  // A quorum may be running out of reach, and may have fenced every broker on this side. A sole broker has no witness.
  if (peers.length === 0) return 'a majority of the controllers does not respond';
  // An unready broker only blocks evictions, but unready gateways turn all clients away. So a gateway stays until a
  // third of the brokers is silent, when nearly every partition with three replicas has stalled.
  const silent = count(peers, 'silent');
  return silent >= (brokerId === undefined ? total / 3 : 1) ? reason : undefined;
}
