/** LogService of a fake node. It does not serve `Consume`, which the gateway implements and tests. */
import { BarnabasError, errorToProto, toBarnabasError, toConsumed, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { ServiceRegistration } from '@barnabas/rpc';
import { fetchHandler } from './fake-fetch.js';
import type { FakeFetchPorts } from './fake-fetch.js';
import type { FakeNode } from './fake-node.js';
import { FakePartition } from './fake-partition.js';
import { produceHandler, produceStreamHandler } from './fake-produce.js';
import type { FakeProducePorts, FindPartition } from './fake-produce.js';
import { checkKeyIndex } from './fake-topic-config.js';
import { unsupportedMethods } from './unsupported.js';

export interface FakeLogPorts extends FakeFetchPorts, FakeProducePorts {
  readonly nextProducerId: () => number;
}

export function fakeLogService(node: FakeNode, ports: FakeLogPorts): ServiceRegistration {
  const { find, nextProducerId } = ports;
  return service(v1.LogServiceDefinition, {
    ...unsupportedMethods(v1.LogServiceDefinition),
    produce: produceHandler(node, ports),
    produceStream: produceStreamHandler(node, ports),
    fetch: fetchHandler(node, ports),
    listOffsets: (request) => node.unary('ListOffsets', request, () => listOffsets(node, find, request)),
    initProducerId: (request) =>
      node.unary('InitProducerId', request, () => ({ producerId: nextProducerId(), producerEpoch: 0 })),
    readKey: (request) => node.unary('ReadKey', request, () => readKey(node, find, request)),
    deleteRecords: (request) => node.unary('DeleteRecords', request, () => deleteRecords(node, find, request)),
  });
}

function readKey(node: FakeNode, find: FindPartition, request: v1.ReadKeyRequest): v1.ReadKeyResponse {
  const { topic, partition = 0, key, offset, maxRecords } = request;
  const at = { partition, endOffset: -1, nextOffset: -1, records: [] };
  try {
    const found = find(node, topic, partition);
    checkKeyIndex(topic, FakePartition.settingsOf(found));
    const endOffset = endOf(found, request);
    const all = found
      .records({ skipAborted: request.isolationLevel === v1.IsolationLevel.READ_COMMITTED })
      .filter((record) => record.offset >= offset && record.offset < endOffset && isSame(record.key, key));
    const records = all.slice(0, maxRecords === 0 ? all.length : maxRecords);
    const nextOffset = records.length < all.length ? (records.at(-1)?.offset ?? 0) + 1 : endOffset;
    const consumed = records.map((record) => toConsumed(topic, partition, record));
    return { partition, records: consumed, nextOffset, endOffset, error: undefined };
  } catch (error) {
    return { ...at, error: errorToProto(toBarnabasError(error)) };
  }
}

function endOf(partition: FakePartition, { isolationLevel }: { readonly isolationLevel: v1.IsolationLevel }): number {
  return isolationLevel === v1.IsolationLevel.READ_COMMITTED
    ? FakePartition.lastStableOffsetOf(partition)
    : partition.logEndOffset;
}

function isSame(one: Uint8Array | null, other: Uint8Array): boolean {
  return one !== null && Buffer.compare(one, other) === 0;
}

function listOffsets(node: FakeNode, find: FindPartition, request: v1.ListOffsetsRequest): v1.ListOffsetsResponse {
  return {
    results: request.entries.map((entry) => {
      const { topic, partition } = entry;
      try {
        const found = find(node, topic, partition);
        found.checkTopicId(entry.topicId);
        checkEpoch(found, entry);
        return {
          topic,
          partition,
          ...findOffset(found, entry, endOf(found, request)),
          leaderEpoch: -1,
          error: undefined,
        };
      } catch (error) {
        const emptyResult = { offset: -1, timestampMs: -1, leaderEpoch: -1 };
        return { topic, partition, ...emptyResult, error: errorToProto(toBarnabasError(error)) };
      }
    }),
  };
}

function checkEpoch({ leaderEpoch }: FakePartition, { currentLeaderEpoch = -1 }: v1.ListOffsetsEntry): void {
  if (currentLeaderEpoch <= leaderEpoch) return;
  throw new BarnabasError('UNKNOWN_LEADER_EPOCH', `epoch ${currentLeaderEpoch} is not known here`);
}

function findOffset(
  partition: FakePartition,
  entry: v1.ListOffsetsEntry,
  endOffset: number,
): Pick<v1.ListOffsetsResult, 'offset' | 'timestampMs' | 'lag'> {
  const { spec, lagFrom, lagTo = Infinity } = entry;
  const skipAborted = lagFrom !== undefined && entry.lagIncludesAborted !== true;
  const visible = () => partition.records({ skipAborted }).filter(({ offset }) => offset < endOffset);
  switch (spec?.$case) {
    case 'latestTiered':
    case 'earliestPendingUpload':
      return { offset: -1, timestampMs: -1 };
    case 'endOfEpoch':
      return { offset: partition.endOffsetForEpoch(spec.endOfEpoch)?.endOffset ?? -1, timestampMs: -1 };
    case 'earliestLocal':
    case 'earliest':
      return { offset: partition.logStartOffset, timestampMs: -1 };
    case 'latest': {
      if (lagFrom === undefined) return { offset: endOffset, timestampMs: -1 };
      const lag = visible().filter(({ offset }) => offset >= lagFrom && offset < lagTo).length;
      return { offset: endOffset, timestampMs: -1, lag };
    }
    case 'timestampMs': {
      const timestampOffset = visible().find(({ timestamp }) => timestamp >= spec.timestampMs);
      return { offset: timestampOffset?.offset ?? -1, timestampMs: timestampOffset?.timestamp ?? -1 };
    }
    case 'maxTimestamp': {
      const records = visible().sort((left, right) => right.timestamp - left.timestamp);
      return { offset: records[0]?.offset ?? -1, timestampMs: records[0]?.timestamp ?? -1 };
    }
    case 'atOffset': {
      const match = visible().find(({ offset }) => offset >= spec.atOffset);
      return { offset: match?.offset ?? -1, timestampMs: match?.timestamp ?? -1 };
    }
    case undefined:
      throw new BarnabasError('INVALID_REQUEST', 'which offset?');
  }
}

function deleteRecords(
  node: FakeNode,
  find: FindPartition,
  request: v1.DeleteRecordsRequest,
): v1.DeleteRecordsResponse {
  return {
    results: request.entries.map(({ topic, partition: index, beforeOffset }) => {
      try {
        const partition = find(node, topic, index);
        if (beforeOffset > partition.logEndOffset) throw new BarnabasError('OFFSET_OUT_OF_RANGE', 'above the end');
        partition.deleteRecordsBefore(beforeOffset === -1 ? partition.logEndOffset : beforeOffset);
        return { topic, partition: index, logStartOffset: partition.logStartOffset, error: undefined };
      } catch (error) {
        return { topic, partition: index, logStartOffset: -1, error: errorToProto(toBarnabasError(error)) };
      }
    }),
  };
}
