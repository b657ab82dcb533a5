import { VirtualTime } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import { FailureDetector } from './failure-detector.js';
import type { BrokerStatus } from './failure-detector.js';
import type { Channel } from './types.js';

const broker = (id: number, change: Partial<BrokerStatus> = {}): BrokerStatus => ({
  id,
  address: `broker:${id}`,
  epoch: 10,
  fenced: false,
  inControlledShutdown: false,
  ...change,
});

function detecting() {
  const time = new VirtualTime();
  const dropped: string[] = [];
  const errors: BarnabasError[] = [];
  const channel = (address: string) =>
    ({ disconnect: (error: BarnabasError) => void (dropped.push(address), errors.push(error)) }) as unknown as Channel;
  const detector = new FailureDetector({ channel }, time);
  detector.update([broker(1), broker(2)]);
  return { time, dropped, errors, detector };
}

test.each<[string, BrokerStatus[], string[]]>([
  ['is unchanged', [broker(2)], []],
  ['begins a controlled shutdown', [broker(2, { inControlledShutdown: true })], []],
  ['is fenced', [broker(2, { fenced: true })], ['broker:2']],
  ['has a new epoch', [broker(2, { epoch: 11 })], ['broker:2']],
  ['has a new address', [broker(2, { address: 'new:2' })], ['broker:2']],
  ['is removed', [], ['broker:2']],
  ['is first seen fenced', [broker(2), broker(3, { fenced: true })], ['broker:3']],
  [
    'is fenced and has left its address to another',
    [broker(2, { fenced: true }), broker(3, { address: 'broker:2' })],
    [],
  ],
])('connections dropped, once, when a broker %s', (_name, others, expected) => {
  const { detector, dropped } = detecting();
  detector.update([broker(1), ...others]);
  detector.update([broker(1), ...others]);
  expect(dropped).toEqual(expected);
});

test('the calls to a fenced broker fail with a retriable error that names it', () => {
  const { detector, errors } = detecting();
  detector.update([broker(1), broker(2, { fenced: true })]);
  expect(errors).toMatchObject([
    { errorName: 'NETWORK_EXCEPTION', retriable: true, message: expect.stringContaining('broker 2 at broker:2') },
  ]);
});

test('a broker that reports its own fencing keeps its connection', () => {
  const { detector, dropped } = detecting();
  detector.update([broker(1), broker(2, { fenced: true })], 'broker:2');
  expect(dropped).toEqual([]);
});

test('a broker in a controlled shutdown has time to complete its calls', () => {
  const { detector, dropped, time } = detecting();
  detector.update([broker(1), broker(2, { fenced: true, inControlledShutdown: true })]);
  time.advance(4_999);
  expect(dropped).toEqual([]);
  time.advance(1);
  expect(dropped).toEqual(['broker:2']);
});

test('a broker that serves again before that time is over keeps its new connections', () => {
  const { detector, dropped, time } = detecting();
  detector.update([broker(1), broker(2, { fenced: true, inControlledShutdown: true })]);
  detector.update([broker(1), broker(2)]);
  time.advance(10_000);
  expect(dropped).toEqual([]);
});
