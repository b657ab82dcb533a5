/** Produce and ProduceStream of a fake node. */
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { BidiHandler, MessageStream } from '@barnabas/rpc';
import type { FakeNode } from './fake-node.js';
import { FakePartition } from './fake-partition.js';
import type { FakeTransactions } from './fake-transaction-service.js';
import type { Interception } from './interception.js';
import { unsupported } from './unsupported.js';

/** Finds a partition that the node serves; throws UNKNOWN_TOPIC_OR_PARTITION or NOT_LEADER_OR_FOLLOWER. */
export type FindPartition = (node: FakeNode, topic: string, partition: number) => FakePartition;

export interface FakeProducePorts {
  readonly find: FindPartition;
  readonly transactions: FakeTransactions;
  /** The number of a partition's replicas, and of those that are running and in sync. */
  readonly replicaCounts: (partition: FakePartition) => { readonly all: number; readonly inSync: number };
}

type ProduceStream = MessageStream<v1.ProduceStreamRequest, v1.ProduceStreamResponse>;

export function produceHandler(node: FakeNode, ports: FakeProducePorts) {
  return (request: v1.ProduceRequest): Promise<v1.ProduceResponse> =>
    node.unary('Produce', request, () => append(node, ports, request, node.intercept('ProduceEntries', request)));
}

/** Handles messages in order. As on a real connection, a held message blocks those after it. */
export function produceStreamHandler(
  node: FakeNode,
  ports: FakeProducePorts,
): BidiHandler<v1.ProduceStreamRequest, v1.ProduceStreamResponse> {
  return (stream) => {
    const remove = node.addStream(stream);
    let queue: Promise<void> | undefined;
    const enqueue = (message: v1.ProduceStreamRequest): void => {
      const action = node.intercept('ProduceStream', message);
      if (queue === undefined && action?.kind !== 'hold') {
        handle(node, ports, stream, message, action);
        return;
      }
      const previous = queue ?? Promise.resolve();
      const next = previous
        .then(() => (action?.kind === 'hold' ? action.until : undefined))
        .then(() => {
          if (queue === next) queue = undefined;
          handle(node, ports, stream, message, action?.kind === 'hold' ? action.then : action);
        });
      queue = next;
    };
    stream.handle({ onMessage: enqueue, onEnd: () => stream.end(), onClose: remove });
  };
}

function handle(
  node: FakeNode,
  ports: FakeProducePorts,
  stream: ProduceStream,
  { correlationId, request }: v1.ProduceStreamRequest,
  action: Interception | undefined,
): void {
  if (action?.kind === 'drop') return;
  if (action?.kind === 'disconnect') {
    stream.cancel();
    return;
  }
  if (request === undefined) throw new TypeError('a produce message without a request');
  if (action?.kind === 'error') {
    const error = errorToProto(new BarnabasError(action.error, 'injected'));
    stream.write({ correlationId, response: undefined, error, more: false });
    return;
  }
  if (request.entries.length === 0) {
    const error = errorToProto(new BarnabasError('INVALID_REQUEST', 'a produce request has at least one entry'));
    stream.write({ correlationId, response: undefined, error, more: false });
    return;
  }
  const response = append(node, ports, request, action);
  if (action?.kind === 'disconnect-after') {
    stream.cancel();
    return;
  }
  if (request.acks === v1.Acks.NONE || action?.kind === 'drop-answer') return;
  const result = { correlationId, response, error: undefined, more: false };
  if (action?.kind === 'answer-in-parts') {
    const [first, ...others] = response.results;
    stream.write({ ...result, response: { results: first === undefined ? [] : [first] }, more: true });
    void action.until.then(() => stream.write({ ...result, response: { results: others } }));
  } else if (action?.kind === 'hold-answer') void action.until.then(() => stream.write(result));
  else stream.write(result);
}

function checkInSync({ replicaCounts }: FakeProducePorts, log: FakePartition): void {
  const { all, inSync } = replicaCounts(log);
  const required = Math.min(all, Number(FakePartition.settingsOf(log)('min.insync.replicas') ?? 0));
  if (inSync >= required) return;
  const text = `${log.topic}-${log.partition} has ${inSync} in-sync replicas, but min.insync.replicas requires ${required}`;
  throw new BarnabasError('NOT_ENOUGH_REPLICAS', text);
}

function append(
  node: FakeNode,
  ports: FakeProducePorts,
  request: v1.ProduceRequest,
  action: Interception | undefined,
): v1.ProduceResponse {
  return {
    results: request.entries.map((entry, index) => {
      const { topic, partition = 0 } = entry;
      const result = { entry: index, topic, partition, recordIndexes: [] };
      try {
        const injected = action?.kind === 'entries' ? action.error(entry) : undefined;
        if (injected !== undefined) throw new BarnabasError(injected, 'injected');
        const condition = entry.payload?.$case === 'conditional' ? entry.payload.conditional : undefined;
        const payload = condition?.payload ?? entry.payload;
        if (payload?.$case !== 'batch') throw unsupported('unbatched records', 'INVALID_REQUEST');
        const log = ports.find(node, topic, partition);
        const { acks, transactionalId } = request;
        if (acks !== v1.Acks.LEADER && acks !== v1.Acks.NONE) checkInSync(ports, log);
        const write = () => log.append(payload.batch, condition);
        const written = transactionalId
          ? ports.transactions.write(transactionalId, log, payload.batch, write)
          : write();
        return { ...result, ...written, error: undefined };
      } catch (error) {
        const emptyResult = { baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 };
        return { ...result, ...emptyResult, error: errorToProto(toBarnabasError(error)) };
      }
    }),
  };
}
