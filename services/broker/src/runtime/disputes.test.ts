import { emptyImage, MetadataDelta } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { assignedLogs, incompleteReplicas } from './disputes.js';

function hostedBy(leader: number) {
  const delta = new MetadataDelta(emptyImage);
  delta.replay({ record: { $case: 'topic', topic: { topicId: 'id', name: 'orders' } } });
  const partition = internal.PartitionRecord.create({ topicId: 'id', replicas: [leader], isr: [leader], leader });
  delta.replay({ record: { $case: 'partition', partition } });
  return delta.apply({ offset: 2, term: 1 });
}

test.each([
  ['complete if the abandoned history never used it', 2, []],
  ['incomplete if the abandoned history moved it to another broker', 1, ['id/0']],
])('after a return to its history, a stray is %s', (_, firstHost, expected) => {
  const disputes = { logs: { 'id/0': 1 }, assigned: assignedLogs(1, { 'id/0': 1 }, hostedBy(firstHost)), cleanup: {} };
  const logs = { stored: new Set<string>(), strays: new Set(['id/0']) };
  expect(incompleteReplicas({ nodeId: 1, logs, disputes }, hostedBy(2), hostedBy(1))).toEqual(expected);
});
