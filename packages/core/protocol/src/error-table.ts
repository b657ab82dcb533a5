/**
 * The error table. Each entry gives Kafka's name and code, the action a client should take, whether the error is
 * retriable, and the gRPC status to use when it fails an entire call.
 *
 * Entries are grouped by client action. Names and codes match `org.apache.kafka.common.protocol.Errors` and the proto
 * enum barnabas.v1.ErrorCode, which a test compares with this table. Codes from 1000 up do not exist in Kafka. This
 * table is the only place that defines what an error means.
 *
 * Errors that are retriable in Kafka are retriable here, except ELECTION_NOT_NEEDED, for which a retry gets the same
 * response. These are retriable only here, because another node or a later attempt may succeed: BROKER_NOT_AVAILABLE,
 * STALE_CONTROLLER_EPOCH, OPERATION_NOT_ATTEMPTED and NEW_LEADER_ELECTED.
 */

/** The action that a client should take after an error. Clients rely on this, never on the message text. */
export type ClientAction =
  | 'fix-request' // the same request would fail again: change it
  | 'refresh-metadata' // refresh metadata, then retry
  | 'retry-elsewhere' // another node is responsible: refresh metadata and retry there
  | 'back-off' // the responsible node is not ready: wait and retry
  | 'retry-briefly' // data was corrupted, possibly only in transit: retry a few times
  | 'reset-offset' // choose another position (auto.offset.reset)
  | 'retry-if-idempotent' // the server may or may not have acted
  | 'stop' // this producer, member or session cannot continue
  | 'rejoin' // join the group again
  | 'slow-down' // retry after the throttle time
  | 'report'; // an operator must investigate: the server failed or data was lost

/** The names of gRPC's status codes that an error can carry. */
export type GrpcStatusName =
  | 'INVALID_ARGUMENT'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'PERMISSION_DENIED'
  | 'UNAUTHENTICATED'
  | 'UNIMPLEMENTED'
  | 'ABORTED'
  | 'UNAVAILABLE'
  | 'OUT_OF_RANGE'
  | 'DEADLINE_EXCEEDED'
  | 'FAILED_PRECONDITION'
  | 'RESOURCE_EXHAUSTED'
  | 'DATA_LOSS'
  | 'INTERNAL';

/** One entry of the error table. */
export interface ErrorEntry {
  /** Kafka's numeric error code. */
  readonly code: number;
  /** Whether retrying the same request may succeed. */
  readonly retriable: boolean;
  /** How a client should react. */
  readonly action: ClientAction;
  /** The gRPC status of a call that fails with this error. */
  readonly status: GrpcStatusName;
  /** A description of the error. */
  readonly meaning: string;
}

type Rows = Readonly<Record<string, readonly [code: number, meaning: string]>>;

function group<R extends Rows>(
  action: ClientAction,
  retriable: 'final' | 'retriable',
  status: GrpcStatusName,
  rows: R,
): { readonly [Name in keyof R]: ErrorEntry } {
  const entries = Object.entries(rows).map(([name, [code, meaning]]) => [
    name,
    Object.freeze({ code, retriable: retriable === 'retriable', action, status, meaning }),
  ]);
  return Object.fromEntries(entries) as { readonly [Name in keyof R]: ErrorEntry };
}

/** The error table, by error name. */
export const ERRORS = Object.freeze({
  ...group('fix-request', 'final', 'INVALID_ARGUMENT', {
    INVALID_FETCH_SIZE: [4, 'the fetch size is invalid'],
    MESSAGE_TOO_LARGE: [10, 'a record or batch exceeds a size limit, which the error message names'],
    OFFSET_METADATA_TOO_LARGE: [12, 'the metadata string of a committed offset is too long'],
    INVALID_TOPIC_EXCEPTION: [17, 'the topic name is invalid, or the topic does not allow this operation'],
    RECORD_LIST_TOO_LARGE: [18, 'the total size of the batches in a request exceeds the limit'],
    INVALID_REQUIRED_ACKS: [21, 'acks must be 0, 1 or all'],
    INVALID_GROUP_ID: [24, 'the group id is invalid'],
    INVALID_SESSION_TIMEOUT: [26, 'the session timeout is outside the range that the server allows'],
    INVALID_COMMIT_OFFSET_SIZE: [28, 'the offset commit is too large'],
    INVALID_TIMESTAMP: [32, 'a timestamp is outside the range that the topic allows'],
    INVALID_PARTITIONS: [37, 'the number of partitions is invalid'],
    INVALID_REPLICATION_FACTOR: [38, 'the replication factor is below 1 or above the number of brokers'],
    INVALID_REPLICA_ASSIGNMENT: [39, 'the replica assignment is inconsistent'],
    INVALID_CONFIG: [40, 'a configuration key or value is invalid'],
    INVALID_REQUEST: [42, 'the request is inconsistent or incomplete'],
    UNSUPPORTED_FOR_MESSAGE_FORMAT: [43, 'the record format does not support the request'],
    POLICY_VIOLATION: [44, 'a policy of this cluster forbids the request'],
    INVALID_TRANSACTION_TIMEOUT: [50, 'the transaction timeout is larger than the server allows'],
    INVALID_PRINCIPAL_TYPE: [67, 'the principal type is unknown'],
    UNSUPPORTED_COMPRESSION_TYPE: [76, 'the compression type is unknown or not allowed here'],
    INVALID_RECORD: [87, 'a record failed validation for its batch or topic'],
    INVALID_SCHEMA: [1001, 'the schema is not valid for its type'],
    INCOMPATIBLE_SCHEMA: [1002, 'the schema is incompatible with existing versions of its subject'],
    DUPLICATE_RESOURCE: [92, 'the request names the same resource twice'],
    UNACCEPTABLE_CREDENTIAL: [93, 'the credential is too weak or malformed'],
    INVALID_UPDATE_VERSION: [95, 'the update is based on outdated state'],
    UNSUPPORTED_ASSIGNOR: [112, 'the group does not support the assignor or its version'],
    INVALID_REGULAR_EXPRESSION: [128, 'the regular expression is invalid'],
  }),
  ...group('fix-request', 'final', 'OUT_OF_RANGE', {
    POSITION_OUT_OF_RANGE: [99, 'the position is outside the snapshot'],
  }),
  ...group('fix-request', 'final', 'UNIMPLEMENTED', {
    UNSUPPORTED_SASL_MECHANISM: [33, 'this SASL mechanism is not enabled on the server'],
    UNSUPPORTED_VERSION: [35, 'the server does not support this version of the call'],
  }),
  ...group('fix-request', 'final', 'NOT_FOUND', {
    LOG_DIR_NOT_FOUND: [57, 'the broker has no such log directory'],
    DELEGATION_TOKEN_NOT_FOUND: [62, 'the delegation token does not exist'],
    GROUP_ID_NOT_FOUND: [69, 'the group does not exist'],
    NO_REASSIGNMENT_IN_PROGRESS: [85, 'there is no reassignment to cancel'],
    RESOURCE_NOT_FOUND: [91, 'the resource does not exist'],
    SNAPSHOT_NOT_FOUND: [98, 'the snapshot does not exist: restart from the latest one'],
    TRANSACTIONAL_ID_NOT_FOUND: [105, 'the transactional id does not exist'],
    VOTER_NOT_FOUND: [127, 'the voter does not exist'],
  }),
  ...group('fix-request', 'final', 'ALREADY_EXISTS', {
    TOPIC_ALREADY_EXISTS: [36, 'a topic with this name already exists'],
    DUPLICATE_BROKER_REGISTRATION: [101, 'another live broker has this id'],
    DUPLICATE_VOTER: [126, 'the node is already a voter'],
  }),
  ...group('fix-request', 'final', 'FAILED_PRECONDITION', {
    SECURITY_DISABLED: [54, 'security is disabled on this cluster'],
    REASSIGNMENT_IN_PROGRESS: [60, 'the partition is being reassigned'],
    DELEGATION_TOKEN_EXPIRED: [66, 'the delegation token has expired'],
    NON_EMPTY_GROUP: [68, 'the group still has members'],
    TOPIC_DELETION_DISABLED: [73, 'topic deletion is disabled (delete.topic.enable)'],
    ELECTION_NOT_NEEDED: [84, 'the partition does not need a leader election'],
    GROUP_SUBSCRIBED_TO_TOPIC: [86, 'the group is still subscribed to the topic'],
    INVALID_RECORD_STATE: [121, 'this consumer no longer holds the record'],
    FEATURE_UPDATE_FAILED: [96, 'the feature cannot be changed now'],
    INELIGIBLE_REPLICA: [107, 'a replica in the proposed ISR is not eligible'],
    APPEND_CONFLICT: [1000, 'the condition of a conditional append failed: `conflict` has the actual offset'],
  }),
  ...group('refresh-metadata', 'retriable', 'NOT_FOUND', {
    UNKNOWN_TOPIC_OR_PARTITION: [3, 'the topic or partition is unknown to this node'],
    UNKNOWN_TOPIC_ID: [100, 'the topic id is unknown to this node'],
    INCONSISTENT_TOPIC_ID: [103, 'the topic id has changed because the topic was deleted and recreated'],
  }),
  ...group('refresh-metadata', 'retriable', 'UNAVAILABLE', {
    REPLICA_NOT_AVAILABLE: [9, 'the replica is not on this node or not ready'],
    LISTENER_NOT_FOUND: [72, 'the leader has no such listener'],
  }),
  ...group('retry-elsewhere', 'retriable', 'ABORTED', {
    NOT_LEADER_OR_FOLLOWER: [6, 'another broker leads the partition'],
    STALE_CONTROLLER_EPOCH: [11, 'another controller is now active'],
    NOT_COORDINATOR: [16, 'another broker is the coordinator'],
    NOT_CONTROLLER: [41, 'another controller is now active'],
    FENCED_LEADER_EPOCH: [74, "the leader epoch of the request is older than the partition's"],
    NEW_LEADER_ELECTED: [108, 'the change succeeded and elected a new leader'],
  }),
  ...group('back-off', 'retriable', 'UNAVAILABLE', {
    LEADER_NOT_AVAILABLE: [5, 'the partition has no leader at the moment'],
    BROKER_NOT_AVAILABLE: [8, 'the broker is not available'],
    COORDINATOR_LOAD_IN_PROGRESS: [14, 'the coordinator is still loading its state'],
    COORDINATOR_NOT_AVAILABLE: [15, 'the coordinator is not available'],
    NOT_ENOUGH_REPLICAS: [19, 'the ISR is smaller than min.insync.replicas; nothing was written'],
    OPERATION_NOT_ATTEMPTED: [55, 'the operation was not attempted because another in the same request failed'],
    UNKNOWN_LEADER_EPOCH: [75, "the leader epoch of the request is newer than this node's"],
    OFFSET_NOT_AVAILABLE: [78, 'the new leader does not know its high watermark yet'],
    PREFERRED_LEADER_NOT_AVAILABLE: [80, 'the preferred leader is not available'],
    ELIGIBLE_LEADERS_NOT_AVAILABLE: [83, 'no replica is currently eligible to become leader'],
    UNSTABLE_OFFSET_COMMIT: [88, 'an open transaction has a pending offset commit'],
  }),
  ...group('back-off', 'retriable', 'ABORTED', {
    CONCURRENT_TRANSACTIONS: [51, 'the previous transaction of this producer is still being completed'],
    FETCH_SESSION_ID_NOT_FOUND: [70, 'the fetch session no longer exists: open a new one'],
  }),
  ...group('retry-briefly', 'retriable', 'INVALID_ARGUMENT', {
    CORRUPT_MESSAGE: [2, 'a record batch is malformed or fails its CRC'],
  }),
  ...group('reset-offset', 'final', 'OUT_OF_RANGE', {
    OFFSET_OUT_OF_RANGE: [1, 'the offset is below the log start offset or above the log end offset'],
  }),
  ...group('retry-if-idempotent', 'retriable', 'DEADLINE_EXCEEDED', {
    REQUEST_TIMED_OUT: [7, 'the request timed out; it may have taken effect'],
    NOT_ENOUGH_REPLICAS_AFTER_APPEND: [
      20,
      'the records were written, but the ISR shrank below min.insync.replicas before they were committed',
    ],
  }),
  ...group('retry-if-idempotent', 'retriable', 'UNAVAILABLE', {
    NETWORK_EXCEPTION: [13, 'the connection was lost before the response; the request may have taken effect'],
  }),
  ...group('stop', 'final', 'FAILED_PRECONDITION', {
    OUT_OF_ORDER_SEQUENCE_NUMBER: [45, "there is a gap in this producer's sequence numbers"],
    DUPLICATE_SEQUENCE_NUMBER: [46, 'this batch is a duplicate, and its original offset is no longer known'],
    INVALID_PRODUCER_EPOCH: [47, "the producer's epoch has been superseded by a newer one"],
    INVALID_TXN_STATE: [48, "the transaction's current state does not allow this operation"],
    INVALID_PRODUCER_ID_MAPPING: [49, 'the producer id does not belong to the transactional id'],
    TRANSACTION_COORDINATOR_FENCED: [52, 'another coordinator has taken over'],
    UNKNOWN_PRODUCER_ID: [59, 'the partition has no state for this producer'],
    STALE_BROKER_EPOCH: [77, 'the broker epoch is stale because the broker has registered again'],
    GROUP_MAX_SIZE_REACHED: [81, 'the group has reached its maximum size'],
    FENCED_INSTANCE_ID: [82, 'another member has taken this group.instance.id'],
    PRODUCER_FENCED: [90, 'a newer producer with the same transactional id has fenced this one'],
    INCONSISTENT_VOTER_SET: [94, 'the node is not one of the expected voters'],
    BROKER_ID_NOT_REGISTERED: [102, 'the broker has not registered'],
    INCONSISTENT_CLUSTER_ID: [104, 'the node belongs to another cluster'],
    UNRELEASED_INSTANCE_ID: [111, 'another member still holds this group.instance.id'],
    INVALID_REGISTRATION: [119, 'the controller rejected the registration'],
  }),
  ...group('stop', 'final', 'PERMISSION_DENIED', {
    TOPIC_AUTHORIZATION_FAILED: [29, 'the principal is not authorized for this operation on the topic'],
    GROUP_AUTHORIZATION_FAILED: [30, 'the principal is not authorized for this operation on the group'],
    CLUSTER_AUTHORIZATION_FAILED: [31, 'the principal is not authorized for this operation on the cluster'],
    TRANSACTIONAL_ID_AUTHORIZATION_FAILED: [53, 'the principal is not authorized to use this transactional id'],
    DELEGATION_TOKEN_OWNER_MISMATCH: [63, 'the principal is neither the owner nor a renewer of this delegation token'],
    DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: [
      64,
      'the caller is unauthenticated, or authenticated with a delegation token',
    ],
  }),
  ...group('stop', 'final', 'UNAUTHENTICATED', {
    ILLEGAL_SASL_STATE: [34, 'the message is unexpected at this point of the SASL exchange'],
    SASL_AUTHENTICATION_FAILED: [58, 'the credentials are invalid'],
  }),
  ...group('rejoin', 'final', 'ABORTED', {
    ILLEGAL_GENERATION: [22, "the generation id is not the group's current one"],
    INCONSISTENT_GROUP_PROTOCOL: [23, 'the member has no protocol in common with the group'],
    UNKNOWN_MEMBER_ID: [25, 'the member id is unknown to the group'],
    REBALANCE_IN_PROGRESS: [27, 'the group is rebalancing'],
    MEMBER_ID_REQUIRED: [79, 'rejoin with the member id from the response'],
    FENCED_MEMBER_EPOCH: [110, 'the member epoch has been fenced'],
    STALE_MEMBER_EPOCH: [113, 'the member epoch is stale: use the one from the next heartbeat'],
  }),
  ...group('slow-down', 'retriable', 'RESOURCE_EXHAUSTED', {
    THROTTLING_QUOTA_EXCEEDED: [89, 'a quota has been exceeded'],
  }),
  // Another replica may be the leader by the time of a retry, so a writer may retry within its deadline. An operator
  // must still investigate.
  ...group('report', 'retriable', 'DATA_LOSS', {
    KAFKA_STORAGE_ERROR: [56, 'the disk failed, or a stored batch fails its CRC'],
  }),
  ...group('report', 'final', 'INTERNAL', {
    UNKNOWN_SERVER_ERROR: [-1, 'an unexpected error occurred on the server'],
  }),
});

/** A Kafka error name: any value of the proto enum except NONE, without its prefix. */
export type ErrorName = keyof typeof ERRORS;
