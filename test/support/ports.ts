/** Free ports of this machine. */
import { createServer } from 'node:net';

/** Below those that the system gives to connections that are dialled, on Linux and elsewhere. */
const LEAST = 10_000;
const MOST = 30_000;

/** Ports that no process uses: for processes that must know each other's before they start, or are killed and started again. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = LEAST + Math.floor(Math.random() * (MOST - LEAST));
    if (!ports.includes(port) && (await isFree(port))) ports.push(port);
  }
  return ports;
}

/** The first of so many free ports in a row. */
export async function freeRange(count: number): Promise<number> {
  for (;;) {
    const [first = LEAST] = await freePorts(1);
    const found = await Promise.all(Array.from({ length: count }, (_, index) => isFree(first + index)));
    if (!found.includes(false)) return first;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
