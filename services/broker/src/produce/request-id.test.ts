/** Produce requests with a request id, which makes retries idempotent. */
import { v1 } from '@barnabas/protocol';
import { errorCodeOf, produceRequest, recordsEntry } from '../test-kit/requests.js';
import { TestBroker } from '../test-kit/test-broker.js';

let broker: TestBroker;
beforeEach(async () => {
  broker = await TestBroker.start();
  await broker.topic('orders', 2);
});
afterEach(() => broker.stop());

async function send(requestId: string, ...values: string[]): Promise<[number | undefined, string | undefined]> {
  const entry = { ...recordsEntry('orders', values), partition: undefined };
  const { results } = await broker.log.produce({ ...produceRequest([entry]), requestId });
  expect(results).toHaveLength(1);
  return [results[0]?.baseOffset, errorCodeOf(results[0]?.error)];
}

test('a retry with the same request id returns the original result and writes nothing', async () => {
  expect(await send('one', 'a', 'b')).toEqual([0, undefined]);
  expect(await send('one', 'a', 'b')).toEqual([0, undefined]);
  const [offset] = await send('two', 'a', 'b');
  expect(await send('two', 'a', 'b')).toEqual([offset, undefined]);
  const entries = [0, 1].map((partition) => v1.ListOffsetsEntry.create({ topic: 'orders', partition }));
  for (const entry of entries) entry.spec = { $case: 'latest', latest: true };
  const { results } = await broker.log.listOffsets(v1.ListOffsetsRequest.create({ entries }));
  expect(results.reduce((sum, one) => sum + one.offset, 0)).toBe(4);
});

test('rejects a request id that is reused for other records, or sent without acks=all', async () => {
  await send('one', 'a', 'b');
  expect(await send('one', 'a')).toEqual([-1, 'INVALID_REQUEST']);
  const request = { ...produceRequest([recordsEntry('orders', ['a'])], v1.Acks.LEADER), requestId: 'two' };
  await expect(broker.log.produce(request)).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
});

test('a request replaces the previous one of its series, and fences a late copy of it', async () => {
  const sendNumbered = async (number: number, value: string, id = 'series') => {
    const request = produceRequest([recordsEntry('orders', [value])]);
    const { results } = await broker.log.produce({ ...request, requestId: `${id}-${number}`, series: { id, number } });
    return errorCodeOf(results[0]?.error) ?? results[0]?.baseOffset;
  };
  expect([await sendNumbered(0, 'a'), await sendNumbered(3, 'a'), await sendNumbered(3, 'a')]).toEqual([0, 1, 1]);
  expect(await sendNumbered(0, 'a')).toBe('INVALID_REQUEST');
  expect(await sendNumbered(3, 'b')).toBe('INVALID_REQUEST');
  expect(await sendNumbered(0, 'a', 'other')).toBe(2);
  await expect(sendNumbered(32_768, 'a')).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
});

test.each([
  ['barnabas.call.id', undefined],
  ['other', 'INVALID_REQUEST'],
])('only the retry of a call may renew its metadata: %s', async (key, expected) => {
  const sendWith = async (metadata: string) => {
    const headers = [key, 'barnabas.metadata.a'].map((name) => ({
      key: name,
      value: Buffer.from(name === key ? 'id' : metadata),
    }));
    const payload = { $case: 'records' as const, records: { records: [v1.Record.create({ headers })] } };
    const request = produceRequest([{ ...recordsEntry('orders', []), payload }]);
    return errorCodeOf((await broker.log.produce({ ...request, requestId: 'one' })).results[0]?.error);
  };
  expect([await sendWith('first'), await sendWith('second')]).toEqual([undefined, expected]);
});
