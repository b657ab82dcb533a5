import { SeededRandom, deferred } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';
import { overGrpc, record } from '../test-kit/index.js';
import type { MessageStream } from '../types.js';
import { ClientShortcut } from './client-shortcut.js';
import { GrpcStream } from './grpc-stream.js';

const COUNT = 400;

afterEach(() => jest.restoreAllMocks());

test.each([1, 2, 3])('messages of mixed sizes keep their order through pauses at both ends (seed %d)', async (seed) => {
  const random = new SeededRandom(seed);
  const sizes = Array.from({ length: COUNT }, () => (random.below(40) === 0 ? 300_000 : 4 + random.below(2000)));
  const writes = jest.spyOn(ClientShortcut.prototype, 'tryWrite');
  const reads = jest.spyOn(GrpcStream.prototype, 'receiveDirectly');
  const paused = new Set<object>();
  let whilePaused = 0;
  const sometimesPause = (stream: MessageStream<v1.Record, v1.Record>) => {
    if (paused.has(stream)) whilePaused += 1;
    if (random.below(5) > 0) return;
    paused.add(stream);
    stream.pause();
    const resume = () => {
      paused.delete(stream);
      stream.resume();
    };
    [setImmediate, queueMicrotask, resume][random.below(3)]?.(resume);
  };
  const connection = await overGrpc({
    handlers: {
      chat: (stream) =>
        stream.handle({
          onMessage: (message) => {
            stream.write(message);
            sometimesPause(stream);
          },
          onEnd: () => stream.end(),
          onClose() {},
        }),
    },
  });
  const stream = connection.client.chat();
  const received: number[][] = [];
  const closed = deferred<unknown>();
  let sent = 0;
  const sendSome = () => {
    for (let left = 1 + random.below(12); left > 0 && sent < COUNT; left--) {
      const value = Buffer.alloc(sizes[sent] as number);
      value.writeUInt32BE(sent++);
      stream.write(record(value));
    }
    if (sent === COUNT) stream.end();
  };
  stream.handle({
    onMessage: ({ value = Buffer.alloc(0) }) => {
      received.push([value.readUInt32BE(), value.length]);
      if (sent - received.length < 2) sendSome();
      sometimesPause(stream);
    },
    onClose: closed.resolve,
  });
  sendSome();
  const error = await closed.promise;
  await connection.close();
  expect([error, whilePaused]).toEqual([undefined, 0]);
  expect(received).toEqual([...sizes.entries()]);
  expect(new Set(writes.mock.results.map(({ value }) => value))).toEqual(new Set([true, false]));
  expect(new Set(reads.mock.contexts).size).toBe(2);
});
