import { DateFormat } from './date-format.js';

test.each([
  ['EEEE d MMMM yyyy', 'Monday 2 March 2026'],
  ['EEE d MMM yyyy', 'Mon 2 Mar 2026'],
  ['yyyy-DDD', '2026-061'],
])('the date pattern %s formats and parses %s', (pattern, text) => {
  const [format, date] = [new DateFormat(pattern), new Date('2026-03-02')];
  expect([format.format(date), format.parse(text)]).toEqual([text, date]);
});

test('date parsing rejects an unknown month name', () => {
  expect(() => new DateFormat('MMM yyyy').parse('Foo 2026')).toThrow('Unparseable');
});
