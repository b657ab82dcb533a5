/** Elects one active operator per cluster through a Lease, with the same timings as client-go's leader election. */
import { setMaxListeners } from 'node:events';
import type { Clock, Logger } from '@barnabas/common';
import { sleepUnlessAborted } from '@barnabas/common/system';
import { canAcquire, observeLease, acquiredLease } from './core/index.js';
import type { LeaseSpec, ObservedLease } from './core/index.js';
import { isStatus } from './kubernetes-api.js';
import type { KubernetesApi } from './kubernetes-api.js';

export interface LeadershipOptions {
  readonly api: KubernetesApi;
  readonly namespace: string;
  readonly name: string;
  /** The identity of this process. */
  readonly identity: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Lease {
  readonly metadata: { readonly name: string; readonly resourceVersion?: string };
  readonly spec?: LeaseSpec;
}

const LEASE_SECONDS = 15;
const RENEW_MS = 2_000;
/** Candidates wait up to this many times RENEW_MS longer, so that they do not poll in step. */
const JITTER = 1.2;
/** The holder stops working this long after it began its last successful renewal, well before the lease expires. */
const RENEW_DEADLINE_MS = 10_000;
/** Leaves time for a second attempt before the deadline. */
const ATTEMPT_MS = RENEW_DEADLINE_MS / 2;

/**
 * Until `signal` is aborted, runs `work` whenever this process holds the lease, and aborts it when the lease is lost.
 */
export async function whileLeading(
  options: LeadershipOptions,
  work: (signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { identity, logger, clock } = options;
  const holder = new LeaseHolder(options);
  while (!signal.aborted) {
    const acquiredAt = clock.monotonic();
    if (!(await holder.take(signal))) {
      await sleepUnlessAborted(RENEW_MS * (1 + JITTER * Math.random()), signal);
      continue;
    }
    logger.info('Acquired the lease. This operator works as the leader.', { identity });
    const lost = new AbortController();
    const session = AbortSignal.any([signal, lost.signal]);
    // Every running task listens to this signal.
    setMaxListeners(0, session);
    const working = work(session).finally(() => lost.abort());
    // Its failure is thrown below.
    working.catch(() => undefined);
    // A timer, because the deadline must also pass while a request hangs.
    const deadlineFrom = (startMs: number) =>
      setTimeout(() => lost.abort(), Math.max(0, startMs + RENEW_DEADLINE_MS - clock.monotonic()));
    let deadline = deadlineFrom(acquiredAt);
    while (!session.aborted) {
      await sleepUnlessAborted(RENEW_MS, session);
      const startMs = clock.monotonic();
      if (!session.aborted && (await holder.take(session))) {
        clearTimeout(deadline);
        deadline = deadlineFrom(startMs);
      } else if (holder.isHeldByAnother()) break;
    }
    clearTimeout(deadline);
    lost.abort();
    await working;
    if (signal.aborted) await holder.release();
    else logger.info('Lost the lease', { identity });
  }
}

/** Runs `work` with a signal that is aborted after ATTEMPT_MS, or with `outer`. */
async function withinAttempt<T>(outer: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const attempt = new AbortController();
  const abort = (): void => attempt.abort(new Error(`no response within ${ATTEMPT_MS} ms`));
  const timer = setTimeout(abort, ATTEMPT_MS);
  outer?.addEventListener('abort', abort);
  try {
    return await work(attempt.signal);
  } finally {
    clearTimeout(timer);
    outer?.removeEventListener('abort', abort);
  }
}

class LeaseHolder {
  #seen: ObservedLease | undefined;
  readonly #path: string;

  constructor(private readonly options: LeadershipOptions) {
    this.#path = `/apis/coordination.k8s.io/v1/namespaces/${options.namespace}/leases`;
  }

  isHeldByAnother(): boolean {
    const { holderIdentity = '' } = this.#seen?.spec ?? {};
    return holderIdentity !== '' && holderIdentity !== this.options.identity;
  }

  /** Acquires or renews the lease. Returns false if another process holds it or the server does not respond. */
  async take(signal: AbortSignal): Promise<boolean> {
    const { identity, clock, logger } = this.options;
    try {
      return await withinAttempt(signal, async (attempt) => {
        const lease = await this.#read(attempt);
        const spec = lease?.spec ?? {};
        this.#seen = observeLease(this.#seen, spec, clock.monotonic());
        if (lease !== undefined && !canAcquire(this.#seen, identity, clock.monotonic())) return false;
        const time = new Date(clock.now()).toISOString().replace('Z', '000Z');
        await this.#write(lease, acquiredLease(spec, { identity, seconds: LEASE_SECONDS, time }), attempt);
        return true;
      });
    } catch (error) {
      // A conflict means that another candidate updated the lease first.
      if (!isStatus(error, 409) && !signal.aborted) {
        const action = 'check the API server and the permissions of the service account';
        logger.warn('Failed to acquire the lease', { action, error: String(error) });
      }
      return false;
    }
  }

  /** Releases the lease, so that other candidates need not wait for it to expire. */
  async release(): Promise<void> {
    try {
      await withinAttempt(undefined, async (attempt) => {
        const lease = await this.#read(attempt);
        if (lease?.spec?.holderIdentity !== this.options.identity) return;
        await this.#write(lease, { ...lease.spec, holderIdentity: '' }, attempt);
      });
    } catch (error) {
      this.options.logger.info('Failed to release the lease, which will expire', { error: String(error) });
    }
  }

  async #read(signal: AbortSignal): Promise<Lease | undefined> {
    try {
      return await this.options.api.send<Lease>('GET', `${this.#path}/${this.options.name}`, { signal });
    } catch (error) {
      if (isStatus(error, 404)) return undefined;
      throw error;
    }
  }

  /** Writes with the resource version that was read, so that a concurrent change is not overwritten. */
  async #write(lease: Lease | undefined, spec: LeaseSpec, signal: AbortSignal): Promise<void> {
    const { api, name } = this.options;
    const body = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata: lease?.metadata ?? { name }, spec };
    const written =
      lease === undefined
        ? await api.send<Lease>('POST', this.#path, { body, signal })
        : await api.send<Lease>('PUT', `${this.#path}/${name}`, { body, signal });
    this.#seen = { spec: written.spec ?? spec, since: this.options.clock.monotonic() };
  }
}
