import { claimedGroups } from './token-groups.js';

test.each<[string, Record<string, unknown>, string[]]>([
  ['access.log.example.org.roles', { access: { log: {}, 'log.example.org': { roles: ['a'] } } }, ['a']],
  ['https://example.org/claims.groups', { 'https://example.org/claims': { groups: 'b, a' } }, ['a', 'b']],
  ['a.b', { 'a.b': ['exact'], a: { b: ['nested'] } }, ['exact']],
  ['groups', { groups: [7, 'a'] }, ['7', 'a']],
  ['groups', {}, []],
  ['groups', { groups: null, hasgroups: false }, []],
  ['groups', { hasgroups: true }, ['*']],
  ['groups', { groups: [], hasgroups: 'true' }, ['*']],
  ['groups', { groups: ['a'], hasgroups: true }, ['a']],
  ['roles', { _claim_names: { groups: 'src1' } }, ['*']],
  ['realm.roles', { _claim_names: { realm: 'src1' } }, ['*']],
  ['groups', { groups: ['a', { name: 'b' }] }, ['*', 'a']],
  ['groups', { groups: { a: true } }, ['*']],
  ['groups.name', { groups: [{ name: 'a' }] }, ['*']],
])('the claim %s of %j gives the groups %j', (name, claims, groups) => {
  expect(claimedGroups(claims, name)).toEqual(groups);
});
