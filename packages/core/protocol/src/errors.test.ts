import {
  BarnabasError,
  ERRORS,
  errorFromProto,
  errorNameOf,
  errorToProto,
  isErrorName,
  toBarnabasError,
  v1,
} from './index.js';
import type { ClientAction, ErrorName } from './index.js';

const names = Object.keys(ERRORS) as ErrorName[];

test('the error table and the proto enum have the same names and codes', () => {
  const fromProto = Object.entries(v1.ErrorCode).filter(
    ([name, code]) => typeof code === 'number' && code !== v1.ErrorCode.NONE && name !== 'UNRECOGNIZED',
  );
  const fromTable = names.map((name) => [name, ERRORS[name].code] as const);
  expect(Object.fromEntries(fromTable)).toEqual(Object.fromEntries(fromProto));
  expect(fromProto.length).toBeGreaterThan(100);
});

test('every error code maps to exactly one name', () => {
  expect(new Set(names.map((name) => ERRORS[name].code)).size).toBe(names.length);
  for (const name of names) expect(errorNameOf(ERRORS[name].code)).toBe(name);
});

test.each<[ClientAction, string, ErrorName[]]>([
  [
    'fix-request',
    'INVALID_ARGUMENT',
    ['INVALID_REQUEST', 'INVALID_TOPIC_EXCEPTION', 'INVALID_CONFIG', 'MESSAGE_TOO_LARGE'],
  ],
  ['refresh-metadata', 'NOT_FOUND', ['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID']],
  [
    'retry-elsewhere',
    'ABORTED',
    ['NOT_LEADER_OR_FOLLOWER', 'FENCED_LEADER_EPOCH', 'NOT_COORDINATOR', 'NOT_CONTROLLER'],
  ],
  ['back-off', 'UNAVAILABLE', ['LEADER_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS', 'NOT_ENOUGH_REPLICAS']],
  ['retry-briefly', 'INVALID_ARGUMENT', ['CORRUPT_MESSAGE']],
  ['reset-offset', 'OUT_OF_RANGE', ['OFFSET_OUT_OF_RANGE']],
  ['retry-if-idempotent', 'DEADLINE_EXCEEDED', ['REQUEST_TIMED_OUT', 'NOT_ENOUGH_REPLICAS_AFTER_APPEND']],
  ['stop', 'FAILED_PRECONDITION', ['PRODUCER_FENCED', 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'FENCED_INSTANCE_ID']],
  ['rejoin', 'ABORTED', ['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'ILLEGAL_GENERATION']],
  ['slow-down', 'RESOURCE_EXHAUSTED', ['THROTTLING_QUOTA_EXCEEDED']],
  ['report', 'DATA_LOSS', ['KAFKA_STORAGE_ERROR']],
  ['report', 'INTERNAL', ['UNKNOWN_SERVER_ERROR']],
])('errors whose recommended client action is %s have gRPC status %s', (action, status, examples) => {
  for (const name of examples) expect(ERRORS[name]).toMatchObject({ action, status });
});

test('an error’s recommended client action determines whether it is retriable, except for KAFKA_STORAGE_ERROR', () => {
  const retried: ClientAction[] = [
    'refresh-metadata',
    'retry-elsewhere',
    'back-off',
    'retry-briefly',
    'retry-if-idempotent',
    'slow-down',
  ];
  for (const name of names) {
    const { action, retriable } = ERRORS[name];
    if (name !== 'KAFKA_STORAGE_ERROR') expect([name, retriable]).toEqual([name, retried.includes(action)]);
  }
});

test('the same errors are retriable as in Kafka, apart from the documented exceptions', () => {
  // Those of org.apache.kafka.common.protocol.Errors whose exception is a RetriableException.
  const inKafka = new Set<string>(
    `CORRUPT_MESSAGE UNKNOWN_TOPIC_OR_PARTITION LEADER_NOT_AVAILABLE NOT_LEADER_OR_FOLLOWER REQUEST_TIMED_OUT
    REPLICA_NOT_AVAILABLE NETWORK_EXCEPTION COORDINATOR_LOAD_IN_PROGRESS COORDINATOR_NOT_AVAILABLE NOT_COORDINATOR
    NOT_ENOUGH_REPLICAS NOT_ENOUGH_REPLICAS_AFTER_APPEND NOT_CONTROLLER CONCURRENT_TRANSACTIONS KAFKA_STORAGE_ERROR
    FETCH_SESSION_ID_NOT_FOUND LISTENER_NOT_FOUND FENCED_LEADER_EPOCH UNKNOWN_LEADER_EPOCH OFFSET_NOT_AVAILABLE
    PREFERRED_LEADER_NOT_AVAILABLE ELIGIBLE_LEADERS_NOT_AVAILABLE ELECTION_NOT_NEEDED UNSTABLE_OFFSET_COMMIT
    THROTTLING_QUOTA_EXCEEDED UNKNOWN_TOPIC_ID INCONSISTENT_TOPIC_ID`.split(/\s+/),
  );
  const different = names.filter((name) => ERRORS[name].retriable !== inKafka.has(name));
  expect(different.sort()).toEqual([
    'BROKER_NOT_AVAILABLE',
    'ELECTION_NOT_NEEDED',
    'NEW_LEADER_ELECTED',
    'OPERATION_NOT_ATTEMPTED',
    'STALE_CONTROLLER_EPOCH',
  ]);
});

test('a BarnabasError has the properties of its error table entry, and round-trips through Protobuf', () => {
  const error = new BarnabasError('OFFSET_OUT_OF_RANGE', 'offset 9 is above the log end offset 5: seek', { offset: 9 });
  expect(error).toMatchObject({ errorName: 'OFFSET_OUT_OF_RANGE', code: 1, retriable: false, action: 'reset-offset' });
  const received = errorFromProto(errorToProto(error));
  expect(received).toMatchObject({ errorName: 'OFFSET_OUT_OF_RANGE', message: error.message });
});

test.each<ErrorName>(['NOT_LEADER_OR_FOLLOWER', 'NOT_COORDINATOR'])(
  'the error %s carries the current leader as a hint',
  (name) => {
    const error = new BarnabasError(name, 'broker 2 does', { leader: 2, leaderEpoch: 7 });
    expect(errorToProto(error).currentLeader).toEqual({ leaderId: 2, leaderEpoch: 7 });
    expect(errorFromProto(errorToProto(error)).facts).toEqual({ leader: 2, leaderEpoch: 7 });
    expect(errorToProto(new BarnabasError(name, 'none', { leader: -1, leaderEpoch: 7 })).currentLeader).toBeUndefined();
  },
);

test('decoding an error preserves an unknown error code, and supplies a default for a missing message', () => {
  expect(errorFromProto({ code: 9999, message: '' })).toMatchObject({
    errorName: 'UNKNOWN_SERVER_ERROR',
    facts: { code: 9999 },
  });
  expect(errorFromProto({ code: 1, message: '' }).message).toBe(ERRORS.OFFSET_OUT_OF_RANGE.meaning);
});

test('converts any thrown value to a BarnabasError with its cause', () => {
  const error = new BarnabasError('INVALID_REQUEST', 'x');
  expect(toBarnabasError(error)).toBe(error);
  const cause = new TypeError('y');
  expect(toBarnabasError(cause)).toMatchObject({ errorName: 'UNKNOWN_SERVER_ERROR', message: 'y', cause });
  expect(toBarnabasError('z')).toMatchObject({ errorName: 'UNKNOWN_SERVER_ERROR', message: 'z' });
});

test('isErrorName accepts only names in the error table', () => {
  expect(isErrorName('CORRUPT_MESSAGE')).toBe(true);
  expect(isErrorName('toString')).toBe(false);
  expect(isErrorName('NONE')).toBe(false);
});
