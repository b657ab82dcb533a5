/**
 * Counts the bytes between this node and brokers in other racks. The node that opened a connection counts both of its
 * directions, so the sum over all nodes has every byte once. The racks of clients and controllers are not known.
 */
import type { Counter, Metrics, Timer, Timers } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import type { MetadataImage } from '@barnabas/metadata';
import type { CountedConnection } from '@barnabas/rpc';

const INTERVAL_MS = 1_000;

interface Counted {
  readonly address: string;
  sent: number;
  received: number;
}

export interface RackTrafficParts {
  /** This node's rack. Without one, nothing is counted. */
  readonly rack: string | undefined;
  readonly brokers: () => MetadataImage['brokers'] | undefined;
  readonly metrics: Metrics;
  readonly timers: Timers;
}

export class RackTraffic {
  readonly #bytes: Counter;
  readonly #connections = new Map<CountedConnection, Counted>();
  #timer: Timer | undefined;
  #racks: { readonly brokers: unknown; readonly byAddress: ReadonlyMap<string, string> } | undefined;

  constructor(private readonly parts: RackTrafficParts) {
    this.#bytes = parts.metrics.counter({
      name: 'barnabas_cross_rack_bytes_total',
      help: 'Bytes on the connections that this node opened to brokers in other racks. Sum it over all nodes for the traffic between zones, without that of clients.',
      labels: ['peer_rack', 'direction'],
    });
  }

  add(address: string, connection: CountedConnection): void {
    if (this.parts.rack === undefined) return;
    this.#connections.set(connection, { address, sent: 0, received: 0 });
    this.#timer ??= this.parts.timers.after(INTERVAL_MS, () => this.#count());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #count(): void {
    for (const [connection, counted] of this.#connections) {
      const sent = Math.max(counted.sent, connection.bytesWritten);
      const received = Math.max(counted.received, connection.bytesRead);
      const rack = this.#rackAt(counted.address);
      if (rack !== '' && rack !== this.parts.rack) {
        this.#bytes.add(sent - counted.sent, { peer_rack: rack, direction: 'sent' });
        this.#bytes.add(received - counted.received, { peer_rack: rack, direction: 'received' });
      }
      Object.assign(counted, { sent, received });
      if (connection.destroyed) this.#connections.delete(connection);
    }
    this.#timer = this.parts.timers.after(INTERVAL_MS, () => this.#count());
  }

  /** Empty if the address is not that of a broker with a rack. */
  #rackAt(address: string): string {
    const brokers = this.parts.brokers();
    if (this.#racks === undefined || this.#racks.brokers !== brokers) {
      const byAddress = new Map<string, string>();
      for (const { endpoints, rack } of brokers?.values() ?? [])
        for (const endpoint of endpoints) byAddress.set(formatAddress(endpoint), rack);
      this.#racks = { brokers, byAddress };
    }
    return this.#racks.byAddress.get(address) ?? '';
  }
}
