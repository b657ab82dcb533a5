import { REQUEST_LIMITS, RequestBudget } from '@barnabas/protocol';
import { chargeParameter } from './parameters.js';

const count = REQUEST_LIMITS.values / 2 + 1;
const binaryArray = Buffer.alloc(20);
binaryArray.writeInt32BE(count, 12);

test.each<[string, number, boolean, Buffer]>([
  ['binary arrays', 1007, true, binaryArray],
  ['text arrays', 1009, false, Buffer.from(`{${'""'.repeat(count)}}`)],
  ['untyped arrays', 0, false, Buffer.from(`{${'1,'.repeat(count)}1}`)],
  ['JSON values', 114, false, Buffer.from(`[${'1,'.repeat(count)}1]`)],
])('the %s of a Bind message share one limit', (_, oid, isBinary, bytes) => {
  const budget = new RequestBudget();
  chargeParameter(budget, oid, isBinary, bytes);
  expect(() => chargeParameter(budget, oid, isBinary, bytes)).toThrow('Split the request');
});
