import type { GroupEvent } from './history';
import { Waits } from './delivery-delays';

const acknowledgedEvent = (partition: number, values: number[], atMs: number): GroupEvent => ({
  kind: 'acknowledged',
  partition,
  values,
  atMs,
});
const recordEvent = (partition: number, value: number, atMs: number): GroupEvent => ({
  kind: 'record',
  member: 'a',
  partition,
  value,
  atMs,
  offset: 0,
});

describe('delivery delays', () => {
  it('the delivery delay tracker measures the delay from acknowledgement to delivery, including undelivered records', () => {
    const waits = new Waits(3);
    const events = [
      acknowledgedEvent(0, [1, 2], 100),
      recordEvent(0, 1, 130),
      recordEvent(0, 2, 170),
      acknowledgedEvent(1, [3], 200),
    ];
    for (const event of events) waits.observe(event);
    expect(waits.of([0, 1, 2], 290)).toEqual([70, 90, 0]);
  });

  it('the delivery delay tracker ignores records delivered before their acknowledgement, and idle periods', () => {
    const waits = new Waits(1);
    for (const event of [
      recordEvent(0, 1, 100),
      acknowledgedEvent(0, [1], 150),
      acknowledgedEvent(0, [2], 500),
      recordEvent(0, 2, 510),
    ]) {
      waits.observe(event);
    }
    expect(waits.of([0], 900)).toEqual([10]);
  });

  it('the delivery delay tracker discards earlier delays on reset', () => {
    const waits = new Waits(1);
    for (const event of [acknowledgedEvent(0, [1], 100), recordEvent(0, 1, 900), acknowledgedEvent(0, [2], 950)])
      waits.observe(event);
    waits.begin();
    expect(waits.of([0], 1_000)).toEqual([50]);
    waits.observe(recordEvent(0, 2, 1_010));
    expect(waits.of([0], 1_100)).toEqual([60]);
  });
});
