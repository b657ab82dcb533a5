/**
 * Reads each of the broker's logs in full at the end of a run. Every record reported to a client must be present
 * exactly once and in producer order, with no offset gaps and with valid CRCs.
 */
import { Violation } from '../../kernel/violation.js';
import { nameOf, readBatches } from '../batches.js';
import type { ReadBatch } from '../batches.js';
import type { BrokerProcess } from '../broker-process.js';
import type { PartitionHistory } from '../partition-history.js';
import type { World } from '../world.js';
import { ProducerOrderCheck } from './producer-order.js';

const READ_BYTES = 50_000;

export async function audit(world: World, broker: BrokerProcess): Promise<void> {
  for (const partition of world.history.partitions()) {
    if (!partition.isCorrupt) await auditPartition(world, broker, partition);
  }
}

async function auditPartition(world: World, broker: BrokerProcess, partition: PartitionHistory): Promise<void> {
  const driver = broker.node?.driver;
  const replica = driver?.find(partition.plan.name, partition.partition);
  if (driver === undefined || replica === undefined) {
    throw new Violation('progress', 'a partition is missing at the end', { partition: partition.topicPartition });
  }
  const log = await driver.openLog(replica);
  const { corruption } = await log.verify();
  if (corruption !== undefined)
    throw new Violation('audit', corruption.message, { partition: partition.topicPartition });
  const order = new ProducerOrderCheck(world.history);
  // Skip batches above the high watermark, which no client has seen. A broken connection may leave some.
  const maxOffset = replica.highWatermark;
  const { reportedEndOffset } = partition;
  let position = log.logStartOffset;
  while (position < maxOffset) {
    const { batches, nextOffset } = await log.read({
      offset: position,
      maxBytes: READ_BYTES,
      maxOffset,
      minOneBatch: true,
    });
    for (const batch of batches.flatMap(readBatches)) position = auditBatch(world, partition, order, batch, position);
    if (position !== nextOffset)
      throw new Violation('dense', 'the next offset of a read does not follow its last batch', {
        position,
        nextOffset,
      });
  }
  if (position < reportedEndOffset) {
    throw new Violation('durable', 'records reported to clients are missing at the end of the run', {
      partition: partition.topicPartition,
      position,
    });
  }
}

/** Returns the offset at which the next batch must start. */
function auditBatch(
  world: World,
  partition: PartitionHistory,
  order: ProducerOrderCheck,
  { header, records }: ReadBatch,
  position: number,
): number {
  if (header.baseOffset > position || records.length !== header.lastOffsetDelta + 1) {
    throw new Violation('dense', 'a batch is not contiguous with the previous one', {
      partition: partition.topicPartition,
      position,
      baseOffset: header.baseOffset,
    });
  }
  for (const { offset, tag } of records) {
    order.take(partition, offset, tag);
    const existing = partition.at(offset);
    if (existing !== undefined && nameOf(existing) !== nameOf(tag)) {
      throw new Violation('audit', 'the log holds a different record than was reported to a client', {
        partition: partition.topicPartition,
        offset,
        reported: nameOf(existing),
        found: nameOf(tag),
      });
    }
    world.history.recordReported(partition, offset, tag);
  }
  return header.lastOffset + 1;
}
