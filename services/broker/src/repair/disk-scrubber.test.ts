import { deferred, DiskMonitor, noMetrics, silentLogger, VirtualTime } from '@barnabas/common';
import type { LossReport, ScrubProgress } from '@barnabas/log';
import { SCRUB_CHECK_INTERVAL_MS } from '@barnabas/metadata';
import { DiskScrubber } from './disk-scrubber.js';
import type { ScrubbedReplica } from './disk-scrubber.js';

const MIB = 1 << 20;
const INTERVAL_MS = 6 * SCRUB_CHECK_INTERVAL_MS;

/** Two logs of ten steps each, which are read at one step a second. */
class Disk {
  readonly time = new VirtualTime();
  readonly steps: string[] = [];
  readonly monitor = new DiskMonitor({
    directory: '/logs',
    role: 'broker',
    timeoutMs: 5000,
    timers: this.time,
    logger: silentLogger,
  });
  responds = Promise.resolve();
  isBusy = false;
  stored: ScrubProgress | undefined;
  offline: string | undefined;
  reportLoss: (loss: LossReport) => void = () => undefined;

  async start(intervalMs = INTERVAL_MS): Promise<DiskScrubber> {
    const scrubber = new DiskScrubber({
      disk: {
        directory: '/logs',
        watchLosses: (listener) => (this.reportLoss = listener),
        readScrubProgress: async () => this.stored,
        writeScrubProgress: async (progress) => void (this.stored = progress),
      },
      replicas: async () => [this.#replica('b'), this.#replica('a')],
      intervalMs,
      bytesPerSecond: MIB,
      mayStoreProgress: () => true,
      environment: {
        clock: this.time,
        timers: this.time,
        logger: silentLogger,
        metrics: noMetrics,
        disks: [this.monitor],
      },
      onFault: (fault) => this.steps.push(fault.message),
    });
    await scrubber.begin();
    return scrubber;
  }

  async pass(ms: number): Promise<void> {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 1000) {
      await new Promise(setImmediate);
      this.time.advance(1000);
    }
  }

  #replica(topic: string): ScrubbedReplica {
    const scrub = async (offset: number) => {
      const began = this.monitor.begin();
      await this.responds;
      if (this.isBusy) await new Promise<void>((resolve) => void this.time.after(1000, resolve));
      this.monitor.end(began, false);
      this.steps.push(`${topic}${offset}`);
      return { nextOffset: offset + 1, verifiedBytes: MIB, repairedBytes: 0 };
    };
    const open = async () =>
      this.offline === topic ? Promise.reject(new Error('offline')) : { scrub, stableEndOffset: 10 };
    return { topic, topicId: topic, partition: 0, sizeInBytes: 10 * MIB, open };
  }
}

it('a scrub is throttled, and resumes after a restart', async () => {
  const disk = new Disk();
  const first = await disk.start();
  first.restart();
  await disk.pass(16_000);
  expect(first.status()).toMatchObject({ isRunning: true, totalBytes: 20 * MIB, lastVerifiedMs: 0 });
  first.stop();
  expect(disk.steps.splice(0).length).toBeLessThan(19);
  const second = await disk.start();
  await disk.pass(30_000);
  expect(disk.steps.length).toBeLessThan(10);
  expect(second.status()).toMatchObject({ isRunning: false, verifiedBytes: 20 * MIB, problems: [] });
  expect(second.status().lastVerifiedMs).toBeGreaterThan(0);
});

it('a scheduled scrub slows down on a busy broker, and a requested one does not', async () => {
  const disk = new Disk();
  disk.isBusy = true;
  const scrubber = await disk.start();
  await disk.pass(SCRUB_CHECK_INTERVAL_MS + 50_000);
  expect(scrubber.status().isRunning).toBe(true);
  await disk.pass(50_000);
  expect(disk.steps.splice(0)).toHaveLength(20);
  scrubber.restart();
  await disk.pass(50_000);
  expect(disk.steps).toHaveLength(20);
});

it('a scrub reports a hung disk instead of progress, and resumes when the disk responds', async () => {
  const [disk, hang] = [new Disk(), deferred<void>()];
  const scrubber = await disk.start();
  disk.monitor.start();
  scrubber.restart();
  await disk.pass(5000);
  disk.responds = hang.promise;
  await disk.pass(10_000);
  expect(scrubber.status()).toMatchObject({
    isRunning: false,
    lastVerifiedMs: 0,
    problems: [expect.stringContaining('/logs is hung')],
  });
  hang.resolve();
  await disk.pass(30_000);
  expect(scrubber.status()).toMatchObject({ isRunning: false, verifiedBytes: 20 * MIB, problems: [] });
});

it('a scrub runs once in each interval, also across restarts', async () => {
  const disk = new Disk();
  const first = await disk.start();
  await disk.pass(2 * SCRUB_CHECK_INTERVAL_MS);
  first.stop();
  await disk.start();
  await disk.pass(INTERVAL_MS / 2);
  expect(disk.steps).toHaveLength(20);
  await disk.pass(INTERVAL_MS / 2);
  expect(disk.steps).toHaveLength(40);
});

it('with an interval of 0 a scrub runs only on demand, and reports an offline replica', async () => {
  const disk = new Disk();
  const scrubber = await disk.start(0);
  await disk.pass(2 * SCRUB_CHECK_INTERVAL_MS);
  expect(disk.steps).toEqual([]);
  disk.offline = 'a';
  scrubber.restart();
  await disk.pass(30_000);
  expect(scrubber.status()).toMatchObject({
    verifiedBytes: 10 * MIB,
    problems: [expect.stringContaining('a-0 was not verified')],
  });
});

it('a log that reports a loss is a problem until it is verified, and stays one if that fails', async () => {
  const disk = new Disk();
  const scrubber = await disk.start(0);
  disk.offline = 'a';
  for (const topic of ['a', 'b']) disk.reportLoss({ topic, topicId: topic, partition: 0 });
  expect(scrubber.status().problems).toEqual([expect.stringContaining('a-0'), expect.stringContaining('b-0')]);
  await disk.pass(15_000);
  expect(disk.steps).toHaveLength(10);
  expect(scrubber.status()).toMatchObject({ isRunning: false, problems: ['a-0 was not verified: offline'] });
  scrubber.stop();
});

it('a loss that cannot be verified is a problem that survives a restart', async () => {
  const disk = new Disk();
  const first = await disk.start(0);
  disk.reportLoss({ topic: 'a', topicId: 'a', partition: 0, problem: 'a-0 has lost offsets' });
  await disk.pass(1000);
  first.stop();
  const second = await disk.start(0);
  expect([second.status().problems, disk.steps]).toEqual([['a-0 has lost offsets'], []]);
  second.stop();
});
