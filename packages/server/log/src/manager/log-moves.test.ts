/** Moving a log between a broker's log directories while it is written and read. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deferred, noMetrics, silentLogger, VirtualTime } from '@barnabas/common';
import { levelStoreFactory, MemoryStoreFactory } from '@barnabas/store';
import type { Disk } from '@barnabas/store';
import { until } from '../../../../../test/support/until.js';
import { DEFAULT_LOG_CONFIG, openLogDisks } from '../index.js';
import type { LogManager, PartitionLog } from '../index.js';
import { SKIPPED_OFFSETS } from '../recovery/log-losses.js';
import { batchOf, permitFor, readAll, TOPIC_ID } from '../test-support.js';

const LOG = { topic: 'orders', topicId: TOPIC_ID, partition: 0 };
const NOW = 1_700_000_000_000;

let memory: MemoryStoreFactory;
let starts = 0;

beforeEach(() => {
  memory = new MemoryStoreFactory();
});

function open(factory: Disk, directories = ['/a', '/b']) {
  const time = new VirtualTime();
  const [directory = '', ...moreDirectories] = directories;
  return openLogDisks({
    clock: time,
    timers: time,
    logger: silentLogger,
    metrics: noMetrics,
    directory,
    moreDirectories,
    clusterId: 'c',
    nodeId: 1,
    newDirectoryId: `id${++starts}`,
    factory,
  });
}

/** The memory store factory with some methods overridden. */
function changed(changes: Partial<Disk>): Disk {
  const unchanged: Disk = memory;
  return new Proxy(unchanged, {
    get: (target, name) => {
      const change = changes[name as keyof Disk];
      const value = change ?? target[name as keyof Disk];
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

const append = (log: PartitionLog, value: string) =>
  log.appendAsLeader(batchOf([value]), { leaderEpoch: 0, now: NOW }).stable;

async function written(logs: LogManager, ...values: string[]): Promise<PartitionLog> {
  const log = await logs.openLog(LOG, DEFAULT_LOG_CONFIG);
  for (const value of values) await append(log, value);
  return log;
}

async function directoryOf(logs: LogManager): Promise<string[]> {
  return (await logs.describe()).filter(({ logs: held }) => held.length > 0).map(({ directory }) => directory);
}

const isIn = (logs: LogManager, directory: string) => async () =>
  JSON.stringify(await directoryOf(logs)) === JSON.stringify([directory]);

test('a log and its checkpoint move to another directory during appends, and are found there after a restart', async () => {
  const logs = await open(memory);
  const log = await written(logs, 'a', 'b', 'c');
  log.noteHighWatermark(3);
  await log.deleteRecordsBefore(1, permitFor(log));
  logs.moveLog(LOG, '/b');
  const appended: string[] = [];
  await until(async () => {
    appended.push(`${appended.length}`);
    await append(log, appended.at(-1) ?? '');
    return isIn(logs, '/b')();
  });
  await append(log, 'end');
  expect(await readAll(log)).toEqual(['b', 'c', ...appended, 'end']);
  expect(logs.log(TOPIC_ID, 0)).toBe(log);
  await logs.close();

  const again = await open(memory);
  expect(await directoryOf(again)).toEqual(['/b']);
  const found = await again.openLog(LOG, DEFAULT_LOG_CONFIG);
  expect(found).toMatchObject({ logStartOffset: 1, highWatermark: 3 });
  expect(await readAll(found)).toEqual(['b', 'c', ...appended, 'end']);
  await again.close();
});

test.each([
  [undefined, 1 + SKIPPED_OFFSETS],
  [1, 1],
])(
  'a log that was moved while closed skips offsets after a loss only if it had crashed (epoch %s)',
  async (epoch, end) => {
    const first = await open(memory, ['/a']);
    (await written(first, 'a')).noteHighWatermark(1);
    await first.close({ cleanShutdownEpoch: epoch });
    await (await open(memory, epoch === undefined ? ['/a', '/b'] : ['/a'])).close({ cleanShutdownEpoch: 2 });
    const moving = await open(memory);
    moving.moveLog(LOG, '/b');
    await until(isIn(moving, '/b'));
    await moving.close({ cleanShutdownEpoch: 3 });
    await memory.destroy(`/b/orders-0.${TOPIC_ID}`);

    const logs = await open(memory);
    await expect(logs.openLog(LOG, DEFAULT_LOG_CONFIG)).rejects.toMatchObject({ facts: { lostTo: 1 } });
    expect((await logs.openLog(LOG, DEFAULT_LOG_CONFIG, { acceptLoss: true, leaderEpoch: 1 })).logEndOffset).toBe(end);
    await logs.close();
  },
);

test('moves a closed log, and creates a future log directly in its target directory', async () => {
  const logs = await open(memory);
  await written(logs, 'a');
  await logs.closeLog(TOPIC_ID, 0);
  logs.moveLog(LOG, '/b');
  await until(isIn(logs, '/b'));
  const other = { ...LOG, partition: 1 };
  logs.moveLog(other, '/b');
  await logs.openLog(other, DEFAULT_LOG_CONFIG);
  expect(await directoryOf(logs)).toEqual(['/b']);
  expect(await readAll(await logs.openLog(LOG, DEFAULT_LOG_CONFIG))).toEqual(['a']);
  expect(() => logs.moveLog(LOG, '/c')).toThrow(/\/c is not a log directory.*\/a,\/b/);
  await logs.close();
});

test('a log stays usable in its old directory if copying it to another directory fails', async () => {
  let copyFailed = false;
  const copy = async () => {
    copyFailed = true;
    throw new Error('the disk is full');
  };
  const logs = await open(changed({ copy }));
  const log = await written(logs, 'a');
  logs.moveLog(LOG, '/b');
  await until(async () => copyFailed);
  await until(isIn(logs, '/a'));
  await append(log, 'b');
  expect(await readAll(log)).toEqual(['a', 'b']);
  expect(log.offline).toBeUndefined();
  await logs.close();
});

test('a log stays in its old directory after a crash while it was being copied to another', async () => {
  const copied = deferred<void>();
  const copy = async (from: string, to: string) => {
    await memory.copy(from, to);
    copied.resolve();
    return new Promise<number>(() => {});
  };
  const logs = await open(changed({ copy }));
  const log = await written(logs, 'a');
  logs.moveLog(LOG, '/b');
  await copied.promise;
  await append(log, 'b');
  memory.crash();
  const again = await open(memory);
  expect(await directoryOf(again)).toEqual(['/a']);
  expect(await readAll(await again.openLog(LOG, DEFAULT_LOG_CONFIG))).toEqual(['a', 'b']);
  await again.close();
});

test('a moved log opens in its new directory after a crash before the old copy was deleted', async () => {
  const removing = deferred<void>();
  const destroy = () => {
    removing.resolve();
    return new Promise<void>(() => {});
  };
  const logs = await open(changed({ destroy }));
  const log = await written(logs, 'a');
  logs.moveLog(LOG, '/b');
  await removing.promise;
  await append(log, 'b');
  memory.crash();
  const again = await open(memory);
  expect(await readAll(await again.openLog(LOG, DEFAULT_LOG_CONFIG))).toEqual(['a', 'b']);
  expect(await directoryOf(again)).toEqual(['/b']);
  await again.close();
});

test('a log goes offline until a restart if the target disk fails while its move is being committed', async () => {
  let copies = 0;
  const copy = async (from: string, to: string) => {
    // The second copy is the last step before the target directory records that it owns the log.
    if (++copies === 2) memory.store('/b/checkpoints')?.failNextWrite({ applied: true });
    return memory.copy(from, to);
  };
  const logs = await open(changed({ copy }));
  const log = await written(logs, 'a');
  logs.moveLog(LOG, '/b');
  await until(async () => log.offline !== undefined);
  expect(() => append(log, 'b')).toThrow('offline');
  await logs.closeLog(TOPIC_ID, 0);
  await expect(logs.openLog(LOG, DEFAULT_LOG_CONFIG)).rejects.toThrow('restart the broker');
  memory.crash();
  const again = await open(memory);
  expect(await directoryOf(again)).toEqual(['/b']);
  expect(await readAll(await again.openLog(LOG, DEFAULT_LOG_CONFIG))).toEqual(['a']);
  await again.close();
});

test('a LevelDB log with a key index can move back and forth between directories during appends', async () => {
  const root = mkdtempSync(join(tmpdir(), 'barnabas-moves-'));
  const [a, b] = [join(root, 'a'), join(root, 'b')];
  const time = new VirtualTime();
  const logs = await openLogDisks({
    clock: time,
    timers: time,
    logger: silentLogger,
    metrics: noMetrics,
    factory: levelStoreFactory,
    directory: a,
    moreDirectories: [b],
    clusterId: 'c',
    nodeId: 1,
    newDirectoryId: 'id',
    limits: { writeBufferBytes: 64 * 1024 },
  });
  try {
    const log = await logs.openLog(LOG, { ...DEFAULT_LOG_CONFIG, keyIndexEnable: true });
    const values: string[] = [];
    for (const directory of [b, a, b]) {
      logs.moveLog(LOG, directory);
      await until(async () => {
        for (let n = 0; n < 10; n++) {
          values.push(`${values.length} ${'x'.repeat(5_000)}`);
          await append(log, values.at(-1) ?? '');
        }
        return isIn(logs, directory)();
      });
    }
    expect(await readAll(log, 0, { maxBytes: 1_000_000, maxOffset: log.logEndOffset })).toEqual(values);
    const [, held] = await logs.describe();
    expect(held?.logs[0]?.sizeInBytes).toBeGreaterThan(values.length * 5_000);
    expect(held?.disk?.usableBytes).toBeGreaterThan(0);
  } finally {
    await logs.close();
    rmSync(root, { recursive: true, force: true });
  }
});

/** Moves a log from /a to /b, and crashes after the first copy or before the source is removed. */
async function crashDuringMove(step: 'copy' | 'destroy'): Promise<void> {
  const reached = deferred<void>();
  const hang = async (from: string, to: string): Promise<never> => {
    if (step === 'copy') await memory.copy(from, to);
    reached.resolve();
    return new Promise<never>(() => {});
  };
  const logs = await open(changed({ [step]: hang }));
  await written(logs, 'a');
  logs.moveLog(LOG, '/b');
  await reached.promise;
  memory.crash();
}

test('an incomplete copy is set aside if the disk of its source is lost', async () => {
  await crashDuringMove('copy');
  const logs = await open(memory, ['/new', '/b']);
  expect(await memory.list('/b')).toContainEqual(expect.stringContaining('.aside-'));
  await logs.close();
});

test.each([true, false])(
  'an incomplete copy is set aside only if its source is unreadable: %s',
  async (isUnreadable) => {
    await crashDuringMove('copy');
    const openStore: Disk['open'] = (location, ...rest) =>
      isUnreadable && location.startsWith('/a/orders')
        ? Promise.reject(new Error('EIO'))
        : memory.open(location, ...rest);
    const logs = await open(changed({ open: openStore }));
    expect((await memory.list('/b')).some((name) => name.includes('.aside-'))).toBe(isUnreadable);
    await logs.close();
  },
);

test('the source of a move is kept if it received records while the disk of the target was away', async () => {
  await crashDuringMove('destroy');
  const alone = await open(memory, ['/a']);
  await written(alone, 'b');
  await alone.close();
  const logs = await open(memory);
  expect(await readAll(await written(logs))).toEqual(['a', 'b']);
  expect(await directoryOf(logs)).toEqual(['/a']);
  await logs.close();
});

test('batches that were truncated before a move can be appended again after it', async () => {
  const logs = await open(memory);
  const log = await written(logs, 'a', 'b');
  await log.truncateTo(1, permitFor(log));
  for (const directory of ['/b', '/a']) {
    logs.moveLog(LOG, directory);
    await until(isIn(logs, directory));
    await append(log, directory);
  }
  await logs.close();
  const again = await open(memory);
  expect(await readAll(await written(again))).toEqual(['a', '/b', '/a']);
  await again.close();
});
