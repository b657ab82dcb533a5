import { once } from 'node:events';
import http2 from 'node:http2';
import { createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BarnabasError } from '@barnabas/protocol';
import { reach } from '../commands/doctor/machine.js';
import { explain } from '../terminal/errors.js';
import { run } from '../test-kit/captured-terminal.js';
import { assertReachable, probeNode } from './reachability.js';

afterEach(() => jest.restoreAllMocks());

test('a probe closes its session outside the callbacks of HTTP/2, where a reset can crash Node.js', async () => {
  const server = http2.createServer().listen(0, '127.0.0.1');
  server.on('stream', (stream) => stream.on('error', () => {}).respond({ ':status': 200 }));
  await once(server, 'listening');
  const events: string[] = [];
  const { connect } = http2;
  jest.spyOn(http2, 'connect').mockImplementation((authority) => {
    const session = connect(authority);
    const [request, destroy] = [session.request.bind(session), session.destroy.bind(session)];
    session.request = (headers) => request(headers).on('response', () => setImmediate(() => events.push('next turn')));
    session.destroy = () => {
      events.push('destroyed');
      destroy();
    };
    return session;
  });

  await probeNode(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  await new Promise((resolve) => server.close(resolve));

  expect(events.slice(0, 2)).toEqual(['next turn', 'destroyed']);
});

describe('an address whose connections are silent', () => {
  const node = http2.createServer((_, response) => response.end());
  const sockets: Socket[] = [];
  const service = createServer((socket) => sockets.push(socket.on('error', () => {})));
  let address: string;

  beforeEach(async () => {
    await once(service.listen(0, '127.0.0.1'), 'listening');
    address = `127.0.0.1:${(service.address() as AddressInfo).port}`;
    jest.useFakeTimers({ doNotFake: ['setImmediate', 'nextTick'] });
  });
  afterEach(async () => {
    // No attempt outlives the check.
    await nextTurn();
    await nextTurn();
    const timers = jest.getTimerCount();
    jest.useRealTimers();
    for (const socket of sockets.splice(0)) socket.destroy();
    await new Promise((resolve) => service.close(resolve));
    expect(timers).toBe(0);
  });

  /** Lets the time pass in which the command opens `count` more connections. */
  async function awaitAttempts(count: number): Promise<void> {
    for (let attempt = 0; attempt < count; attempt++) {
      const accepted = once(service, 'connection');
      jest.advanceTimersByTime(2_000);
      await accepted;
    }
  }

  test.each([
    ['a later connection reaches another gateway', 8, 8],
    ['a busy gateway responds on the first connection', 2, 0],
  ])('is reachable if %s', async (_, attempts, answered) => {
    const onWaiting = jest.fn();
    const reachable = assertReachable([address], false, { onWaiting });
    await once(service, 'connection');
    await awaitAttempts(attempts);
    node.emit('connection', sockets[answered]);

    await expect(reachable).resolves.toBeUndefined();
    expect(onWaiting).toHaveBeenCalledTimes(attempts > 2 ? 1 : 0);
  });

  test('fails after the timeout, without advising to start a node', async () => {
    const failure = assertReachable([address]).catch((error: Error) => error.message);
    await once(service, 'connection');
    await awaitAttempts(29);
    jest.advanceTimersByTime(2_000);

    expect(await failure).toMatch(/^Cannot connect to \S+ within 60 s \(.*\)\. Check the network /);
  });

  test('does not keep a shell that completes a name waiting', async () => {
    const completed = run(['completion-words', '--', '--bootstrap', address, 'topics', 'describe', '']);
    await once(service, 'connection');
    await awaitAttempts(1);
    jest.advanceTimersByTime(1_000);

    expect(await completed).toMatchObject({ code: 0, out: '', err: '' });
  });

  test('is no problem for doctor if a later connection reaches another gateway', async () => {
    const reached = reach({ name: 'the bootstrap address', address });
    await once(service, 'connection');
    await awaitAttempts(3);
    node.emit('connection', sockets[3]);

    expect(await reached).toMatchObject({ problem: undefined });
  });

  test('makes doctor advise checking the network, instead of starting a node', async () => {
    const result = run(['doctor', '--bootstrap', address]);
    while (sockets.length < 2) await once(service, 'connection');
    jest.advanceTimersByTime(60_000);

    const { code, out } = await result;
    expect([code, out]).toEqual([1, expect.stringContaining('\n  check the network and the machines behind')]);
    expect(out).not.toContain('barnabas start');
  });

  test('is no longer tried after an interruption', async () => {
    const interruption = new AbortController();
    const reachable = assertReachable([address], false, { interrupted: interruption.signal });
    await once(service, 'connection');
    interruption.abort();
    jest.advanceTimersByTime(0);

    await expect(reachable).rejects.toThrow('Interrupted');
  });
});

test('a connection that times out during a command does not advise starting a node', () => {
  const error = new BarnabasError('NETWORK_EXCEPTION', 'connect ETIMEDOUT: no response within 5000 ms');
  expect(explain(error, () => 'gateway:7600').text).toContain('Check the network and the machines behind gateway:7600');
});
