import { v1 } from '@barnabas/protocol';
import { MemoryStoreFactory } from '@barnabas/store';
import { startController } from '../test-kit/cluster.js';
import { dumpMetadataLog, readStoredMetadata } from './metadata-log.js';
import type { DumpedMetadata } from './metadata-log.js';

const DIRECTORY = 'metadata';
const SECRET = 'salt=c2FsdA==,stored_key=c3RvcmVk,server_key=c2VydmVy,iterations=4096';

/** Returns the store of a stopped controller, optionally after it has taken a snapshot. */
async function populatedStore({ withSnapshot = false } = {}): Promise<MemoryStoreFactory> {
  const store = new MemoryStoreFactory();
  const config = withSnapshot ? { 'metadata.log.max.record.bytes.between.snapshots': 1024 } : {};
  const controller = await startController({ store, config });
  const set = (type: v1.ConfigResourceType, name: string, key: string, value: string) =>
    controller.client.incrementalAlterConfigs({
      resources: [{ resource: { type, name }, ops: [{ type: v1.AlterConfigOpType.SET, key, value }] }],
      validateOnly: false,
    });
  await set(v1.ConfigResourceType.USER, 'alice', 'SCRAM-SHA-256', SECRET);
  for (let count = 1; count <= 40; count++) {
    await set(v1.ConfigResourceType.GROUP, `group-${count}`, 'consumer.session.timeout.ms', '45000');
  }
  for (let ms = 50_000; withSnapshot && (await readStoredMetadata(store, DIRECTORY))?.snapshotIndex === 0; ms++) {
    await set(v1.ConfigResourceType.GROUP, 'group-1', 'consumer.session.timeout.ms', String(ms));
  }
  await controller.stop();
  return store;
}

async function dump(store: MemoryStoreFactory): Promise<DumpedMetadata[]> {
  const items: DumpedMetadata[] = [];
  for await (const item of dumpMetadataLog(store, DIRECTORY)) items.push(item);
  return items;
}

const recordsOf = (items: readonly DumpedMetadata[]) => items.flatMap((item) => (item.kind === 'record' ? [item] : []));

test('the metadata log dump dumps every record with its offset, and hides secrets', async () => {
  const items = await dump(await populatedStore());
  expect(items[0]).toMatchObject({
    kind: 'snapshot',
    index: 0,
    voters: [expect.stringMatching(/^1@127\.0\.0\.1:7800:/)],
  });
  const records = recordsOf(items);
  expect(records.map(({ offset }) => offset)).toEqual(records.map((_, index) => index));
  expect(records.map(({ record }) => record)).toContainEqual({
    type: 'config',
    data: { resourceType: 'USER', resourceName: 'alice', key: 'SCRAM-SHA-256', value: '(hidden)' },
  });
  expect(JSON.stringify(items)).not.toContain('c3RvcmVk');
});

test('builds the metadata image from a snapshot and the log entries after it', async () => {
  const store = await populatedStore({ withSnapshot: true });
  const stored = await readStoredMetadata(store, DIRECTORY);
  expect(stored?.problem).toBeUndefined();
  expect(stored?.snapshotIndex).toBeGreaterThan(0);
  expect(stored?.lastIndex).toBeGreaterThanOrEqual(stored?.snapshotIndex ?? Infinity);
  expect(stored?.image.configs.groups.size).toBe(40);
  const snapshotRecords = recordsOf(await dump(store)).filter(({ offset }) => offset === undefined);
  expect(snapshotRecords.length).toBeGreaterThan(1);
});

test('a corrupt metadata log entry is reported; the dump continues after it, but the metadata image ends before it', async () => {
  const store = await populatedStore();
  const open = await store.open(DIRECTORY);
  const { entries } = await open.readChunk({ gte: Buffer.from('e'), lt: Buffer.from('f'), chunkBytes: 1 << 20 });
  const position = entries.findIndex(({ value }) => value.includes('group-20'));
  const [damaged, last] = [entries[position], entries.at(-1)];
  if (damaged === undefined || last === undefined) throw new Error('the log has such entries');
  damaged.value[damaged.value.length - 1] = (damaged.value.at(-1) ?? 0) ^ 1;
  await open.write(
    [
      { type: 'put', ...damaged },
      { type: 'put', key: last.key, value: last.value.subarray(0, 5) },
    ],
    { sync: true },
  );
  await open.close();
  const items = await dump(store);
  const index = position + 1;
  expect(items.filter(({ kind }) => kind === 'corrupt')).toEqual([
    { kind: 'corrupt', index, why: 'the entry fails its checksum' },
  ]);
  expect(JSON.stringify(items)).toContain('group-39');
  expect(items.at(-1)).toEqual({ kind: 'unfinished', index: entries.length });
  const stored = await readStoredMetadata(store, DIRECTORY);
  expect(stored?.problem).toBe(`entry ${index} of the log is corrupt: the entry fails its checksum`);
  expect(stored?.image.configs.groups.size).toBe(19);
});

test('finds no metadata in a store without a metadata log', async () => {
  const store = new MemoryStoreFactory();
  await (await store.open(DIRECTORY)).close();
  expect(await readStoredMetadata(store, DIRECTORY)).toBeUndefined();
});
