/** The counts that users control: how to add one item of each, and an ordinary operation beside them. */
import { BatchBuilder, ruleKey, v1 } from '@barnabas/protocol';
import { formatScramCredential, makeScramCredential } from '@barnabas/rpc';
import type { MessageStream } from '@barnabas/rpc';
import { framed, Wire } from '../../support/raw-grpc-client.js';
import type { MeasuredNode } from './measured-node.js';

export interface Count {
  readonly usual: number;
  /** Items that one call of `add` adds. Default: 1. */
  readonly step?: number;
  readonly settings?: Readonly<Record<string, string>>;
  /** The items do not survive a restart. */
  readonly isTransient?: boolean;
  prepare?(node: MeasuredNode): Promise<unknown>;
  add(node: MeasuredNode, n: number): Promise<unknown>;
  /** Default: produces a record. */
  operate?(node: MeasuredNode, n: number): Promise<unknown>;
}

/** Has one partition in every run. */
export const BUSY = 'busy';
const QUIET = 'quiet';
const RECORD = { key: null, value: Buffer.alloc(100), headers: [], timestamp: -1 };
const AUTHORIZED = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true' };
const credential = makeScramCredential('SCRAM-SHA-256', 'password').then(formatScramCredential);

interface Outcome {
  readonly error?: v1.Error | undefined;
  readonly results?: readonly Outcome[];
}

async function checked<T extends Outcome>(call: Promise<T>): Promise<T> {
  const response = await call;
  const error = response.error ?? response.results?.find((one) => one.error !== undefined)?.error;
  if (error !== undefined) throw new Error(error.message);
  return response;
}

export function createTopic(node: MeasuredNode, name: string, partitions = 1): Promise<unknown> {
  return node.client.admin().createTopics([{ name, partitions, replicationFactor: 1 }]);
}

export function produce(
  node: MeasuredNode,
  { topic = BUSY, partitions = 1, producerId = -1, values = [RECORD.value] as readonly Buffer[] } = {},
): Promise<unknown> {
  const builder = new BatchBuilder({ maxBytes: 1 << 20 });
  for (const value of values) builder.tryAppend({ ...RECORD, value, timestamp: Date.now() });
  const first = Math.min(producerId, 0);
  const batch = builder.build({ producerId, producerEpoch: first, baseSequence: first });
  const entries = Array.from({ length: partitions }, (_, partition) => ({
    topic,
    partition,
    payload: { $case: 'batch' as const, batch },
  }));
  return checked(node.stub(v1.LogServiceDefinition).produce(v1.ProduceRequest.create({ entries })));
}

function configure(
  node: MeasuredNode,
  type: 'user' | 'acl' | 'tenant',
  name: string,
  key: string,
  value: string,
): Promise<unknown> {
  const resource = type === 'acl' ? ({ type, name: '' } as const) : { type, name };
  return node.client.admin().incrementalAlterConfigs([{ resource, ops: [{ key, value }] }]);
}

function commit(node: MeasuredNode, groupId: string, offset: number, topic = BUSY, partitions = 1): Promise<unknown> {
  const offsets = Array.from({ length: partitions }, (_, partition) => ({ topic, partition, offset }));
  return node.client.admin().alterGroupOffsets(groupId, offsets);
}

function join(node: MeasuredNode, groupId: string, memberId: string): Promise<unknown> {
  const member = { groupId, memberId, rebalanceTimeoutMs: 600_000, subscription: { topics: [QUIET] }, owned: {} };
  return checked(
    node.stub(v1.GroupServiceDefinition).consumerGroupHeartbeat(v1.ConsumerGroupHeartbeatRequest.create(member)),
  );
}

/** Resolves with the stream's first message. */
function opened<In>(
  stream: Pick<MessageStream<In, never>, 'handle'>,
  onMessage?: (message: In) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    stream.handle({
      onMessage: (message) => {
        resolve();
        onMessage?.(message);
      },
      onClose: (error) => reject(error ?? new Error('The stream ended')),
    });
  });
}

/** Starts a queue worker that accepts every job. */
function work(node: MeasuredNode, n: number, groupId: string, topic: string): Promise<void> {
  const stream = node.stub(v1.ShareServiceDefinition, n).shareConsume();
  stream.write(v1.ShareConsumeRequest.create({ request: { $case: 'start', start: { groupId, topics: [topic] } } }));
  return opened(stream, ({ response }) => {
    if (response?.$case !== 'records') return;
    const offsets = response.records.records.flatMap(({ record }) => record?.offset ?? []);
    const acknowledge = { topic, offsets, type: v1.AcknowledgeType.ACCEPT };
    stream.write(v1.ShareConsumeRequest.create({ request: { $case: 'acknowledge', acknowledge } }));
  });
}

function register(node: MeasuredNode, subject: string, n: number): Promise<unknown> {
  const text = JSON.stringify({
    type: 'record',
    name: 'Order',
    fields: [{ name: `field${n}`, type: 'int', default: 0 }],
  });
  const request = v1.RegisterSchemaRequest.create({ subject, schema: { type: v1.SchemaType.AVRO, text } });
  return node.stub(v1.SchemaServiceDefinition).registerSchema(request);
}

function initTransactions(node: MeasuredNode, n: number): Promise<unknown> {
  const request = v1.InitTransactionsRequest.create({ transactionalId: `id-${n}` });
  return checked(node.stub(v1.TransactionServiceDefinition).initTransactions(request));
}

async function createWritten(node: MeasuredNode, topic: string, partitions: number): Promise<void> {
  await createTopic(node, topic, partitions);
  await produce(node, { topic, partitions });
}

const prepareGroups = (partitions: number) => (node: MeasuredNode) =>
  createTopic(node, QUIET, partitions).then(() => commit(node, 'other', 0));
const commitToOther = (node: MeasuredNode, n: number): Promise<unknown> => commit(node, 'other', n);
const READ_TOPIC = { resourceType: 'TOPIC', patternType: 'LITERAL', host: '*', operation: 'READ' } as const;

export const COUNTS: Readonly<Record<string, Count>> = {
  users: {
    usual: 300,
    settings: AUTHORIZED,
    add: async (node, n) => configure(node, 'user', `user-${n}`, 'SCRAM-SHA-256', await credential),
  },
  acls: {
    usual: 500,
    settings: AUTHORIZED,
    add: (node, n) =>
      configure(
        node,
        'acl',
        '',
        ruleKey({ ...READ_TOPIC, resourceName: `topic-${n}`, principal: `User:user-${n}` }),
        'ALLOW',
      ),
  },
  quotas: {
    usual: 300,
    add: (node, n) =>
      node.client.admin().alterClientQuotas([{ entity: { user: `user-${n}` }, quotas: { producer_byte_rate: 1e6 } }]),
  },
  tenants: {
    usual: 100,
    settings: AUTHORIZED,
    add: (node, n) => configure(node, 'tenant', `tenant-${n}`, 'users', `user-${n}`),
  },
  groups: {
    usual: 300,
    prepare: prepareGroups(10),
    add: (node, n) => commit(node, `group-${n}`, 0, QUIET, 10).then(() => join(node, `group-${n}`, 'member')),
    operate: commitToOther,
  },
  members: {
    usual: 100,
    prepare: prepareGroups(100),
    add: (node, n) => join(node, 'group', `member-${n}`),
    operate: commitToOther,
  },
  offsets: {
    usual: 10_000,
    step: 100,
    prepare: prepareGroups(100),
    add: (node, n) => commit(node, `group-${n}`, 0, QUIET, 100),
    operate: commitToOther,
  },
  queues: {
    usual: 100,
    isTransient: true,
    prepare: (node) => createTopic(node, QUIET),
    add: (node, n) => work(node, n, `queue-${n}`, n === 0 ? BUSY : QUIET),
  },
  workers: { usual: 190, isTransient: true, add: (node, n) => work(node, n, 'queue', BUSY) },
  producers: {
    usual: 500,
    add: async (node) => produce(node, await node.stub(v1.LogServiceDefinition).initProducerId({})),
  },
  'transactional-ids': { usual: 500, add: initTransactions, operate: (node) => initTransactions(node, 0) },
  schemas: {
    usual: 300,
    add: (node, n) => register(node, `subject-${n}`, n),
    operate: (node) => register(node, 'subject-0', 0),
  },
  versions: {
    usual: 100,
    add: (node, n) => register(node, 'subject', n),
    operate: (node) => register(node, 'subject', 0),
  },
  topics: { usual: 200, add: (node, n) => createWritten(node, `topic-${n}`, 1) },
  partitions: { usual: 500, step: 100, add: (node, n) => createWritten(node, `topic-${n}`, 100) },
  connections: {
    usual: 300,
    isTransient: true,
    add: async (node) => {
      const wire = new Wire(node.server.bootstrap);
      node.cleanups.push(() => wire.destroy());
      const { status, text } = await wire.call('barnabas.v1.LogService/InitProducerId', framed(Buffer.alloc(0)));
      if (status !== 0) throw new Error(`A new connection failed: ${text}`);
    },
  },
  streams: {
    usual: 300,
    isTransient: true,
    prepare: (node) => createWritten(node, QUIET, 1),
    add: (node, n) => {
      const request = v1.ConsumeRequest.create({
        topic: QUIET,
        start: { position: { $case: 'earliest', earliest: true } },
      });
      return opened(node.stub(v1.LogServiceDefinition, n).consume(request));
    },
  },
};
