import { deferred } from '../deferred.js';
import { DiskMonitor } from '../disk-monitor.js';
import { silentLogger as logger } from '../logger.js';
import { VirtualTime } from '../time.js';
import { attachDisk, mayBlockOn, onDisk } from './disk-io.js';

test('hung disks leave threads for the others, and run their queues in order when they respond', async () => {
  const environment = jest.replaceProperty(process, 'env', { UV_THREADPOOL_SIZE: '32' });
  const detaches = ['/a', '/a/nested', '/ab'].map((directory) => {
    const monitor = new DiskMonitor({ directory, role: 'broker', timeoutMs: 1, timers: new VirtualTime(), logger });
    return attachDisk(monitor, { isOneOfSeveral: true });
  });
  environment.restore();
  const responds = deferred<void>();
  const indexes = [...Array(100).keys()];
  const loads = ['/a/file', '/a/nested/file'].map((file) => {
    const started: number[] = [];
    const write = (index: number): Promise<void> => {
      started.push(index);
      return responds.promise;
    };
    return { started, done: Promise.all(indexes.map((index) => onDisk(file, 'sync', () => write(index)))) };
  });
  expect(await onDisk('/ab/file', 'plain', async () => 'read')).toBe('read');
  expect(loads.map(({ started }) => started.length)).toEqual([22, 7]);
  expect([mayBlockOn('/ab/file'), mayBlockOn('/elsewhere')]).toEqual([false, true]);
  responds.resolve();
  await Promise.all(loads.map(({ done }) => done));
  expect(loads.map(({ started }) => started)).toEqual([indexes, indexes]);
  for (const detach of detaches) detach();
});
