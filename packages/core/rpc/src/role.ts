/**
 * A role that a process runs. The composition root binds the role's services to a server with health NOT_SERVING,
 * starts the role, reports its services as serving, and finally reports the node as serving once it is ready.
 */
import { MemoryBudget, serverTimers } from '@barnabas/common';
import type {
  Clock,
  DiskMonitor,
  StoredCopy,
  Logger,
  Metrics,
  PortProbe,
  Random,
  ServerTimers,
  Timers,
  Tracer,
} from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { DynamicServices } from './dynamic-services.js';
import type { FaultListener, Handlers, MessageStream, MethodDefinition, ServiceDefinition } from './types.js';

/** The dependencies that a role or a client gets from outside: time, randomness, logging, metrics and tracing. */
export interface Environment {
  /** The source of wall-clock and monotonic time. */
  readonly clock: Clock;
  /** Schedules timeouts and delays. */
  readonly timers: Timers;
  /** The source of random numbers. */
  readonly random: Random;
  /** Receives log messages. */
  readonly logger: Logger;
  /** The registry in which metrics are created. */
  readonly metrics: Metrics;
  /** Absent if tracing is disabled. */
  readonly tracer?: Tracer | undefined;
  /** Without it, a dead broker is noticed only when its session expires. */
  readonly probe?: PortProbe | undefined;
  /** The process's memory budget. Absent in clients, where only individual limits apply. */
  readonly memory?: MemoryBudget | undefined;
  /** The monitors of the process's directories. Without them, a hung disk is not noticed. */
  readonly disks?: readonly DiskMonitor[] | undefined;
  /** The node's inventory of the copies that belong to one of its directories. */
  readonly copiesIn?: ((directory: string) => readonly StoredCopy[]) | undefined;
}

/** The environment of a role or a listener, which always has a memory budget, a time slicer and a worker thread. */
export interface ServerEnvironment extends Environment {
  readonly timers: ServerTimers;
  readonly memory: MemoryBudget;
}

/** Fills in the defaults for an environment that a program has passed to a role. The default budget has no limit. */
export function serverEnvironment(environment: Environment): ServerEnvironment {
  const timers = serverTimers(environment.timers);
  return { ...environment, timers, memory: environment.memory ?? MemoryBudget.unlimited(timers) };
}

/** A service and its handlers. */
export interface ServiceRegistration {
  readonly definition: ServiceDefinition;
  readonly handlers: Readonly<Record<string, unknown>>;
  /** Called for every InvariantError that a handler or its stream listener throws. The role then stops. */
  readonly onFault?: FaultListener | undefined;
  /** Methods that need no credentials: health checks and authentication. */
  readonly openMethods?: readonly string[] | undefined;
  /** Raises the limit on the records and headers of a request above `REQUEST_LIMITS.elements`. */
  readonly maxElements?: number | undefined;
}

/** Pairs a service with its handlers, checking their types. */
export function service<S extends ServiceDefinition>(
  definition: S,
  handlers: Handlers<S>,
  onFault?: FaultListener,
): ServiceRegistration {
  return { definition, handlers, onFault };
}

/**
 * Returns handlers that reject every method with UNSUPPORTED_VERSION. A node that implements only part of a service,
 * such as a test node, overrides some of them.
 */
export function rejectAll<S extends ServiceDefinition>(
  definition: S,
  errorOf = (method: string): BarnabasError =>
    new BarnabasError('UNSUPPORTED_VERSION', `This node does not serve ${method}`),
): Handlers<S> {
  const reject = (method: MethodDefinition<unknown, unknown>) => {
    const error = errorOf(method.name);
    if (method.requestStream) return (stream: MessageStream<unknown, unknown>) => rejectStream(stream, error);
    if (method.responseStream)
      return (_: unknown, stream: MessageStream<never, unknown>) => rejectStream(stream, error);
    return () => Promise.reject(error);
  };
  const handlers = Object.entries(definition.methods).map(([name, method]) => [name, reject(method)]);
  return Object.fromEntries(handlers) as Handlers<S>;
}

function rejectStream(stream: MessageStream<never, unknown>, error: BarnabasError): void {
  stream.handle({ onMessage: () => {}, onClose: () => {} });
  stream.end(error);
}

/** The address to which a server is bound. */
export interface BoundAddress {
  readonly host: string;
  readonly port: number;
  /** All listeners by name, if the server has several. `host` and `port` describe the first. */
  readonly listeners?: readonly { readonly name: string; readonly host: string; readonly port: number }[];
}

/** Why a running role is not ready. */
export interface NotReady {
  readonly reason: string;
  /** The cluster has lost redundancy, but the node's other roles can still serve clients. */
  readonly servesClients?: boolean;
}

export interface Role {
  readonly name: 'controller' | 'broker' | 'gateway';
  readonly services: readonly ServiceRegistration[];
  /** Served on the role's listeners, in addition to `services`. */
  readonly dynamicServices?: DynamicServices | undefined;
  /** Resolves when the role is serving. Called once. */
  start(bound: BoundAddress): Promise<void>;
  /**
   * After `start`, resolves when it is safe to stop another node of the same kind. Absent if that is safe immediately.
   */
  ready?(): Promise<void>;
  /** Polled after `ready`, one call at a time. Resolves with undefined while the role is ready. */
  checkReadiness?(): Promise<NotReady | undefined>;
  /** The first step of a shutdown, in which the role serves as usual. Uses at most half of `graceMs`. */
  waitUntilSafeToStop?(graceMs: number): Promise<void>;
  /** The second step: completes the role's work or passes it to other nodes. The node's ports are still open. */
  handOver?(graceMs: number): Promise<void>;
  /**
   * Shuts down gracefully within `graceMs`, leaving nothing running. Includes the two steps above, unless they were
   * called. May be called during startup.
   */
  stop(graceMs: number): Promise<void>;
  /**
   * Rejects with a fault (a broken invariant, a failed disk) after which the process must exit non-zero. Never
   * resolves.
   */
  readonly failed: Promise<never>;
}
