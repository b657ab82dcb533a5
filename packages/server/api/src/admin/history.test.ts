/** Histories on an in-process network with a gateway, two brokers, and one broker that is down. */
import { v1 } from '@barnabas/protocol';
import { broker, ScriptedSource, TestNetwork } from '@barnabas/metadata/testing';
import { historyService } from './history.js';

let network: TestNetwork;
let source: ScriptedSource;

beforeEach(() => {
  network = new TestNetwork();
  source = new ScriptedSource();
  source.write({ $case: 'clusterId', clusterId: { clusterId: 'cluster' } });
  source.write(broker(1, false), broker(2, false), broker(3, false));
});
afterEach(() => network.close());

function serve(address: string, brokerId?: number) {
  const history = brokerId !== undefined && {
    brokerId,
    describe: ({ names }: v1.DescribeHistoryRequest) =>
      v1.BrokerHistory.create({
        brokerId,
        series: names.map((name) => ({ name, metric: 'lag', values: [Number.NaN] })),
      }),
  };
  network.serve(address, historyService({ source, connector: network.connector, ...(history && { history }) }));
  return network.connector.channel(address).client(v1.HistoryServiceDefinition);
}

test.each([
  ['a gateway', 'node:1', undefined],
  ['a broker', 'broker-1:7701', 1],
])(
  '%s collects the metric history of each broker, and reports brokers that do not respond',
  async (_, address, own) => {
    if (own === undefined) serve('broker-1:7701', 1);
    serve('broker-2:7701', 2);
    const client = serve(address, own);
    const describeHistory = async (brokerIds: number[]) => {
      const request = v1.DescribeHistoryRequest.create({ brokerIds, names: ['group'] });
      const { brokers } = await client.describeHistory(request);
      return brokers.map(({ brokerId, series, error }) => [brokerId, series.length, error && v1.ErrorCode[error.code]]);
    };
    expect(await describeHistory([])).toEqual([
      [1, 1, undefined],
      [2, 1, undefined],
      [3, 0, 'NETWORK_EXCEPTION'],
    ]);
    await expect(
      client.describeHistory(v1.DescribeHistoryRequest.create({ names: Array(1_001).fill('a') })),
    ).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    expect(await describeHistory([2, 9])).toEqual([
      [2, 1, undefined],
      [9, 0, 'BROKER_ID_NOT_REGISTERED'],
    ]);
  },
);
