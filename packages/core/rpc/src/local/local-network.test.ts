import { v1 } from '@barnabas/protocol';
import { createConnector, LocalNetwork, service } from '../index.js';

test.each([
  [10, 0],
  [100_000, 1],
])('a response of %i bytes lets %i turns of the event loop pass', async (bytes, expected) => {
  const { describeCluster } = v1.MetadataServiceDefinition.methods;
  const definition = { ...v1.MetadataServiceDefinition, methods: { describeCluster } };
  const response = v1.DescribeClusterResponse.create({ clusterId: 'c'.repeat(bytes) });
  const local = new LocalNetwork();
  local.register('node:1', [service(definition, { describeCluster: async () => response })]);
  const connector = createConnector({ local });
  let turns = 0;
  const turn = setImmediate(() => turns++);
  await connector.channel('node:1').client(definition).describeCluster({});
  clearImmediate(turn);
  connector.close();
  expect(turns).toBe(expected);
});
