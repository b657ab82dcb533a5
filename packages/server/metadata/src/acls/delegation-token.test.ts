import { DELEGATION_TOKEN, delegationTokenOf, formatDelegationToken } from './delegation-token.js';

test('a delegation token round-trips, even with special characters in its principals', () => {
  const token = {
    owner: 'User:CN=ann,OU=a;b',
    requester: 'User:Łukasz 50%',
    renewers: ['User:a=b', 'User:c;d,e'],
    issuedAt: 1_800_000_000_000,
    expiresAt: 1_800_086_400_000,
    maxTime: 1_800_604_800_000,
  };
  for (const variant of [token, { ...token, renewers: [] }]) {
    expect(delegationTokenOf(new Map([[DELEGATION_TOKEN, formatDelegationToken(variant)]]))).toEqual(variant);
  }
});

test('stored user credentials are not treated as a delegation token unless they have a complete token entry', () => {
  expect(delegationTokenOf(new Map([['SCRAM-SHA-256', 'salt=a']]))).toBeUndefined();
  expect(delegationTokenOf(new Map([[DELEGATION_TOKEN, 'owner=User:a']]))).toBeUndefined();
});

test('reads an entry with an invalid percent escape, so that other tokens can still be listed', () => {
  const entry = 'owner=User:50%,requester=User%3Aann,renewers=,issued=1,expires=2,max=3';
  const token = delegationTokenOf(new Map([[DELEGATION_TOKEN, entry]]));
  expect(token).toMatchObject({ owner: 'User:50%', requester: 'User:ann' });
});
