import { BarnabasClient } from '@barnabas/client';
import { startTestNode } from '../../../../test/support/test-node.js';
import { shareGroupsOf } from './cluster-state.js';

test('saves more share groups than one request may name, and skips those that are deleted meanwhile', async () => {
  const node = await startTestNode();
  const client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  try {
    const admin = client.admin();
    const groups = admin.shareGroups();
    const ids = Array.from({ length: 1_003 }, (_, index) => `queue-${String(index).padStart(4, '0')}`);
    await groups.alterConfig('queue-0000', { deliveryCountLimit: 3 });
    await Promise.all(ids.map((id) => groups.alterConfig(id, { deliveryCountLimit: 3 })));
    const [list, describe] = [groups.list.bind(groups), groups.describe.bind(groups)];
    const deleting = async <T>(id: string, result: T) => groups.delete([id]).then(() => result);
    jest.spyOn(admin, 'shareGroups').mockReturnValue(groups);
    jest.spyOn(groups, 'list').mockImplementation(async () => deleting('queue-1001', await list()));
    jest.spyOn(groups, 'describe').mockImplementation(async (named) => deleting('queue-1002', await describe(named)));

    const saved = await shareGroupsOf(admin, new Set());
    expect(saved.map(({ groupId }) => groupId)).toEqual(ids.slice(0, 1_001));

    await groups.delete(ids.slice(0, 1_001));
    expect(await list()).toEqual([]);
  } finally {
    await client.close();
    await node.stop(2_000);
  }
});
