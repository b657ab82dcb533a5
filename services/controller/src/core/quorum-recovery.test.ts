import { compareImages, emptyImage, fateInRecovery, historyOf } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { bootstrapCluster } from './bootstrap.js';
import { Plan, reply } from './decision.js';
import { updateFeatures } from './feature-control.js';
import { withActivation, withFirstHistory } from './history-control.js';
import { recoverMetadata } from './quorum-recovery.js';
import type { RecoveryOptions } from './quorum-recovery.js';
import type { RecoverySource } from './recovery-sources.js';

const imageAt = (term: number, offset: number): MetadataImage => ({ ...emptyImage, clusterId: 'a', term, offset });
const log = (image: MetadataImage): RecoverySource => ({ name: 'log', image, isControllerLog: true });
const copy = (image: MetadataImage): RecoverySource => ({ name: 'copy', image, isControllerLog: false });
let ids = 0;
const recover = (sources: readonly RecoverySource[], options: Partial<RecoveryOptions> = {}) =>
  recoverMetadata(sources, { nowMs: 0, acceptsLoss: false, historyId: `recovery${ids++}`, ...options });

function atLevel(image: MetadataImage, level: number): MetadataImage {
  const updates = [{ name: 'metadata.version', level, allowDowngrade: true }];
  return (
    withFirstHistory(image, updateFeatures(image, { updates, validateOnly: false }, []), `upgrade${ids++}`).image ??
    image
  );
}
const found = (level: number): MetadataImage =>
  atLevel(withActivation(emptyImage, bootstrapCluster(emptyImage, 'a'), `founding${ids++}`).image ?? emptyImage, level);
const activate = (image: MetadataImage): MetadataImage => ({
  ...(withActivation(image, reply(undefined), `activation${ids++}`).image ?? image),
  term: image.term + 1,
});
function change(image: MetadataImage, ...records: internal.MetadataRecord['record'][]): MetadataImage {
  const plan = new Plan(image);
  plan.add(records.map((record) => ({ record })));
  return plan.image;
}
const withTopic = (image: MetadataImage, topicId: string): MetadataImage =>
  change(
    image,
    { $case: 'topic', topic: { name: topicId, topicId } },
    { $case: 'partition', partition: internal.PartitionRecord.create({ topicId, replicas: [1], isr: [1], leader: 1 }) },
  );
const moved = (image: MetadataImage, leader: number): MetadataImage =>
  change(image, {
    $case: 'partitionChange',
    partitionChange: { topicId: 'orders', partition: 0, leader, replicas: { ids: [leader] }, isr: { ids: [leader] } },
  });

test.each([
  ['a log that is ahead', imageAt(3, 100), imageAt(3, 90), 'log'],
  ['a log that lags', imageAt(3, 80), imageAt(3, 90), 'copy'],
  ['the uncommitted entries of a deposed leader', imageAt(2, 100), imageAt(3, 90), 'copy'],
  ['a controller that started with an empty disk', imageAt(5, 10), withTopic(imageAt(3, 90), 'orders'), 'copy'],
])('quorum recovery picks the newer metadata between a broker’s copy and %s', (_, logImage, copied, expected) => {
  const { newest, image } = recover([log(logImage), copy(copied)]);
  expect(newest.name).toBe(expected);
  expect(fateInRecovery(copied, image)).toBe('kept');
  expect(image.offset).toBeGreaterThan(1_000_000);
});

describe.each([8, 9])('at metadata.version %i', (level) => {
  const older = withTopic(found(level), 'orders');
  const ahead = moved(older, 2);

  test('a broker with newer metadata blocks a quorum recovery until its copy is used or the loss is accepted', () => {
    const first = activate(recover([log(older)]).image);
    expect(fateInRecovery(ahead, first)).toBe('missing');

    const chosen = copy(ahead);
    expect(() => recover([log(first), chosen])).toThrow('--use');
    const repeated = recover([log(first), chosen], { chosen });
    expect([ahead, first].map((known) => fateInRecovery(known, repeated.image))).toEqual(['kept', 'discarded']);
    expect(repeated.image.offset).toBeGreaterThan(first.offset);

    const accepted = recover([log(first)], { acceptsLoss: true }).image;
    expect([ahead, first].map((known) => fateInRecovery(known, accepted))).toEqual(['discarded', 'kept']);
    expect(recover([copy(accepted), copy(ahead)]).newest.image).toBe(accepted);
    expect(fateInRecovery(ahead, recover([log(accepted)]).image)).toBe('discarded');
  });

  test('an older copy is used only with an accepted loss, which is named and is visible to brokers', () => {
    const chosen = copy(older);
    const sources = [chosen, copy(withTopic(ahead, 'later'))];
    expect(() => recover(sources, { chosen })).toThrow('--accept-loss');
    const { image, losses } = recover(sources, { chosen, acceptsLoss: true });
    expect(losses).toEqual({ topics: ['later'], partitions: ['orders-0'], configs: [] });
    expect(image.topics.partition('orders', 0)).toMatchObject({ leader: -1, lostReplicas: [{ brokerId: 1 }] });
    expect(compareImages(ahead, image)).toBe('diverged');
  });

  test('only the operator chooses between two foundings, and is not asked again', () => {
    const chosen = copy(withTopic(found(level), 'current'));
    expect(() => recover([copy(ahead), chosen], { acceptsLoss: true })).toThrow('--use');
    const { image } = recover([copy(ahead), chosen], { chosen });
    expect(recover([copy(ahead), log(image)]).newest.image).toBe(image);
  });

  test('two recoveries that do not know of each other share no offsets or producer ids', () => {
    const at = (nowMs: number): MetadataImage => recover([copy(older)], { nowMs }).image;
    const [first, second] = [at(1.8e12), at(1.8e12 + 60_000)];
    expect(second.offset - first.offset).toBeGreaterThan(1e6);
    expect(second.nextProducerId - first.nextProducerId).toBeGreaterThan(1e6);
    expect(fateInRecovery(first, second)).toBe('missing');
  });
});

test('a recovery that was never started gives way to a newer copy', () => {
  const older = withTopic(found(9), 'orders');
  expect(recover([log(recover([copy(older)]).image), copy(moved(older, 2))]).newest.name).toBe('copy');
});

test('giving up one history accepts no loss in the chosen one', () => {
  const chosen = copy(withTopic(found(9), 'orders'));
  const { image } = recover([chosen, copy(withTopic(found(9), 'other'))], { chosen });
  expect(fateInRecovery(moved(chosen.image, 2), image)).toBe('missing');
});

test.each([
  ['is detected', activate, 'diverged'],
  [
    'goes unnoticed with the injected bug that activations start no branch',
    (image: MetadataImage) => image,
    'includes',
  ],
])('a rollback that has grown past the known offset %s', (_, restart, relation) => {
  const saved = withTopic(found(9), 'orders');
  expect(compareImages(moved(saved, 2), withTopic(restart(saved), 'more'))).toBe(relation);
});

test('upgrades, downgrades and many elections do not look like another history', () => {
  const images = [withTopic(found(8), 'orders')];
  const add = (next: (image: MetadataImage) => MetadataImage) => images.push(next(images.at(-1) ?? emptyImage));
  for (const level of [9, 8, 9]) add((image) => atLevel(image, level));
  expect(images.map((image) => historyOf(image).length)).toEqual([0, 1, 0, 1]);
  for (const count of [1, 99, 1, 150]) add((image) => Array.from({ length: count }).reduce(activate, image));
  add((image) => recover([copy(image)]).image);
  for (const [index, earlier] of images.entries()) {
    for (const later of images.slice(index + 1))
      expect([compareImages(earlier, later), compareImages(later, earlier)]).toEqual(['includes', 'behind']);
  }
});

test('quorum recovery rejects metadata sources from different clusters', () => {
  expect(() => recover([log(imageAt(1, 1)), copy({ ...imageAt(1, 2), clusterId: 'b' })])).toThrow(
    'belongs to cluster b',
  );
});

test('repeated recoveries raise leader epochs, but not so far that a lost log needs too many empty batches', () => {
  let image = withTopic(found(9), 'orders');
  for (let count = 0; count < 10; count++) image = activate(recover([log(image)]).image);
  const leaderEpoch = image.topics.partition('orders', 0)?.leaderEpoch;
  expect(leaderEpoch).toBeGreaterThan(1_000);
  expect(leaderEpoch).toBeLessThanOrEqual(10_000);
});
