/**
 * Checks each produce response as the broker sends it. Acknowledged records must be at the reported offset and below
 * the stable end. They are then added to the history.
 */
import { present } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';
import { Violation } from '../../kernel/violation.js';
import type { BrokerProcess } from '../broker-process.js';
import { describeBatch } from '../partition-writer.js';
import type { PendingBatch } from '../partition-writer.js';
import type { World } from '../world.js';

export function checkProduceResponse(
  world: World,
  broker: BrokerProcess,
  requests: ReadonlyMap<number, readonly PendingBatch[]>,
  { correlationId, response, error: rejection }: v1.ProduceStreamResponse,
): void {
  const batches = present(requests.get(correlationId), 'the request that a response belongs to', { correlationId });
  if (rejection !== undefined) world.trace.note(`  rejected as a whole: ${rejection.message}`);
  for (const { entry, error, baseOffset } of response?.results ?? []) {
    const batch = present(batches[entry], 'the batch of a result');
    if (error === undefined) onAcknowledged(world, broker, batch, baseOffset);
    else world.trace.note(`  rejected ${describeBatch(batch)}: ${error.message}`);
  }
}

function onAcknowledged(world: World, broker: BrokerProcess, batch: PendingBatch, baseOffset: number): void {
  const { writer, firstNumber, records } = batch;
  const replica = broker.node?.driver.find(writer.topic.name, writer.partition);
  if (replica === undefined)
    throw new Violation('produce-response', 'a batch was acknowledged for an unknown partition', {
      topicPartition: writer.name,
    });
  world.trace.note(`  acknowledged ${describeBatch(batch)} at ${baseOffset}`);
  world.counters.count('batches acknowledged');
  const endOffset = baseOffset + records;
  if (baseOffset < 0 || endOffset > replica.stableEndOffset) {
    throw new Violation('produce-response', 'a batch was acknowledged before it was stable', {
      topicPartition: writer.name,
      baseOffset,
      endOffset,
      stableEndOffset: replica.stableEndOffset,
    });
  }
  const partition = world.history.partitionUnlessDeleted(replica.topicId, writer.partition);
  if (partition === undefined) return;
  if (endOffset <= partition.reportedEndOffset) world.counters.count('batches acknowledged again');
  for (let index = 0; index < records; index++) {
    const tag = { session: writer.session.id, topicPartition: writer.name, number: firstNumber + index };
    world.history.recordReported(partition, baseOffset + index, tag);
  }
}
