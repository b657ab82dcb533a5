import { silentLogger } from '@barnabas/common';
import { plainSpec } from './thread.js';

test('a Connect worker passes only plain data to a task thread, even if the worker’s client has a logger', () => {
  const config = { connectorConfig: {}, taskConfig: {}, workerConfig: {} };
  const spec = { connector: 'c', task: 0, type: 'source' as const, ...config };
  const client = { bootstrap: ['127.0.0.1:1'], environment: { logger: silentLogger } };
  expect(structuredClone(plainSpec({ ...spec, client }))).toEqual({ ...spec, client: { bootstrap: client.bootstrap } });
});
