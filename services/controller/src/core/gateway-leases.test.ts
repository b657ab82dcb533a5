import { GATEWAY_LEASE_MS, GatewayLeases } from './gateway-leases.js';

let leases: GatewayLeases;
beforeEach(() => {
  leases = new GatewayLeases();
});

/** Sends a heartbeat. The host is the first letter of the incarnation id. */
function beat(incarnationId: string, nowMs: number, { set = 'one', leaving = false } = {}) {
  const answer = leases.heard(
    { set, incarnationId, address: { host: incarnationId.charAt(0), port: 1 }, leaving },
    nowMs,
  );
  const hosts = (addresses: typeof answer.alive) => addresses.map(({ host }) => host).join('');
  return { alive: hosts(answer.alive), leaving: hosts(answer.leaving), partial: answer.partial };
}

test('lists the gateways of the same set until their leases expire', () => {
  beat('a', 0);
  beat('c', 0, { set: 'other' });
  for (let nowMs = 0; nowMs <= GATEWAY_LEASE_MS; nowMs += 500) expect(beat('b', nowMs).alive).toBe('ab');
  expect(beat('b', GATEWAY_LEASE_MS + 1)).toEqual({ alive: 'b', leaving: '', partial: false });
});

test('removes a leaving gateway at once, and a late heartbeat does not restore it', () => {
  beat('a', 0);
  beat('b', 0);
  expect(beat('a', 1, { leaving: true })).toMatchObject({ alive: 'b', leaving: 'a' });
  expect(beat('a', 2)).toMatchObject({ alive: 'b', leaving: 'a' });
});

test('lists an address once, as long as any gateway at that address is alive', () => {
  beat('a1', 0);
  expect(beat('a2', 0).alive).toBe('a');
  expect(beat('a2', 1, { leaving: true })).toMatchObject({ alive: 'a', leaving: '' });
  expect(beat('a1', 2, { leaving: true })).toMatchObject({ alive: '', leaving: 'a' });
  expect(beat('a3', 3)).toMatchObject({ alive: 'a', leaving: '' });
});

test('marks responses as partial for one lease period after a gap without heartbeats', () => {
  for (const from of [0, 60_000]) {
    const partial = [0, 1_000, 2_000, 3_000].map((afterMs) => beat('a', from + afterMs).partial);
    expect(partial).toEqual([true, true, true, false]);
  }
});

test('rejects a gateway heartbeat without an address', () => {
  const request = { set: 'one', incarnationId: 'a', address: undefined, leaving: false };
  expect(() => leases.heard(request, 0)).toThrow('host and port');
});
