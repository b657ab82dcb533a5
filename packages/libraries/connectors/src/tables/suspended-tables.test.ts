import { SuspendedTables } from './suspended-tables';

test('a source backs off from an unreadable database table, and lists it in the task status until it is readable', () => {
  const statuses: (string | undefined)[] = [];
  const suspended = new SuspendedTables({ log: () => undefined, retrying: (text) => statuses.push(text) }, 60_000);
  suspended.add('shop.a', new Error('denied'));
  suspended.add('shop.b', new Error('damaged'));
  expect([suspended.isSuspended('shop.a'), suspended.isSuspended('shop.c'), suspended.has('shop.b')]).toEqual([
    true,
    false,
    true,
  ]);
  suspended.remove('shop.a');
  suspended.remove('shop.b');
  suspended.remove('shop.c');
  const [a, b] = ['Cannot read shop.a: denied', 'Cannot read shop.b: damaged'];
  expect(statuses).toEqual([a, `${a}; ${b}`, b, undefined]);
});
