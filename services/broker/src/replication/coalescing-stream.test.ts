import { VirtualTime } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { StreamListener } from '@barnabas/rpc';
import { CoalescingStream } from './coalescing-stream.js';

/** A fake of the underlying stream, which records writes and control calls. */
class FakeStream {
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

let underlying: FakeStream;
let stream: CoalescingStream<number, number>;
let received: unknown[];
let onPart: (part: number) => void;

beforeEach(() => {
  underlying = new FakeStream();
  received = [];
  onPart = () => {};
  stream = new CoalescingStream(underlying, new VirtualTime(), (bytes: number) => bytes);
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

const nextTick = () => Promise.resolve();

it('a coalescing stream combines the writes of one event loop turn into one message, in order', async () => {
  stream.write(1);
  stream.write(2);
  expect(underlying.written).toEqual([]);
  expect(stream.bufferedBytes).toBe(10);
  await nextTick();
  stream.write(3);
  await nextTick();
  await nextTick();
  expect(underlying.written).toEqual([[1, 2], [3]]);
  expect(stream.bufferedBytes).toBe(7);
});

it('a coalescing stream flushes at once when a combined message reaches its byte or message limit', () => {
  stream.write(1);
  stream.write(256 * 1024);
  expect(underlying.written).toEqual([[1, 256 * 1024]]);
  for (let i = 0; i < 129; i++) stream.write(0);
  expect(underlying.written.map(({ length }) => length)).toEqual([2, 128]);
});

it('a coalescing stream signals backpressure and drain from the underlying stream without dropping messages', async () => {
  underlying.isFull = true;
  expect(stream.write(1)).toBe(true);
  await nextTick();
  expect(stream.write(2)).toBe(false);
  underlying.isFull = false;
  underlying.listener?.onDrain?.();
  expect(received).toEqual(['drain']);
  expect(stream.write(3)).toBe(true);
  await nextTick();
  expect(underlying.written).toEqual([[1], [2, 3]]);
});

it('a coalescing stream delivers combined messages one at a time, and none after the stream is ended locally', () => {
  onPart = (part) => {
    if (part === 2) stream.end(new BarnabasError('STALE_BROKER_EPOCH', 'another stream'));
  };
  underlying.listener?.onMessage({ parts: [1, 2, 3] });
  expect(received).toEqual([1, 2]);
  expect(underlying.calls).toEqual(['end STALE_BROKER_EPOCH']);
});

it.each([
  ['it is cancelled', () => stream.cancel()],
  ['the underlying stream closes', () => underlying.listener?.onClose(undefined)],
])('a coalescing stream neither delivers nor writes after %s', async (_, finish) => {
  stream.write(1);
  onPart = () => finish();
  underlying.listener?.onMessage({ parts: [1, 2] });
  stream.write(2);
  await nextTick();
  expect(received.filter((item) => typeof item === 'number')).toEqual([1]);
  expect(underlying.written).toEqual([]);
});

it('a coalescing stream flushes pending messages before it ends the stream', () => {
  stream.write(1);
  stream.end();
  expect(underlying.written).toEqual([[1]]);
  expect(underlying.calls).toEqual(['end ']);
});
