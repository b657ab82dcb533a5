import { VirtualTime } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { BrokerHistory } from './broker-history.js';
import { HistorySampler } from './history-sampler.js';

const createClock = () => new VirtualTime(1_700_000_040_000);

function read(history: BrokerHistory, subject: v1.HistorySubject, names: string[] = []) {
  const { series } = history.describe(v1.DescribeHistoryRequest.create({ subject, names }));
  return Object.fromEntries(series.map(({ name, metric, values }) => [`${name} ${metric}`.trim(), values]));
}

test('a broker records traffic per topic, and excludes internal topics from the broker total', () => {
  const clock = createClock();
  const history = new BrokerHistory(1, clock);
  history.appended('orders', 3, 300);
  history.appended('__consumer_offsets', 1, 50);
  clock.advance(10_000);
  history.fetched('orders', 2, 200);
  const broker = { records_in: [3, 0], bytes_in: [300, 0], records_out: [0, 2], bytes_out: [0, 200] };
  expect(read(history, v1.HistorySubject.BROKER)).toEqual(broker);
  expect(read(history, v1.HistorySubject.UNSPECIFIED)).toEqual(broker);
  const topics = read(history, v1.HistorySubject.TOPIC);
  expect([topics['orders bytes_in'], topics['orders bytes_out']]).toEqual([[300], [200]]);
  expect(topics['__consumer_offsets records_in']).toEqual([1]);
});

test('a broker samples disk usage soon after startup, then every 30 seconds until it is stopped', async () => {
  const clock = createClock();
  const history = new BrokerHistory(1, clock);
  let samples = 0;
  const sampler = new HistorySampler({
    history,
    clock,
    timers: clock,
    directories: ['/a', '/gone'],
    router: undefined,
    groups: { runners: () => [] },
    logs: {
      diskNow(directory) {
        samples += 1;
        return directory === '/a' ? { totalBytes: 100, usableBytes: 40 } : undefined;
      },
    },
  });
  sampler.start();
  const advance = async (ms: number) => {
    clock.advance(ms);
    await new Promise((resolve) => setImmediate(resolve));
    return samples / 2;
  };
  const counts = [
    await advance(1_999),
    await advance(1),
    await advance(4_000),
    await advance(8_000),
    await advance(16_000),
  ];
  expect([...counts, await advance(29_999), await advance(1)]).toEqual([0, 1, 2, 3, 4, 4, 5]);
  expect(read(history, v1.HistorySubject.DISK)).toEqual({ '/a used_bytes': [60, 60], '/a total_bytes': [100, 100] });
  sampler.stop();
  expect(await advance(600_000)).toBe(5);
});
