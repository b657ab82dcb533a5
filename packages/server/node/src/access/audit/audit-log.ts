/**
 * A node's audit log: decides which events get a record, and passes the records to the node's log and to the queue for
 * the audit topic. docs/audit.md describes the result.
 *
 * Invariants:
 *   AUD1  a change is recorded by the node that the client called, and by no node that the call is forwarded to
 *   AUD2  no call waits for the audit log, or fails because of it
 *   AUD3  `guard` is inside the ACL guard, so a denied change is recorded as a denial only
 */
import { createHash, randomUUID } from 'node:crypto';
import type { Clock, Logger, Metrics, Timer, Timers } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { REQUEST_ID_HEADER } from '@barnabas/rpc';
import type { CallContext, Caller, MessageStream, ServiceRegistration } from '@barnabas/rpc';
import type { Denial } from '../access-control.js';
import { GuardedStream } from '../guarded-stream.js';
import { AuditQueue } from './audit-queue.js';
import type { AuditSink } from './audit-queue.js';
import { formatRecord, shortened } from './audit-record.js';
import type { AuditEvent } from './audit-record.js';
import { AUTO_CREATING, CHANGES, connectChange } from './changes.js';
import type { Change } from './changes.js';
import { EventLimits, WINDOW_MS } from './event-limits.js';
import { resultOfError, resultOfResponse } from './outcomes.js';
import type { Result } from './outcomes.js';

export interface AuditLogOptions {
  readonly isEnabled: boolean;
  /** The node's name in records. */
  readonly node: string;
  readonly sink: AuditSink;
  readonly image: () => MetadataImage | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

type Handler = (message: unknown, context: CallContext) => unknown;
type Describe = (request: unknown, response?: unknown) => Change | undefined;

/** Consumers without a group membership commit with the same call as an offset reset. Per group and window. */
const MAX_COMMITS = 20;
const MAX_REMEMBERED = 10_000;

export class AuditLog {
  readonly #queue: AuditQueue;
  readonly #lines: Logger;
  /** By the action of their summaries. */
  readonly #limits = {
    Authorize: new EventLimits(),
    Authenticate: new EventLimits(),
    CommitOffsets: new EventLimits(),
  };
  /** The latest caller to name each missing topic. */
  readonly #wanted = new Map<string, Caller>();
  /** Digests of the recent successful requests that had an id, oldest first. */
  readonly #recorded = new Set<string>();
  #window: Timer | undefined;
  #isClosed = false;

  constructor(private readonly options: AuditLogOptions) {
    const { sink, timers, logger, metrics, node, clock } = options;
    this.#lines = logger.child({ log: 'audit-record' });
    this.#queue = new AuditQueue({
      sink,
      timers,
      logger,
      newId: randomUUID,
      dropped: metrics.counter({
        name: 'barnabas_audit_dropped_records_total',
        help: 'Audit records that are only in the node’s log, because the audit topic was unavailable for too long.',
      }),
      gapRecord: (count) =>
        formatRecord({ action: 'DropAuditRecords', outcome: 'omitted', details: { count } }, node, clock.now()),
    });
    metrics.sampled(
      {
        name: 'barnabas_audit_queued_records',
        help: 'Audit records that are waiting to be written to the audit topic.',
      },
      () => this.#queue.size,
    );
  }

  /** Wraps a service so that its changes are recorded. */
  guard(registration: ServiceRegistration): ServiceRegistration {
    const { definition, handlers } = registration;
    if (!this.options.isEnabled || !definition.fullName.startsWith('barnabas.v1.')) return registration;
    const guarded = Object.entries(definition.methods).map(([key, { name, requestStream }]) => {
      const handler = handlers[key] as Handler;
      if (name in CHANGES) return [key, this.#withRecording(name, handler)];
      return [key, name in AUTO_CREATING ? this.#withAutoCreationAudit(name, requestStream, handler) : handler];
    });
    return { ...registration, handlers: Object.fromEntries(guarded) as ServiceRegistration['handlers'] };
  }

  /** Records a change that is not a call of the public API, such as an SQL definition. */
  changed(caller: Caller | undefined, change: Change & { readonly action: string }, error?: unknown): void {
    const result: Result = error === undefined ? { outcome: 'success' } : resultOfError(error);
    this.#record({ ...change, ...result, ...(caller && originOf(caller, change)) });
  }

  /** Records that a topic was created automatically, for the caller that last asked for it. */
  readonly autoCreated = (topic: string): void => {
    const change = { action: 'AutoCreateTopics', resourceType: 'TOPIC', resources: [topic] };
    this.changed(this.#wanted.get(topic), change);
    this.#wanted.delete(topic);
  };

  readonly denied = ({ caller, access, method, message, isEnforced }: Denial): void => {
    if (!this.options.isEnabled || (caller.gateway !== undefined && !isEnforced)) return;
    const { operation, resourceType, resourceName } = access;
    const event: AuditEvent = {
      action: method,
      outcome: isEnforced ? 'denied' : 'would-be-denied',
      error: isEnforced ? `${resourceType}_AUTHORIZATION_FAILED` : null,
      resourceType,
      resources: [resourceName],
    };
    const key = shortened(`${method} ${operation} ${resourceType} ${resourceName}`);
    if (!this.#admits('Authorize', { ...event, principal: caller.principal }, caller.principal, key, 1)) return;
    const describe = (method === 'ReportConnectEvent' ? connectChange : CHANGES[method]) as Describe | undefined;
    const change = message === undefined ? undefined : this.#attempt(() => describe?.(message));
    const attempted = change && { resources: change.resources, ...change.details };
    const origin = originOf(caller, { details: { operation, ...(attempted && { attempted }) } });
    this.#record({ ...event, action: change?.action ?? method, ...origin });
  };

  /** `user` is the name that the client claims. */
  failedLogin(listener: string, user: string | undefined, address: string, details: Change['details'] = {}): void {
    const principal = user === undefined ? null : `User:${shortened(user)}`;
    const event: AuditEvent = {
      action: 'Authenticate',
      outcome: 'failure',
      error: 'SASL_AUTHENTICATION_FAILED',
      principal,
      address,
      listener,
      details,
    };
    if (this.#admits('Authenticate', event, shortened(address), `${listener} ${principal}`, 1)) this.#record(event);
  }

  /** SecurityService/ReportConnectEvent. */
  reportConnectEvent(request: v1.ReportConnectEventRequest, context: CallContext): void {
    const change = connectChange(request);
    if (change?.action === undefined) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `${JSON.stringify(shortened(request.action))} is not an action of Connect`,
      );
    }
    const { principal, address, status } = request;
    const details = { ...change.details, reportedBy: context.caller.principal, reportedFrom: context.caller.address };
    if (change.action === 'Authenticate')
      return this.failedLogin('connect', principal.replace(/^User:/, '') || undefined, address, details);
    if (this.#isRetry(request, context)) return;
    const outcome = status < 400 ? 'success' : status < 500 ? 'failure' : 'unknown';
    const error = status < 400 ? null : `HTTP_${status}`;
    this.#record({
      ...change,
      action: change.action,
      outcome,
      error,
      principal,
      address,
      listener: 'connect',
      details,
    });
  }

  /** Waits up to `timeoutMs` for the queued records. Later records go only to the node's log. */
  close(timeoutMs: number): Promise<void> {
    this.#isClosed = true;
    this.#endWindow();
    return this.#queue.close(timeoutMs);
  }

  #withRecording(method: string, handler: Handler): Handler {
    const describe = CHANGES[method] as Describe;
    return async (request, context) => {
      if (isFromNode(context.caller)) return handler(request, context);
      const finished = (response: unknown, { errors, ...result }: Result): void => {
        const change = describe(request, response);
        if (change === undefined || (result.outcome === 'success' && this.#isRetry(request, context))) return;
        const details = { ...change.details, ...(errors && { errors }) };
        const event = { action: method, ...change, ...result, ...originOf(context.caller, { details }) };
        const group = shortened(change.resources?.[0] ?? '');
        if (method === 'CommitOffsets' && !this.#admits(method, event, context.caller.principal, group, MAX_COMMITS))
          return;
        this.#record(event);
      };
      try {
        const response = await handler(request, context);
        this.#attempt(() => finished(response, resultOfResponse(response as object)));
        return response;
      } catch (error) {
        this.#attempt(() => finished(undefined, resultOfError(error)));
        throw error;
      }
    };
  }

  /** Remembers who names a missing topic, in case it is then created automatically. */
  #withAutoCreationAudit(method: string, isStream: boolean, handler: Handler): Handler {
    const topicsOf = AUTO_CREATING[method] as (message: unknown) => readonly { readonly topic: string }[];
    const record = (message: unknown, context: CallContext): undefined => {
      const known = this.options.image()?.topics;
      let previous: string | undefined;
      for (const { topic } of topicsOf(message)) {
        if (topic === previous) continue;
        previous = topic;
        if (known?.named(topic) !== undefined) continue;
        if (this.#wanted.size >= MAX_REMEMBERED) this.#wanted.clear();
        this.#wanted.set(shortened(topic), context.caller);
      }
    };
    return (inner, context) => {
      if (!isStream) return record(inner, context) ?? handler(inner, context);
      const guard = { received: (message: unknown) => record(message, context), sent: (message: unknown) => message };
      return handler(new GuardedStream(inner as MessageStream<unknown, unknown>, guard), context);
    };
  }

  /** Whether this node has recorded the success of an earlier attempt of the request. */
  #isRetry(request: unknown, { headers, caller, method }: CallContext): boolean {
    const id = headers.get(REQUEST_ID_HEADER);
    if (!id) return false;
    const text = JSON.stringify([id, caller.principal, method, { ...(request as object), timeoutMs: 0 }]);
    const key = createHash('sha256').update(text).digest('base64');
    if (this.#recorded.has(key)) return true;
    this.#recorded.add(key);
    const [oldest] = this.#recorded;
    if (this.#recorded.size > MAX_REMEMBERED && oldest !== undefined) this.#recorded.delete(oldest);
    return false;
  }

  #admits(
    kind: 'Authorize' | 'Authenticate' | 'CommitOffsets',
    event: AuditEvent,
    source: string,
    key: string,
    maxRepeats: number,
  ): boolean {
    if (!this.options.isEnabled) return false;
    if (!this.#isClosed) this.#window ??= this.options.timers.after(WINDOW_MS, () => this.#endWindow());
    return this.#limits[kind].admits(event, source, key, maxRepeats);
  }

  #endWindow(): void {
    this.#window?.cancel();
    this.#window = undefined;
    for (const [action, limits] of Object.entries(this.#limits)) {
      for (const summary of limits.endWindow(action)) this.#record(summary);
    }
  }

  #record(event: AuditEvent): void {
    const { isEnabled, node, clock } = this.options;
    if (!isEnabled) return;
    this.#attempt(() => {
      const record = formatRecord(event, node, clock.now());
      this.#lines.info('Audit record', { record: JSON.parse(record) as unknown });
      this.#queue.add(record);
    });
  }

  /** AUD2. */
  #attempt<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      this.options.logger.error('Failed to build an audit record', { action: 'report this as a bug', error });
      return undefined;
    }
  }
}

/** The call is a node's own, or a node has forwarded it. */
const isFromNode = ({ isNode, gateway }: Caller): boolean => isNode === true || gateway !== undefined;

function originOf(caller: Caller, { details }: Pick<Change, 'details'>): Partial<AuditEvent> {
  const { principal, address, clientId, listener, isByToken, groups = [] } = caller;
  const credentials = { ...(isByToken && { byDelegationToken: true }), ...(groups.length > 0 && { groups }) };
  return { principal, address, clientId, listener, details: { ...details, ...credentials } };
}
