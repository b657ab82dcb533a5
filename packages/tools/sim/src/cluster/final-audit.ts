/**
 * After all faults are healed, reads every broker's logs from the first offset that all replicas have to the end of the
 * committed records. Replicas must be byte-identical and must match what was committed.
 */
import { isInternalTopic } from '@barnabas/metadata';
import { decodeRecords, splitBatches } from '@barnabas/protocol';
import type { ReadableLog } from '@barnabas/log';
import { isTransient } from '../disk/disk-errors.js';
import { Scope } from '../kernel/scheduler.js';
import { Violation } from '../kernel/violation.js';
import type { Cluster } from './cluster.js';
import { tagIn } from './truth/replica-log.js';

const REOPEN_MS = 2_000;

/** `firstOffsetOf` excludes the start of a partition, which replicas may have pruned independently. */
export async function audit(cluster: Cluster, firstOffsetOf: (name: string) => number = () => 0): Promise<void> {
  const { image, brokers, truth } = cluster;
  for (const topic of image?.topics.values() ?? []) {
    for (const [number, { replicas }] of topic.partitions.entries()) {
      const name = `${topic.name}-${number}`;
      const contents: Buffer[] = [];
      const existing = truth.find(topic.id, number);
      // A request that its client abandoned long ago may still arrive and be appended during the audit.
      const endOffset = existing?.endOffset ?? 0;
      const logs = replicas.map((id) => ({ id, log: brokers[id - 1]?.logs?.log(topic.id, number) }));
      const startOffset = Math.max(firstOffsetOf(name), ...logs.map(({ log }) => log?.logStartOffset ?? 0));
      for (const { id, log } of logs) {
        if (log === undefined) continue;
        const content = await readAll(log, startOffset, endOffset).catch(async (error: unknown) => {
          if (!isTransient(error)) throw error;
          return readAll(await reopened(cluster, id, log), startOffset, endOffset);
        });
        cluster.counters.count('logs read');
        const [first] = contents;
        // Each replica compacts internal topics independently.
        if (first !== undefined && !isInternalTopic(topic.name) && !first.equals(content)) {
          throw new Violation('audit', 'two replicas differ', { partition: name, broker: id });
        }
        contents.push(content);
      }
      for (const { header, bytes } of splitBatches(contents[0] ?? Buffer.alloc(0))) {
        for (const { offset, value } of decodeRecords(bytes)) {
          const tag = value === null || header.isControl ? '' : tagIn(value);
          const expected = existing?.tagAt(offset);
          if (tag === expected) continue;
          throw new Violation('audit', 'a log differs from the committed records', {
            partition: name,
            offset,
            tag,
            expected,
          });
        }
      }
    }
  }
}

/** An idle log reports a flush that met a full disk only at its next use. The broker must then reopen it by itself. */
async function reopened(
  cluster: Cluster,
  id: number,
  { topic, topicId, partition }: ReadableLog,
): Promise<ReadableLog> {
  await new Scope(cluster.scheduler, 'audit').delay(REOPEN_MS, 'waits for a log');
  const log = cluster.brokers[id - 1]?.logs?.log(topicId, partition);
  if (log === undefined) throw new Violation('audit', 'a log was not reopened', { topic, partition, broker: id });
  return log;
}

async function readAll(log: ReadableLog, startOffset: number, endOffset: number): Promise<Buffer> {
  const batches: Buffer[] = [];
  let offset = startOffset;
  while (offset < endOffset) {
    const result = await log.read({ offset, maxBytes: 100_000, maxOffset: endOffset, minOneBatch: true });
    if (result.nextOffset === offset) throw new Violation('audit', 'a log cannot be read to its end', { offset });
    batches.push(...result.batches);
    offset = result.nextOffset;
  }
  return Buffer.concat(batches);
}
