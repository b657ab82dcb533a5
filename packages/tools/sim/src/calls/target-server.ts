/** The server to which the gateways push calls, with the outcomes that a gateway's gRPC client would report. */
import type { Timers } from '@barnabas/common';
import { CONNECTED, connectionFailure, PROBE_TIMEOUT_MS, timedOut } from '@barnabas/edge-calls/parts';
import type { Target, TargetRequest, TargetResponse } from '@barnabas/edge-calls/parts';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import type { Simulation } from '../kernel/simulation.js';
import type { Delivery, Ledger } from './ledger.js';

/** The server refuses connections, a proxy responds in its place, or it accepts calls and never responds. */
export const OUTAGES = ['stopped', 'behind a proxy', 'hung'] as const;
type Outage = (typeof OUTAGES)[number];

const UNREACHABLE = connectionFailure('unreachable', 'Connection refused');
const NO_UPSTREAM = connectionFailure('unavailable', 'No healthy upstream');
const INTERRUPTED = connectionFailure('interrupted', 'Connection reset');

interface InFlight {
  readonly delivery: Delivery | undefined;
  readonly respond: (response: TargetResponse) => void;
}

export class TargetServer {
  /** The longest time that it takes for a call. */
  latencyMs = 20;
  /** The share of calls that it pushes back. */
  overload = 0;
  #outage: Outage | undefined;
  #outageCount = 0;
  #responseCount = 0;
  readonly #inFlight = new Set<InFlight>();

  constructor(
    private readonly sim: Simulation,
    private readonly ledger: Ledger,
  ) {}

  /** The calls in flight are lost. Has no effect during another outage. */
  goDown(outage: Outage, ms: number): void {
    if (this.#outage !== undefined) return;
    this.sim.trace.note(`  the target is ${outage} for ${ms} ms`);
    this.sim.counters.count(`target ${outage}`);
    this.#outage = outage;
    this.#outageCount += 1;
    for (const { delivery, respond } of this.#inFlight) {
      delivery?.record.outages.set(this.#outageCount, this.sim.scheduler.events);
      if (outage !== 'hung') respond(outage === 'stopped' ? INTERRUPTED : NO_UPSTREAM);
    }
    this.#inFlight.clear();
    this.sim.scheduler.after(ms, 'the target is up', () => (this.#outage = undefined));
  }

  get isUp(): boolean {
    return this.#outage === undefined;
  }

  /** A gateway's client, which runs on the timers of its process. */
  connect(timers: Timers, gateway: RoleNode): Target {
    const open = new Set<InFlight['respond']>();
    const call = (timeoutMs: number, delivery?: Delivery): Promise<TargetResponse> =>
      new Promise((resolve) => {
        const finish = (response: TargetResponse): void => {
          if (!open.delete(respond)) return;
          timer.cancel();
          // A slow server has used an attempt, unlike one that is down.
          if (response.outcome === 'stalled' && this.#inFlight.has(inFlight) && delivery)
            delivery.record.failures.push(this.sim.scheduler.events);
          resolve(response);
        };
        const respond = (response: TargetResponse): void => void timers.after(1, () => finish(response));
        const timer = timers.after(timeoutMs, () => finish(timedOut('stalled', timeoutMs)));
        const inFlight = { delivery, respond };
        open.add(respond);
        this.#receive(inFlight);
      });
    return {
      send: (request: TargetRequest) =>
        call(request.timeoutMs, this.ledger.delivered(request, gateway.name)).then((response) => {
          if (response.body !== undefined) request.mayKeep?.(response.body.length);
          return response;
        }),
      probe: (kind) =>
        kind === 'connect' && this.#outage === 'behind a proxy' ? Promise.resolve(CONNECTED) : call(PROBE_TIMEOUT_MS),
      close() {
        for (const respond of open) respond(INTERRUPTED);
      },
    };
  }

  #receive(inFlight: InFlight): void {
    const { delivery, respond } = inFlight;
    if (this.#outage !== undefined) {
      delivery?.record.outages.set(this.#outageCount, this.sim.scheduler.events);
      if (this.#outage !== 'hung') respond(this.#outage === 'stopped' ? UNREACHABLE : NO_UPSTREAM);
    } else if (delivery === undefined) respond(CONNECTED);
    else {
      this.#inFlight.add(inFlight);
      this.sim.scheduler.after(this.sim.rng.between(1, this.latencyMs), 'the target processes a call', () => {
        if (!this.#inFlight.has(inFlight)) return;
        const response = this.#process(delivery);
        if (response === undefined) return this.goDown('stopped', this.sim.rng.between(50, 300));
        this.#inFlight.delete(inFlight);
        this.ledger.processed(delivery, response);
        respond(response);
      });
    }
  }

  /** Undefined if the call crashes the server. No two responses have the same text. */
  #process({ call: { id, kind }, record }: Delivery): TargetResponse | undefined {
    const { rng, counters } = this.sim;
    const text = `${id} response ${++this.#responseCount}`;
    counters.count(`${kind} calls processed`);
    if (kind === 'crashing') {
      record.failures.push(this.sim.scheduler.events);
      return undefined;
    }
    if (kind === 'invalid') return { outcome: 'final', code: 'NOT_FOUND', message: text };
    if (kind === 'failing') return { outcome: 'retry', code: 'ABORTED', message: text };
    if (!rng.chance(this.overload)) return { ...CONNECTED, body: Buffer.from(text) };
    counters.count('calls pushed back');
    const retryDelayMs = rng.chance(0.3) ? undefined : rng.pick([50, 500]);
    return { outcome: 'overloaded', code: 'RESOURCE_EXHAUSTED', message: text, retryDelayMs };
  }
}

const RELIABLE_LATENCY_MS = 5;

/** A target that accepts every call, for scenarios in which only the cluster fails. */
export const RELIABLE_TARGET: Pick<TargetServer, 'connect'> = {
  connect(timers) {
    const respond = (): Promise<TargetResponse> =>
      new Promise((resolve) => {
        timers.after(RELIABLE_LATENCY_MS, () => resolve({ ...CONNECTED, body: Buffer.alloc(0) }));
      });
    return { send: respond, probe: respond, close() {} };
  },
};
