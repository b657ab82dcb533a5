/** The controls of a share group in declared state. */
import type { ShareGroupConfig } from '@barnabas/client';
import { planGroup } from './group.js';

const stepsOf = (config: Record<string, string | number | boolean>, shareConfig: ShareGroupConfig) =>
  planGroup('jobs', { config }, { consumerConfig: {}, shareConfig }).steps;

test('a pause changes only if the manifest lists it', () => {
  expect(stepsOf({}, { paused: true })).toEqual([]);
  expect(stepsOf({ 'barnabas.share.paused': false }, {})).toEqual([]);
  expect(stepsOf({ 'barnabas.share.paused': false }, { paused: true })).toMatchObject([{ config: { paused: false } }]);
});

test('a rate and a filter are compared by their meaning, and removed if they are not listed', () => {
  const current = { maxRecordsPerSecond: 0.5, filter: { keyPrefix: 'eu', headers: { a: '1', b: true as const } } };
  const filter = '{"headers": {"b": true, "a": "1"}, "keyPrefix": "eu"}';
  expect(stepsOf({ 'barnabas.share.max.records.per.second': 0.5, 'barnabas.share.filter': filter }, current)).toEqual(
    [],
  );
  expect(stepsOf({}, current)).toEqual([expect.objectContaining({ config: { maxRecordsPerSecond: 0, filter: {} } })]);
  expect(() => stepsOf({ 'barnabas.share.filter': '{"prefix":"eu"}' }, {})).toThrow(/keyPrefix/);
});
