import { EventEmitter } from 'node:events';
import type { TLSSocket } from 'node:tls';
import { VirtualTime } from '../index.js';
import { closeOnCertificateExpiry } from './client-certificate.js';

const DAY_MS = 86_400_000;

function watched(leafDays: number, issuerDays: number, isRequired = true) {
  const time = new VirtualTime();
  const events: string[] = [];
  const validFor = (days: number) => ({ valid_to: new Date(time.now() + days * DAY_MS).toISOString() });
  const socket = Object.assign(new EventEmitter(), {
    authorized: true,
    getPeerCertificate: () => ({ ...validFor(leafDays), issuerCertificate: validFor(issuerDays) }),
    destroy: () => events.push('closed'),
  });
  const watch = { isRequired, clock: time, timers: time, drain: () => void events.push('drained') };
  closeOnCertificateExpiry(socket as unknown as TLSSocket, watch);
  return { time, events, socket };
}

test.each([
  [1, 2],
  [2, 1],
  [1, -1],
])('a certificate for %d days from a CA for %d days lasts one day', (leaf, issuer) => {
  const { time, events } = watched(leaf, issuer);
  time.advance(DAY_MS - 1);
  expect(events).toEqual(['drained']);
  time.advance(1);
  expect(events).toEqual(['drained', 'closed']);
});

test('a session that is resumed after the expiry is closed if certificates are required', async () => {
  const [required, requested] = [watched(-1, 1), watched(-1, 1, false)];
  await new Promise((resolve) => process.nextTick(resolve));
  expect([required.events, requested.events]).toEqual([['closed'], []]);
});

test('a closed connection leaves no timer', () => {
  const { time, socket } = watched(1, 1);
  socket.emit('close');
  expect(time.nextDeadline()).toBeUndefined();
});
