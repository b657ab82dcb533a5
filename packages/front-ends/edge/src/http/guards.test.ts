import type { IncomingMessage } from 'node:http';
import { CONSOLE_HEADER, OriginGuard } from './guards.js';

const guard = new OriginGuard(['127.0.0.1', 'log.example']);
const SAME_ORIGIN = { 'sec-fetch-site': 'same-origin' };
const CONSOLE = { [CONSOLE_HEADER]: '1' };

/** A request through a proxy that replaces the Host header. */
const check = (origin: string, headers: object, isPage = false): void =>
  guard.checkSite(
    { headers: { host: '127.0.0.1:7680', origin, ...headers }, socket: {} } as unknown as IncomingMessage,
    isPage,
  );

test.each<[string, object]>([
  ['https://log.example', SAME_ORIGIN],
  ['http://localhost:8080', SAME_ORIGIN],
  ['https://[fd00::1]:8443', SAME_ORIGIN],
  ['http://log.example:8080', CONSOLE],
  ['http://log.example:8080', { ...CONSOLE, host: 'log.example' }],
])('accepts %s with %j behind a proxy', (origin, headers) => {
  expect(() => check(origin, headers)).not.toThrow();
});

test.each<[string, object, string]>([
  ['https://other.example', SAME_ORIGIN, 'console.allowed.hosts'],
  ['http://other.example', CONSOLE, 'console.allowed.hosts'],
  ['http://other.example', { ...CONSOLE, 'x-forwarded-host': 'other.example' }, 'console.allowed.hosts'],
  ['http://192.0.2.1', CONSOLE, 'console.allowed.hosts'],
  ['http://log.example:8080', {}, 'proxy_set_header Host'],
  ['http://localhost:3000', CONSOLE, 'proxy_set_header Host'],
  ['https://log.example:444', { ...CONSOLE, 'sec-fetch-site': 'same-site' }, 'Cross-origin'],
  ['https://log.example', { ...CONSOLE, 'sec-fetch-site': 'cross-site' }, 'Cross-origin'],
  ['null', CONSOLE, 'Cross-origin'],
])('rejects %s with %j, and mentions %s', (origin, headers, message) => {
  expect(() => check(origin, headers)).toThrow(message);
});

test('serves the files of the page under an unlisted proxy name, but not to another site', () => {
  expect(() => check('https://other.example', SAME_ORIGIN, true)).not.toThrow();
  expect(() => check('https://other.example', { 'sec-fetch-site': 'cross-site' }, true)).toThrow('Cross-origin');
});
