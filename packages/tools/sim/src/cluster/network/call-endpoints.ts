/**
 * The two ends of a call, as used by the components under test. Messages are encoded on write and decoded on arrival,
 * so the two sides share no objects.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { MessageType } from '@barnabas/rpc';
import {
  Cancellation,
  StreamEnd,
  abortedByServer,
  callerDisconnected,
  cancelledByCaller,
} from '@barnabas/rpc/transport';
import type { Classify } from '@barnabas/rpc/transport';
import type { Scope } from '../../kernel/scheduler.js';
import type { Pipe, Packet } from './pipe.js';

export interface EndpointOptions {
  readonly classify: Classify;
  readonly scope: Scope;
  /** The pipe that this end writes to. */
  readonly out: Pipe;
  /** The pipe that this end reads from. */
  readonly incoming: Pipe;
  readonly outType: MessageType<unknown>;
  readonly inType: MessageType<unknown>;
  /** Lets an injected bug alter an arriving message. */
  readonly onReceive: (message: unknown) => unknown;
  readonly onEnded: () => void;
}

const unreachablePeer = (): BarnabasError => new BarnabasError('NETWORK_EXCEPTION', 'the simulated connection broke');

abstract class SimulatedEnd extends StreamEnd<unknown, unknown> {
  #hasEnded = false;

  protected constructor(protected readonly parts: EndpointOptions) {
    super(parts.classify);
  }

  get bufferedBytes(): number {
    return this.parts.out.bytes;
  }

  /** Whether this end sends nothing more. */
  get isClosed(): boolean {
    return this.over || this.#hasEnded || this.parts.scope.isOver;
  }

  write(message: unknown): boolean {
    const { out, outType } = this.parts;
    if (this.isClosed) return true;
    return out.push({ kind: 'message', bytes: outType.encode(message).finish() });
  }

  pause(): void {
    this.parts.incoming.pause();
  }

  resume(): void {
    this.parts.incoming.resume();
  }

  /** Called when this end detects that the connection is dead. */
  lost(error = unreachablePeer()): void {
    this.parts.scope.whenRunning(() => this.conclude(error));
  }

  drained(): void {
    this.parts.scope.after(0, () => this.receiveDrain(), 'drain');
  }

  abstract arrive(packet: Packet): void;

  protected begin(): void {}

  protected markEnded(): boolean {
    const isFirst = !this.#hasEnded;
    this.#hasEnded = true;
    return isFirst && !this.over && !this.parts.scope.isOver;
  }

  protected takeMessage(bytes: Uint8Array): void {
    const { inType, onReceive } = this.parts;
    this.receive(onReceive(inType.decode(bytes)));
  }

  /** Stops reading. The listener is notified asynchronously. */
  protected leave(error: BarnabasError | undefined): void {
    this.suppressEvents();
    this.parts.incoming.close();
    queueMicrotask(() => this.conclude(error));
  }

  protected conclude(error: BarnabasError | undefined): void {
    if (this.over) return;
    this.parts.incoming.close();
    this.finish(error);
    this.parts.onEnded();
  }
}

export class ClientEnd extends SimulatedEnd {
  constructor(parts: EndpointOptions) {
    super(parts);
  }

  end(error?: BarnabasError): void {
    if (!this.markEnded()) return;
    if (error !== undefined) this.abortStream(error);
    else this.parts.out.push({ kind: 'half' });
  }

  cancel(): void {
    this.abortStream(cancelledByCaller());
  }

  abortStream(error: BarnabasError): void {
    if (this.over || this.eventsSuppressed) return;
    this.parts.out.abort('gone');
    this.leave(error);
  }

  arrive(packet: Packet): void {
    if (packet.kind === 'message') this.takeMessage(packet.bytes);
    else if (packet.kind === 'gone') this.conclude(unreachablePeer());
    else if (packet.kind === 'status') {
      if (packet.error === undefined) this.receiveEnd();
      this.conclude(packet.error);
    }
  }
}

export class ServerEnd extends SimulatedEnd {
  readonly cancellation = new Cancellation();
  readonly ping?: () => Promise<void>;

  constructor(parts: EndpointOptions, ping: ((scope: Scope) => Promise<void>) | undefined) {
    super(parts);
    if (ping !== undefined) this.ping = () => ping(parts.scope);
  }

  end(error?: BarnabasError): void {
    if (!this.markEnded()) return;
    this.parts.out.push({ kind: 'status', error });
    this.leave(error);
  }

  cancel(): void {
    if (this.over || this.eventsSuppressed) return;
    this.markEnded();
    this.parts.out.abort('gone');
    this.leave(abortedByServer());
  }

  abortStream(error: BarnabasError): void {
    this.end(error);
  }

  arrive(packet: Packet): void {
    if (packet.kind === 'message') this.takeMessage(packet.bytes);
    else if (packet.kind === 'half') this.receiveEnd();
    else if (packet.kind === 'gone') this.conclude(callerDisconnected());
  }

  protected override conclude(error: BarnabasError | undefined): void {
    if (error !== undefined) this.cancellation.abort(error);
    super.conclude(error);
  }
}
