import { GATEWAY_LEASE_MS, GatewayLeases } from './gateway-leases.js';

let leases: GatewayLeases;
beforeEach(() => {
  leases = new GatewayLeases();
});

/** The host is the first letter of the incarnation. */
function beat(incarnationId: string, nowMs: number, { set = 'one', leaving = false } = {}) {
  const answer = leases.heard(
    { set, incarnationId, address: { host: incarnationId.charAt(0), port: 1 }, leaving },
    nowMs,
  );
  const hosts = (addresses: typeof answer.alive) => addresses.map(({ host }) => host).join('');
  return { alive: hosts(answer.alive), leaving: hosts(answer.leaving), partial: answer.partial };
}

test('a gateway hears of those of its set until their lease ends', () => {
  beat('a', 0);
  beat('c', 0, { set: 'other' });
  for (let nowMs = 0; nowMs <= GATEWAY_LEASE_MS; nowMs += 500) expect(beat('b', nowMs).alive).toBe('ab');
  expect(beat('b', GATEWAY_LEASE_MS + 1)).toEqual({ alive: 'b', leaving: '', partial: false });
});

test('one that leaves is out at once, and a late heartbeat does not bring it back', () => {
  beat('a', 0);
  beat('b', 0);
  expect(beat('a', 1, { leaving: true })).toMatchObject({ alive: 'b', leaving: 'a' });
  expect(beat('a', 2)).toMatchObject({ alive: 'b', leaving: 'a' });
});

test('an address is named once, as long as any gateway there stays', () => {
  beat('a1', 0);
  expect(beat('a2', 0).alive).toBe('a');
  expect(beat('a2', 1, { leaving: true })).toMatchObject({ alive: 'a', leaving: '' });
  expect(beat('a1', 2, { leaving: true })).toMatchObject({ alive: '', leaving: 'a' });
  expect(beat('a3', 3)).toMatchObject({ alive: 'a', leaving: '' });
});

test('answers are partial for a lease after a time in which no gateway was heard', () => {
  for (const from of [0, 60_000]) {
    const partial = [0, 1_000, 2_000, 3_000].map((afterMs) => beat('a', from + afterMs).partial);
    expect(partial).toEqual([true, true, true, false]);
  }
});

test('a heartbeat without an address is refused', () => {
  const request = { set: 'one', incarnationId: 'a', address: undefined, leaving: false };
  expect(() => leases.heard(request, 0)).toThrow('host and port');
});
