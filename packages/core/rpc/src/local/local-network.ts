/**
 * The services that roles in this process offer each other, by address. A connector with this network calls them
 * without loopback traffic or encoding. Everything else, including interceptors, deadlines and message size limits,
 * works as it does over gRPC.
 *
 * Messages are passed by reference, so neither side may modify one after sending it (types.ts, RPC4).
 */
import { assert, KiB, silentLogger } from '@barnabas/common';
import type { Logger, MemoryBudget, Timers } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/system';
import { BarnabasError } from '@barnabas/protocol';
import { cancelledByCaller, deadlineExceeded, memoryExhausted, unimplementedMethod, tooLarge } from '../call-errors.js';
import { ANONYMOUS_PRINCIPAL, ConnectionCallers } from '../caller.js';
import { callContext, Cancellation } from '../call-context.js';
import type { CallFacts } from '../call-context.js';
import { routesOf } from '../dispatch.js';
import type { Route } from '../dispatch.js';
import { callLimits, maxResponseBytes } from '../limits.js';
import type { Limits } from '../limits.js';
import { isWriteStream } from '../memory/method-classes.js';
import { ResponseMemory } from '../memory/response-memory.js';
import type { OutgoingCall } from '../outgoing-call.js';
import type { ServiceRegistration } from '../role.js';
import type { StreamEnd } from '../stream-base.js';
import { LOCAL_PEER } from '../types.js';
import type { FaultListener, ServerInterceptor, StreamMemory } from '../types.js';
import { DeliveryQueue, estimateBytes } from './delivery-queue.js';
import { localPair } from './local-stream.js';

/** A response of this size ends the turn, or a caller would read all pages of a long list in one. */
const LARGE_RESPONSE_BYTES = 64 * KiB;

export interface LocalServeOptions {
  readonly interceptors?: readonly ServerInterceptor[] | undefined;
  readonly limits?: Partial<Limits> | undefined;
  /** Charged for the responses of streams. Requests have been charged at the port on which they arrived. */
  readonly memory?: MemoryBudget | undefined;
  readonly logger?: Logger | undefined;
  /** Receives the faults of services that have no fault listener of their own. */
  readonly onFault?: FaultListener | undefined;
  /** Calls come from clients that this process has authenticated, so their quotas are enforced here. */
  readonly isForClients?: boolean | undefined;
  /** Callers keep no references to the messages that they send. */
  readonly givesMessages?: boolean | undefined;
}

export class LocalNetwork {
  readonly #endpoints = new Map<string, LocalEndpoint>();
  readonly #deliveryQueue = new DeliveryQueue();

  /** `timers` is used for call deadlines. */
  constructor(private readonly timers: Timers = systemTimers) {}

  /** Serves the services at `host:port`, spelled exactly as callers will spell it. */
  register(address: string, services: readonly ServiceRegistration[], options: LocalServeOptions = {}): void {
    assert(!this.#endpoints.has(address), 'an address must be served by only one role', { address });
    this.#endpoints.set(address, new LocalEndpoint(services, options, this.#deliveryQueue, this.timers));
  }

  /** Calls in progress fail with NETWORK_EXCEPTION. */
  unregister(address: string): void {
    const endpoint = this.#endpoints.get(address);
    this.#endpoints.delete(address);
    endpoint?.close();
  }

  find(address: string): LocalEndpoint | undefined {
    return this.#endpoints.get(address);
  }
}

/** The services of one role. */
export class LocalEndpoint {
  readonly #routes: ReadonlyMap<string, Route>;
  readonly #limits: Limits;
  readonly #callers: ConnectionCallers;
  readonly #givesMessages: boolean;
  readonly #budget: MemoryBudget | undefined;
  readonly #running = new Set<(error: BarnabasError) => void>();

  constructor(
    services: readonly ServiceRegistration[],
    options: LocalServeOptions,
    private readonly deliveryQueue: DeliveryQueue,
    private readonly timers: Timers,
  ) {
    this.#limits = callLimits(options.limits);
    this.#callers = options.isForClients === true ? clientCallers : localCallers;
    this.#givesMessages = options.givesMessages === true;
    this.#budget = options.memory;
    const routes = routesOf(services, {
      interceptors: options.interceptors ?? [],
      logger: options.logger ?? silentLogger,
      onFault: options.onFault,
    });
    this.#routes = new Map(routes.map((route) => [route.name, route]));
  }

  close(): void {
    for (const disconnect of [...this.#running]) disconnect(roleStopped());
  }

  unary(call: OutgoingCall, request: unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const route = this.#admissible(call, request);
      const cancellation = new Cancellation();
      const release = this.#watch(call, (error) => {
        release();
        cancellation.abort(error);
        this.deliveryQueue.post(() => reject(error));
      });
      this.deliveryQueue.post(() => {
        route
          .unary(() => request, contextOf(call, cancellation, this.#callers, this.#givesMessages))
          .then((response) => {
            const bytes = estimateBytes(response);
            this.#checkSize(response, bytes);
            if (bytes < LARGE_RESPONSE_BYTES) resolve(response);
            else setImmediate(resolve, response);
          })
          .catch((error: unknown) => reject(route.classify(error)))
          .finally(release);
      });
    });
  }

  /** `request` is absent for a bidirectional stream. Throws a BarnabasError if the call cannot start. */
  stream(call: OutgoingCall, request: unknown): StreamEnd<unknown, unknown> {
    const route = this.#admissible(call, request);
    const cancellation = new Cancellation();
    const release = this.#watch(call, (error) => {
      release();
      pair.abort(error);
    });
    const classify = { client: call.classify, server: route.classify };
    const limits = { ...this.#limits, maxMessageBytes: maxResponseBytes(call.name, this.#limits) };
    const pair = localPair(this.deliveryQueue, limits, classify, cancellation, () => {
      release();
      memory?.close();
      account?.close();
    });
    const budget = route.isInternal || isWriteStream(route.name) ? undefined : this.#budget;
    const account = budget?.account({ protocol: LOCAL_PEER, address: LOCAL_PEER, principal: '', clientId: '' });
    const priority = this.#callers === clientCallers ? 'client' : 'inner';
    const memory =
      budget &&
      account &&
      new ResponseMemory(budget, account, priority, { abort: () => pair.abort(memoryExhausted()) });
    pair.client.memory = memory;
    const context = contextOf(call, cancellation, this.#callers, this.#givesMessages, memory);
    const admitted = (): unknown => {
      if (account === undefined) return request;
      const { address, principal, clientId } = context.caller;
      account.client = { protocol: LOCAL_PEER, address, principal, clientId };
      return request;
    };
    this.deliveryQueue.post(() => route.stream(pair.server, admitted, context));
    return pair.client;
  }

  #admissible(call: OutgoingCall, request: unknown): Route {
    if (call.signal?.aborted === true) throw cancelledByCaller();
    const route = this.#routes.get(call.name);
    if (route === undefined) throw unimplementedMethod(call.name);
    this.#checkSize(request, call.requestBytes);
    return route;
  }

  #checkSize(message: unknown, bytes = estimateBytes(message)): void {
    if (bytes > this.#limits.maxMessageBytes) throw tooLarge(bytes, this.#limits.maxMessageBytes);
  }

  /**
   * Calls `onEnd` if the deadline passes, the caller aborts or the role stops. Returns a function that ends the watch.
   */
  #watch(call: OutgoingCall, onEnd: (error: BarnabasError) => void): () => void {
    const onAbort = () => onEnd(cancelledByCaller());
    const { timeoutMs } = call;
    const timer = timeoutMs === undefined ? undefined : this.timers.after(timeoutMs, () => onEnd(deadlineExceeded()));
    call.signal?.addEventListener('abort', onAbort, { once: true });
    this.#running.add(onEnd);
    return () => {
      timer?.cancel();
      call.signal?.removeEventListener('abort', onAbort);
      this.#running.delete(onEnd);
    };
  }
}

function roleStopped(): BarnabasError {
  return new BarnabasError('NETWORK_EXCEPTION', 'The role at this address has stopped');
}

/** Roles of this process. */
const localCallers = new ConnectionCallers(ANONYMOUS_PRINCIPAL, '', LOCAL_PEER, 'everything');
const clientCallers = new ConnectionCallers(ANONYMOUS_PRINCIPAL, '', LOCAL_PEER, 'clients');

function contextOf(
  call: OutgoingCall,
  cancellation: Cancellation,
  callers: ConnectionCallers,
  givesMessages: boolean,
  memory?: StreamMemory,
) {
  const facts: CallFacts = {
    method: call.name,
    peer: LOCAL_PEER,
    timeoutMs: call.timeoutMs,
    givesMessages,
    memory,
    callers: () => callers,
    headers: () => new Map(Object.entries(call.headers).map(([name, value]) => [name.toLowerCase(), value])),
  };
  return callContext(facts, cancellation);
}
