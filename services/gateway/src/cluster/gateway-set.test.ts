import { silentLogger, VirtualTime } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { GatewaySet } from './gateway-set.js';

const addressesOf = (hosts: string) => Array.from(hosts, (host) => ({ host, port: 1 }));
const responseOf = (alive: string, { leaving = '', partial = false } = {}) => ({
  alive: addressesOf(alive),
  leaving: addressesOf(leaving),
  partial,
});

let time: VirtualTime;
let response: internal.GatewayHeartbeatResponse | BarnabasError;
let requests: internal.GatewayHeartbeatRequest[];
let actions: unknown[];
let set: GatewaySet;

beforeEach(() => {
  [time, response, requests, actions] = [new VirtualTime(), responseOf('abc'), [], []];
  const gatewayHeartbeat = async (request: internal.GatewayHeartbeatRequest) => {
    requests.push(request);
    if (response instanceof BarnabasError) throw response;
    return response;
  };
  const logger = Object.assign(Object.create(silentLogger) as typeof silentLogger, {
    warn: (_: string, { action }: { readonly action?: unknown } = {}) => void actions.push(action),
  });
  set = new GatewaySet(
    { set: 's', address: { host: 'a', port: 1 } },
    { gatewayHeartbeat },
    { clock: time, timers: time, logger },
  );
});

/** Returns the known hosts after this many heartbeats. */
async function after(heartbeats: number): Promise<string> {
  for (let beat = 0; beat < heartbeats; beat++) {
    time.advance(500);
    await new Promise(setImmediate);
  }
  return set.alive.map(({ host }) => host).join('');
}

test('a gateway tracks the controller’s gateway list, and keeps the same array until the list changes', async () => {
  await set.join();
  const { alive } = set;
  response = responseOf('cba');
  await after(1);
  expect(set.alive).toBe(alive);
  response = responseOf('ab');
  expect(await after(1)).toBe('ab');
});

test('an incomplete gateway list from a new controller removes only gateways that are leaving', async () => {
  await set.join();
  response = responseOf('ad', { leaving: 'c', partial: true });
  expect(await after(1)).toBe('abd');
});

test('a gateway keeps the gateway list during an election, but clears it if the controllers stay unavailable', async () => {
  await set.join();
  response = new BarnabasError('NETWORK_EXCEPTION', 'away');
  expect(await after(19)).toBe('abc');
  expect(await after(5)).toBe('');
  expect(actions).toEqual([expect.stringContaining('controllers are running')]);
  response = responseOf('ab');
  expect(await after(1)).toBe('ab');
});

test('a gateway lists no gateways until controllers from an older release are upgraded', async () => {
  response = new BarnabasError('UNSUPPORTED_VERSION', 'no such method');
  await set.join();
  expect(await after(3)).toBe('');
  expect(actions).toEqual(['upgrade the controllers']);
  response = responseOf('ab');
  expect(await after(1)).toBe('ab');
});

test('a stopping gateway announces at once that it is leaving, and keeps sending heartbeats until it is closed', async () => {
  await set.join();
  await set.leave();
  await after(1);
  set.close();
  await after(2);
  expect(requests.map(({ leaving }) => leaving)).toEqual([false, true, true]);
});
