import { emptyImage, fateInRecovery } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { recoverMetadata } from './quorum-recovery.js';
import type { RecoverySource } from './quorum-recovery.js';

const imageAt = (term: number, offset: number): MetadataImage => ({ ...emptyImage, clusterId: 'a', term, offset });
const log = (image: MetadataImage): RecoverySource => ({ name: 'log', image, isControllerLog: true });
const copy = (image: MetadataImage): RecoverySource => ({ name: 'copy', image, isControllerLog: false });
const recover = (sources: readonly RecoverySource[], acceptsLoss = false) =>
  recoverMetadata(sources, { nowMs: 0, acceptsLoss });

test.each([
  ['a log that is ahead', imageAt(3, 100), imageAt(3, 90), 'log'],
  ['a log that lags', imageAt(3, 80), imageAt(3, 90), 'copy'],
  ['the uncommitted entries of a deposed leader', imageAt(2, 100), imageAt(3, 90), 'copy'],
  ['a controller that started with an empty disk', imageAt(5, 10), imageAt(3, 90), 'copy'],
])('quorum recovery picks the newer metadata between a broker’s copy and %s', (_, logImage, copied, expected) => {
  const { newest, image } = recover([log(logImage), copy(copied)]);
  expect(newest.name).toBe(expected);
  expect(fateInRecovery(copied, image)).toBe('kept');
  expect(image.offset).toBeGreaterThan(1_000_000);
});

test('a broker with newer metadata blocks a quorum recovery until its copy is used or the loss is accepted', () => {
  const ahead = imageAt(3, 90);
  const first = recover([log(imageAt(3, 80))]).image;
  expect(fateInRecovery(ahead, first)).toBe('missing');

  const repeated = recover([log(first), copy(ahead)]);
  expect(repeated.newest.name).toBe('copy');
  expect([ahead, first].map((known) => fateInRecovery(known, repeated.image))).toEqual(['kept', 'discarded']);
  expect(repeated.image.offset).toBeGreaterThan(first.offset);

  const accepted = recover([log(first)], true).image;
  expect([ahead, first].map((known) => fateInRecovery(known, accepted))).toEqual(['discarded', 'kept']);
  expect(recover([copy(accepted), copy(ahead)]).newest.image).toBe(accepted);
  expect(fateInRecovery(ahead, recover([log(accepted)]).image)).toBe('discarded');
});

test('quorum recovery rejects metadata sources from different clusters', () => {
  expect(() => recover([log(imageAt(1, 1)), copy({ ...imageAt(1, 2), clusterId: 'b' })])).toThrow(
    'belongs to cluster b',
  );
});
