import { brokerConfig } from '@barnabas/broker';
import fc from 'fast-check';
import { orphanedBrokerIds, highestBrokerNumber, planBrokers } from './plan.js';

const configOf = (values: Readonly<Record<string, string>>) =>
  brokerConfig.parse({ 'node.id': 2, 'log.dir': '/data/broker', 'controller.quorum.voters': '1@c:7800', ...values });
const NO_KAFKA = { 'kafka.listener': null, 'kafka.advertised.listener': null };
const plan = (values: Readonly<Record<string, string>>, count: number) =>
  planBrokers(configOf(values), count, NO_KAFKA);

test('the first broker on a machine keeps the node’s id, ports and logs, and the other brokers get derived ones', () => {
  const values = {
    listeners: 'CLIENT://0.0.0.0:7700,INTERNAL://0.0.0.0:7701,EXTERNAL://0.0.0.0:9092',
    'advertised.listeners': 'CLIENT://b:7700,INTERNAL://b:7701,EXTERNAL://example.com:443',
  };
  expect(plan(values, 3)).toEqual([
    { id: 2, values: { 'node.id': '2', 'log.dir': '/data/broker', ...values, ...NO_KAFKA } },
    {
      id: 1002,
      values: {
        'node.id': '1002',
        'log.dir': '/data/broker/broker-2',
        ...NO_KAFKA,
        listeners: 'CLIENT://0.0.0.0:7702,INTERNAL://0.0.0.0:7703,EXTERNAL://0.0.0.0:9093',
        'advertised.listeners': 'CLIENT://b:7702,INTERNAL://b:7703,EXTERNAL://example.com:444',
      },
    },
    {
      id: 2002,
      values: {
        'node.id': '2002',
        'log.dir': '/data/broker/broker-3',
        ...NO_KAFKA,
        listeners: 'CLIENT://0.0.0.0:7704,INTERNAL://0.0.0.0:7705,EXTERNAL://0.0.0.0:9094',
        'advertised.listeners': 'CLIENT://b:7704,INTERNAL://b:7705,EXTERNAL://example.com:445',
      },
    },
  ]);
});

test('brokers get consecutive Kafka protocol ports', () => {
  const kafka = {
    'kafka.listener': { name: 'SSL', host: '0.0.0.0', port: 9092 },
    'kafka.advertised.listener': { host: 'b', port: 19092 },
  };
  const brokers = planBrokers(configOf({ listeners: 'CLIENT://b:9091' }), 2, kafka);
  expect(brokers.map(({ values }) => Object.values(values).slice(1, 5))).toEqual([
    ['CLIENT://b:9091', null, 'SSL://0.0.0.0:9092', 'b:19092'],
    ['CLIENT://b:9093', null, 'SSL://0.0.0.0:9094', 'b:19094'],
  ]);
});

test('each additional broker gets a directory on each disk, and port 0 stays ephemeral', () => {
  const brokers = plan({ 'log.dirs': '/disk1,/disk2', listeners: 'CLIENT://127.0.0.1:0' }, 2);
  expect(brokers.map(({ values }) => [values['log.dirs'], values['listeners']])).toEqual([
    ['/disk1,/disk2', 'CLIENT://127.0.0.1:0'],
    ['/disk1/broker-2,/disk2/broker-2', 'CLIENT://127.0.0.1:0'],
  ]);
});

test('broker ids and ports are unique on a machine, and ids are unique across machines', () => {
  const ports = fc.uniqueArray(fc.integer({ min: 1024, max: 1060 }), { minLength: 1, maxLength: 4 });
  fc.assert(
    fc.property(ports, fc.integer({ min: 2, max: 20 }), (all, count) => {
      const listeners = all.map((port, index) => `L${index}://h:${port}`).join(',');
      let brokers: ReturnType<typeof plan> = [];
      try {
        brokers = [...plan({ listeners }, count), ...plan({ listeners, 'node.id': '3' }, count)];
      } catch (error) {
        expect(String(error)).toContain('Cannot assign ports');
        return;
      }
      expect(new Set(brokers.map(({ id }) => id)).size).toBe(2 * count);
      const used = brokers.slice(0, count).flatMap(({ values }) => values['listeners']?.match(/\d+(?=,|$)/g) ?? []);
      expect(new Set(used).size).toBe(count * all.length);
    }),
  );
});

test.each([
  [{ 'node.id': '1001' }, 2, 'node.id must be below 1000 on a machine with several brokers, not 1001'],
  [{ listeners: 'CLIENT://b:7700,EXTERNAL://b:7702' }, 3, 'leave 3 ports between them'],
  [{ listeners: 'CLIENT://b:65535' }, 2, '2 brokers need ports up to 65536 for listener CLIENT'],
])('rejects a configuration whose brokers would collide: %j', (values, count, message) => {
  expect(() => plan(values, count)).toThrow(message);
});

test('detects log directories of brokers that the machine is no longer configured to start', () => {
  const names = ['checkpoints', 'broker-2', 'broker-4', 'broker-3', 't-0.AAAAAAAAAAAAAAAAAAAAAA', 'broker-4'];
  expect(orphanedBrokerIds(configOf({}), 2, names)).toEqual([2002, 3002]);
  expect([highestBrokerNumber(names), highestBrokerNumber([])]).toEqual([4, 1]);
});
