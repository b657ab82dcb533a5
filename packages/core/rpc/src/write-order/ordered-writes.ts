/**
 * Rejects a forwarded write that a newer write to the same target has overtaken. Otherwise:
 *   1. Gateway A receives a commit of offset 5, and cannot reach the coordinator.
 *   2. The client gives up, and commits 9 through gateway B.
 *   3. The network heals, and A's attempt moves the group back to 5.
 * Writes are ordered by the time at which they entered the cluster (forward-write.ts). No wall clock is used: the
 * quickest recent call from a node relates its monotonic clock to ours. The state is held in memory.
 * Protocol: docs/protocols/wire.md, section 10.
 */
import type { Clock } from '@barnabas/common';
import type { CallContext, Handlers, ServiceDefinition } from '../types.js';
import type { ServiceRegistration } from '../role.js';
import { COORDINATOR_HEADER, lateWriteError, RECEIVED_HEADER } from './forward-write.js';

export interface WriteTarget {
  /** For example, a group. */
  readonly resource: string;
  /** For example, its partitions. If absent, the write concerns the whole resource. */
  readonly parts?: readonly string[];
}

/** The targets of each unary method that writes. */
export type WriteTargets<S extends ServiceDefinition> = {
  readonly [M in keyof Handlers<S>]?: Handlers<S>[M] extends (request: infer Request, context: never) => unknown
    ? (request: Request) => readonly WriteTarget[]
    : never;
};

/** Writes with a shorter delay are concurrent with those that overtake them: no client gives up that soon. */
const MIN_DELAY_MS = 250;
/** Far longer than a node retries, or keeps a silent connection. */
const KEEP_MS = 150_000;
const MAX_ENTRIES = 100_000;

export function orderWrites<S extends ServiceDefinition>(
  registration: ServiceRegistration,
  { clock, nodeId }: { readonly clock: Clock; readonly nodeId: number },
  targets: WriteTargets<S>,
): ServiceRegistration {
  const order = new WriteOrder();
  const handlers = { ...registration.handlers };
  const methods = targets as Readonly<Record<string, (request: unknown) => readonly WriteTarget[]>>;
  for (const [method, targetsOf] of Object.entries(methods)) {
    const handle = handlers[method] as (request: unknown, context: CallContext) => Promise<unknown>;
    handlers[method] = (request: unknown, context: CallContext): Promise<unknown> => {
      const addressed = context.headers.get(COORDINATOR_HEADER);
      if (addressed !== undefined && addressed !== `${nodeId}`) {
        const message = `Broker ${addressed} is not the coordinator. Find the coordinator again and retry.`;
        return Promise.reject(lateWriteError('NOT_COORDINATOR', message));
      }
      if (order.admit(targetsOf(request), context.headers.get(RECEIVED_HEADER), clock.monotonic())) {
        return handle(request, context);
      }
      const message = 'The request was delayed, and a newer change has overtaken it. Retry if it still applies.';
      return Promise.reject(lateWriteError('REQUEST_TIMED_OUT', message));
    };
  }
  return { ...registration, handlers };
}

interface Arrival {
  /** When the write entered the cluster at the latest, on our clock. */
  readonly enteredAtMs: number;
  /** The forwarding node, if any, and the exact time on its clock. */
  readonly node?: number;
  readonly receivedAtMs: number;
}

/** The estimate of a node's clock improves between attempts, so a write would otherwise overtake its own retry. */
const isAfter = (one: Arrival, other: Arrival): boolean =>
  one.node === other.node ? one.receivedAtMs > other.receivedAtMs : one.enteredAtMs > other.enteredAtMs;

class WriteOrder {
  /** The newest write to each target. */
  readonly #written = new RecentMaximums<Arrival>(isAfter);
  /** A lower bound of how far each forwarding node's clock is ahead of ours. */
  readonly #ahead = new RecentMaximums<number>((one, other) => one > other);

  admit(targets: readonly WriteTarget[], header: string | undefined, nowMs: number): boolean {
    this.#written.expire(nowMs);
    const arrival = this.#arrivalOf(header ?? '', nowMs);
    const keys = targets.map(keysOf);
    const isNewer = (key: number): boolean => this.#written.get(key).some((other) => isAfter(other, arrival));
    const isDelayed = nowMs - arrival.enteredAtMs > MIN_DELAY_MS;
    if (isDelayed && keys.some(({ conflicts }) => conflicts.some(isNewer))) return false;
    for (const { written } of keys) for (const key of written) this.#written.raise(key, arrival);
    return true;
  }

  #arrivalOf(header: string, nowMs: number): Arrival {
    const [id = '', ...times] = header.split(' ');
    const [receivedAtMs = NaN, sentAtMs = NaN] = times.map(Number);
    if (!Number.isFinite(receivedAtMs + sentAtMs)) return { enteredAtMs: nowMs, receivedAtMs: nowMs };
    const node = hash(id);
    this.#ahead.expire(nowMs);
    this.#ahead.raise(node, sentAtMs - nowMs);
    return { node, receivedAtMs, enteredAtMs: Math.min(nowMs, receivedAtMs - Math.max(...this.#ahead.get(node))) };
  }
}

function keysOf({ resource, parts }: WriteTarget): { conflicts: number[]; written: number[] } {
  const base = hash(resource);
  const [whole, anyPart] = [hash('\0whole', base), hash('\0any', base)];
  if (parts === undefined) return { conflicts: [anyPart], written: [whole, anyPart] };
  const own = parts.map((part) => hash(part, anyPart));
  return { conflicts: [whole, ...own], written: [anyPart, ...own] };
}

/** FNV-1a, so that long names take no memory. A collision only makes a client retry a delayed write. */
function hash(text: string, seed = 0x811c9dc5): number {
  let value = seed;
  for (let index = 0; index < text.length; index++) value = Math.imul(value ^ text.charCodeAt(index), 0x01000193);
  return value;
}

/** The highest value of each key in the current and the previous period. */
class RecentMaximums<T> {
  #current = new Map<number, T>();
  #previous = new Map<number, T>();
  #sinceMs = -Infinity;

  constructor(private readonly isHigher: (one: T, other: T) => boolean) {}

  get(key: number): T[] {
    return [this.#current.get(key), this.#previous.get(key)].filter((value) => value !== undefined);
  }

  raise(key: number, value: T): void {
    const known = this.#current.get(key);
    if (known === undefined || this.isHigher(value, known)) this.#current.set(key, value);
  }

  expire(nowMs: number): void {
    const ageMs = nowMs - this.#sinceMs;
    if (ageMs < KEEP_MS && this.#current.size < MAX_ENTRIES) return;
    this.#previous = ageMs < 2 * KEEP_MS ? this.#current : new Map<number, T>();
    this.#current = new Map();
    this.#sinceMs = nowMs;
  }
}
