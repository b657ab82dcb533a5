import { BROWSING_HEADER, forwardingHeaders, ConnectionCallers } from './caller.js';
import type { Caller } from './caller.js';
import { peerHost } from './types.js';

test('a node trusts a header that marks the caller as authenticated by delegation token only from a gateway, not a client', () => {
  const ann: Caller = { principal: 'User:ann', clientId: 'app', listener: '', address: '10.0.0.1', gateway: undefined };
  const headersOf = (caller: Caller) => new Map(Object.entries(forwardingHeaders(caller)));
  const gateway = new ConnectionCallers('User:gateway', 'INTERNAL', '10.0.0.2', 'everything');
  const known = [ann, { ...ann, isByToken: true }].map((caller) => gateway.of(headersOf(caller)));
  expect(known.map(({ principal, isByToken }) => [principal, isByToken])).toEqual([
    ['User:ann', undefined],
    ['User:ann', true],
  ]);
  const client = new ConnectionCallers('User:ANONYMOUS', 'CLIENT', '10.0.0.3', 'own-calls');
  expect(client.of(headersOf({ ...ann, isByToken: true })).isByToken).toBeUndefined();
});

test('reports an IPv4-mapped IPv6 peer by its IPv4 address, so that ACLs and quotas match it', () => {
  const peers = ['10.0.0.1:5', '::ffff:10.0.0.1:5', 'fd00::a:5', '::ffff:a:5'];
  expect(peers.map(peerHost)).toEqual(['10.0.0.1', '10.0.0.1', 'fd00::a', '::ffff:a']);
});

test('only the front ends of this node can mark a call as browsing', () => {
  const ann: Caller = { principal: 'User:ann', clientId: 'app', listener: '', address: '10.0.0.1', gateway: undefined };
  const headers = new Map(Object.entries({ ...forwardingHeaders(ann), [BROWSING_HEADER]: '1' }));
  const trusting = (['everything', 'clients', 'client-id', 'own-calls'] as const).filter(
    (forwarding) => new ConnectionCallers('User:peer', '', '10.0.0.2', forwarding).of(headers).isBrowsing,
  );
  expect(trusting).toEqual(['clients']);
});
