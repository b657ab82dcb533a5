/** Building blocks for other transports, such as the simulator's, whose network runs in virtual time. */
export { ConnectionCallers } from './caller.js';
export { callContext, Cancellation } from './call-context.js';
export {
  abortedByServer,
  callerDisconnected,
  cancelledByCaller,
  deadlineExceeded,
  heartbeatTimeout,
  memoryExhausted,
  unimplementedMethod,
  writesInterrupted,
} from './call-errors.js';
export { routesOf } from './dispatch.js';
export type { DispatchOptions, Route } from './dispatch.js';
export { ConnectionMonitor } from './grpc/connection-monitor.js';
export { Dialer } from './grpc/dialer.js';
export { hasHeartbeats, HEARTBEAT_HEADER, MISSED_INTERVALS } from './grpc/heartbeats.js';
export { isWriteStream } from './memory/method-classes.js';
export { encodedCost } from './memory/request-cost.js';
export { ResponseMemory } from './memory/response-memory.js';
export type { OutgoingCall, Transport, TransportFinder } from './outgoing-call.js';
export { StreamEnd } from './stream-base.js';
export type { Classify } from './stream-base.js';
