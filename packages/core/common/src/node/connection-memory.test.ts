import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { MemoryBudget } from '../memory/memory-budget.js';
import { VirtualTime } from '../time.js';
import { appendPiece, ConnectionMemory } from './connection-memory.js';

const MiB = 1024 * 1024;

class FakeSocket extends EventEmitter {
  destroyed = false;
  bytesRead = 0;
  bytesWritten = 0;
  writableLength = 0;
  isPaused = (): boolean => false;

  destroy(): void {
    this.destroyed = true;
    this.emit('close');
  }
}

function setUp() {
  const time = new VirtualTime();
  const budget = new MemoryBudget(64 * MiB, time);
  const connect = () => {
    const socket = new FakeSocket();
    const memory = new ConnectionMemory(socket as unknown as Socket, 'kafka', { memory: budget });
    return { socket, memory, request: memory.newRequest() };
  };
  return { time, budget, connect };
}

test('announcing a large request reserves only what has arrived', () => {
  const { budget, connect } = setUp();
  const { request } = connect();
  expect([request.receiving(16 * MiB, 100), budget.bytesOf('requests')]).toEqual([true, 100]);
  expect([request.receiving(16 * MiB, 65_536), budget.bytesOf('requests')]).toEqual([true, 16 * MiB]);
});

test('a waiting request displaces stalled clients, but neither a slow sender nor a running request', async () => {
  const { time, connect } = setUp();
  const clients = [connect(), connect(), connect(), connect(), connect()] as const;
  const [halfSent, notReading, polling, slow, running] = clients;
  for (const { request } of [halfSent, slow]) expect(request.receiving(8 * MiB, MiB)).toBe(true);
  for (const { request } of [polling, running]) expect(request.received(8 * MiB, MiB)).toBe(true);
  polling.memory.isLongPolling = true;
  notReading.socket.bytesWritten = notReading.socket.writableLength = 8 * MiB;
  notReading.memory.onWrite();
  const waiting = connect().request.received(20 * MiB, 0);
  for (let second = 0; second < 5; second++) {
    slow.socket.bytesRead += MiB;
    time.advance(1_000);
  }
  expect(await waiting).toBe(true);
  expect(clients.map(({ socket }) => socket.destroyed)).toEqual([true, true, true, false, false]);
});

test('a disconnect rejects a wait, and releases everything except a running request', async () => {
  const { budget, connect } = setUp();
  const { socket, memory, request } = connect();
  expect(request.received(40 * MiB, 0)).toBe(true);
  memory.keep(1_000);
  memory.setUnread({}, 1_000);
  const waiting = memory.newRequest().receiving(20 * MiB, 65_536);
  socket.destroy();
  expect([await waiting, budget.usedBytes]).toEqual([false, 40 * MiB]);
  request.release();
  expect([budget.usedBytes, budget.accounts.size]).toEqual([0, 0]);
});

test('a large request on an idle node can enlarge its reservation', () => {
  const { request } = setUp().connect();
  expect(request.receiving(48 * MiB, MiB)).toBe(true);
  expect([request.received(56 * MiB, 8 * MiB), request.bytes]).toEqual([true, 56 * MiB]);
});

test('single bytes are merged into few pieces', () => {
  const pieces: Buffer[] = [];
  for (let index = 0; index < 4_000; index++) appendPiece(pieces, Buffer.of(1));
  expect(pieces.map(({ length }) => length)).toEqual([2_048, 1_952]);
});
