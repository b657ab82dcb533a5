import { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { VirtualTime } from '@barnabas/common';
import { Dialer } from './dialer.js';

const OLD = '127.0.0.2';
const NEW = '127.0.0.3';

/** A host without a handshake time drops all packets. No socket is really connected. */
function network(
  handshakeMs: Record<string, number>,
  lookup: (nowMs: number) => Promise<string[]>,
  hasAlternative = false,
) {
  const time = new VirtualTime();
  const sockets = new Map<Socket, string>();
  let nowMs = 0;
  const dialer = new Dialer(
    'broker:1',
    { connectTimeoutMs: 10_000, hasAlternative: () => hasAlternative },
    {
      timers: time,
      nowMs: () => nowMs,
      lookup: () => lookup(nowMs),
      connect({ host = '' }) {
        const socket = new Socket();
        sockets.set(socket, host);
        const ms = handshakeMs[host];
        if (ms !== undefined) time.after(ms, () => void (socket.destroyed || socket.emit('connect')));
        return socket;
      },
    },
  );
  const dial = async (): Promise<string> => {
    const outcomes: string[] = [];
    dialer.connect({ host: OLD, port: 1 }).then(
      (socket) => outcomes.push(`${sockets.get(socket)}`),
      () => outcomes.push('failed'),
    );
    for (await nextTurn(); outcomes.length === 0; await nextTurn()) {
      nowMs += 10;
      time.advance(10);
    }
    return `${outcomes[0]} at ${nowMs}`;
  };
  return { dial, open: () => [...sockets].filter(([socket]) => !socket.destroyed).map(([, host]) => host) };
}

test('an address that DNS no longer lists is not used, even if another server has it now', async () => {
  expect(await network({ [OLD]: 10, [NEW]: 20 }, async () => [NEW]).dial()).toBe(`${NEW} at 20`);
});

test('an address that has become silent fails early, and the retry follows DNS', async () => {
  const hosts = { [OLD]: 10, [NEW]: 10 };
  const { dial, open } = network(hosts, async (nowMs) => [nowMs < 2_000 ? OLD : NEW]);
  await dial();
  hosts[OLD] = 60_000;
  expect([await dial(), await dial(), open()]).toEqual(['failed at 330', `${NEW} at 2090`, [OLD, NEW]]);
});

test('an attempt that a load balancer has sent to a lost machine continues on another socket', async () => {
  const hosts: Record<string, number> = {};
  const { dial, open } = network(hosts, async (nowMs) => {
    if (nowMs >= 1_500) hosts[OLD] = 10;
    return [OLD];
  });
  expect([await dial(), open()]).toEqual([`${OLD} at 2010`, [OLD]]);
});

test('a slow link never fails', async () => {
  const { dial } = network({ [OLD]: 2_000 }, async () => [OLD]);
  expect([await dial(), await dial()]).toEqual([`${OLD} at 2000`, `${OLD} at 4000`]);
});

test('a slow link to a node with an alternative is skipped only once', async () => {
  const { dial } = network({ [OLD]: 2_000 }, async () => [OLD], true);
  expect([await dial(), await dial(), await dial()]).toEqual(['failed at 500', `${OLD} at 2500`, `${OLD} at 4500`]);
});

test('the known address is used while DNS fails or hangs', async () => {
  expect(await network({ [OLD]: 10 }, () => Promise.reject(new Error('ENOTFOUND'))).dial()).toBe(`${OLD} at 10`);
  expect(await network({ [OLD]: 10 }, () => new Promise(() => {})).dial()).toBe(`${OLD} at 110`);
});
