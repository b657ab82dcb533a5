import { BarnabasError } from '@barnabas/protocol';
import { toPostgresError } from './errors.js';

test.each([
  ['INVALID_TOPIC_EXCEPTION', '22023'],
  ['MESSAGE_TOO_LARGE', '53400'],
  ['UNKNOWN_SERVER_ERROR', 'XX000'],
] as const)('%s has the SQLSTATE %s', (name, sqlState) => {
  expect(toPostgresError(new BarnabasError(name, 'the cause'))).toMatchObject({ sqlState, message: 'the cause' });
});
