/**
 * The context of a call. Headers and signal are created lazily: most handlers never use them, and an AbortController
 * costs more than the rest of a small call's bookkeeping.
 */
import type { BarnabasError } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL, CLIENT_ID_HEADER, ConnectionCallers } from './caller.js';
import type { Caller } from './caller.js';
import { peerHost } from './types.js';
import type { CallContext } from './types.js';

/** Notifies a handler, at most once, that its caller is gone. */
export class Cancellation {
  #controller: AbortController | undefined;
  #reason: BarnabasError | undefined;

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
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
  /** The callers of the call's connection. Defaults to an anonymous connection on an unnamed listener. */
  callers?(): ConnectionCallers;
  /** Called at most once. */
  headers(): ReadonlyMap<string, string>;
}

/** The context has only own, enumerable properties, so an interceptor may copy it with `{...context}`. */
export function callContext(facts: CallFacts, cancellation: Cancellation): CallContext {
  let headers: ReadonlyMap<string, string> | undefined;
  let caller: Caller | undefined;
  const read = () => (headers ??= facts.headers());
  return {
    method: facts.method,
    peer: facts.peer,
    timeoutMs: facts.timeoutMs,
    givesMessages: facts.givesMessages === true,
    get caller() {
      return (caller ??= callersOf(facts).of(read()));
    },
    get clientId() {
      return read().get(CLIENT_ID_HEADER) ?? '';
    },
    get headers() {
      return read();
    },
    get signal() {
      return cancellation.signal;
    },
  };
}

function callersOf({ callers, peer }: CallFacts): ConnectionCallers {
  return callers?.() ?? new ConnectionCallers(ANONYMOUS_PRINCIPAL, '', peerHost(peer));
}
