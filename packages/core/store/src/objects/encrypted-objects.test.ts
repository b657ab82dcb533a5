/** Objects are encrypted whole and read by range. Objects written before encryption stay readable. */
import { EncryptedObjects, MasterKeys, MemoryObjects } from '../index.js';

const KEY = { name: 'k', bytes: Buffer.alloc(32, 1) };
const BODY = Buffer.from(Array.from({ length: 30_000 }, (_, at) => `secret ${at}`).join(' '));
const ALL = Number.MAX_SAFE_INTEGER;

let memory: MemoryObjects;
let objects: EncryptedObjects;
beforeEach(async () => {
  memory = new MemoryObjects();
  objects = new EncryptedObjects(memory, new MasterKeys([KEY]));
  await objects.put('a/1', BODY);
});

it.each([
  [0, ALL],
  [0, 1],
  [65_535, 65_537],
  [65_536, 131_072],
  [BODY.length - 5, ALL],
  [100_000, 100_000],
  [BODY.length + 10, ALL],
  [10_000_000, ALL],
])('decrypts the byte range %d to %d of an object', async (from, to) => {
  expect((await objects.read('a/1', from, to))?.equals(BODY.subarray(from, to))).toBe(true);
});

it('an encrypted object store encrypts new objects, and still reads unencrypted ones', async () => {
  expect(memory.objects.get('a/1')?.includes('secret')).toBe(false);
  memory.objects.set('a/2', BODY);
  expect((await objects.read('a/2', 0, ALL))?.equals(BODY)).toBe(true);
  expect(await objects.read('a/3', 0, ALL)).toBeUndefined();
  await objects.put('a/3', BODY);
  expect(await objects.read('a/3', 0, 6)).toEqual(Buffer.from('secret'));
  const plain = new EncryptedObjects(memory, MasterKeys.none);
  await plain.put('a/4', BODY);
  expect(memory.objects.get('a/4')?.equals(BODY)).toBe(true);
  expect((await objects.list('a/')).map(({ name }) => name)).toEqual(['a/1', 'a/2', 'a/3', 'a/4']);
  await expect(plain.read('a/1', 0, ALL)).rejects.toMatchObject({ kind: 'wrong-key' });
});

it('rejects an encrypted object that was modified or renamed', async () => {
  const body = Buffer.from(memory.objects.get('a/1') ?? '');
  await objects.read('a/1', 0, 10);
  memory.objects.set('a/2', body);
  await expect(objects.read('a/2', 0, 10)).rejects.toThrow('a/2 failed its integrity check');
  const changed = Buffer.from(body);
  changed.writeUInt8(changed.readUInt8(70_000) ^ 1, 70_000);
  memory.objects.set('a/1', changed);
  await expect(objects.read('a/1', 0, ALL)).rejects.toThrow('a/1 failed its integrity check');
});

it('an encrypted object store reads an object that another node has overwritten', async () => {
  await objects.read('a/1', 0, 10);
  await new EncryptedObjects(memory, new MasterKeys([KEY])).put('a/1', BODY);
  expect(await objects.read('a/1', 0, 6)).toEqual(Buffer.from('secret'));
});
