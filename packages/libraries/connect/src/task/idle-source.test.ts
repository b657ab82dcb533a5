/** An exactly-once source that has nothing to write for a long time. */
import { Harness, onMethod, runUntil, times } from '@barnabas/client/testing';
import { sleep } from '@barnabas/common';
import type { Connector, SourceRecord } from '../api/connector.js';
import { readSourceOffsets } from '../storage/source-offsets.js';
import { startTask } from './task-runner.js';
import type { RunningTask } from './task-spec.js';

const HOUR_MS = 3_600_000;

let harness: Harness;
let task: RunningTask;
let starts: number;
let lines: number;

beforeEach(async () => {
  harness = new Harness();
  [starts, lines] = [0, 0];
  const { environment } = harness.client.router;
  await harness.run(
    harness.client.admin().createTopics(['connect-offsets', 'lines'].map((name) => ({ name, partitions: 1 }))),
  );
  const createTask = () => {
    let [line, signal] = [0, new AbortController().signal];
    return {
      start: async (_: unknown, context: { signal: AbortSignal }) => {
        starts += 1;
        ({ signal } = context);
      },
      poll: async (): Promise<SourceRecord[]> => {
        await sleep(environment.timers, 60_000, signal);
        return line === lines
          ? []
          : [{ sourcePartition: {}, sourceOffset: { line: ++line }, topic: 'lines', value: 'x' }];
      },
      stop: async () => undefined,
    };
  };
  const connector: Connector = { type: 'source', version: '1', config: [], taskConfigs: async () => [], createTask };
  const { bootstrap, connector: transport } = harness.cluster;
  const client = { bootstrap, connector: transport, environment };
  const spec = {
    connector: 'idle',
    task: 0,
    type: 'source',
    connectorConfig: {},
    taskConfig: {},
    workerConfig: {},
    client,
  } as const;
  const ignore = () => undefined;
  const listener = {
    onState: ignore,
    onRetrying: ignore,
    onTopic: ignore,
    onLog: ignore,
    onReconfigure: ignore,
    onCounts: ignore,
  };
  task = startTask(spec, connector, listener);
});

afterEach(async () => {
  task.stop();
  await harness.run(task.done);
  await harness.close();
});

const storedOffsets = async () => [
  ...(await harness.run(readSourceOffsets(harness.client, 'connect-offsets', 'idle'))).committed.values(),
];

test('renews its transactional id, without storing an offset', async () => {
  let commits = 0;
  harness.cluster.intercept(({ method }) => void (commits += Number(method === 'EndTransaction')));
  // `harness.pass` would take 366,000 steps.
  const { environment } = harness;
  await runUntil(environment, sleep(environment.timers, HOUR_MS + 60_000), { stepMs: 250, limitMs: 2 * HOUR_MS });
  expect([commits, await storedOffsets()]).toEqual([1, []]);
});

test('restarts without a failure if its transactional id has expired', async () => {
  harness.cluster.intercept(
    times(1, onMethod('EndTransaction', { kind: 'error', error: 'INVALID_PRODUCER_ID_MAPPING' })),
  );
  lines = 1;
  await harness.pass(180_000);
  expect([starts, await storedOffsets()]).toEqual([2, [{ partition: {}, offset: { line: 1 } }]]);
});
