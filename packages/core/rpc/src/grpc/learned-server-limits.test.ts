import { ServerProfile } from './learned-server-limits.js';

const MiB = 1024 * 1024;

test("the client assumes nginx's default body size limit from its Server header, and no limit for other servers", () => {
  const profile = new ServerProfile(() => 0);
  const limits = ['envoy', 'nginx/1.22.1', 'undefined'].map((server) => {
    profile.responded(server);
    return profile.maxStreamBytes;
  });
  expect(limits).toEqual([Infinity, MiB, Infinity]);
});

test('the client infers a proxy’s size limit when the proxy resets a large stream, and forgets the limit later', () => {
  let nowMs = 0;
  const profile = new ServerProfile(() => nowMs);
  expect([profile.wasReset(1_000), profile.maxStreamBytes]).toEqual([false, Infinity]);
  expect([profile.wasReset(3 * MiB), profile.maxStreamBytes]).toEqual([true, MiB]);
  profile.wasReset(100 * MiB);
  expect(profile.maxStreamBytes).toBe(40 * MiB);
  nowMs = 600_000;
  expect(profile.maxStreamBytes).toBe(Infinity);
});
