import fs from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DiskValueFiles } from './disk-value-files.js';
import { sharedNameOf } from './value-file-names.js';

const NAME = sharedNameOf(1);
const SIZES = [1, 4095, 4096, 4097, 70_000, 3, 9_000_000, 8191];
const partOf = (size: number, index: number) => Buffer.alloc(size, `part ${index};`);
const CONTENT = Buffer.concat(SIZES.map(partOf));

let directory: string;
beforeEach(async () => (directory = await mkdtemp(join(tmpdir(), 'barnabas-uncached-'))));
afterEach(async () => {
  jest.restoreAllMocks();
  await rm(directory, { recursive: true });
});

async function writeAll() {
  const file = await new DiskValueFiles(directory).create(NAME);
  let end = 0;
  try {
    for (const part of SIZES.map(partOf)) {
      await file.write([part.subarray(0, 2), part.subarray(2)], end, { sync: true });
      end += part.length;
      const stored = await readFile(join(directory, NAME));
      expect(stored.subarray(0, end).equals(CONTENT.subarray(0, end))).toBe(true);
      expect(stored.subarray(end).equals(Buffer.alloc(stored.length - end))).toBe(true);
      expect(await file.size()).toBe(end);
    }
  } finally {
    await file.close();
  }
  expect((await readFile(join(directory, NAME))).equals(CONTENT)).toBe(true);
}

/** Replaces the result of the fourth direct write. */
function failFourthWrite(error: { code: string } | null) {
  const [{ write }, { open }] = [fs, fs.promises];
  // So that these tests also run on file systems without direct writes.
  jest
    .spyOn(fs.promises, 'open')
    .mockImplementation((path, flags, mode) =>
      open(path, typeof flags === 'number' ? flags & ~fs.constants.O_DIRECT : flags, mode),
    );
  let calls = 0;
  jest.spyOn(fs, 'write').mockImplementation((...args) => {
    const done = args.at(-1) as (error: Error | null, written: number) => void;
    if (++calls === 4) done(error && Object.assign(new Error(error.code), error), 0);
    else write(...args);
  });
  return () => calls;
}

test('appends of any size can be read at once, and the closed file has nothing else', writeAll);

(process.platform === 'linux' ? describe : describe.skip)('direct writes', () => {
  test('are all accepted if the file system supports them', async () => {
    const flags = fs.constants.O_WRONLY | fs.constants.O_CREAT | fs.constants.O_DIRECT;
    const probe = await fs.promises.open(join(directory, 'probe'), flags).catch(() => undefined);
    await probe?.close();
    const direct = jest.spyOn(fs, 'write');
    await writeAll();
    expect(direct).toHaveBeenCalledTimes(probe === undefined ? 0 : SIZES.length);
  });

  test.each([
    ['rejected', { code: 'EINVAL' }],
    ['short', null],
  ])('give way to ordinary writes after one is %s', async (_, error) => {
    const calls = failFourthWrite(error);
    await writeAll();
    expect(calls()).toBe(4);
  });

  test('report a disk error, and keep the earlier appends', async () => {
    failFourthWrite({ code: 'EIO' });
    await expect(writeAll()).rejects.toMatchObject({ kind: 'io' });
    expect((await readFile(join(directory, NAME))).equals(CONTENT.subarray(0, 8192))).toBe(true);
  });
});
