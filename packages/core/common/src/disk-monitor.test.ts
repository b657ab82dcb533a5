import { DiskMonitor } from './disk-monitor.js';
import type { DiskMonitorOptions } from './disk-monitor.js';
import { silentLogger } from './logger.js';
import { VirtualTime } from './time.js';

function setUp(options: Partial<DiskMonitorOptions> = {}) {
  const time = new VirtualTime();
  const logger = { ...silentLogger, error: jest.fn() };
  const disk = new DiskMonitor({ directory: '/d', role: 'broker', timeoutMs: 5_000, timers: time, logger, ...options });
  disk.start();
  return { time, disk, logger };
}

test('a disk is hung after the timeout although cached reads complete, and recovers when it responds', () => {
  const { time, disk, logger } = setUp();
  const sync = disk.begin();
  time.advance(4_999);
  disk.end(disk.begin(), false);
  expect(disk.state).toBe('stalled');
  time.advance(1_001);
  expect([disk.state, disk.stalledMs]).toEqual(['hung', 6_000]);
  expect(logger.error.mock.calls).toEqual([
    [expect.stringContaining('hung'), expect.objectContaining({ directory: '/d' })],
  ]);
  disk.end(sync, true);
  expect([disk.state, disk.wasHung]).toEqual(['stalled', true]);
  time.advance(5_000);
  expect([disk.state, disk.wasHung]).toEqual(['responsive', false]);
});

test('a disk that completes other writes is hung only once an operation has taken four timeouts', () => {
  const { time, disk } = setUp();
  disk.begin();
  for (let second = 1; second <= 20; second++) {
    expect(disk.state).toBe('responsive');
    disk.end(disk.begin(), true);
    time.advance(1_000);
  }
  expect(disk.state).toBe('hung');
});

test('time in which the process does not run is not blamed on the disk', () => {
  const time = new VirtualTime();
  const { disk } = setUp({ timers: { after: (ms, callback) => time.after(ms + 30_000, callback) } });
  disk.begin();
  time.advance(100_000);
  expect(disk.state).toBe('responsive');
});

test('one probe finds that an idle disk is hung, which ends the waits for it', async () => {
  const probe = jest.fn(() => new Promise<void>(() => {}));
  const { time, disk } = setUp({ probe });
  const listing = disk.unlessHung(() => new Promise<string>(() => {}));
  time.advance(6_000);
  expect([disk.state, probe.mock.calls.length, await listing]).toEqual(['hung', 1, undefined]);
});
