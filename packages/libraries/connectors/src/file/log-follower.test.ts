import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { Folders } from './folders';
import { logsOf } from './rotated-files';
import { LogFollower } from './log-follower';
import type { FollowOptions } from './log-follower';

const monotonic = (): number => performance.now();
const options: FollowOptions = {
  encoding: 'utf-8',
  maxBytes: 1_000_000,
  from: 'beginning',
  recordQuietMs: 0,
  rotationQuietMs: 0,
  monotonic,
  clock: () => Date.now(),
  folders: new Folders(monotonic),
  warn: () => undefined,
};

type Step = 'append' | 'rename' | 'copytruncate' | 'compress' | 'move' | 'read' | 'close' | 'restart';

test('the log follower reads each line exactly once across random file rotations and restarts', async () => {
  const rotations = ['rename', 'copytruncate', 'compress', 'move'] as const;
  const steps = fc.array(
    fc.constantFrom<Step>(...rotations, 'append', 'append', 'append', 'read', 'read', 'read', 'close', 'restart'),
    { maxLength: 25, size: 'max' },
  );
  // The follower sees neither the second file at the log's path, nor any line after it.
  const examples = rotations.flatMap((first) =>
    rotations.map((second): [Step[]] => [['append', 'read', first, 'append', second]]),
  );
  await fc.assert(
    fc.asyncProperty(steps, async (some) => {
      const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-follow-'));
      const log = path.join(folder, 'a.log');
      let nowMs = 0;
      const follow = (offset?: ConstructorParameters<typeof LogFollower>[3]) =>
        new LogFollower(log, { ...options, monotonic: () => nowMs }, () => true, offset);
      let follower = follow();
      const [written, read]: [string[], string[]] = [[], []];
      let offset: ConstructorParameters<typeof LogFollower>[3];
      const take = async (): Promise<void> => {
        nowMs += 3_000;
        if (follower.isIdle && !(await follower.hasChanged())) return;
        for (const record of await follower.read()) {
          read.push(record.text);
          offset = record.offset;
        }
      };
      const rotatedName = (number: number): string => `${log}.${number}`;
      const shift = (): void => {
        for (let number = 30; number > 0; number--) {
          for (const suffix of ['', '.gz']) {
            const name = rotatedName(number) + suffix;
            if (fs.existsSync(name)) fs.renameSync(name, rotatedName(number + 1) + suffix);
          }
        }
      };
      // Each change gets a later time, however quickly the test runs.
      let seconds = 1_000;
      const write = (file: string, data: string | Buffer, flag = 'w'): void => {
        fs.writeFileSync(file, data, { flag });
        fs.utimesSync(file, 0, ++seconds);
      };
      try {
        write(log, '');
        for (const step of some) {
          if (step === 'append') {
            // Distinct lines of equal length.
            written.push(String(written.length + 100));
            write(log, `${written.at(-1)}\n`, 'a');
          } else if (step === 'read') await take();
          else if (step === 'close') await follower.close();
          else if (step === 'restart') {
            await follower.close();
            follower = follow(offset);
          } else if (fs.existsSync(log)) {
            shift();
            if (step === 'copytruncate') write(rotatedName(1), fs.readFileSync(log));
            else if (step === 'compress') {
              write(`${rotatedName(1)}.gz`, gzipSync(fs.readFileSync(log)));
              fs.rmSync(log);
            } else fs.renameSync(log, rotatedName(1));
            if (step !== 'move') write(log, '');
            fs.utimesSync(folder, 0, ++seconds);
          }
        }
        for (let turn = 0; turn < 50; turn++) await take();
        expect(follower.isIdle).toBe(true);
        expect(read).toEqual(written);
      } finally {
        await follower.close();
        fs.rmSync(folder, { recursive: true });
      }
    }),
    { seed: 11, numRuns: 40, examples },
  );
}, 60_000);

test('the log follower lists a directory once for all log files in it, and again after the directory changes', async () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-folders-'));
  const pathOf = (name: string) => path.join(folder, name);
  const listings = jest.spyOn(fs.promises, 'readdir');
  try {
    for (const name of ['a.log', 'a.log.1', 'a-2026-01-31.log.gz', 'b.log', 'c.log.2'])
      fs.writeFileSync(pathOf(name), '');
    fs.utimesSync(folder, 1, 1.5);
    let now = 0;
    const folders = new Folders(() => now);
    await folders.filesOf(pathOf('a.log'));
    now = 60;
    listings.mockClear();
    expect(await folders.filesOf(pathOf('a.log'))).toEqual(['a-2026-01-31.log.gz', 'a.log', 'a.log.1'].map(pathOf));
    expect(await folders.filesOf(pathOf('b.log'))).toEqual([pathOf('b.log')]);
    expect(await folders.filesOf(pathOf('c.log'))).toEqual([pathOf('c.log.2')]);
    expect(listings).toHaveBeenCalledTimes(1);
    fs.writeFileSync(pathOf('b.log.1'), '');
    expect(await folders.filesOf(pathOf('b.log'))).toEqual(['b.log', 'b.log.1'].map(pathOf));
    expect(await folders.filesOf(pathOf('b.log.9/x'))).toEqual([]);
  } finally {
    listings.mockRestore();
    fs.rmSync(folder, { recursive: true });
  }
});

test('derives the possible names of a log file from the name of a rotated file', () => {
  expect(logsOf('a-2026-01.log.gz')).toEqual(['a.log', 'a-2026.log']);
  expect(logsOf('.1')).toEqual([]);
  const name = fc.string({ unit: fc.constantFrom('a', '1', '-', '.', 'old', 'gz'), maxLength: 8 });
  fc.assert(
    fc.property(name, name, (one, log) => {
      for (const other of logsOf(one)) expect(other.length).toBeGreaterThan(0);
      if (log !== '') expect(logsOf(`${log}.1`)).toContain(log);
    }),
    { seed: 3, numRuns: 500 },
  );
});

test.each([
  ['one\ntwo', 'does not end with a newline'],
  ['one\rtwo\r', 'uses carriage returns as line endings'],
  ['one\ntwo\n', undefined],
])('the log follower warns once of an unterminated last line: %j', async (text, problem) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-follow-'));
  const log = path.join(folder, 'a.log');
  const warnings: string[] = [];
  fs.writeFileSync(log, text);
  fs.utimesSync(log, 1, 1);
  const follower = new LogFollower(log, { ...options, warn: (one) => void warnings.push(one) }, () => true);
  try {
    while (!follower.isIdle) await follower.read();
    fs.utimesSync(log, 2, 2);
    await follower.read();
    expect(warnings).toEqual(problem === undefined ? [] : [expect.stringContaining(`${log} ${problem}`)]);
  } finally {
    await follower.close();
    fs.rmSync(folder, { recursive: true });
  }
});
