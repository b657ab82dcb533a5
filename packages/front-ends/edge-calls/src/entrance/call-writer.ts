/**
 * Writes calls with their callers' rights and quotas. The calls that one caller makes in a turn of the event loop share
 * a Produce request, in their order.
 */
import { atEndOfTurn, deferred, present } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { errorFromProto, v1 } from '@barnabas/protocol';
import type { Caller } from '@barnabas/rpc';
import type { CallParts } from '../definitions/call-parts.js';

export interface CallWrite {
  readonly caller: Caller;
  readonly topic: string;
  readonly record: v1.Record;
  readonly timeoutMs: number;
}

interface Pending extends CallWrite {
  readonly written: Deferred<void>;
}

/** The records of an entry share one error, so a call that may be too large for its topic gets its own. */
const MAX_SHARING_BYTES = 8 * 1024;
const MAX_REQUEST_CALLS = 100;
/** Time for the response, which names the cause of a timeout. */
const RESPONSE_MS = 1_000;

export class CallWriter {
  #pending = new Map<Caller, Pending[][]>();

  constructor(private readonly parts: Pick<CallParts, 'environment' | 'localServer'>) {}

  /** Resolves when the call is durable. With `requestId`, a repeated write stores nothing. */
  write({ caller, topic, record, timeoutMs }: CallWrite, requestId?: string): Promise<void> {
    const call = { caller, topic, record, timeoutMs, written: deferred<void>() };
    if (this.#pending.size === 0) atEndOfTurn(this.parts.environment.timers, () => this.#flush());
    const requests = this.#pending.get(caller) ?? [];
    this.#pending.set(caller, requests);
    const last = requests.at(-1);
    if (requestId !== undefined) void this.#produce([call], requestId);
    else if (last !== undefined && last.length < MAX_REQUEST_CALLS && mayShare(last[0] as Pending, call))
      last.push(call);
    else requests.push([call]);
    return call.written.promise;
  }

  #flush(): void {
    const requests = [...this.#pending.values()].flat();
    // After clear(), the map's old table would keep the calls alive until a full garbage collection.
    this.#pending = new Map();
    for (const calls of requests) void this.#produce(calls, undefined);
  }

  async #produce(calls: readonly Pending[], requestId: string | undefined): Promise<void> {
    const { caller, topic } = calls[0] as Pending;
    const timeoutMs = Math.ceil(Math.max(1, ...calls.map((call) => call.timeoutMs)));
    const payload = { $case: 'records' as const, records: { records: calls.map(({ record }) => record) } };
    const request = { acks: v1.Acks.ALL, timeoutMs, requestId, entries: [{ topic, payload }] };
    const { channel, connector } = present(this.parts.localServer(), 'the local server').open({
      ...caller,
      identity: undefined,
    });
    try {
      const log = channel.client(v1.LogServiceDefinition);
      // A quota may delay the request for its timeout before it starts.
      const { results } = await log.produce(request, { timeoutMs: 2 * timeoutMs + RESPONSE_MS });
      for (const { error, recordIndexes } of results) {
        for (const index of recordIndexes.length > 0 ? recordIndexes : calls.keys()) {
          if (error === undefined) calls[index]?.written.resolve();
          else calls[index]?.written.reject(errorFromProto(error));
        }
      }
    } catch (error) {
      for (const { written } of calls) written.reject(error as Error);
    } finally {
      connector.close();
    }
  }
}

const mayShare = (one: Pending, other: Pending): boolean =>
  one.topic === other.topic &&
  Math.max(one.record.value?.length ?? 0, other.record.value?.length ?? 0) <= MAX_SHARING_BYTES;
