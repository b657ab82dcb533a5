import { formatTable } from './table.js';

test('a table aligns columns by display width, and right-aligns numbers', () => {
  const rows = [
    ['a', '1'],
    ['東京', '20'],
    ['é\nb', '300'],
    ['', '4'],
  ];
  expect(formatTable(['name', 'size'], rows).split('\n')).toEqual([
    'NAME  SIZE',
    'a        1',
    '東京    20',
    'é      300',
    'b',
    '         4',
  ]);
});

test('formats very long tables in linear time', () => {
  const rows = Array.from({ length: 150_000 }, (_, index) => [`topic-${index}`, '3']);
  expect(formatTable(['topic', 'partitions'], rows)).toHaveLength(150_001 * 25 - 1);
});
