import type { BarnabasClient } from '@barnabas/client';
import { RecordSizes } from './record-sizes';

test('a source task detects a record that exceeds the topic’s size limit, and fetches the limit only once', async () => {
  let requested = 0;
  const describeConfigs = () => {
    requested++;
    return Promise.resolve([{ entries: [{ key: 'max.message.bytes', value: '50000' }] }]);
  };
  const client = { admin: () => ({ describeConfigs }) } as unknown as BarnabasClient;
  const record = (bytes: number) => ({ topic: 't', key: 'k', value: Buffer.alloc(bytes) });
  const plain = new RecordSizes(client, 'none');
  expect([await plain.fault(record(100)), requested]).toEqual([undefined, 0]);
  expect([await plain.fault(record(40_000)), requested]).toEqual([undefined, 1]);
  expect(await plain.fault(record(60_000))).toContain('topic t accepts at most 50000');
  expect(requested).toBe(1);
  expect(await new RecordSizes(client, 'gzip').fault(record(60_000))).toBeUndefined();
});
