/** Converts brokers and addresses from wire messages. */
import type { v1 } from '@barnabas/protocol';
import type { BrokerNode } from './cluster-view.js';

/** Formats `host:port`, with an IPv6 host in brackets. */
export function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

export function fromWireBroker(broker: v1.Broker): BrokerNode {
  const { id, rack, fenced } = broker;
  return { id, address: addressOf(broker), rack, fenced };
}
