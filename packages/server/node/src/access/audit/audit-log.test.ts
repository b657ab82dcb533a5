import { noMetrics, silentLogger, VirtualTime } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { Caller } from '@barnabas/rpc';
import { AuditLog } from './audit-log.js';
import { MAX_QUEUED_BYTES } from './audit-queue.js';
import { MAX_RECORD_BYTES } from './audit-record.js';
import type { AuditRecord } from './audit-record.js';
import { MAX_PER_SOURCE, MAX_SOURCES, WINDOW_MS } from './event-limits.js';

const ann: Caller = { principal: 'User:ann', clientId: '', listener: '', address: '10.0.0.1', gateway: undefined };

function start() {
  const time = new VirtualTime();
  const topic = { isSupported: true, losesResponses: false, batches: new Map<string, readonly string[]>() };
  const append = async (id: string, records: readonly string[]): Promise<void> => {
    topic.batches.set(id, topic.batches.get(id) ?? records);
    if (topic.losesResponses) throw new BarnabasError('REQUEST_TIMED_OUT', 'No response');
  };
  const audit = new AuditLog({
    isEnabled: true,
    node: 'n',
    sink: { isSupported: () => topic.isSupported, append },
    image: () => undefined,
    clock: time,
    timers: time,
    logger: silentLogger,
    metrics: noMetrics,
  });
  const written = async (afterMs = 0): Promise<AuditRecord[]> => {
    await new Promise(setImmediate);
    time.advance(afterMs);
    await new Promise(setImmediate);
    return [...topic.batches.values()].flat().map((text) => JSON.parse(text) as AuditRecord);
  };
  const change = (name: string, details = {}) => audit.changed(ann, { action: 'Test', resources: [name], details });
  return { audit, topic, written, change };
}

test('the audit log writes queued audit records once and in order after an outage, and records how many were dropped', async () => {
  const { topic, written, change } = start();
  topic.losesResponses = true;
  const padding = 'x'.repeat(MAX_RECORD_BYTES / 2);
  const fitting = MAX_QUEUED_BYTES / padding.length - 1;
  for (let index = 0; index < fitting + 5; index++) change(String(index), { padding });
  await written(10_000);
  topic.losesResponses = false;
  const records = await written(10_000);
  expect(records.slice(0, -1).map(({ resources }) => Number(resources[0]))).toEqual([...Array(fitting).keys()]);
  expect(records.at(-1)).toMatchObject({ action: 'DropAuditRecords', details: { count: 5 } });
});

test('truncates an oversized audit record, but keeps its principal and resources', async () => {
  const { written, change } = start();
  change('big', { padding: 'x'.repeat(MAX_RECORD_BYTES) });
  expect(await written()).toMatchObject([{ principal: 'User:ann', resources: ['big'], details: { truncated: true } }]);
});

test('summarizes a flood of authentication failures without hiding those from other addresses', async () => {
  const { audit, written } = start();
  for (let index = 0; index < MAX_PER_SOURCE + 7; index++) audit.failedLogin('CLIENT', `user-${index}`, '10.0.0.1');
  for (let index = 0; index < MAX_SOURCES + 2; index++) audit.failedLogin('CLIENT', 'ann', `other-${index}`);
  const records = await written(WINDOW_MS);
  expect(records).toHaveLength(MAX_PER_SOURCE + MAX_SOURCES - 1 + 2);
  expect(records.slice(-2)).toMatchObject([
    { action: 'Authenticate', outcome: 'omitted', address: '10.0.0.1', details: { count: 7 } },
    { action: 'Authenticate', outcome: 'omitted', address: null, details: { count: 3 } },
  ]);
});

test('the audit log writes nothing below the required feature level, and closes even if the topic is unavailable', async () => {
  const { audit, topic, written, change } = start();
  topic.isSupported = false;
  change('early');
  expect(await written()).toEqual([]);
  Object.assign(topic, { isSupported: true, losesResponses: true });
  change('late');
  const closed = audit.close(1_000);
  await written(1_000);
  await expect(closed).resolves.toBeUndefined();
});
