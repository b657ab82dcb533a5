/** A corrupted response is either decoded or rejected with CORRUPT_MESSAGE, whatever it contains. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { SeededRandom } from '@barnabas/common';
import { BarnabasError, KafkaReader } from '@barnabas/protocol';
import { runs } from '../../../../test/support/run-count.js';
import type { KafkaApi } from './api.js';
import * as requests from './requests.js';

const RESPONSES = JSON.parse(readFileSync(path.join(__dirname, 'test-kit/responses.json'), 'utf8')) as Record<
  string,
  string
>;
const APIS = (Object.values(requests) as unknown[])
  .filter((item): item is KafkaApi<never, unknown> => typeof item === 'object' && item !== null && 'decode' in item)
  .filter(({ name }) => name in RESPONSES);

test.each(APIS.map((api) => [api.name, api] as const))(
  'a corrupted %s response from Kafka is either decoded or rejected with CORRUPT_MESSAGE',
  (name, { decode, isFlexible }) => {
    const buffer = Buffer.from(RESPONSES[name] ?? '', 'hex');
    const random = new SeededRandom(7);
    const read = (bytes: Buffer): void => {
      const reader = new KafkaReader(bytes);
      if (isFlexible) reader.tags();
      decode(reader);
    };
    expect(() => read(buffer)).not.toThrow();
    expect(() => read(buffer.subarray(0, Math.floor(buffer.length / 4)))).toThrow(BarnabasError);
    for (let round = 0; round < runs(300); round++) {
      const damaged = Buffer.from(buffer);
      for (let remaining = 1 + random.below(4); remaining > 0; remaining--) {
        damaged[random.below(damaged.length)] = random.below(256);
      }
      try {
        read(damaged.subarray(0, 1 + random.below(damaged.length)));
      } catch (error) {
        expect(error).toMatchObject({ errorName: 'CORRUPT_MESSAGE' });
      }
    }
  },
);
