import { planTenant, planTenantRemoval } from './index.js';
import type { Plan } from './index.js';

const changesOf = ({ steps }: Plan) => steps.map(({ change }) => change);
const state = { prefix: 'shop.', users: 'ann;bob', 'max.topics': '5', producer_byte_rate: '1000' };

test('applying a tenant declaration creates a tenant with a prefix, and updates only the declared fields', () => {
  expect(planTenant('shop', {}, {})).toMatchObject({
    exists: false,
    steps: [{ resource: { type: 'tenant', name: 'shop' }, ops: [{ key: 'prefix', value: 'shop.' }] }],
  });
  expect(planTenant('shop', {}, state).steps).toEqual([]);
  expect(changesOf(planTenant('shop', { users: ['ann'], limits: { storedBytes: 7 } }, state))).toEqual([
    'users ann;bob → ann, max.stored.bytes default → 7, max.topics 5 → default',
  ]);
  expect(changesOf(planTenant('shop', { users: [], quotas: {} }, state))).toEqual([
    'users ann;bob → default, producer_byte_rate 1000 → default',
  ]);
});

test('deleting a tenant removes all of its settings', () => {
  expect(planTenantRemoval('shop', state).steps).toMatchObject([{ ops: Object.keys(state).map((key) => ({ key })) }]);
  expect(planTenantRemoval('shop', {})).toMatchObject({ exists: false, steps: [] });
});
