import { VirtualTime } from '@barnabas/common';
import { BatchBuilder, v1 } from '@barnabas/protocol';
import { ReplicaWriter } from './replica-writer.js';
import type { ReplicaWriterParts } from './replica-writer.js';

test('a compressed append waits until no restarted key lookup is left', () => {
  const lookups = [Promise.resolve(), Promise.resolve()];
  const events: string[] = [];
  const writer = new ReplicaWriter({
    driver: { produce: () => events.push('append'), openedLog: () => ({ restartedKeyLookups: () => lookups.pop() }) },
    lookup: { partition: () => ({ topic: 't', leaderEpoch: 0, log: { kind: 'online' } }) },
    configs: { logConfig: () => ({}) },
    metrics: { produceEntry: () => undefined },
    timers: new VirtualTime(),
  } as unknown as ReplicaWriterParts);
  const builder = new BatchBuilder({ compression: 'gzip', maxBytes: 1 << 20, maxBatchBytes: 1 << 20 });
  builder.tryAppend({ key: null, value: Buffer.alloc(1_000), headers: [], timestamp: 1 });
  const entry = v1.ProduceEntry.create({ topic: 't', partition: 0 });
  const steps = writer.appendInSteps(entry, builder.build(), { acks: v1.Acks.ALL } as never, {} as never);
  for (const step of steps ?? []) if (step instanceof Promise) events.push('wait');
  expect(events).toEqual(['wait', 'wait', 'append']);
});
