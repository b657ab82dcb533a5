/** One call over a connection, from its first packet until both ends have finished. */
import type { MemoryAccount, MemoryBudget } from '@barnabas/common';
import type { StreamMemory } from '@barnabas/rpc';
import { callContext, deadlineExceeded, cancelledByCaller, unimplementedMethod } from '@barnabas/rpc/transport';
import type { OutgoingCall, Route } from '@barnabas/rpc/transport';
import type { Counters } from '../../kernel/counters.js';
import type { Scope } from '../../kernel/scheduler.js';
import { ClientEnd, ServerEnd } from './call-endpoints.js';
import { CallMemory } from './call-memory.js';
import { Pipe } from './pipe.js';
import type { PipeOptions, Packet } from './pipe.js';

/** A process that accepts calls. */
export interface Listener {
  readonly scope: Scope;
  readonly routes: ReadonlyMap<string, Route>;
  readonly memory: MemoryBudget;
}

/** A message in flight, which checks can read and injected bugs can alter. */
export interface Envelope {
  readonly method: string;
  readonly from: string;
  readonly to: string;
  readonly isRequest: boolean;
  readonly message: unknown;
  /** The same for all messages of one call. */
  readonly call: object;
}

export interface CallOptions {
  readonly client: { readonly name: string; readonly scope: Scope };
  readonly serverName: () => string;
  readonly pipe: Omit<PipeOptions, 'from' | 'to' | 'what' | 'deliver' | 'onDrained'>;
  readonly onReceive: (envelope: Envelope) => unknown;
  /** Called when a packet reaches the server's machine. Returns the connection's process if it is still listening. */
  readonly atServer: () => Listener | 'rejected' | 'unreachable';
  readonly atClient: () => boolean;
  /** The connection's account with the server's budget. */
  readonly accountAt: (budget: MemoryBudget) => MemoryAccount;
  readonly counters: Counters;
  /** Implements `MessageStream.ping` for the server, whose scope it gets. */
  readonly ping: ((scope: Scope) => Promise<void>) | undefined;
  /** Called when this side learns that the connection is dead. */
  readonly onReset: (side: 'client' | 'server') => void;
  readonly onEnded: () => void;
}

export class Call {
  readonly client: ClientEnd;
  server: ServerEnd | undefined;
  readonly toServer: Pipe;
  readonly toClient: Pipe;
  #serverScope: Scope | undefined;
  #memory: CallMemory | undefined;
  #isClientOver = false;
  #isServerOver = false;

  constructor(
    private readonly call: OutgoingCall,
    private readonly parts: CallOptions,
    request: unknown,
  ) {
    const { client, serverName, pipe } = parts;
    const what = call.method.name;
    this.toServer = new Pipe({
      ...pipe,
      what,
      from: client.name,
      get to() {
        return serverName();
      },
      deliver: (packet, onConsumed) => this.#atServer(packet, onConsumed),
      onDrained: () => this.client.drained(),
      onAborted: () => this.#cancelWaitingRequest(),
    });
    this.toClient = new Pipe({
      ...pipe,
      what: `${what} response`,
      get from() {
        return serverName();
      },
      to: client.name,
      deliver: (packet, onConsumed) => this.#atClient(packet, onConsumed),
      onDrained: () => this.server?.drained(),
      onBytes: () => this.#chargeUnsent(),
    });
    this.client = this.#makeClient();
    const { requestType, requestStream } = call.method;
    this.toServer.push({ kind: 'open', bytes: requestStream ? undefined : requestType.encode(request).finish() });
  }

  get isClientOver(): boolean {
    return this.#isClientOver;
  }

  /** Rejects the call because the server's process is dead or never existed. */
  reject(): void {
    this.toClient.abort('reset');
  }

  #makeClient(): ClientEnd {
    const { call, parts } = this;
    const { scope } = parts.client;
    const { method, timeoutMs, signal } = call;
    const onAbort = (): void => end.abortStream(cancelledByCaller());
    const deadline =
      timeoutMs === undefined
        ? undefined
        : scope.after(timeoutMs, () => end.abortStream(deadlineExceeded()), `${method.name} deadline`);
    signal?.addEventListener('abort', onAbort, { once: true });
    const end: ClientEnd = new ClientEnd({
      classify: call.classify,
      scope,
      out: this.toServer,
      incoming: this.toClient,
      outType: method.requestType,
      inType: method.responseType,
      onReceive: (message) => this.#onReceive(message, false),
      onEnded: () => {
        deadline?.cancel();
        signal?.removeEventListener('abort', onAbort);
        this.#isClientOver = true;
        this.#finishIfBothEnded();
      },
    });
    return end;
  }

  #onReceive(message: unknown, isRequest: boolean): unknown {
    const { client, serverName, onReceive } = this.parts;
    const direction = isRequest ? { from: client.name, to: serverName() } : { from: serverName(), to: client.name };
    return onReceive({ method: this.call.method.name, ...direction, isRequest, message, call: this });
  }

  #atServer(packet: Packet, onConsumed: () => void): void {
    const target = this.parts.atServer();
    if (target === 'unreachable') return onConsumed();
    if (target === 'rejected') {
      this.reject();
      return onConsumed();
    }
    target.scope.whenRunning(() => {
      if (packet.kind === 'open') return this.#begin(target, packet.bytes, onConsumed);
      if (packet.kind === 'message' && this.#memory !== undefined && !this.#isServerOver) {
        return this.#memory.reserve(packet.bytes.length, () => {
          this.server?.arrive(packet);
          this.#memory?.releaseRequest();
          onConsumed();
        });
      }
      if (packet.kind === 'reset') this.parts.onReset('server');
      else this.server?.arrive(packet);
      onConsumed();
    });
  }

  /** A reset does not wait for flow control, so it overtakes a request that is waiting for memory. */
  #cancelWaitingRequest(): void {
    if (this.#memory?.isWaiting === true) this.server?.lost();
  }

  #chargeUnsent(): void {
    this.#serverScope?.whenRunning(() => this.#memory?.responses.setUnsent(this.toClient.bytes));
  }

  #atClient(packet: Packet, onConsumed: () => void): void {
    if (!this.parts.atClient()) return onConsumed();
    this.parts.client.scope.whenRunning(() => {
      if (packet.kind === 'reset') this.parts.onReset('client');
      else this.client.arrive(packet);
      onConsumed();
    });
  }

  #begin({ scope, routes, memory: budget }: Listener, bytes: Uint8Array | undefined, onConsumed: () => void): void {
    const { call } = this;
    const route = routes.get(call.name);
    if (route === undefined) {
      this.toClient.push({ kind: 'status', error: unimplementedMethod(call.name) });
      return onConsumed();
    }
    const { requestType, responseType } = route.method;
    const end = new ServerEnd(
      {
        classify: route.classify,
        scope,
        out: this.toClient,
        incoming: this.toServer,
        outType: responseType,
        inType: requestType,
        onReceive: (message) => this.#onReceive(message, true),
        onEnded: () => {
          this.#isServerOver = true;
          memory.close();
          this.#finishIfBothEnded();
        },
      },
      this.parts.ping,
    );
    const { accountAt, counters } = this.parts;
    const memory = new CallMemory({
      budget,
      account: accountAt(budget),
      route,
      counters,
      reject: (error) => end.end(error),
    });
    [this.server, this.#serverScope, this.#memory] = [end, scope, memory];
    const request = (): unknown => this.#onReceive(requestType.decode(bytes ?? new Uint8Array()), true);
    memory.reserve(bytes?.length ?? 0, () => {
      if (route.kind === 'unary') this.#runUnary(route, end, request);
      else {
        route.stream(end, request, this.#context(end, memory.responses));
        memory.releaseRequest();
      }
      onConsumed();
    });
  }

  #runUnary(route: Route, end: ServerEnd, request: () => unknown): void {
    end.handle({ onMessage() {}, onClose() {} });
    void route.unary(request, this.#context(end)).then(
      (response) => {
        this.#memory?.releaseRequest();
        end.write(response);
        end.end();
      },
      (error: unknown) => {
        this.#memory?.releaseRequest();
        end.end(route.classify(error));
      },
    );
  }

  #context(end: ServerEnd, memory?: StreamMemory) {
    const { call, parts } = this;
    const headers = (): ReadonlyMap<string, string> =>
      new Map(Object.entries(call.headers).map(([name, value]) => [name.toLowerCase(), value]));
    return callContext(
      { method: call.name, peer: parts.client.name, timeoutMs: call.timeoutMs, headers, memory },
      end.cancellation,
    );
  }

  #finishIfBothEnded(): void {
    if (this.#isClientOver && this.#isServerOver) this.parts.onEnded();
  }
}
