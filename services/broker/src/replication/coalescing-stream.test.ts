import { VirtualTime } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { StreamListener } from '@barnabas/rpc';
import { CoalescingStream } from './coalescing-stream.js';

/** A fake of the underlying stream, which records writes and control calls. */
class Wire {
  readonly written: number[][] = [];
  readonly calls: string[] = [];
  isFull = false;
  listener: StreamListener<{ parts: number[] }> | undefined;
  readonly bufferedBytes = 7;

  handle(listener: StreamListener<{ parts: number[] }>): void {
    this.listener = listener;
  }
  write({ parts }: { parts: number[] }): boolean {
    this.written.push(parts);
    return !this.isFull;
  }
  end(error?: BarnabasError): void {
    this.calls.push(`end ${error?.errorName ?? ''}`);
  }
  cancel(): void {
    this.calls.push('cancel');
  }
  pause(): void {
    this.calls.push('pause');
  }
  resume(): void {
    this.calls.push('resume');
  }
}

let wire: Wire;
let stream: CoalescingStream<number, number>;
let received: unknown[];
let onPart: (part: number) => void;

beforeEach(() => {
  wire = new Wire();
  received = [];
  onPart = () => {};
  stream = new CoalescingStream(wire, new VirtualTime(), (bytes: number) => bytes);
  stream.handle({
    onMessage: (part) => {
      received.push(part);
      onPart(part);
    },
    onDrain: () => received.push('drain'),
    onEnd: () => received.push('end'),
    onClose: (error) => received.push(error?.errorName ?? 'close'),
  });
});

const turn = () => Promise.resolve();

it('combines the writes of one event loop turn into one message, in order', async () => {
  stream.write(1);
  stream.write(2);
  expect(wire.written).toEqual([]);
  expect(stream.bufferedBytes).toBe(10);
  await turn();
  stream.write(3);
  await turn();
  await turn();
  expect(wire.written).toEqual([[1, 2], [3]]);
  expect(stream.bufferedBytes).toBe(7);
});

it('flushes at once when a message reaches the byte or part limit', () => {
  stream.write(1);
  stream.write(256 * 1024);
  expect(wire.written).toEqual([[1, 256 * 1024]]);
  for (let i = 0; i < 129; i++) stream.write(0);
  expect(wire.written.map(({ length }) => length)).toEqual([2, 128]);
});

it('signals backpressure and drain from the underlying stream without dropping parts', async () => {
  wire.isFull = true;
  expect(stream.write(1)).toBe(true);
  await turn();
  expect(stream.write(2)).toBe(false);
  wire.isFull = false;
  wire.listener?.onDrain?.();
  expect(received).toEqual(['drain']);
  expect(stream.write(3)).toBe(true);
  await turn();
  expect(wire.written).toEqual([[1], [2, 3]]);
});

it('delivers parts one at a time, and none after the stream is ended locally', () => {
  onPart = (part) => {
    if (part === 2) stream.end(new BarnabasError('STALE_BROKER_EPOCH', 'another stream'));
  };
  wire.listener?.onMessage({ parts: [1, 2, 3] });
  expect(received).toEqual([1, 2]);
  expect(wire.calls).toEqual(['end STALE_BROKER_EPOCH']);
});

it.each([
  ['it is cancelled', () => stream.cancel()],
  ['the underlying stream closes', () => wire.listener?.onClose(undefined)],
])('neither delivers nor writes after %s', async (_, finish) => {
  stream.write(1);
  onPart = () => finish();
  wire.listener?.onMessage({ parts: [1, 2] });
  stream.write(2);
  await turn();
  expect(received.filter((one) => typeof one === 'number')).toEqual([1]);
  expect(wire.written).toEqual([]);
});

it('flushes pending parts before it ends', () => {
  stream.write(1);
  stream.end();
  expect(wire.written).toEqual([[1]]);
  expect(wire.calls).toEqual(['end ']);
});
