/** Wipes, rolls back and corrupts disks, whether or not the cluster can tolerate it. */
import { decodeKey } from '@barnabas/log';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import { isLiveLog } from './census.js';
import type { LedgerRecord } from './ledger.js';
import { ProductionBroker } from './nodes.js';
import type { CarelessWorld } from './world.js';

export function wipe(world: CarelessWorld, node: RoleNode): void {
  replace(world, node, 'wiped', () => node.wipeDisk());
}

/** Takes a snapshot now, and restores it later. */
export function rollBack(world: CarelessWorld, node: RoleNode): void {
  const restore = node.snapshotDisk();
  world.trace.note(`  operator: snapshot of ${node.name}`);
  world.scheduleFault(world.rng.between(500, 20_000), 'rollback', () => replace(world, node, 'rolled back', restore));
}

/** Flips a bit in the last byte of a stored entry, which a checksum covers. `name` is part of the log's location. */
export function corrupt(world: CarelessWorld, broker: ProductionBroker, name = '', isLast = false): void {
  const { files } = broker.disk;
  const entries = files
    .locations()
    .filter((location) => isLiveLog(location) && location.includes(name))
    .flatMap(
      (location) =>
        files
          .disk(location)
          ?.synced.range({ chunkBytes: 1 })
          .map(({ key }) => ({ location, key })) ?? [],
    );
  if (entries.length === 0) return;
  const { location, key } = world.rng.pick(isLast ? entries.slice(-2) : entries);
  world.note('logs corrupted', `${broker.name} ${location} ${key.toString('hex')}`);
  const { offset, kind } = decodeKey(key) ?? {};
  const corrupts = ({ topicId, partition, batchOffset }: LedgerRecord): boolean =>
    kind !== 'segmentEnd' && batchOffset === offset && location.endsWith(`-${partition}.${topicId}`);
  world.damage(
    broker,
    () => files.disk(location)?.corrupt(key, (value) => value.fill((value.at(-1) ?? 0) ^ 1, value.length - 1)),
    { corrupts },
  );
}

function replace(world: CarelessWorld, node: RoleNode, how: 'wiped' | 'rolled back', replaceDisk: () => void): void {
  // A command has the disk mounted.
  if (node.kind === 'controller' && node.isAbsent) return;
  world.note(`${node.kind}s ${how}`, node.name);
  world.superseded.delete(node.name);
  node.losePower(false);
  node.disk.wasRestored ||= how === 'rolled back';
  if (!(node instanceof ProductionBroker)) return replaceDisk();
  if (how === 'wiped') node.rollbacks.onWiped();
  world.damage(node, replaceDisk, { isRollback: how === 'rolled back' });
}
