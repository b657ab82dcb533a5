/**
 * Presents gateways to Kafka clients as brokers. Node ids are derived from addresses alone, so gateways that know the
 * same peers return the same metadata.
 */
import { present } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import type { Address } from '@barnabas/common/config';
import { hashOf } from './rendezvous-hashing.js';
import type { KafkaGateways, KafkaNode } from './cluster-view.js';

/** Ids have six digits, so that they are not mistaken for broker ids. */
const [FIRST_ID, IDS] = [100_000, 900_000];

/**
 * `alive` returns the gateways of the set, as the same array until they change. Until it knows of another gateway, this
 * one appears as a single node that represents all brokers. From then on it keeps the id derived from its address.
 */
export function knownGateways(own: Address, alive: () => readonly Address[]): () => KafkaGateways | undefined {
  const isOwnAddress = ({ host, port }: Address): boolean => host === own.host && port === own.port;
  let addresses: readonly Address[] | undefined;
  let gateways: KafkaGateways | undefined;
  return () => {
    if (addresses === alive()) return gateways;
    addresses = alive();
    const others = addresses.filter((address) => !isOwnAddress(address));
    if (gateways === undefined && others.length === 0) return undefined;
    const nodes = nodesAt([own, ...others]);
    // A gateway that is leaving remains advertised if there is no other.
    const isNamed = others.length === 0 || addresses.some(isOwnAddress);
    gateways = {
      own: present(nodes.find(isOwnAddress), 'this gateway'),
      all: nodes.filter((node) => isNamed || !isOwnAddress(node)),
    };
    return gateways;
  };
}

/** Sorted by id. If two addresses have the same hash, the later one gets the next id. */
function nodesAt(addresses: readonly Address[]): readonly KafkaNode[] {
  const nodes = new Map<number, KafkaNode>();
  for (const { host, port } of addresses.toSorted((a, b) => (formatAddress(a) < formatAddress(b) ? -1 : 1))) {
    let id = FIRST_ID + (hashOf(formatAddress({ host, port })) % IDS);
    while (nodes.has(id)) id += 1;
    nodes.set(id, { id, host, port, rack: '' });
  }
  return [...nodes.values()].toSorted((a, b) => a.id - b.id);
}
