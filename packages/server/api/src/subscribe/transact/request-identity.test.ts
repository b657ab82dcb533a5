/** When two calls without a request id count as duplicates. */
import { v1 } from '@barnabas/protocol';
import { RequestIdentity } from './request-identity.js';

function identify(value: string, memberId: string, offset: number): RequestIdentity {
  const messages = [
    v1.TransactRequest.create({ records: [{ topic: 'bills', records: [{ value: Buffer.from(value) }] }] }),
    v1.TransactRequest.create({ offsets: [{ groupId: 'g', memberId, positions: [{ offset }] }], commit: true }),
  ];
  const identity = new RequestIdentity(v1.TransactRequest.create());
  for (const [index, message] of messages.entries()) identity.add(message, index === 0);
  return identity;
}

const committed = (...calls: RequestIdentity[]): Buffer => Buffer.concat(calls.flatMap(({ digest }) => digest ?? []));

test('a group member’s Transact call is a duplicate of its last commit if the records and offsets are equal', () => {
  const last = committed(identify('a', 'm', 1));
  expect(identify('a', 'm', 1).isAmong(last)).toBe(true);
  expect(identify('b', 'm', 1).isAmong(last)).toBe(false);
  expect(identify('a', 'm', 2).isAmong(last)).toBe(false);
});

test('a Transact call that repeats a commit older than the member’s last one is not treated as a duplicate', () => {
  expect(identify('a', 'm', 1).isAmong(committed(identify('a', 'm', 1), identify('b', 'm', 2)))).toBe(false);
});

test('a Transact call that names no group member is never deduplicated by its content', () => {
  expect(identify('a', '', 1).digest).toBeUndefined();
});
