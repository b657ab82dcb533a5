import { UnsettledKeys } from './uncommitted-keys';

test('a record key is pending until its state change is committed', () => {
  const keys = new UnsettledKeys();
  keys.add(1);
  keys.settle(0, 10);
  expect(keys.has(1)).toBe(true);
  keys.add(2);
  keys.settle(9, 20);
  expect([keys.has(1), keys.has(2)]).toEqual([true, true]);
  keys.settle(10, 20);
  expect([keys.has(1), keys.has(2)]).toEqual([false, true]);
  keys.settle(20, 20);
  expect(keys.has(2)).toBe(false);
});

test('a record key that changes again stays pending until the second change is committed', () => {
  const keys = new UnsettledKeys();
  keys.add(1);
  keys.settle(0, 10);
  keys.add(1);
  keys.settle(10, 20);
  expect(keys.has(1)).toBe(true);
  keys.settle(19, 30);
  expect(keys.has(1)).toBe(true);
  keys.settle(20, 30);
  expect(keys.has(1)).toBe(false);
});
