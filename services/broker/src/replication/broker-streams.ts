/** Opens replication streams over the network, to the broker addresses in the metadata log. */
import type { Timers } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { nodeEndpointOf } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import type { Connector } from '@barnabas/rpc';
import { coalescingLeaderStream } from './messages.js';
import type { LeaderStream } from './messages.js';

export function brokerStreams(
  connector: Connector,
  timers: Timers,
  image: () => MetadataImage,
  interBrokerListener?: string,
): (brokerId: number) => LeaderStream | undefined {
  return (brokerId) => {
    const broker = image().brokers.get(brokerId);
    if (broker === undefined) return undefined;
    const endpoint = nodeEndpointOf(broker, interBrokerListener);
    if (endpoint === undefined) return undefined;
    const client = connector.channel(formatAddress(endpoint)).client(internal.ReplicationServiceDefinition);
    return coalescingLeaderStream(client.replicate(), timers);
  };
}
