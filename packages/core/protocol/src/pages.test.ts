import {
  collectPage,
  listTooLarge,
  readByBroker,
  takeVisiblePage,
  mergePages,
  pageSizeOf,
  pageSizePerNode,
  partitionPageKey,
  readAllPages,
  takePage,
} from './pages.js';
import type { PageRequest } from './pages.js';

const itself = (key: string) => key;

test('page sizes are capped, and must not be negative', () => {
  expect([undefined, 0, 5, 1e9].map((pageSize) => pageSizeOf({ pageSize }))).toEqual([Infinity, Infinity, 5, 10_000]);
  expect(() => pageSizeOf({ pageSize: -1 })).toThrow('page_size -1');
});

test('an item that exists throughout appears once, while others come and go', async () => {
  const lists = ['bcdef', 'abdef', 'aabbdfg'].map((keys) => [...new Set(keys)]);
  const fetchPage = async (request: PageRequest) => takePage(lists.shift() ?? [], request, itself);
  expect((await readAllPages(fetchPage, itself, 2)).join('')).toBe('bcdefg');
});

test('an item that is larger than a page is returned alone', () => {
  const page = takePage(['aaaa', 'b'], { pageSize: 2 }, itself, ({ length }) => length);
  expect(page).toEqual({ items: ['aaaa'], nextPageToken: 'aaaa' });
});

test('a node that ignores the token causes no duplicates', async () => {
  const fetchPage = async (request: PageRequest) =>
    takePage(['a', 'b', 'c'], request.pageToken === undefined ? request : {}, itself);
  expect(await readAllPages(fetchPage, itself, 2)).toEqual(['a', 'b', 'c']);
});

test.each([1, 2, 3, 50])('merged pages of size %i skip nothing, even if one node ignores pages', async (pageSize) => {
  const nodes = ['abcdefg', 'cx', 'h', '', '', '', '', '', 'az'].map((keys) => keys.split(''));
  const fetchPage = async (request: PageRequest) => {
    const share = { ...request, pageSize: pageSizePerNode(request, nodes.length) };
    const pages = nodes.map((keys) => takePage(keys, keys.includes('z') ? {} : share, itself));
    return mergePages(pages, request, itself);
  };
  expect((await readAllPages(fetchPage, itself, pageSize)).join('')).toBe('abcdefghxz');
});

test('partition keys sort by topic, and then by number', () => {
  const places = [
    ['a', -1],
    ['a', 2],
    ['a', 10],
    ['a-b', 0],
  ] as const;
  const keys = places.map(([topic, partition]) => partitionPageKey({ topic, partition }));
  expect(keys.toSorted()).toEqual(keys);
});

test('pages collected from brokers skip hidden items, however many pages those fill', async () => {
  const order = { keyOf: itself, sizeOf: () => 5_000 };
  const fetchPage = (request: PageRequest) =>
    collectPage(['gAEC', 'DhBa', 'F'], { ...request, isVisible: (key) => key >= 'a' }, order, async (keys, page) => ({
      ...takeVisiblePage(keys.split(''), page, order),
      errors: [],
    }));
  expect(await fetchPage({ pageSize: 10_000 })).toMatchObject({ items: ['a', 'g'], nextPageToken: 'g' });
  expect((await readAllPages(fetchPage, itself)).join('')).toBe('agh');
});

test('a list that exceeds a message is read one broker at a time', async () => {
  const fetchPage = async (brokers: readonly number[]) => {
    if (brokers.length !== 1 || brokers[0] === 9) throw listTooLarge(100);
    return [...brokers];
  };
  const allBrokers = async () => [3, 1, 2];
  expect(await readByBroker([], allBrokers, fetchPage)).toEqual([1, 2, 3]);
  expect(await readByBroker([3, 2, 3], allBrokers, fetchPage)).toEqual([2, 3]);
  await expect(readByBroker([1, 9], allBrokers, fetchPage)).rejects.toThrow('exceeds the limit');
});
