/** No test here opens a socket: the resolver and the dialer only record their arguments. */
import { Socket } from 'node:net';
import { present, VirtualTime } from '@barnabas/common';
import { DestinationGuard } from './destination-guard.js';
import { allowsAddress, parseDestination } from './destinations.js';
import { openTarget } from './open-target.js';
import { parseTargetUrl } from './target-url.js';

const listOf = (text: string) =>
  text.split(' ').flatMap((entry) => (entry ? present(parseDestination(entry), entry) : []));

test.each([
  ['', 'a.test', '192.0.2.1', false],
  ['a.test', 'a.test', '192.0.2.1', true],
  ['A.test.', 'a.test.', '192.0.2.1', true],
  ['a.test', 'b.a.test', '192.0.2.1', false],
  ['*.a.test', 'c.b.a.test', '192.0.2.1', true],
  ['*.a.test', 'a.test', '192.0.2.1', false],
  ['*.a.test', 'evila.test', '192.0.2.1', false],
  ['*', '192.0.2.1', '192.0.2.1', false],
  ['a.test:80', 'a.test', '192.0.2.1', true],
  ['a.test:81', 'a.test', '192.0.2.1', false],
  ['192.0.2.0/24', 'a.test', '192.0.2.255', true],
  ['192.0.2.0/24', 'a.test', '::ffff:c000:201', true],
  ['192.0.2.0/24', 'a.test', '192.0.3.0', false],
  ['192.0.2.0/24:81', 'a.test', '192.0.2.1', false],
  ['[2001:db8::/32]:80', 'a.test', '2001:db8::1', true],
  ['0.0.0.0/0', 'a.test', '2001:db8::1', false],
  ['a.test 127.0.0.1', 'a.test', '127.0.0.1', true],
  ['localhost', 'localhost', '::1', true],
  ['localhost', 'localhost', '169.254.1.1', false],
  ['localhost', 'a.test', '127.0.0.1', false],
  ['fe80::/10', 'a.test', 'fe80::1%eth0', true],
  ['0.0.0.0', '0.0.0.0', '0.0.0.0', false],
  ['*', 'a.test', 'not an address', false],
])('the list "%s" with %s at %s: %s', (list, host, address, expected) => {
  expect(allowsAddress(listOf(list), { host, port: 80 }, address)).toBe(expected);
});

test.each([
  ...['127.0.0.1', '127.9.9.9', '::1', '::ffff:127.0.0.1', '::ffff:7f00:1', '::127.0.0.1', '0.0.0.0', '::'],
  ...['169.254.169.254', '::ffff:169.254.169.254', '64:ff9b::a9fe:a9fe', 'fe80::1%eth0', 'fd00:ec2::254', '224.0.0.1'],
])('neither a name nor a wide range allows %s', (address) => {
  expect(allowsAddress(listOf('* a.test 0.0.0.0/0 ::/0'), { host: 'a.test', port: 80 }, address)).toBe(false);
});

test.each(['', 'a*.test', 'http://a', '10.0.0.0/33', '10.0.0', 'a:0', 'a:65536', '::/129', 'a b', '2130706433'])(
  'the entry "%s" is invalid',
  (text) => expect(parseDestination(text)).toBeUndefined(),
);

test.each(['2130706433', '0x7f.1', '0177.0.0.1', '127.1', '127.0.0.1.'])('the host %s is 127.0.0.1', (host) => {
  expect(['http', 'grpcs'].map((scheme) => parseTargetUrl(`${scheme}://${host}:1/`).host)).toEqual([
    '127.0.0.1',
    '127.0.0.1',
  ]);
});

test.each([
  ...['unix:/tmp/a', 'dns:///a.test', 'file:///a', 'http:///a', 'a.test:80', 'http://a.test:0/', 'http://a.test/\r\nx'],
  ...['http://a.test@b.test/', 'http://u:secret@a.test/', 'http://a.test\\@b.test/', 'http://a.test#@b.test/'],
])('the URL %j is rejected', (url) => {
  expect(() => parseTargetUrl(url)).toThrow(/^The target's URL (?!.*secret)/);
});

test('a new subscription needs a listed name or an allowed address', async () => {
  const lookups: string[] = [];
  const addresses: Record<string, string[]> = { 'in.test': ['192.0.2.1'], 'loop.listed.test': ['127.0.0.1'] };
  const guard = new DestinationGuard(listOf('*.listed.test 192.0.2.0/24:80'), async (host) => {
    lookups.push(host);
    return present(addresses[host], 'an address');
  });
  await guard.check({ host: 'in.test', port: 80 });
  await guard.check({ host: 'later.listed.test', port: 80 });
  for (const [host, port] of [
    ['loop.listed.test', 80],
    ['unknown.test', 80],
    ['unasked.test', 81],
  ] as const)
    await expect(guard.check({ host, port })).rejects.toThrow('push.allowed.destinations');
  expect(lookups).not.toContain('unasked.test');
});

test.each(['http', 'https', 'grpc', 'grpcs'])(
  'each %s connection dials only what one lookup has allowed',
  async (scheme) => {
    const answers = [['169.254.169.254', '192.0.2.1'], ['127.0.0.1'], ['192.0.2.2']];
    const dialed: string[] = [];
    const time = new VirtualTime();
    const target = openTarget(parseTargetUrl(`${scheme}://a.test:1/a.B/C`), '', {
      guard: new DestinationGuard(listOf('a.test'), async () => answers.shift() ?? []),
      dial(address) {
        dialed.push(address);
        return new Socket().destroy(new Error('not connected'));
      },
      tlsContext: () => present<never>(undefined, 'no handshake'),
      timers: time,
      clock: time,
    });
    const send = async () => (await target.send({ headers: {}, body: Buffer.alloc(0), timeoutMs: 1_000 })).outcome;
    expect([await send(), await send(), await send()]).toEqual(['unreachable', 'forbidden', 'unreachable']);
    expect(dialed).toEqual(['192.0.2.1', '192.0.2.2']);
    target.close();
  },
);
