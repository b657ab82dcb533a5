import { VirtualTime } from '@barnabas/common';
import { RetryStatus } from './retry-status';

test('the task status shows a retry error once, and clears it after a period without errors', () => {
  const time = new VirtualTime();
  const reported: (string | undefined)[] = [];
  const retrying = new RetryStatus(time, (text) => reported.push(text), 1_000);
  retrying.set('runtime');
  for (const text of ['retrying put: full', undefined, 'retrying put: full', undefined]) {
    retrying.set('runtime', text);
    time.advance(999);
  }
  expect(reported).toEqual(['retrying put: full']);
  retrying.set('connector', 'the broker is blocked');
  time.advance(5_000);
  retrying.set('connector');
  time.advance(1_000);
  expect(reported).toEqual(['retrying put: full', 'the broker is blocked', undefined]);
});
