import { topicConfig } from '@barnabas/metadata';
import { copiedSettings, initialSettings } from './mirror-settings.js';

const defaults = topicConfig.parse({});
const settings = (source: string, values: Record<string, string>) =>
  Object.entries(values).map(([key, value]) => ({ key, value, source }));

test("a mirror takes those of the source cluster's defaults that keep more than this cluster's", () => {
  const inherited = { 'cleanup.policy': 'compact', 'retention.ms': '-1', 'retention.bytes': '5', 'segment.ms': '9' };
  const copied = copiedSettings(settings('STATIC_BROKER_CONFIG', inherited), { isCopied: () => true, defaults });
  expect(Object.fromEntries(copied)).toEqual({ 'cleanup.policy': 'compact', 'retention.ms': '-1' });
});

test('a link that copies no settings still creates mirrors that keep forever what their source does', () => {
  const initial = (values: Record<string, string>) =>
    Object.fromEntries(initialSettings(settings('DYNAMIC_TOPIC_CONFIG', values), { isCopied: () => false, defaults }));
  expect(initial({ 'cleanup.policy': 'compact', 'segment.ms': '9' })).toEqual({ 'cleanup.policy': 'compact' });
  expect(initial({ 'retention.ms': '-1' })).toEqual({ 'retention.ms': '-1' });
  expect(initial({ 'retention.ms': '9000000000' })).toEqual({});
});
