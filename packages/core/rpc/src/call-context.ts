/**
 * The context of a call. Headers and signal are created lazily: most handlers never use them, and an AbortController
 * costs more than the rest of a small call's bookkeeping.
 */
import { setMaxListeners } from 'node:events';
import type { BarnabasError } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL, CLIENT_ID_HEADER, ConnectionCallers } from './caller.js';
import type { Caller } from './caller.js';
import { peerHost, UNMETERED } from './types.js';
import type { CallContext, StreamMemory } from './types.js';

/** Notifies a handler, at most once, that its caller is gone. */
export class Cancellation {
  #controller: AbortController | undefined;
  #reason: BarnabasError | undefined;

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      // A handler may forward one call for each item of its request, and each of them listens.
      setMaxListeners(0, this.#controller.signal);
      if (this.#reason !== undefined) this.#controller.abort(this.#reason);
    }
    return this.#controller.signal;
  }

  abort(reason: BarnabasError): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#controller?.abort(reason);
  }
}

export interface CallFacts {
  /** `barnabas.v1.LogService/Produce`. */
  readonly method: string;
  readonly peer: string;
  readonly timeoutMs: number | undefined;
  readonly givesMessages?: boolean;
  readonly memory?: StreamMemory | undefined;
  /** The callers of the call's connection. Defaults to an anonymous connection on an unnamed listener. */
  callers?(): ConnectionCallers;
  /** Called at most once. */
  headers(): ReadonlyMap<string, string>;
}

/** Some properties of the context are getters on its prototype, so copy it with `copyContext`, not `{...context}`. */
export function callContext(facts: CallFacts, cancellation: Cancellation): CallContext {
  return new LazyContext(facts, cancellation);
}

/** Returns a copy of the context with some properties replaced. */
export function copyContext(context: CallContext, changes: Partial<CallContext>): CallContext {
  const { method, peer, timeoutMs, givesMessages = false, caller, clientId, headers, signal, memory } = context;
  return { method, peer, timeoutMs, givesMessages, caller, clientId, headers, signal, memory, ...changes };
}

/** A class, because an object literal with getters takes several microseconds to create. */
class LazyContext implements CallContext {
  readonly method: string;
  readonly peer: string;
  readonly timeoutMs: number | undefined;
  readonly givesMessages: boolean;
  readonly #facts: CallFacts;
  readonly #cancellation: Cancellation;
  #headers: ReadonlyMap<string, string> | undefined;
  #caller: Caller | undefined;

  constructor(facts: CallFacts, cancellation: Cancellation) {
    this.method = facts.method;
    this.peer = facts.peer;
    this.timeoutMs = facts.timeoutMs;
    this.givesMessages = facts.givesMessages === true;
    this.#facts = facts;
    this.#cancellation = cancellation;
  }

  get memory(): StreamMemory {
    return this.#facts.memory ?? UNMETERED;
  }

  get caller(): Caller {
    return (this.#caller ??= callersOf(this.#facts).of(this.headers));
  }

  get clientId(): string {
    return this.headers.get(CLIENT_ID_HEADER) ?? '';
  }

  get headers(): ReadonlyMap<string, string> {
    return (this.#headers ??= this.#facts.headers());
  }

  get signal(): AbortSignal {
    return this.#cancellation.signal;
  }
}

function callersOf({ callers, peer }: CallFacts): ConnectionCallers {
  return callers?.() ?? new ConnectionCallers(ANONYMOUS_PRINCIPAL, '', peerHost(peer));
}
