import { parsePlan } from './plan-file.js';

const planWith = (fields: string) => `{"partitions":[{"topic":"t","partition":0,"replicas":[1,2]${fields}}]}`;

test.each([
  [',"observers":[3]', 'observers'],
  [',"observer":[3]', 'observer'],
  [',"logDirs":["/a","/b"]', 'logDirs'],
  [',"dry_run":true', 'dry_run'],
  [',"replicas":[3]', 'has the key "replicas" twice'],
])('rejects a plan with %s, which would drop replicas by mistake', (fields, message) => {
  expect(() => parsePlan(planWith(fields), 'f')).toThrow(message);
});

test('accepts the JSON output of a rebalance', () => {
  const partitions = [0, 1].map((partition) => ({ topic: 't', partition, replicas: [1] }));
  expect(parsePlan(JSON.stringify({ brokers: [{ id: 1 }], copiedBytes: 5, partitions }), 'f')).toEqual(partitions);
});

test.each([
  ',"observers":[]',
  ',"observed":"2026-05-01"',
  ',"current":[1],"state":"complete"',
  ',"leader":1,"isr":[1]',
  ',"//":"a","//":"b"',
  ',"owner":"ann","size":5',
  ',"old_replicas":[3]',
  ',"servers":["a"]',
  ',"dryRun":false',
  ',"partition":0',
  ',"tag":1,"tag":2',
])('accepts a plan with %s, which changes nothing', (fields) =>
  expect(parsePlan(planWith(fields), 'f')).toEqual([{ topic: 't', partition: 0, replicas: [1, 2] }]),
);

test('accepts extra keys at the top level', () => {
  const partitions = [{ topic: 't', partition: 0, replicas: [1] }];
  expect(parsePlan(JSON.stringify({ ticket: 'OPS-1', generated: { by: 'a' }, partitions }), 'f')).toEqual(partitions);
});
