/**
 * Flips bits in stored batches without telling anyone, on any number of a partition's replicas. One replica of each
 * batch stays intact, so no loss is ever permitted.
 */
import type { Cluster } from '../cluster/cluster.js';
import type { BrokerNode } from '../cluster/nodes/broker-node.js';

interface Damage {
  readonly broker: BrokerNode;
  readonly location: string;
  readonly key: Buffer;
  readonly offset: number;
  readonly value: Buffer;
}

/** No read detects a flip in these bytes of a batch, so the other checks would see replicas that differ. */
const LEADER_EPOCH = { from: 12, to: 16 };

export class LatentDamage {
  readonly #injected: Damage[] = [];

  constructor(private readonly cluster: Cluster) {
    this.#schedule();
  }

  /** Looks at the disks themselves, because reading a log would repair it. */
  remaining(): string[] {
    return this.#present().map(({ broker, location, offset }) => `${location} of ${broker.name} at offset ${offset}`);
  }

  #present(): Damage[] {
    return this.#injected.filter(({ broker, location, key, value }) =>
      broker.disk.files.disk(location)?.written.get(key)?.equals(value),
    );
  }

  #schedule(): void {
    const { scheduler, rng } = this.cluster;
    scheduler.after(rng.between(100, 600), 'latent damage', () => {
      if (this.cluster.isWindingDown) return;
      this.#damagePartition();
      this.#schedule();
    });
  }

  #damagePartition(): void {
    const { rng, brokers, image, counters } = this.cluster;
    const { topic, partition } = rng.pick(this.cluster.partitions());
    const topicId = image?.topics.named(topic)?.id ?? '';
    const { replicas = [] } = image?.topics.partition(topicId, partition) ?? {};
    const holders = brokers.filter(({ id }) => replicas.includes(id));
    const committedTo = Math.min(...holders.map(({ logs }) => logs?.log(topicId, partition)?.highWatermark ?? 0));
    const suffix = `-${partition}.${topicId}`;
    const damaged = holders.filter((broker) => this.#damageReplica(broker, suffix, committedTo, replicas.length));
    if (damaged.length > 1 && damaged.length === replicas.length) counters.count('all replicas damaged at once');
  }

  #damageReplica(broker: BrokerNode, suffix: string, committedTo: number, replicas: number): boolean {
    const { rng, trace, counters } = this.cluster;
    const location = broker.disk.files.locations().find((name) => name.endsWith(suffix)) ?? '';
    const file = broker.disk.files.disk(location);
    const offsetOf = (key: Buffer): number => Number(key.readBigUInt64BE());
    // A replica whose last batch is damaged after a crash cannot know its end, and is copied as a whole.
    const batches = (file?.synced.range({ chunkBytes: 1 }) ?? [])
      .filter(({ key }) => key.at(-1) !== 0 && offsetOf(key) < committedTo)
      .slice(0, -1);
    if (batches.length === 0) return false;
    const { key, value: intact } = rng.pick(batches);
    const [offset, position] = [offsetOf(key), rng.below(intact.length)];
    const earlier = this.#injected.filter((one) => one.location === location && one.offset === offset);
    if (earlier.length >= replicas - 1 || (position >= LEADER_EPOCH.from && position < LEADER_EPOCH.to)) return false;
    if (earlier.some((one) => one.broker === broker)) return false;
    const value = Buffer.from(intact);
    value.writeUInt8(value.readUInt8(position) ^ (1 << rng.below(8)), position);
    file?.corrupt(key, () => value);
    this.#injected.push({ broker, location, key, offset, value });
    trace.note(`  ${location} of ${broker.name} is damaged at offset ${offset}`);
    counters.count('batches damaged');
    return true;
  }
}
