import { emptyImage, METADATA_VERSION, sessionEntryOf } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { MAX_SESSION_STATE_LENGTH, storeSessionState } from './session-control.js';

const HOUR_MS = 3_600_000;
const atLevel = (level: number): MetadataImage => ({ ...emptyImage, features: new Map([[METADATA_VERSION, level]]) });
const store = (image: MetadataImage, key: string, value: string, nowMs = 0): MetadataImage =>
  storeSessionState(image, { key, value, expiresAtMs: nowMs + HOUR_MS }, nowMs).image ?? image;

test('an entry keeps its latest expiry, and is removed by a change after it', () => {
  const image = store(store(atLevel(12), 'groups/a', 'x y', 5), 'groups/a', 'x y');
  expect(sessionEntryOf(store(image, 'ended/b', '', HOUR_MS), 'groups/a')).toEqual({
    value: 'x y',
    expiresAtMs: HOUR_MS + 5,
  });
  expect(sessionEntryOf(store(image, 'ended/b', '', 2 * HOUR_MS), 'groups/a')).toBeUndefined();
});

test('entries of one kind are limited, and do not displace another kind', () => {
  const image = store(atLevel(12), 'groups/a', 'x'.repeat(MAX_SESSION_STATE_LENGTH - 10));
  expect(() => store(image, 'groups/b', 'x')).toThrow('exceeds the limit');
  expect(sessionEntryOf(store(image, 'ended/b', ''), 'ended/b')).toBeDefined();
  expect(() => store(atLevel(11), 'ended/b', '')).toThrow('features upgrade');
});
