import { systemTimers } from '@barnabas/common/system';
import { otlp } from '@barnabas/protocol';
import { requestFromJson, valuesToJson } from './json-conversion.js';

test('a large export is converted in both directions, or rejected as invalid', async () => {
  const logRecords = [{ body: { stringValue: 'é'.repeat(1_100_000) } }];
  const json = Buffer.from(JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] }));
  const { resources } = await requestFromJson(systemTimers, 'logs', json);
  const [value] = await valuesToJson(systemTimers, 'logs', [otlp.encodeResources(resources)]);
  expect(value?.equals(json)).toBe(true);
  await expect(requestFromJson(systemTimers, 'logs', json.subarray(1))).rejects.toMatchObject({
    errorName: 'INVALID_REQUEST',
  });
});
