/** Requests of Kafka's administration clients, in every version that is taken: nothing that they send costs more than its answer. */
import { SeededRandom } from '@barnabas/common';
import { BarnabasError, KafkaReader, KafkaWriter } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { ADMINISTRATION } from './administration.js';
import { API } from '../listener/apis.js';
import type { Api } from '../listener/apis.js';
import { SeenCluster } from '../cluster/seen-cluster.js';

/** Services that refuse everything, as they do where a caller may do nothing. */
const refusing: Channel = {
  client: () =>
    new Proxy({}, { get: () => () => Promise.reject(new BarnabasError('CLUSTER_AUTHORIZATION_FAILED', 'no')) }),
} as unknown as Channel;

const cases = Object.entries<Api>(API).flatMap(([name, { key, version, oldest = version, flexible = Infinity }]) => {
  const answer = ADMINISTRATION.get(key);
  if (answer === undefined) return [];
  return Array.from({ length: version - oldest + 1 }, (_, at) => {
    const now = oldest + at;
    return { name, now, answer, isFlexible: now >= flexible };
  });
});

test.each(cases)('$name $now answers, or says that the request cannot be read', async ({ now, answer, isFlexible }) => {
  const random = new SeededRandom(now + 1);
  const metadata = { topicName: () => undefined, leaderOf: () => undefined, partitionsOf: () => 0 };
  const cluster = new SeenCluster({ host: 'here', port: 1 }, metadata);
  const client = { software: { name: '', version: '' }, permits: () => true, nowMs: () => 0 };
  for (let round = 0; round < 100; round++) {
    // Small numbers are lengths that fit, more often than not.
    const bytes = Array.from({ length: random.below(60) }, () => random.below(random.below(4) === 0 ? 256 : 3));
    const [reader, writer] = [new KafkaReader(Buffer.from(bytes)), new KafkaWriter()];
    if (isFlexible) {
      reader.flexible();
      writer.flexible();
    }
    try {
      const given = await answer({ channel: refusing, version: now, cluster, ...client }, reader, writer);
      expect(given.build().length).toBeLessThan(20_000);
    } catch (error) {
      expect(error).toBeInstanceOf(BarnabasError);
    }
  }
});
