/**
 * Reserves TCP ports for servers whose address must be known before they start, or that are killed and started again.
 * Prefer port 0 everywhere else.
 *
 * A port that is only probed can be taken before it is bound. A reserved port cannot:
 * - Tests in any process exclude each other by holding the UDP port of the same number, which does not affect TCP.
 *   The reservation lasts until the test file or the process ends, so it also covers restarts.
 * - The range is above the one from which nodes choose free ports, and below the kernel's ephemeral ports.
 */
import { createSocket } from 'node:dgram';
import type { Socket } from 'node:dgram';
import { createServer } from 'node:net';
import { afterTestFile } from './test-scope.js';

const HOST = '127.0.0.1';
const FIRST_PORT = 30_000;
const PORT_COUNT = 2_768;

/** Processes start at different places, so that they rarely try the same ports. */
let cursor = (process.pid * 97) % PORT_COUNT;

export function reservePort(): Promise<number> {
  return reserveRange(1);
}

export async function reservePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await reservePort());
  return ports;
}

/** Reserves `count` consecutive ports and returns the first. */
export async function reserveRange(count: number): Promise<number> {
  for (let attemptCount = 0; attemptCount < PORT_COUNT; attemptCount += count) {
    if (cursor + count > PORT_COUNT) cursor = 0;
    const first = FIRST_PORT + cursor;
    cursor += count;
    const attempts = await Promise.all(Array.from({ length: count }, (_, index) => lock(first + index)));
    const locks = attempts.filter((socket) => socket !== undefined);
    const release = (): void => locks.forEach((socket) => socket.close());
    if (locks.length === count) {
      afterTestFile(release);
      return first;
    }
    release();
  }
  throw new Error(`Cannot reserve ${count} ports from ${FIRST_PORT} up: all are in use. Stop leftover test processes.`);
}

/** Returns undefined if another test has reserved the port or another program listens on it. */
async function lock(port: number): Promise<Socket | undefined> {
  const socket = createSocket('udp4').unref();
  const isLocked = await new Promise<boolean>((resolve) => {
    socket.once('error', () => resolve(false));
    socket.bind({ port, address: HOST, exclusive: true }, () => resolve(true));
  });
  if (isLocked && (await canListen(port))) return socket;
  socket.close();
  return undefined;
}

function canListen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, HOST, () => server.close(() => resolve(true)));
  });
}
