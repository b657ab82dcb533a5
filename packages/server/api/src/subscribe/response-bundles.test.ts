import { v1 } from '@barnabas/protocol';
import { bundled, EncodedResponse } from './wire.js';

test('Subscribe responses that are combined into one message decode in order, whatever their sizes', () => {
  const responses = [0, 100, 20_000, 3].map((size, partition) => {
    const records = { topic: 't', partition, records: [{ value: Buffer.alloc(size, 1) }] };
    return new EncodedResponse(
      Buffer.from(
        v1.SubscribeResponse.encode(v1.SubscribeResponse.create({ response: { $case: 'records', records } })).finish(),
      ),
    );
  }) as [EncodedResponse, ...EncodedResponse[]];
  const { more, ...first } = bundled(responses).withThrottleTime(5).decode();
  expect(first).toEqual({ ...responses[0].decode(), throttleTimeMs: 5 });
  expect(more?.responses).toEqual(responses.slice(1).map((response) => response.decode()));
});
