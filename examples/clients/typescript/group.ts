/**
 * A consumer group member: shares the partitions of a topic, prints their records, and acknowledges them.
 *
 *   node group.js HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]
 */
import { loadPackageDefinition, status } from '@grpc/grpc-js';
import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { channelCredentials, channelOptions, limitConnectTime } from './connection';
import type { ProtoGrpcType } from './gen/group_service';
import type { SubscribePosition__Output as SubscribePosition } from './gen/barnabas/v1/SubscribePosition';
import type { SubscribeRequest } from './gen/barnabas/v1/SubscribeRequest';
import type { SubscribeResponse__Output as SubscribeResponse } from './gen/barnabas/v1/SubscribeResponse';

const [addresses = '', groupId, topic = '', instanceId = ''] = process.argv.slice(2);
const file = 'barnabas/v1/group_service.proto';
const definition = loadSync(file, {
  includeDirs: [process.env.PROTO ?? 'proto'],
  longs: Number,
  enums: String,
  oneofs: true,
  defaults: true,
});
const { barnabas } = loadPackageDefinition(definition) as unknown as ProtoGrpcType;

/** The last position that the node reported for each assigned partition. */
const positions = new Map<number, SubscribePosition>();
/** The member's identity, used to resume after a stream fails. */
const member = { memberId: '', memberEpoch: 0, incarnation: 0 };
const NON_RETRIABLE = [
  status.INVALID_ARGUMENT,
  status.FAILED_PRECONDITION,
  status.UNIMPLEMENTED,
  status.PERMISSION_DENIED,
  status.UNAUTHENTICATED,
];

let isStopping = false;
let stream: ClientDuplexStream<SubscribeRequest, SubscribeResponse> | undefined;

/** Runs one stream until it is stopped or fails. */
function subscribe(address: string): Promise<ServiceError | undefined> {
  const client = new barnabas.v1.GroupService(address, channelCredentials(address), channelOptions(address));
  limitConnectTime(client);
  const opened = client.Subscribe();
  stream = opened;
  if (member.memberId !== '') member.incarnation++;
  const resume = member.memberId === '' ? undefined : { ...member, owned: [...positions.values()] };
  opened.write({
    start: {
      groupId,
      topics: [topic],
      instanceId,
      clientId: 'typescript',
      autoOffsetReset: 'AUTO_OFFSET_RESET_EARLIEST',
      autoCommitIntervalMs: 1_000,
      resume,
    },
  });
  return new Promise<ServiceError | undefined>((resolve) => {
    opened.on('data', (response: SubscribeResponse) => {
      if (!isStopping) handle(response, address); // later records are redelivered to another member
    });
    opened.once('error', resolve);
    opened.once('end', () => resolve(undefined));
  }).finally(() => client.close());
}

function handle(
  { joined, assigned, revoked, lost, records, partitionError }: SubscribeResponse,
  address: string,
): void {
  if (joined) {
    const { memberId, memberEpoch, incarnation } = joined;
    Object.assign(member, { memberId, memberEpoch, incarnation });
    console.log(`joined ${memberId} ${address}`);
  } else if (assigned) {
    member.memberEpoch = assigned.memberEpoch;
    for (const position of assigned.positions) positions.set(position.partition, position);
    console.log(['assigned', ...assigned.positions.map(({ partition, offset }) => `${partition}@${offset}`)].join(' '));
  } else if (revoked ?? lost) {
    // The acknowledged records are committed, and the next owner resumes after them.
    const removed = (revoked ?? lost)?.partitions.map(({ partition }) => partition) ?? [];
    for (const partition of removed) positions.delete(partition);
    console.log([revoked ? 'revoked' : 'lost', ...removed].join(' '));
  } else if (records) {
    for (const { offset, value } of records.records) console.log(records.partition, offset, value?.toString());
    if (!records.position) return;
    positions.set(records.partition, records.position);
    stream?.write({ ack: { positions: [records.position] } });
  } else if (partitionError) {
    console.error(partitionError.error?.message);
  }
}

/** A half-close commits the acknowledged records and leaves the group. */
function stop(): void {
  isStopping = true;
  stream?.end();
}

async function main(): Promise<void> {
  process.once('SIGINT', stop).once('SIGTERM', stop);
  for (let next = 0; !isStopping; next++) {
    const address = addresses.split(',')[next % addresses.split(',').length] ?? '';
    const error = await subscribe(address);
    if (isStopping) return;
    if (error && NON_RETRIABLE.includes(error.code)) throw error;
    console.error(`${address}: ${error?.details}`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

void main().catch((error: unknown) => {
  console.error(error);
  process.exitCode = 1;
});
