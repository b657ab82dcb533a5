import { SeededRandom } from '@barnabas/common';
import { Frames } from './frames.js';

/** Prefixes a frame with its length. */
function withLengthPrefix(frame: Buffer): Buffer {
  const length = Buffer.alloc(4);
  length.writeInt32BE(frame.length);
  return Buffer.concat([length, frame]);
}

test('reassembles Kafka requests from TCP chunks that are split at arbitrary points', () => {
  const random = new SeededRandom(7);
  for (let round = 0; round < 200; round++) {
    const sent = Array.from({ length: 1 + random.below(6) }, (_, index) => Buffer.alloc(random.below(40), index + 1));
    const bytes = Buffer.concat(sent.map(withLengthPrefix));
    const frames = new Frames();
    const received: Buffer[] = [];
    for (let position = 0; position < bytes.length; ) {
      const end = position + 1 + random.below(round % 2 === 0 ? 5 : 60);
      frames.add(bytes.subarray(position, end));
      position = end;
      // Sometimes peek twice before taking a frame.
      if (random.below(2) === 0) frames.peek();
      for (let frame = frames.peek(); frame !== undefined && random.below(4) > 0; frame = frames.peek()) {
        expect(frames.nextLength).toBe(frame.length);
        received.push(frame);
        frames.drop();
      }
    }
    for (let frame = frames.peek(); frame !== undefined; frame = frames.peek()) {
      received.push(frame);
      frames.drop();
    }
    expect(received).toEqual(sent);
    expect(frames.nextLength).toBeUndefined();
  }
});
