import { deferred } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { ReplicaLogs } from './replica-logs.js';

test.each([
  ['goes offline, and so retries, if its disk fails', new Error('out of file descriptors'), 1],
  ['stays online if its log was closed', undefined, 0],
])('a follower that cannot store the log start offset %s', async (_, cause, failures) => {
  const error = Object.assign(new BarnabasError('KAFKA_STORAGE_ERROR', 'Cannot write the checkpoint'), { cause });
  const log = { deleteRecordsBefore: () => Promise.reject(error) };
  const [opened, onFailed] = [deferred<void>(), jest.fn()];
  const replicaLogs = new ReplicaLogs({
    logs: { openLog: () => Promise.resolve(log) },
    configs: { logConfig: () => ({}) },
    onOpened: opened.resolve,
    onFailed,
  } as never);
  const partition = { topicId: 'id', partition: 0, log: { kind: 'opening' } };
  replicaLogs.open(partition as never);
  await opened.promise;
  partition.log.kind = 'online';
  replicaLogs.followLogStart(partition as never, 1);
  await new Promise(setImmediate);
  expect(onFailed).toHaveBeenCalledTimes(failures);
});
