import { GATEWAY_LEASE_MS, GatewayLeases } from './gateway-leases.js';

let leases: GatewayLeases;
beforeEach(() => {
  leases = new GatewayLeases();
});

/** Sends a heartbeat. The host is the first letter of the incarnation id. */
function heartbeat(incarnationId: string, nowMs: number, { set = 'one', leaving = false } = {}) {
  const response = leases.recordHeartbeat(
    { set, incarnationId, address: { host: incarnationId.charAt(0), port: 1 }, leaving },
    nowMs,
  );
  const hosts = (addresses: typeof response.alive) => addresses.map(({ host }) => host).join('');
  return { alive: hosts(response.alive), leaving: hosts(response.leaving), partial: response.partial };
}

test('the controller lists the gateways of the same set until their leases expire', () => {
  heartbeat('a', 0);
  heartbeat('c', 0, { set: 'other' });
  for (let nowMs = 0; nowMs <= GATEWAY_LEASE_MS; nowMs += 500) expect(heartbeat('b', nowMs).alive).toBe('ab');
  expect(heartbeat('b', GATEWAY_LEASE_MS + 1)).toEqual({ alive: 'b', leaving: '', partial: false });
});

test('the controller removes a leaving gateway at once, and a late heartbeat does not restore it', () => {
  heartbeat('a', 0);
  heartbeat('b', 0);
  expect(heartbeat('a', 1, { leaving: true })).toMatchObject({ alive: 'b', leaving: 'a' });
  expect(heartbeat('a', 2)).toMatchObject({ alive: 'b', leaving: 'a' });
});

test('the controller lists an address once, as long as any gateway at that address is alive', () => {
  heartbeat('a1', 0);
  expect(heartbeat('a2', 0).alive).toBe('a');
  expect(heartbeat('a2', 1, { leaving: true })).toMatchObject({ alive: 'a', leaving: '' });
  expect(heartbeat('a1', 2, { leaving: true })).toMatchObject({ alive: '', leaving: 'a' });
  expect(heartbeat('a3', 3)).toMatchObject({ alive: 'a', leaving: '' });
});

test('the controller flags the gateway list as incomplete for one lease period after a gap in heartbeats', () => {
  for (const from of [0, 60_000]) {
    const partial = [0, 1_000, 2_000, 3_000].map((afterMs) => heartbeat('a', from + afterMs).partial);
    expect(partial).toEqual([true, true, true, false]);
  }
});

test('rejects a gateway heartbeat without an address', () => {
  const request = { set: 'one', incarnationId: 'a', address: undefined, leaving: false };
  expect(() => leases.recordHeartbeat(request, 0)).toThrow('host and port');
});

test('responses are partial for one lease period after DNS caches have stopped hiding a restarted controller', () => {
  leases = new GatewayLeases(30_000);
  for (let nowMs = 0; nowMs < 30_000 + GATEWAY_LEASE_MS; nowMs += 500) expect(heartbeat('a', nowMs).partial).toBe(true);
  expect(heartbeat('a', 30_000 + GATEWAY_LEASE_MS).partial).toBe(false);
});
