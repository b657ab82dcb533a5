// Results of Kafka's TopologyTestDriver for random topologies, recorded by `npm run suite -- streams:oracle --record`.
import fs from 'node:fs';
import path from 'node:path';
import { runWithBarnabas } from './cases.js';
import type { CaseResult, Case } from './cases.js';

const vectors = JSON.parse(fs.readFileSync(path.join(__dirname, 'vectors.json'), 'utf8')) as {
  test: Case;
  answer: CaseResult;
}[];

test('stream results match those recorded from Kafka Streams', async () => {
  expect(vectors.length).toBeGreaterThanOrEqual(100);
  for (const { test: described, answer: response } of vectors) {
    expect({ ...(await runWithBarnabas(described)), of: described }).toEqual({ ...response, of: described });
  }
});
