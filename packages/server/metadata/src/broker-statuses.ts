/** Describes the registered brokers to a FailureDetector. */
import { formatAddress } from '@barnabas/common/config';
import type { BrokerStatus } from '@barnabas/rpc';
import { nodeEndpointOf } from './image.js';
import type { MetadataImage } from './image.js';

/** `listener` is this node's inter.broker.listener.name, if set. */
export function brokerStatuses({ brokers }: MetadataImage, listener: string | undefined): BrokerStatus[] {
  return [...brokers.values()].map((broker) => {
    const { id, epoch, fenced, inControlledShutdown } = broker;
    const endpoint = nodeEndpointOf(broker, listener);
    return { id, epoch, fenced, inControlledShutdown, address: endpoint === undefined ? '' : formatAddress(endpoint) };
  });
}
