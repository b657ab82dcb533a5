import { RetryStatus } from './retry-status';

test('the task status shows a retry error once, and clears it after a period without errors', () => {
  jest.useFakeTimers();
  const reported: (string | undefined)[] = [];
  const retrying = new RetryStatus((text) => reported.push(text), 1_000);
  retrying.set('runtime');
  for (const text of ['retrying put: full', undefined, 'retrying put: full', undefined]) {
    retrying.set('runtime', text);
    jest.advanceTimersByTime(999);
  }
  expect(reported).toEqual(['retrying put: full']);
  retrying.set('connector', 'the broker is blocked');
  jest.advanceTimersByTime(5_000);
  retrying.set('connector');
  jest.advanceTimersByTime(1_000);
  expect(reported).toEqual(['retrying put: full', 'the broker is blocked', undefined]);
  jest.useRealTimers();
});
