import { VirtualTime, silentLogger } from '@barnabas/common';
import { MetadataDelta, decodeImageFile, emptyImage, stateRecord } from '@barnabas/metadata';
import { CopyFiles } from './copy-files.js';

const IMAGE = 'broker-1';
const CHANGES = 'broker-1.changes';

function setUp(imageBytes: number) {
  const time = new VirtualTime();
  const objects = new Map<string, Buffer>();
  const puts: string[] = [];
  const warnings: string[] = [];
  const faults = { failing: '' };
  const files = {
    read: async (name: string) => objects.get(name),
    put: async (name: string, bytes: Buffer) => {
      if (name === faults.failing) throw new Error('disk failure');
      puts.push(name);
      objects.set(name, bytes);
    },
  };
  const timers = {
    after: (ms: number, callback: () => void) => {
      if (ms > 0) return time.after(ms, callback);
      queueMicrotask(callback);
      return { cancel() {} };
    },
  };
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const open = () => new CopyFiles({ name: IMAGE, files, timers, logger, onDue() {} });
  const copy = open();
  let image = emptyImage;
  const change = (bytes = 1, isSnapshot = false): void => {
    const records = [stateRecord(`key-${image.offset}`, 'x'.repeat(bytes))];
    const batch = { baseOffset: image.offset, endOffset: image.offset + 1, term: 1, records };
    const delta = new MetadataDelta(image);
    for (const record of records) delta.replay(record);
    image = delta.apply({ offset: batch.endOffset, term: 1 });
    copy.add(isSnapshot ? {} : { batch }, image);
  };
  change(imageBytes);
  /** The number of changes that a new run would find. */
  const stored = async () => decodeImageFile((await open().read()) ?? Buffer.alloc(0)).controllerState.size;
  return { time, objects, puts, warnings, faults, copy, change, stored };
}

async function largeCopyWithChanges() {
  const parts = setUp(300_000);
  await parts.copy.write();
  for (let count = 0; count < 2; count++) {
    parts.change();
    expect(parts.copy.isDue).toBe(true);
    await parts.copy.write();
  }
  return parts;
}

test('a small metadata copy is a single file', async () => {
  const { copy, change, puts, stored } = setUp(100);
  await copy.write();
  change();
  await copy.write();
  expect(puts).toEqual([IMAGE, IMAGE]);
  expect(await stored()).toBe(2);
});

test('a change to a large metadata copy writes only the batches since its image', async () => {
  const { copy, objects, puts, stored } = await largeCopyWithChanges();
  expect(puts).toEqual([IMAGE, CHANGES, CHANGES]);
  expect(objects.get(CHANGES)?.length).toBeLessThan(100);
  expect(copy.isDue).toBe(false);
  expect(await stored()).toBe(3);
});

test('a change that arrives while the image is written is not lost', async () => {
  const { copy, change, stored } = setUp(300_000);
  const writing = copy.write();
  change();
  await writing;
  await copy.write();
  expect(await stored()).toBe(2);
});

test.each(['a snapshot', 'many changes', 'ten minutes', 'a stop'])('the image is rewritten after %s', async (cause) => {
  const { time, copy, change, objects, stored } = await largeCopyWithChanges();
  change(cause === 'many changes' ? 2_000_000 : 1, cause === 'a snapshot');
  if (cause === 'a stop') copy.stop();
  time.advance(cause === 'ten minutes' ? 601_000 : 1_000);
  expect(copy.isDue).toBe(true);
  await copy.write();
  // Release 0.3.0 reads only this file.
  expect(decodeImageFile(objects.get(IMAGE) ?? Buffer.alloc(0)).offset).toBe(4);
  expect(await stored()).toBe(4);
});

test('changes that were left over from an earlier image are ignored', async () => {
  const { copy, change, faults, warnings, stored } = await largeCopyWithChanges();
  change(1, true);
  faults.failing = CHANGES;
  await expect(copy.write()).rejects.toThrow('disk failure');
  expect(await stored()).toBe(4);
  expect(warnings).toEqual([]);
  expect(copy.isDue).toBe(true);
});

test('damaged changes are reported, and the image is still used', async () => {
  const { objects, warnings, stored } = await largeCopyWithChanges();
  objects.get(CHANGES)?.fill(0, 30);
  expect(await stored()).toBe(1);
  expect(warnings).toHaveLength(1);
});
