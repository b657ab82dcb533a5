/** One call over a connection, from its first packet until both ends have finished. */
import { callContext, deadlineExceeded, cancelledByCaller, unimplementedMethod } from '@barnabas/rpc/transport';
import type { OutgoingCall, Route } from '@barnabas/rpc/transport';
import type { Scope } from '../../kernel/scheduler.js';
import { ClientEnd, ServerEnd } from './call-endpoints.js';
import { Pipe } from './pipe.js';
import type { PipeOptions, Packet } from './pipe.js';

/** A process that accepts calls. */
export interface Listener {
  readonly scope: Scope;
  readonly routes: ReadonlyMap<string, Route>;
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
  readonly serverName: string;
  readonly pipe: Omit<PipeOptions, 'from' | 'to' | 'what' | 'deliver' | 'onDrained'>;
  readonly onReceive: (envelope: Envelope) => unknown;
  /** Called when a packet reaches the server's machine. Returns the connection's process if it is still listening. */
  readonly atServer: () => Listener | 'rejected' | 'unreachable';
  readonly atClient: () => boolean;
  /** Called when this side learns that the connection is dead. */
  readonly onReset: (side: 'client' | 'server') => void;
  readonly onEnded: () => void;
}

export class Call {
  readonly client: ClientEnd;
  server: ServerEnd | undefined;
  readonly toServer: Pipe;
  readonly toClient: Pipe;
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
      to: serverName,
      deliver: (packet, onConsumed) => this.#atServer(packet, onConsumed),
      onDrained: () => this.client.drained(),
    });
    this.toClient = new Pipe({
      ...pipe,
      what: `${what} response`,
      from: serverName,
      to: client.name,
      deliver: (packet, onConsumed) => this.#atClient(packet, onConsumed),
      onDrained: () => this.server?.drained(),
    });
    this.client = this.#makeClient();
    const { requestType, requestStream } = call.method;
    this.toServer.push({ kind: 'open', bytes: requestStream ? undefined : requestType.encode(request).finish() });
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
    const direction = isRequest ? { from: client.name, to: serverName } : { from: serverName, to: client.name };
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
      if (packet.kind === 'open') this.#begin(target, packet.bytes);
      else if (packet.kind === 'reset') this.parts.onReset('server');
      else this.server?.arrive(packet);
      onConsumed();
    });
  }

  #atClient(packet: Packet, onConsumed: () => void): void {
    if (!this.parts.atClient()) return onConsumed();
    this.parts.client.scope.whenRunning(() => {
      if (packet.kind === 'reset') this.parts.onReset('client');
      else this.client.arrive(packet);
      onConsumed();
    });
  }

  #begin({ scope, routes }: Listener, bytes: Uint8Array | undefined): void {
    const { call } = this;
    const route = routes.get(call.name);
    if (route === undefined) {
      this.toClient.push({ kind: 'status', error: unimplementedMethod(call.name) });
      return;
    }
    const { requestType, responseType } = route.method;
    const end = new ServerEnd({
      classify: route.classify,
      scope,
      out: this.toClient,
      incoming: this.toServer,
      outType: responseType,
      inType: requestType,
      onReceive: (message) => this.#onReceive(message, true),
      onEnded: () => {
        this.#isServerOver = true;
        this.#finishIfBothEnded();
      },
    });
    this.server = end;
    const request = (): unknown => this.#onReceive(requestType.decode(bytes ?? new Uint8Array()), true);
    if (route.kind === 'unary') this.#runUnary(route, end, request);
    else route.stream(end, request, this.#context(end));
  }

  #runUnary(route: Route, end: ServerEnd, request: () => unknown): void {
    end.handle({ onMessage() {}, onClose() {} });
    void route.unary(request, this.#context(end)).then(
      (response) => {
        end.write(response);
        end.end();
      },
      (error: unknown) => end.end(route.classify(error)),
    );
  }

  #context(end: ServerEnd) {
    const { call, parts } = this;
    const headers = (): ReadonlyMap<string, string> =>
      new Map(Object.entries(call.headers).map(([name, value]) => [name.toLowerCase(), value]));
    return callContext(
      { method: call.name, peer: parts.client.name, timeoutMs: call.timeoutMs, headers },
      end.cancellation,
    );
  }

  #finishIfBothEnded(): void {
    if (this.#isClientOver && this.#isServerOver) this.parts.onEnded();
  }
}
