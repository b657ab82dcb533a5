import { TablesAside } from './aside';

test('backs off from an unreadable table, and shows that in the status until it is readable', () => {
  const told: (string | undefined)[] = [];
  const aside = new TablesAside({ log: () => undefined, retrying: (text) => told.push(text) }, 60_000);
  aside.add('shop.a', new Error('denied'));
  aside.add('shop.b', new Error('damaged'));
  expect([aside.isResting('shop.a'), aside.isResting('shop.c'), aside.has('shop.b')]).toEqual([true, false, true]);
  aside.remove('shop.a');
  aside.remove('shop.b');
  aside.remove('shop.c');
  const [a, b] = ['Cannot read shop.a: denied', 'Cannot read shop.b: damaged'];
  expect(told).toEqual([a, `${a}; ${b}`, b, undefined]);
});
