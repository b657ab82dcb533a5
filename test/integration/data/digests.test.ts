import { differences, KeyedDigest, WholeDigest } from './digests';
import type { Digest } from './digests';

function digestOf(make: () => Digest, chunks: readonly string[]) {
  const digest = make();
  for (const chunk of chunks) digest.add(Buffer.from(chunk));
  return digest.finish();
}

const whole = (...chunks: string[]) => digestOf(() => new WholeDigest(), chunks);
const keyedDigest = (...chunks: string[]) => digestOf(() => new KeyedDigest(), chunks);

describe('comparison of sent and received data', () => {
  it('the data comparison ignores how a stream is chunked', () => {
    expect(differences(whole('a\nbc\n'), whole('a\nb', 'c', '\n'))).toEqual([]);
    expect(differences(keyedDigest('k|a\nl|bc\n'), keyedDigest('k', '|a\nl|b', 'c', '\n'))).toEqual([]);
  });

  it('the data comparison ignores how the lines of different keys are interleaved', () =>
    expect(differences(keyedDigest('k|1\nl|1\nk|2\n'), keyedDigest('l|1\nk|1\nk|2\n'))).toEqual([]));

  it.each([
    ['lines of a key in another order', ['k|1\nk|2\n'], ['k|2\nk|1\n']],
    ['a line that is missing', ['k|1\nk|2\n'], ['k|1\n']],
    ['a line that is there twice', ['k|1\n'], ['k|1\nk|1\n']],
    ['a line under another key', ['k|1\nl|2\n'], ['k|1\nk|2\nl|2\n']],
  ])('the data comparison reports %s', (_, sent, received) => {
    expect(differences(keyedDigest(...sent), keyedDigest(...received))).toHaveLength(1);
    expect(differences(whole(...sent), whole(...received))).toHaveLength(1);
  });

  it('the data comparison reports a key that was never sent', () =>
    expect(differences(keyedDigest('k|1\n'), keyedDigest('k|1\nx|1\n'))).toEqual(['x: received and never sent']));

  it('the data comparison rejects a stream that ends in the middle of a line', () =>
    expect(() => keyedDigest('k|1\nk|2')).toThrow('the last line has no end'));
});
