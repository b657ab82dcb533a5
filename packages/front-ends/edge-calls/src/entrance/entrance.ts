/**
 * Serves the unary methods of registered services, by storing each call as a record.
 *
 * Invariants:
 *   ENT1  a call gets OK only after its record is durable
 *   ENT2  nothing is written for a caller without WRITE on the service's topic, or for a malformed request
 *   ENT3  a call that has ended, for whatever reason, holds nothing in the gateway
 */
import { createHash } from 'node:crypto';
import type { ConsumerRecord } from '@barnabas/client';
import type { ClusterRouter, ExpectedReply } from '@barnabas/client/internals';
import { deferred, messageOf } from '@barnabas/common';
import type { Counter, Deferred } from '@barnabas/common';
import { isMirror } from '@barnabas/edge/local-server';
import { BarnabasError, replyTopicOf, REQUEST_HEADERS, toBarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { timeToTry } from '@barnabas/rpc';
import type { CallContext, DynamicServices, RawRequest, RawResponse, ServiceDescriptors } from '@barnabas/rpc';
import { callSchemaHeader } from '@barnabas/schemas/services';
import type { CallParts } from '../definitions/call-parts.js';
import { onTopic } from '../services/service-handlers.js';
import type { MethodPlan } from '../services/service-plan.js';
import { CallClaims } from './call-claims.js';
import type { Claim } from './call-claims.js';
import {
  addMetadata,
  addReplyTerms,
  hasExpired,
  IDEMPOTENCY_KEY,
  responseOf,
  responseOfError,
  textHeader,
} from './call-records.js';
import type { ReplyTerms } from './call-records.js';
import { CallWriter } from './call-writer.js';
import type { ServedService, ServiceCatalog } from './service-catalog.js';
import { WaitingCalls } from './waiting-calls.js';

/** A call that has been authorized and validated. */
interface Call {
  readonly context: CallContext;
  readonly topic: string;
  /** Without the headers that ask for a reply. */
  readonly record: v1.Record;
  /** Set if the call has an idempotency key. */
  readonly identity: { readonly callId: string; readonly digest: string } | undefined;
}

const STORED: RawResponse = { status: 'OK' };
const MAX_KEY_BYTES = 255;
/** How long a gateway that is stopping still waits for replies. */
const MAX_DRAIN_MS = 2_000;

const hashOf = (data: string | Buffer): string => createHash('sha256').update(data).digest('hex').slice(0, 32);

function namesOf(method: string): readonly [service: string, method: string] {
  const slash = method.indexOf('/');
  return [method.slice(0, slash), method.slice(slash + 1)];
}

export class Entrance implements DynamicServices {
  readonly #writer: CallWriter;
  readonly #claims: CallClaims;
  readonly #waiting: WaitingCalls;
  readonly #calls: Counter;
  #running = 0;
  #drained: Deferred<void> | undefined;

  constructor(
    private readonly parts: Pick<CallParts, 'environment' | 'callers' | 'localServer' | 'image'>,
    router: ClusterRouter,
    private readonly catalog: ServiceCatalog,
  ) {
    this.#writer = new CallWriter(parts);
    this.#claims = new CallClaims(router);
    this.#waiting = new WaitingCalls(router, parts.environment.memory);
    this.#calls = parts.environment.metrics.counter({
      name: 'barnabas_service_calls_total',
      help: 'Calls of registered services, by gRPC status.',
      labels: ['service', 'method', 'status'],
    });
  }

  describe(): Promise<readonly ServiceDescriptors[]> {
    return this.catalog.describe();
  }

  watch(listener: (names: readonly string[]) => void): void {
    this.catalog.watch(listener);
  }

  refresh(): Promise<void> {
    return this.catalog.refresh();
  }

  route(path: string): Promise<RawResponse | undefined> | undefined {
    const [name, method] = namesOf(path);
    if (this.catalog.loaded(name)?.methods.get(method)?.streaming === false) return undefined;
    return this.catalog.find(name, method).then(
      (service) => (service?.methods.get(method)?.streaming === false ? undefined : unimplemented(path, service)),
      (error: unknown) => unreadable(name, error),
    );
  }

  async call(request: RawRequest, context: CallContext): Promise<RawResponse> {
    const [name, methodName] = namesOf(context.method);
    const arrivedMs = this.parts.environment.clock.now();
    let service = this.catalog.loaded(name);
    try {
      service ??= await this.catalog.find(name, methodName);
      // The definition can arrive before the metadata of its topics.
      if (service !== undefined && this.#missingTopic(service, context) !== undefined) await this.catalog.refresh();
    } catch (error) {
      return unreadable(name, error);
    }
    const method = service?.methods.get(methodName);
    if (service === undefined || method?.streaming !== false) return unimplemented(context.method, service);
    let response: RawResponse;
    this.#running += 1;
    try {
      if (this.#drained !== undefined) throw stopping();
      const call = this.#admit(service, method, request, context);
      if (method.oneWay) {
        await (call.identity === undefined ? this.#write(call) : this.#writeOnce(call));
        response = STORED;
      } else response = responseOf(await this.#request(call, name, method, arrivedMs));
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      const hasTimedOut = error.errorName === 'REQUEST_TIMED_OUT';
      const isGone = context.signal.aborted && error === context.signal.reason;
      response = isGone ? { status: hasTimedOut ? 'DEADLINE_EXCEEDED' : 'CANCELLED' } : responseOfError(error);
    } finally {
      if (--this.#running === 0) this.#drained?.resolve();
    }
    this.#calls.add(1, { service: name, method: methodName, status: response.status });
    return response;
  }

  /** Rejects new calls, and lets the others finish. Those that still wait for a reply then fail, but remain stored. */
  async stop(graceMs: number): Promise<void> {
    const { timers } = this.parts.environment;
    const drained = (this.#drained ??= deferred());
    const closeWaiting = (): void => this.#waiting.close(stopping());
    const limits = [
      timers.after(Math.min(MAX_DRAIN_MS, graceMs / 4), closeWaiting),
      timers.after(graceMs / 2, drained.resolve),
    ];
    if (this.#running > 0) await drained.promise;
    for (const limit of limits) limit.cancel();
    closeWaiting();
    await this.#claims.close();
  }

  /** A topic that the call needs, and that the gateway does not know. */
  #missingTopic({ settings: { topic }, methods }: ServedService, context: CallContext): string | undefined {
    const { topics } = this.parts.image();
    if (topics.named(topic) === undefined) return topic;
    const isPlain = methods.get(namesOf(context.method)[1])?.oneWay === true && !context.headers.has(IDEMPOTENCY_KEY);
    return isPlain || topics.named(replyTopicOf(topic)) !== undefined ? undefined : replyTopicOf(topic);
  }

  #admit(service: ServedService, method: MethodPlan, { message, metadata }: RawRequest, context: CallContext): Call {
    const { caller, method: path } = context;
    const { topic, name } = service.settings;
    this.parts.callers?.require?.(caller, [onTopic('WRITE', topic)], path);
    const stored = this.parts.image().topics.named(topic);
    if (stored !== undefined && isMirror(stored)) {
      throw new BarnabasError(
        'POLICY_VIOLATION',
        `This cluster is a standby for service ${name}: topic ${topic} is a read-only mirror. Call the source cluster, or promote the mirror.`,
      );
    }
    const missing = this.#missingTopic(service, context);
    if (missing !== undefined)
      throw new BarnabasError('RESOURCE_NOT_FOUND', `Topic ${missing} does not exist. Register service ${name} again.`);
    let key: Buffer | undefined;
    try {
      key = method.reader.read(message);
    } catch (error) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `The request is not a valid ${method.requestType}: ${messageOf(error)}`,
      );
    }
    const headers = [
      textHeader(REQUEST_HEADERS.method, path),
      textHeader(REQUEST_HEADERS.principal, caller.principal),
      textHeader(REQUEST_HEADERS.schema, callSchemaHeader(service.schemaId, method.requestType, message)),
    ];
    const [given, another] = metadata.filter(([header]) => header === IDEMPOTENCY_KEY).map(([, value]) => value);
    if (another !== undefined || (given !== undefined && (given.length === 0 || given.length > MAX_KEY_BYTES)))
      throw new BarnabasError(
        'INVALID_REQUEST',
        `A call can have one ${IDEMPOTENCY_KEY} of 1 to ${MAX_KEY_BYTES} characters.`,
      );
    const identity = given && {
      callId: hashOf(JSON.stringify([caller.principal, path, given.toString()])),
      digest: hashOf(message),
    };
    if (identity !== undefined) headers.push(textHeader(REQUEST_HEADERS.callId, identity.callId));
    addMetadata(headers, metadata);
    return { context, topic, identity, record: { key, value: message, headers } };
  }

  #write({ context, topic, record, identity }: Call, reply?: ReplyTerms, claim?: Claim): Promise<void> {
    const headers = [...record.headers];
    if (reply !== undefined) addReplyTerms(headers, replyTopicOf(topic), reply);
    const write = {
      caller: context.caller,
      topic,
      record: { key: record.key, value: record.value, headers },
      timeoutMs: timeToTry(context),
    };
    return this.#writer.write(write, claim && `${identity?.callId}.${claim.offset}`);
  }

  /** Stores the call, unless another attempt has. */
  async #writeOnce(call: Call, reply?: ReplyTerms, outdated?: Claim): Promise<Claim> {
    const { callId = '', digest = '' } = call.identity ?? {};
    const { signal } = call.context;
    const claim = await this.#claims.claim(replyTopicOf(call.topic), callId, { digest, reply }, signal, outdated);
    // The caller may have made its next call, which this one must not follow.
    signal.throwIfAborted();
    await this.#write(call, claim.reply, claim);
    return claim;
  }

  /** Stores the call, and returns its reply. */
  async #request(
    call: Call,
    service: string,
    { outlivesCaller }: MethodPlan,
    arrivedMs: number,
  ): Promise<ConsumerRecord> {
    const { timeoutMs, signal } = call.context;
    const topic = replyTopicOf(call.topic);
    const expiresAtMs = outlivesCaller || timeoutMs === undefined ? undefined : Math.ceil(arrivedMs + timeoutMs);
    signal.throwIfAborted();
    const release = this.#waiting.admit(service, call.record.value?.length ?? 0);
    let expected: ExpectedReply | undefined;
    const cancel = (): void => expected?.cancel(signal.reason);
    signal.addEventListener('abort', cancel);
    try {
      for (let outdated: Claim | undefined; ; ) {
        expected = this.#waiting.expect(topic);
        if (expected.ready !== undefined) await expected.ready;
        const terms = { correlationId: expected.correlationId, expiresAtMs };
        const claim = await (call.identity === undefined
          ? this.#write(call, terms)
          : this.#writeOnce(call, terms, outdated));
        if (!claim || claim.reply?.correlationId === terms.correlationId) return await expected.reply;
        expected.cancel(undefined);
        signal.throwIfAborted();
        expected = this.#waiting.follow(topic, claim);
        const reply = await expected.reply;
        if (!hasExpired(reply, claim.reply)) return reply;
        // The earlier attempt's deadline has passed, but this one's has not.
        outdated = claim;
      }
    } catch (error) {
      expected?.cancel(error);
      throw error;
    } finally {
      signal.removeEventListener('abort', cancel);
      release();
    }
  }
}

const stopping = (): BarnabasError =>
  new BarnabasError('BROKER_NOT_AVAILABLE', 'The gateway is shutting down. The call may have been stored. Retry it.');

function unimplemented(path: string, service: ServedService | undefined): RawResponse {
  const [name, method] = namesOf(path);
  const reason =
    service === undefined
      ? `service ${name} is not registered`
      : service.methods.has(method)
        ? 'it is a streaming method, and only unary calls can be stored. Call its server directly'
        : `the registered service has no method ${method}`;
  return { status: 'UNIMPLEMENTED', details: `The server does not implement ${path}: ${reason}.` };
}

function unreadable(service: string, error: unknown): RawResponse {
  return {
    status: 'UNAVAILABLE',
    details: `Cannot read the definition of service ${service}: ${toBarnabasError(error).message}`,
  };
}
