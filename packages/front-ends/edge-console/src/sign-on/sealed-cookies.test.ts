import { createHash } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { SealedCookies } from './sealed-cookies.js';

const settings = { secret: 's'.repeat(32), audience: 'a', path: '/console/', isSecure: true };
const groups = (count: number) =>
  Array.from({ length: count }, (_, index) => createHash('md5').update(String(index)).digest('hex'));

/** Returns the Set-Cookie headers, and the request of a browser that has stored them. */
function stored(value: object) {
  const lines: string[] = [];
  const response = { appendHeader: (_: string, line: string) => lines.push(line) } as unknown as ServerResponse;
  new SealedCookies(settings).set(response, 'session', value, 60_000);
  const cookie = lines
    .filter((line) => !line.includes('Max-Age=0'))
    .map((line) => line.split(';')[0])
    .join('; ');
  return { lines, cookie };
}

test('a session with 300 group ids is split into cookies that browsers accept and that another gateway can read', () => {
  const value = { groups: groups(300) };
  const { lines, cookie } = stored(value);
  for (const line of lines)
    expect([line.length < 4_096, line]).toEqual([true, expect.stringMatching(/HttpOnly; SameSite=Lax; Secure$/)]);
  expect(new SealedCookies(settings).get({ headers: { cookie: `other=1; ${cookie}` } }, 'session')).toEqual(value);
  expect(() => stored({ groups: groups(1_000) })).toThrow('do not fit');
});

test('an encrypted cookie is rejected if it was modified, renamed, or sealed for another secret or audience', () => {
  const { cookie } = stored({ principal: 'User:ann' });
  const read = (text: string, name = 'session', more = {}) =>
    new SealedCookies({ ...settings, ...more }).get({ headers: { cookie: text } }, name);
  for (let index = 'session.0='.length; index < cookie.length - 1; index++) {
    expect(
      read(cookie.slice(0, index) + (cookie[index] === 'A' ? 'B' : 'A') + cookie.slice(index + 1)),
    ).toBeUndefined();
  }
  expect(read(cookie.replace('session', 'pending'), 'pending')).toBeUndefined();
  expect(read(cookie, 'session', { secret: 't'.repeat(32) })).toBeUndefined();
  expect(read(cookie, 'session', { audience: 'b' })).toBeUndefined();
});
