/** Classifies methods for the memory budget. Names have the form `package.Service/Method`. */

/** Replication, Raft, the metadata log and the heartbeats of nodes. */
export const isInternalMethod = (name: string): boolean => name.startsWith('barnabas.internal.');

/** May use the reserve: internal methods, health checks, the heartbeats of group members, and the authentication that precedes any of them. */
export const isReservedMethod = (name: string): boolean =>
  isInternalMethod(name) ||
  name === 'grpc.health.v1.Health/Check' ||
  name.startsWith('barnabas.v1.AuthenticationService/') ||
  name.endsWith('Heartbeat');

/** Streams whose client must learn whether its requests may have taken effect. */
export const isWriteStream = (name: string): boolean =>
  name.endsWith('/ProduceStream') || name.endsWith('/TransactStream') || name.endsWith('SqlService/Execute');
