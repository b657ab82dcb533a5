import fc from 'fast-check';
import { BarnabasError, parseJson, v1 } from '@barnabas/protocol';
import { fieldsOf } from './fields.js';
import { matcherOf } from './matcher.js';

const VALUE =
  '{"city":"Kraków","total":99.5,"price":40,"id":12345678901234567890,"customer":{"vip":true,"a.b":null,"home":{"town":"New York"}},' +
  '"items":[{"sku":"B-1"},{"sku":"B-2"}],"tags":["a","b"],"note":"","order":"x and y","name":"O\'Brien","day":"2026-03-04","type":"price"}';
const RECORD = v1.ConsumedRecord.create({ value: Buffer.from(VALUE) });
const matcher = (where: string) =>
  matcherOf({ key: undefined, text: undefined, where }, () => undefined, Date.UTC(2026, 2, 5));
const matchesWhere = (where: string) => matcher(where).matches(RECORD);

test.each([
  // SQL
  "city = 'Kraków'",
  "city = 'Brno' OR (total > 99 AND NOT price >= 41)",
  "city IN ('Brno', 'Kraków') and city LIKE 'Kra%' and city ILIKE '%RAK%' and city ~ '^K.*w$'",
  'total BETWEEN 99 AND 100 and missing IS NULL and customer.vip IS TRUE',
  'total > price * 2 and total > price and (total + price) > 139 and total*2 = 199',
  "lower(city) = 'kraków' and city = initcap('kraków') and customer->home->>town = 'New York'",
  "customer.home.town = 'New York' and \"order\" = 'x and y' and name = 'O''Brien'",
  "items.sku = 'B-2' and items.sku LIKE '%1' and tags IN ('b') and items[1]->>sku = 'B-1'",
  "day > now() - interval '2 days' and total > '9' and price = '40'",
  // Shorthand, as in saved links
  'city = KRAKÓW',
  'CITY: kraków and total > 99 and total <= 99.50',
  'city ~ rak and city == “Kraków”',
  'city = brno or city = kraków',
  'not (city = brno) and (price=40)',
  'items.sku = b-2 and items.sku != b-3 and tags = B',
  'customer.vip = true and customer.a.b = null and customer.home.town = new york',
  'id = 12345678901234567890 and id > 5',
  'missing != 1',
  'note = "" and order = "X and y" and name = o\'brien',
  '"city" = "Kraków"',
  'day = 2026-03-04 and day >= 2026-03-01 and type = price',
])('the search filter %s matches the sample record', (text) => expect(matchesWhere(text)).toBe(true));

test.each([
  "city = 'kraków'",
  "missing <> 'x'",
  'city = krak',
  'total > 100',
  'items.sku != B-1',
  'id = 12345678901234567891',
  'missing = 1',
  'customer = x',
  'city < a',
  'city > 5',
  'total < many',
  'price > total',
])('the search filter %s does not match the sample record', (text) => expect(matchesWhere(text)).toBe(false));

test.each([
  'city',
  'city =',
  '= 5',
  'city = a and b',
  'city = praha or brno',
  'city = praha and',
  'total > 1,000',
  'total = 1,000',
  'total > 12,5',
  'total > 10k',
  'total > $100',
  'total => 5',
  "city = 'Praha",
  'city = "Praha',
  '(city = praha',
  'city = praha)',
  'city = praha && total > 5',
  'city = praha, total > 5',
  'total > nothing(1)',
])('the search filter %s is rejected with the position of its syntax error', (text) =>
  expect(() => matchesWhere(text)).toThrow(/^line 1, column \d+/),
);

test('a record search reports the fields of its filter that appear in no record', () => {
  const { matches, missingFields } = matcher('citty = praha or total > 5 or other is null');
  matches(RECORD);
  expect(missingFields()).toEqual(['citty', 'other']);
});

test('arbitrary filter text is either evaluated or rejected as an invalid request', () => {
  const unit = fc.constantFrom(
    'city',
    'total',
    ' ',
    ' and ',
    ' or ',
    'not ',
    '(',
    ')',
    "'",
    '"',
    '=',
    '>',
    '~',
    ':',
    '1',
    ',',
    '.',
    '$1',
    '-',
  );
  fc.assert(
    fc.property(fc.string({ unit, minLength: 1 }), (text) => {
      try {
        matchesWhere(text);
      } catch (error) {
        expect(error).toBeInstanceOf(BarnabasError);
      }
    }),
    { seed: 51, numRuns: 3_000 },
  );
});

test('the record table flattens nested JSON into a limited number of columns, without losing numeric precision', () => {
  expect(fieldsOf(parseJson(VALUE)).slice(3, 8)).toEqual([
    ['id', '12345678901234567890'],
    ['customer.vip', 'true'],
    ['customer.a.b', 'null'],
    ['customer.home.town', 'New York'],
    ['items', '[{"sku":"B-1"},{"sku":"B-2"}]'],
  ]);
  const manyFields = Object.fromEntries(Array.from({ length: 100 }, (_, index) => [`f${index}`, 'x'.repeat(300)]));
  expect([fieldsOf(manyFields).length, fieldsOf(manyFields)[0]?.[1].length, fieldsOf([1]), fieldsOf('a')]).toEqual([
    40,
    201,
    [],
    [],
  ]);
});
