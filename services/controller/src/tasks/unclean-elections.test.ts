import { silentLogger, VirtualTime } from '@barnabas/common';
import { internal } from '@barnabas/protocol';
import type { Connector, Environment } from '@barnabas/rpc';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { UncleanElections } from './unclean-elections.js';

const { FAILED, ONLINE } = internal.LogCondition;

test('automatic elections give up on a complete replica that keeps failing, until some time has passed', async () => {
  const [core, time] = [new CoreCluster(), new VirtualTime()];
  for (const id of [1, 2]) core.join(id);
  core.writeTopic('orders', [1, 2]);
  const config = { resourceType: 1, resourceName: 'orders', key: 'unclean.leader.election.enable', value: 'true' };
  core.write({ record: { $case: 'config', config } });
  core.alterPartition('orders', 0, [1]);
  const inspectLogs = async ({ brokerId }: internal.InspectLogsRequest) => {
    const summary = internal.LogSummary.create({ logEndOffset: brokerId === 1 ? 46 : 28 });
    return { logs: [{ condition: brokerId === 1 ? FAILED : ONLINE, summary }] };
  };
  const elections = new UncleanElections({
    defaults: core.settings.defaults,
    full: core.full,
    environment: { clock: time, timers: time, logger: silentLogger } as unknown as Environment,
    brokers: { connector: { channel: () => ({ client: () => ({ inspectLogs }) }) } as unknown as Connector },
    image: () => core.image,
    sliceSize: () => 100,
    checkActive: () => undefined,
    submit: async (decide) => core.runSlices(decide),
    onError: (error) => expect(error).toBeUndefined(),
  });
  const leadersAfterFailures = async (count: number): Promise<number[]> => {
    const leaders: number[] = [];
    while (leaders.length < count) {
      core.reportOffline(1, 'orders');
      elections.check();
      time.advance(1_000);
      await new Promise(setImmediate);
      leaders.push(core.partition('orders', 0).leader);
    }
    return leaders;
  };
  expect(await leadersAfterFailures(3)).toEqual([1, 1, 1]);
  time.advance(11 * 60_000);
  await new Promise(setImmediate);
  expect(await leadersAfterFailures(4)).toEqual([1, 1, 1, 2]);
  elections.stop();
});
