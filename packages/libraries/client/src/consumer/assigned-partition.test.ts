import { AssignedPartition } from './assigned-partition.js';

const partition = () => new AssignedPartition({ topic: 't', partition: 0 }, 5);

test('does not start a partition that was revoked before it started', () => {
  const assigned = partition();
  assigned.suspend();
  assigned.relinquish();
  assigned.unsuspend();
  expect(assigned.isSuspended).toBe(true);
  expect(assigned.nextPrerequisite).toBeUndefined();
});

test('delivers no records from a partition until it has started', () => {
  const assigned = partition();
  assigned.suspend();
  expect(assigned.nextPrerequisite).toBeUndefined();
  assigned.unsuspend();
  expect(assigned.nextPrerequisite).toBe('subscription');
});
