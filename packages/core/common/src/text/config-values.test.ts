import { humanValue, typedValue } from './config-values.js';

test.each([
  ['retention.ms', '7d', '604800000'],
  ['retention.ms', '1h30m', '5400000'],
  ['retention.ms', '500 ms', '500'],
  ['retention.ms', '-1', '-1'],
  ['retention.ms', '604800000', '604800000'],
  ['retention.ms', 'soon', 'soon'],
  ['log.retention.hours', '7 days', '168'],
  ['log.retention.hours', '90m', '90m'],
  ['retention.bytes', '10GB', '10000000000'],
  ['retention.bytes', '1.5 GiB', '1610612736'],
  ['segment.bytes', '64Mi', '67108864'],
  ['producer_byte_rate', '5MB', '5000000'],
  ['max.message.bytes', '2k', '2000'],
  ['cleanup.policy', '7d', '7d'],
])('converts the user-entered configuration value %s=%s to %s', (key, text, value) => {
  expect(typedValue(key, text)).toBe(value);
});

test.each([
  ['retention.ms', '604800000', '7d'],
  ['flush.ms', '5400500', '1h30m0.5s'],
  ['log.retention.hours', '36', '1d12h'],
  ['segment.bytes', '1073741824', '1 GiB'],
  ['producer_byte_rate', '2500000', '2.5 MB'],
])('displays the configuration value %s=%s as %s, which parses back to the same value', (key, value, shown) => {
  expect([humanValue(key, value), typedValue(key, shown)]).toEqual([shown, value]);
});
