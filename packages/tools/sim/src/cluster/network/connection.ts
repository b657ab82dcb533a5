/**
 * A simulated TCP connection between two processes. All calls from a process to one address share a connection and fail
 * with it. Each side detects the loss of its peer independently, after its own delay. Messages in flight may still
 * arrive in the meantime.
 */
import type { MemoryAccount, MemoryBudget } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { OutgoingCall } from '@barnabas/rpc/transport';
import type { Scope } from '../../kernel/scheduler.js';
import { Call } from './call.js';
import type { CallOptions, Listener } from './call.js';
import type { Host } from './host.js';

/** How a process ends, as its peers see it. */
export type ExitKind =
  /** The machine keeps running, and its operating system notifies the peers. */
  | 'kill'
  /** The machine loses power, and the peers are not notified. */
  | 'power';

export type Side = 'client' | 'server';

export class Connection {
  readonly #calls = new Set<Call>();
  readonly #broken = new Set<Side>();
  /** Set when the first packet arrives. */
  #server: Listener | undefined;
  #account: MemoryAccount | undefined;
  /** The server's address, or undefined during the handshake. */
  #address: number | undefined;

  constructor(
    readonly client: { readonly host: Host; readonly scope: Scope },
    /** Behind a name that balances connections, the handshake replaces it. */
    public serverHost: Host,
    private readonly parts: Pick<CallOptions, 'pipe' | 'onReceive' | 'counters' | 'ping'>,
    /** Called when data is sent to a machine without power, so that the connection will never get a response. */
    private readonly onLost: () => void,
  ) {}

  /** Whether the client waits for a call. */
  get hasCalls(): boolean {
    return [...this.#calls].some(({ isClientOver }) => !isClientOver);
  }

  /** Whether the machine to which the connection was made has no power, or has been replaced. */
  get isServerGone(): boolean {
    return this.serverHost.isOff || this.#address !== this.serverHost.address;
  }

  /** Completes the handshake. Calls wait until then. */
  establish(serverHost: Host): void {
    [this.serverHost, this.#address] = [serverHost, serverHost.address];
    for (const call of this.#calls) call.toServer.resume();
  }

  /** Whether new calls may use the connection. */
  get isUsable(): boolean {
    return !this.#broken.has('client') && !this.client.scope.isOver;
  }

  get isOver(): boolean {
    return this.#broken.size === 2 || (this.#calls.size === 0 && !this.isUsable);
  }

  get serverScope(): Scope | undefined {
    return this.#server?.scope;
  }

  isBroken(side: Side): boolean {
    return this.#broken.has(side);
  }

  open(outgoing: OutgoingCall, request: unknown): Call {
    const { host, scope } = this.client;
    const parts: CallOptions = {
      ...this.parts,
      client: { name: host.name, scope },
      serverName: () => this.serverHost.name,
      atServer: () => this.#atServer(),
      atClient: () => !this.#broken.has('client') && !scope.isOver,
      accountAt: (budget) => this.#accountAt(budget),
      onReset: (side) => this.breakSide(side),
      onEnded: () => this.#calls.delete(call),
    };
    const call: Call = new Call(outgoing, parts, request);
    this.#calls.add(call);
    if (this.#address === undefined) call.toServer.pause();
    return call;
  }

  /** Makes this side consider the connection dead. The client's calls fail with `error`, if it is given. */
  breakSide(side: Side, error?: BarnabasError): void {
    if (this.#broken.has(side)) return;
    this.#broken.add(side);
    if (side === 'server') this.#account?.close();
    for (const call of this.#calls) {
      if (side === 'client') {
        call.client.lost(error);
        call.toServer.abort('reset');
      } else {
        call.server?.lost();
        call.toClient.abort('reset');
      }
    }
  }

  /** The process at this side has ended. */
  died(side: Side, death: ExitKind): void {
    if (this.#broken.has(side)) return;
    this.#broken.add(side);
    for (const call of this.#calls) {
      const out = side === 'client' ? call.toServer : call.toClient;
      if (death === 'kill') out.abort('reset');
      else out.lose();
    }
  }

  #accountAt(budget: MemoryBudget): MemoryAccount {
    const { name } = this.client.host;
    return (this.#account ??= budget.account({ protocol: 'grpc', address: name, principal: '', clientId: name }));
  }

  #atServer(): Listener | 'rejected' | 'unreachable' {
    const { listener } = this.serverHost;
    if (this.#address === undefined) return 'unreachable';
    if (this.isServerGone) {
      this.#broken.add('server');
      if (!this.#broken.has('client')) this.onLost();
      return 'unreachable';
    }
    this.#server ??= this.#broken.has('server') ? undefined : listener;
    if (listener === undefined || this.#server !== listener || this.#broken.has('server')) return 'rejected';
    return listener;
  }
}
