/** Brokers without logs, in three racks. Each registers, sends heartbeats, and reads the metadata without decoding it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { systemRandom } from '@barnabas/common/system';
import { announcedFeatures, randomUuid } from '@barnabas/metadata';
import { internal, toBarnabasError } from '@barnabas/protocol';
import { createConnector, serve } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { until } from '../../support/until.js';

const HEARTBEAT_MS = 2_000;
const SERVICE = internal.ControllerServiceDefinition;
const { followMetadata } = SERVICE.methods;
const UNDECODED = {
  ...SERVICE,
  methods: {
    followMetadata: { ...followMetadata, responseType: { ...followMetadata.responseType, decode: () => ({}) } },
  },
};

export const rackOf = (brokerId: number): string => `zone-${brokerId % 3}`;

export class StandIns {
  /** The racks whose brokers send no heartbeats. */
  readonly silentRacks = new Set<string>();
  readonly #connectors: Connector[] = [];
  readonly #control = createConnector();
  readonly #stopped = new AbortController();
  /** The brokers' port. A controller fences a broker at once if its port refuses connections. */
  readonly #server = serve({ listen: { host: '127.0.0.1', port: 0 }, services: [] });
  #activeId = 1;

  /** `controllers` are the voters' addresses, in the order of their ids from 1. */
  constructor(private readonly controllers: readonly string[]) {}

  /** Waits until a controller is active, and returns its id, address and term. */
  async quorum(): Promise<{ readonly id: number; readonly address: string; readonly term: number }> {
    const ask = async (address: string, index: number) => {
      const { leaderId, term } = await this.#control.channel(address).client(SERVICE).describeQuorum({});
      if (leaderId !== index + 1) throw new Error('not the active controller');
      return { id: leaderId, address, term };
    };
    const found = await until(() => Promise.any(this.controllers.map(ask)).catch(() => undefined), 'a controller');
    this.#activeId = found.id;
    return found;
  }

  async add(brokerId: number): Promise<void> {
    const connector = createConnector();
    this.#connectors.push(connector);
    const channelTo = (id: number) => connector.channel(this.controllers[id - 1] ?? '');
    const active = () => channelTo(this.#activeId).client(SERVICE);
    const registration = internal.RegisterBrokerRequest.create({
      brokerId,
      rack: rackOf(brokerId),
      incarnationId: randomUuid(systemRandom),
      features: announcedFeatures(),
      endpoints: [{ name: 'CLIENT', host: '127.0.0.1', port: (await this.#server).port }],
    });
    const { brokerEpoch } = await this.#whenActive(() => active().registerBroker(registration));
    const heartbeat = () =>
      active().brokerHeartbeat(
        internal.BrokerHeartbeatRequest.create({
          brokerId,
          brokerEpoch,
          metadataOffset: brokerEpoch + 1,
          timeMs: Date.now(),
        }),
      );
    await this.#whenActive(heartbeat);
    channelTo(1 + (brokerId % this.controllers.length))
      .client(UNDECODED)
      .followMetadata(internal.FollowMetadataRequest.create({ nodeId: brokerId }))
      .handle({ onMessage: () => {}, onClose: () => {} });
    const { signal } = this.#stopped;
    const run = async (): Promise<void> => {
      while (!signal.aborted) {
        await sleep(HEARTBEAT_MS, undefined, { ref: false });
        if (!signal.aborted && !this.silentRacks.has(rackOf(brokerId))) await heartbeat().catch(() => {});
      }
    };
    void run();
  }

  /** Retries as a broker does. A Raft leader accepts calls only after it has applied the entries of earlier terms. */
  #whenActive<T>(call: () => Promise<T>): Promise<T> {
    const attempt = () =>
      call().catch(async (error: unknown) => {
        if (toBarnabasError(error).errorName !== 'NOT_CONTROLLER') throw error;
        await this.quorum();
        return undefined;
      });
    return until(attempt, 'the active controller');
  }

  async close(): Promise<void> {
    this.#stopped.abort();
    for (const connector of [this.#control, ...this.#connectors]) connector.close();
    await (await this.#server).stop(0);
  }
}
