/** Measures when a starting server acknowledges its first record. */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { connect } from 'node:net';
import { performance } from 'node:perf_hooks';
import { platformatic } from './external-dependencies.js';
import type { Server } from './servers.js';

/** Retries every few milliseconds, and resolves with the time at which the record was acknowledged. */
export async function firstAcknowledgement(server: Server, topic: string): Promise<number> {
  const deadline = performance.now() + 120_000;
  const check = (): void => {
    if (server.hasEnded) throw new Error(`${server.name} ended while it started`);
    if (performance.now() > deadline) throw new Error(`${server.name} took no record in 120 s`);
  };
  while (!(await accepts(Number(server.bootstrap.split(':')[1])))) {
    check();
    await sleep(5);
  }
  if (server.name === 'barnabas') return sendByBarnabas(server.bootstrap, topic);
  const { Producer } = await platformatic();
  for (;;) {
    const producer = new Producer({
      clientId: 'first',
      bootstrapBrokers: [server.bootstrap],
      retries: 0,
      timeout: 60_000,
    });
    try {
      await producer.send({ acks: -1, messages: [{ topic, partition: 0, value: Buffer.from('first') }] });
      return performance.now();
    } catch {
      check();
      await sleep(10);
    } finally {
      producer.close().catch(() => undefined);
    }
  }
}

async function sendByBarnabas(bootstrap: string, topic: string): Promise<number> {
  const pauses = { retryBackoffMs: 10, retryBackoffMaxMs: 10, reconnectBackoffMs: 10, reconnectBackoffMaxMs: 10 };
  const client = new BarnabasClient({ bootstrap, ...pauses });
  try {
    await client.producer({ lingerMs: 0 }).send({ topic, value: 'first' });
    return performance.now();
  } finally {
    await client.close();
  }
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}
