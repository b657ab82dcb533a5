import fc from 'fast-check';
import { stateRecord } from './controller-state.js';
import { MetadataDelta } from './delta.js';
import { decodeImageFile, encodeImageFile } from './image-file.js';
import { emptyImage } from './image.js';
import { snapshotRecords } from './snapshot.js';

const recovery = { epoch: 9, bases: [{ epoch: 0, offset: 5, term: 1 }], discardedEpochs: [], acceptsLoss: false };
const delta = new MetadataDelta(emptyImage);
delta.replay({ record: { $case: 'clusterId', clusterId: { clusterId: 'cluster', recovery } } });
// Enough data for several chunks.
for (let index = 0; index < 30; index++) delta.replay(stateRecord(`key-${index}`, 'x'.repeat(10_000)));
const image = delta.apply({ offset: 31, term: 9 });
const file = Buffer.concat([...encodeImageFile(image)]);

test('a metadata image round-trips through its file format', () => {
  const read = decodeImageFile(file);
  expect(read).toMatchObject({ offset: 31, term: 9, recovery });
  expect(new Set(snapshotRecords(read))).toEqual(new Set(snapshotRecords(image)));
});

test('a metadata image file that is truncated, ends in zeros or has a flipped bit is rejected', () => {
  fc.assert(
    fc.property(fc.nat(file.length - 1), fc.nat(7), (at, bit) => {
      const flipped = Buffer.from(file);
      flipped.writeUInt8(flipped.readUInt8(at) ^ (1 << bit), at);
      for (const damaged of [file.subarray(0, at), Buffer.from(file).fill(0, at), flipped]) {
        expect(() => decodeImageFile(damaged)).toThrow();
      }
    }),
    { seed: 1, numRuns: 200 },
  );
});
