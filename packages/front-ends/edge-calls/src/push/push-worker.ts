/**
 * Delivers the records of one subscription from one gateway. It gets the share group, the target and time from outside.
 *
 * Invariants:
 *   PW1  a record is accepted only after the target's response, and after its reply is written or has failed for good
 *   PW2  while the circuit is open, records are returned unattempted, except for the one of a trial
 *   PW3  every held record and kept response is charged to the memory budget, which limits the demand
 */
import type { ProducerRecord } from '@barnabas/client';
import { QUEUE_HEADERS } from '@barnabas/client';
import { deferred, every, KiB, messageOf, TRACEPARENT } from '@barnabas/common';
import type { Logger, MemoryAccount, Timer } from '@barnabas/common';
import { REQUEST_HEADERS, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { ProbeKind, Target, TargetResponse } from '../targets/target.js';
import { parseTargetUrl } from '../targets/target-url.js';
import { AdaptiveLimit } from './adaptive-limit.js';
import { Circuit, isAmbiguous, showsTargetUp } from './circuit.js';
import { deliveryHeaders, headerOf } from './delivery-headers.js';
import type { Sender } from './delivery-headers.js';
import { callerOf, deadLetterTopicOf } from './owner-rights.js';
import type { DeliveryResult, SubscriptionMetrics } from './push-metrics.js';
import { acceptsFailure, isRequest, ReplyWriter } from './replies.js';
import { positionOf, ShareStream } from './share-stream.js';
import type { ShareStreamOptions, Verdict } from './share-stream.js';
import type { PushStatus } from './subscription-handlers.js';
import { signingKeyOf, withDefaults } from './subscription-settings.js';

export interface PushWorkerParts {
  readonly value: internal.PushSubscriptionValue;
  readonly origin: Sender['origin'];
  readonly environment: ServerEnvironment;
  readonly metrics: SubscriptionMetrics;
  readonly target: Target;
  /** Whether calls of the registered service's method with this path are delivered after their deadline. */
  readonly outlivesCaller: (path: string) => boolean;
  /** These two act with the owner's rights. */
  readonly shares: ShareStreamOptions['shares'];
  readonly sendReply: (record: ProducerRecord) => Promise<unknown>;
}

interface Held {
  readonly id: string;
  readonly record: v1.ConsumedRecord;
  readonly attempt: number;
  /** When its lock was acquired or last renewed, by the monotonic clock. */
  lockedMs: number;
  /** The bytes charged for it. */
  bytes: number;
}

const { ACCEPT, REJECT, RELEASE, RENEW } = v1.AcknowledgeType;
const ACCEPTED: Verdict = { type: ACCEPT, reason: '' };
const RENEWED: Verdict = { type: RENEW, reason: '' };
const RETURNED: Verdict = { type: RELEASE, reason: '', unattempted: true };
/** The delay lets the coordinator's clock reach the expiry too. */
const EXPIRED: Verdict = { ...RETURNED, retryDelayMs: 250 };

const TICK_MS = 250;
const MAX_HELD_RECORDS = 5_000;
const RECORD_OVERHEAD_BYTES = KiB;
/** While probes fail although the target accepts connections, a trial checks whether only the probes are at fault. */
const TRIAL_INTERVAL_MS = 10_000;
const CLOSE_MS = 2_000;
const EMPTY = Buffer.alloc(0);

export class PushWorker {
  readonly limit: AdaptiveLimit;
  /** The deliveries that the target has not responded to. */
  inFlight = 0;
  readonly #circuit = new Circuit();
  readonly #stream: ShareStream;
  readonly #replies: ReplyWriter;
  readonly #sender: Sender;
  readonly #timeoutMs: number;
  readonly #account: MemoryAccount;
  readonly #logger: Logger;
  readonly #ticker: Timer;
  readonly #held = new Map<string, Held>();
  #waiting: Held[] = [];
  /** Records that were returned because they had expired by this gateway's clock. */
  readonly #expired = new Set<string>();
  /** A decaying maximum of the memory that one record needs. */
  #recordBytes = 64 * KiB;
  #startedCount = 0;
  #isIsolating = false;
  #isTrialWanted = false;
  #lastTrialMs = 0;
  #lastFailure: TargetResponse | undefined;
  #isReported = false;
  #isRecovering = false;
  #probing: Promise<TargetResponse> | undefined;
  #recovery: Timer | undefined;
  #pause: Timer | undefined;
  #stopping: Promise<void> | undefined;
  readonly #drained = deferred<void>();

  constructor(private readonly parts: PushWorkerParts) {
    const { value, origin, environment, shares } = parts;
    const { name, topic, target } = withDefaults(value.subscription, value.service);
    const { protocol } = parseTargetUrl(target.url);
    this.#sender = { subscription: name, protocol, origin, signingKey: signingKeyOf(value.signingSecret) };
    this.#timeoutMs = target.timeoutMs;
    this.limit = new AdaptiveLimit(target.maxConcurrency, target.timeoutMs);
    this.#logger = environment.logger.child({ subscription: name });
    this.#replies = new ReplyWriter(parts.sendReply, this.#logger);
    const { address, principal, clientId } = callerOf(value);
    this.#account = environment.memory.account({ protocol: 'push', address, principal, clientId });
    this.#stream = new ShareStream({
      shares,
      environment,
      start: v1.ShareStart.create({
        groupId: name,
        topics: [topic],
        // Records also wait for a slot, for their replies and for the responses to their acknowledgements.
        maxRecords: Math.min(MAX_HELD_RECORDS, 4 * target.maxConcurrency),
        onDemand: true,
        settings: { deadLetterTopic: deadLetterTopicOf(topic) },
      }),
      demand: () => this.#demand(),
      onRecords: (records) => this.#onRecords(records),
      onBroken: () => this.#returnWaiting(),
    });
    this.#ticker = every(environment.timers, TICK_MS, () => {
      this.#renewLocks();
      // Memory may have become free.
      if (this.#held.size === 0) this.#stream.flushSoon();
    });
    this.#recover();
  }

  get status(): PushStatus {
    const { problem } = this.#stream;
    if (problem !== undefined)
      return { state: v1.PushState.FAILED, problem: `Cannot consume the queue: ${problem.message}` };
    const failure = this.#lastFailure;
    if (this.#circuit.check === undefined) return { state: v1.PushState.RUNNING, problem: '' };
    if (failure === undefined) return { state: v1.PushState.UNSPECIFIED, problem: '' };
    if (failure.outcome === 'forbidden') return { state: v1.PushState.FAILED, problem: failure.message };
    return {
      state: v1.PushState.TARGET_DOWN,
      problem: `The target is down (${reasonOf(failure)}). Delivery resumes when it responds.`,
    };
  }

  /** Waits at most `drainMs` for deliveries in flight, and returns the rest unattempted. A later call can shorten it. */
  async stop(drainMs: number, closeMs = CLOSE_MS): Promise<void> {
    const timer = this.parts.environment.timers.after(drainMs, () => this.#drained.resolve());
    this.#stopping ??= this.#drained.promise.then(() => this.#close(closeMs));
    this.#recovery?.cancel();
    this.#dispatch();
    await this.#stopping;
    timer.cancel();
  }

  async #close(timeoutMs: number): Promise<void> {
    this.#ticker.cancel();
    this.#pause?.cancel();
    for (const held of [...this.#held.values()]) this.#finish(held, RETURNED);
    this.parts.target.close();
    this.#account.close();
    await this.#stream.close(timeoutMs);
  }

  #demand(): number {
    if (this.#stopping !== undefined) return 0;
    let records = Math.max(0, this.limit.window - this.inFlight - this.#waiting.length);
    if (this.#circuit.check !== undefined) records = this.#isTrialWanted ? this.#circuit.trialRecords : 0;
    while (records > 0 && !this.#account.canReserve('requests', records * this.#recordBytes)) records >>= 1;
    return records;
  }

  #onRecords(records: readonly v1.SharedRecord[]): void {
    const lockedMs = this.parts.environment.clock.monotonic();
    for (const { record, deliveryCount: attempt } of records) {
      if (record === undefined) continue;
      const id = positionOf(record.partition, record.offset);
      // After a broken stream or an expired lock, the earlier delivery acknowledges the record.
      if (this.#held.has(id) || this.#stream.absorbRedelivery(id)) continue;
      const held = { id, record, attempt, lockedMs, bytes: 0 };
      let bytes = RECORD_OVERHEAD_BYTES + (record.key?.length ?? 0) + 2 * (record.value?.length ?? 0);
      for (const { key, value } of record.headers) bytes += key.length + (value?.length ?? 0);
      this.#recordBytes = Math.ceil(this.#recordBytes * 0.9);
      // The demand may have assumed smaller records.
      const fits = this.#held.size === 0 || this.#account.canReserve('requests', bytes);
      this.#charge(held, bytes);
      this.#held.set(id, held);
      if (fits) this.#waiting.push(held);
      else this.#finish(held, RETURNED);
    }
    this.#dispatch();
  }

  #charge(held: Held, bytes: number): void {
    held.bytes += bytes;
    this.#account.charge('requests', bytes);
    this.#recordBytes = Math.max(this.#recordBytes, held.bytes);
  }

  /** Has no effect on a record that was returned when the worker stopped. */
  #finish(held: Held, verdict: Verdict, result?: DeliveryResult): void {
    if (this.#held.get(held.id) !== held) return;
    this.#held.delete(held.id);
    this.#account.release('requests', held.bytes);
    this.#stream.acknowledge(held.record, verdict);
    if (result !== undefined) this.parts.metrics.count(result);
  }

  #returnWaiting(): void {
    for (const held of this.#waiting.splice(0)) this.#finish(held, RETURNED);
  }

  #renewLocks(): void {
    const nowMs = this.parts.environment.clock.monotonic();
    for (const held of this.#held.values()) {
      if (nowMs - held.lockedMs < this.#stream.lockDurationMs / 4) continue;
      held.lockedMs = nowMs;
      this.#stream.acknowledge(held.record, RENEWED);
    }
  }

  #dispatch(): void {
    this.#stream.flushSoon();
    if (this.#stopping !== undefined) {
      this.#returnWaiting();
      if (this.#held.size === 0) this.#drained.resolve();
    } else if (this.#circuit.check === undefined) this.#startWaiting();
    else {
      if (this.#isTrialWanted && this.#waiting.length > 0) {
        this.#isTrialWanted = false;
        const index = this.#circuit.chooseTrial(this.#waiting.map(({ id }) => id));
        for (const held of this.#waiting.splice(index, 1)) this.#start(held, true);
      }
      this.#returnWaiting();
      this.#recover();
    }
  }

  #startWaiting(): void {
    while (this.inFlight < this.limit.value && !this.#isIsolating && this.#pause === undefined) {
      const [held] = this.#waiting;
      if (held === undefined) return;
      const needsIsolation = this.#circuit.needsIsolation(held.id);
      if (needsIsolation && this.inFlight > 0) return;
      this.#waiting.shift();
      if (!this.#start(held, false)) continue;
      this.#isIsolating = needsIsolation;
      if (this.limit.pauseMs === 0) continue;
      this.#pause = this.parts.environment.timers.after(this.limit.pauseMs, () => {
        this.#pause = undefined;
        this.#dispatch();
      });
    }
  }

  /** Returns false if the record was finished without a call. */
  #start(held: Held, isTrial: boolean): boolean {
    const { service } = this.parts.value;
    const method = service === '' ? undefined : (headerOf(held.record, REQUEST_HEADERS.method)?.toString() ?? '');
    if (method !== undefined && !isMethodOf(service, method)) {
      const reason = `The record's header ${REQUEST_HEADERS.method} does not name a method of ${service}`;
      this.#finish(held, { type: REJECT, reason, failureCode: 'UNIMPLEMENTED' }, 'rejected');
      return false;
    }
    let expiresAtMs = Number(headerOf(held.record, QUEUE_HEADERS.expiresAt)?.toString()) || Infinity;
    if (expiresAtMs <= this.parts.environment.clock.now()) {
      if (!this.#expired.delete(held.id)) {
        if (this.#expired.size >= MAX_HELD_RECORDS) this.#expired.clear();
        this.#expired.add(held.id);
        this.#finish(held, EXPIRED, 'expired');
        return false;
      }
      // The coordinator has sent it again, so the expiry does not apply to this delivery.
      expiresAtMs = Infinity;
    }
    this.#deliver(held, method && `/${method}`, expiresAtMs, isTrial).catch((error: unknown) => {
      this.#finish(held, { type: RELEASE, reason: `The gateway failed: ${messageOf(error)}` }, 'retried');
      this.#dispatch();
    });
    return true;
  }

  async #deliver(held: Held, path: string | undefined, expiresAtMs: number, isTrial: boolean): Promise<void> {
    const { clock } = this.parts.environment;
    const { record } = held;
    const wantsReply = isRequest(record);
    const remainingMs = Math.max(1, Math.ceil(expiresAtMs - clock.now()));
    const timeoutMs = wantsReply ? Math.min(this.#timeoutMs, remainingMs) : this.#timeoutMs;
    const { generation } = this.limit;
    const aloneAt = this.inFlight === 0 ? this.#startedCount + 1 : -1;
    const startedMs = clock.monotonic();
    this.#startedCount += 1;
    this.inFlight += 1;
    let response: TargetResponse;
    let isAttempt: boolean;
    let isPastDeadline: boolean;
    try {
      response = await this.#call(held, path, timeoutMs, wantsReply);
      if (!this.#held.has(held.id)) return;
      const { outcome } = response;
      const latencyMs = clock.monotonic() - startedMs;
      const wasAlone = aloneAt === this.#startedCount;
      // A caller's short deadline says nothing about the target's capacity.
      isPastDeadline = timeoutMs < this.#timeoutMs && response.code === 'DEADLINE_EXCEEDED';
      // The first request for a delay is taken to be the target's own.
      const needsProbe = isAmbiguous(outcome) && !isTrial && (response.retryDelayMs === undefined || held.attempt > 1);
      const isProbeUp = !needsProbe || showsTargetUp((await this.#probe()).outcome);
      isAttempt = this.#circuit.onEnd({ id: held.id, outcome, isProbeUp, wasAlone, isTrial });
      const sample = { generation, latencyMs, load: this.inFlight + this.#waiting.length };
      if (outcome === 'ok' || outcome === 'final') this.limit.onSuccess(sample);
      else if (outcome !== 'retry' && isAttempt && !isPastDeadline) this.limit.onOverload(sample);
      if (isAttempt) this.parts.metrics.observe(latencyMs);
      if (!showsTargetUp(outcome)) this.#lastFailure = response;
    } finally {
      this.inFlight -= 1;
      this.#isIsolating = false;
    }
    const { outcome, code, message, retryDelayMs } = response;
    if (outcome === 'ok' && !wantsReply) this.#finish(held, ACCEPTED, 'accepted');
    else if (outcome === 'ok') {
      this.#dispatch();
      this.#finish(held, ACCEPTED, (await this.#replies.write(record, response)) ? 'accepted' : 'reply_failed');
    } else if (outcome === 'final') {
      this.#dispatch();
      const isTold = wantsReply && acceptsFailure(record) && (await this.#replies.write(record, response));
      // If the caller may have left, the failure is also kept as a dead letter.
      const isWaiting = isTold && expiresAtMs > clock.now() && !(path !== undefined && this.parts.outlivesCaller(path));
      const reason = wantsReply && acceptsFailure(record) && !isTold ? message : reasonOf(response);
      this.#finish(held, isWaiting ? ACCEPTED : { type: REJECT, reason, failureCode: code }, 'rejected');
    } else if (isPastDeadline && expiresAtMs <= clock.now() + TICK_MS) this.#finish(held, EXPIRED, 'expired');
    else if (!isAttempt) this.#finish(held, retryDelayMs ? { ...RETURNED, retryDelayMs } : RETURNED, 'unattempted');
    else this.#finish(held, { type: RELEASE, reason: reasonOf(response), failureCode: code, retryDelayMs }, 'retried');
    this.#dispatch();
  }

  #call(held: Held, path: string | undefined, timeoutMs: number, wantsReply: boolean): Promise<TargetResponse> {
    const { clock, tracer, memory } = this.parts.environment;
    const { record, attempt } = held;
    const span = tracer?.begin({
      name: `push ${record.topic}`,
      kind: 'consumer',
      parent: headerOf(record, TRACEPARENT)?.toString(),
      attributes: { 'messaging.destination.subscription.name': this.#sender.subscription, 'barnabas.attempt': attempt },
    });
    const headers = deliveryHeaders(record, this.#sender, {
      attempt,
      nowMs: clock.now(),
      traceparent: span?.traceparent,
    });
    const mayKeep = (bytes: number): boolean => {
      if (this.#held.get(held.id) !== held) return false;
      this.#charge(held, bytes);
      return memory.mayKeep(held.bytes);
    };
    const body = record.value ?? EMPTY;
    const sent = this.parts.target.send({ path, headers, body, timeoutMs, mayKeep: wantsReply ? mayKeep : undefined });
    if (span === undefined) return sent;
    return sent.then((response) => {
      span.end(response.outcome === 'ok' ? undefined : response.code);
      return response;
    });
  }

  /** Deliveries that fail together share a probe. */
  #probe(): Promise<TargetResponse> {
    return (this.#probing ??= this.parts.target.probe('request').finally(() => (this.#probing = undefined)));
  }

  /** Checks the target until the circuit closes. */
  #recover(): void {
    if (this.#isRecovering) return;
    this.#isRecovering = true;
    const { clock, timers } = this.parts.environment;
    this.#lastTrialMs = clock.monotonic();
    this.limit.restart();
    const check = async (): Promise<void> => {
      const kind = this.#circuit.check;
      if (kind === 'trial') this.#isTrialWanted = this.inFlight === 0;
      else if (kind !== undefined) await this.#checkByProbe(kind);
      if (this.#stopping !== undefined) return;
      this.#isRecovering = this.#circuit.check !== undefined;
      if (this.#isRecovering) this.#recovery = timers.after(this.#circuit.nextPauseMs(), () => void check());
      else this.#isTrialWanted = false;
      this.#report();
      this.#dispatch();
    };
    this.#recovery = timers.after(this.#circuit.nextPauseMs(), () => void check());
  }

  async #checkByProbe(kind: ProbeKind): Promise<void> {
    const response = await this.parts.target.probe(kind);
    this.#circuit.onProbe(kind, response.outcome);
    if (showsTargetUp(response.outcome)) return;
    this.#lastFailure = response;
    const nowMs = this.parts.environment.clock.monotonic();
    if (!isAmbiguous(response.outcome) || nowMs - this.#lastTrialMs < TRIAL_INTERVAL_MS || this.inFlight > 0) return;
    this.#lastTrialMs = nowMs;
    this.#isTrialWanted = true;
  }

  #report(): void {
    if (this.#isReported === this.#isRecovering) return;
    this.#isReported = this.#isRecovering;
    if (!this.#isReported) return this.#logger.info('Push target is up; delivery resumes');
    this.#logger.warn('Cannot reach a push target; its records wait', {
      problem: this.status.problem,
      action: 'start the target, or correct the URL of the subscription',
    });
  }
}

const reasonOf = ({ code, message }: TargetResponse): string => (message === '' ? code : `${code}: ${message}`);

const isMethodOf = (service: string, method: string): boolean =>
  method.startsWith(`${service}/`) && /^[A-Za-z_]\w{0,254}$/.test(method.slice(service.length + 1));
