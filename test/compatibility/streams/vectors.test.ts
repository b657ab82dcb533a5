// Results of Kafka's TopologyTestDriver for random topologies, recorded by `npm run suite -- streams:oracle --record`.
import fs from 'node:fs';
import path from 'node:path';
import { runOurs } from './cases.js';
import type { Answer, Case } from './cases.js';

const vectors = JSON.parse(fs.readFileSync(path.join(__dirname, 'vectors.json'), 'utf8')) as {
  test: Case;
  answer: Answer;
}[];

test('stream results match those recorded from Kafka Streams', async () => {
  expect(vectors.length).toBeGreaterThanOrEqual(100);
  for (const { test: described, answer } of vectors) {
    expect({ ...(await runOurs(described)), of: described }).toEqual({ ...answer, of: described });
  }
});
