/**
 * One machine of a healthy cluster vanishes or is cut off, returns, and leads again, while every kind of client works.
 * Besides the checks of the cluster and of timed-client.ts:
 *
 *   readiness  the broker and the gateway of a machine that is cut off from the majority are not ready, and the other
 *              gateways are
 */
import type { Admin } from '@barnabas/client';
import { present } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { PROTO } from '../calls/service.js';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { audit } from '../cluster/final-audit.js';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { Violation } from '../kernel/violation.js';
import { CLIENT_KINDS } from './clients.js';
import { MACHINE_IDS } from './plan.js';
import { TimedClient } from './timed-client.js';
import type { Path } from './timed-client.js';
import { MachinesWorld } from './world.js';

export const EPISODES = [
  'lost machine',
  'machine replaced at once',
  'machine cut off from everything',
  'machine cut off from the other machines',
  'machine cut off from one machine',
] as const;
export type Episode = (typeof EPISODES)[number];

/** Clients continue within the session timeout plus this margin. */
const MARGIN_MS = 4_000;
/** Clients of a lost gateway continue within this time after the removal of its endpoint. */
const SERVICE_MS = 20_000;
/** How long clients are observed after a deadline, and after the broker leads again. */
const OBSERVATION_MS = 6_000;

export class EpisodeRun implements ScenarioRun {
  readonly sim: MachinesWorld;
  readonly eventScale = 4;
  readonly #operator: ClientProcess;
  readonly #targetMs: number;
  #clients: readonly TimedClient[] = [];

  constructor(
    seed: number,
    bug: ClusterBug,
    private readonly episode: Episode,
    sessionMs: number,
    /** The paths from which each client of the library gets one. */
    private readonly paths: readonly Path[],
  ) {
    this.sim = new MachinesWorld(seed, bug, sessionMs);
    this.#targetMs = sessionMs + MARGIN_MS;
    this.#operator = new ClientProcess(this.sim, 'operator');
  }

  check(): void {
    this.sim.runChecks();
    for (const client of this.#clients) client.check();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    const { rng, counters } = sim;
    const topics = new ClusterAdmin(sim);
    await this.#untilHealthy(events, () => topics.isDone);
    await this.#complete(events, 'the service is registered', this.#registerService());
    const victim = rng.pick(MACHINE_IDS);
    const others = MACHINE_IDS.filter((id) => id !== victim);
    this.#clients = CLIENT_KINDS.map((kind) => {
      const path = kind.isStub === true ? 'gateway' : rng.pick(this.paths);
      return new TimedClient(sim, kind, path, rng.pick(others));
    });
    await this.#untilAllComplete(events);
    await this.#untilHealthy(events);
    for (const client of this.#clients) client.allow(0);

    counters.count(this.episode);
    counters.count(sim.activeController?.id === victim ? 'faults of the active controller' : 'faults of a standby');
    sim.trace.note(`  ${this.episode}: machine-${victim}, with controller-${sim.activeController?.id} active`);
    const idle = this.#clients.filter(({ kind }) => kind.isIdle);
    for (const client of idle) client.isPaused = true;
    await this.#wait(events, rng.between(1, 2_000));
    await this.#play(events, victim, others);

    await this.#untilHealthy(events);
    sim.setEndpoints(MACHINE_IDS);
    await this.#complete(events, 'the broker leads again', this.#electPreferred());
    for (const client of idle) client.isPaused = false;
    await this.#wait(events, OBSERVATION_MS);
    await this.#untilAllComplete(events);
    sim.isWindingDown = true;
    await this.#untilHealthy(events, () => this.#clients.every(({ isBusy }) => !isBusy));
    await this.#complete(events, 'every log can be read', audit(sim));
  }

  async #play(events: Events, victim: number, others: readonly number[]): Promise<void> {
    const { sim } = this;
    const { rng } = sim;
    switch (this.episode) {
      case 'lost machine':
        sim.powerOff(victim);
        await this.#expectFailover(events, others);
        return sim.powerOn(victim, rng.chance(0.8));
      case 'machine replaced at once':
        sim.powerOff(victim);
        sim.scheduler.after(rng.between(100, 2_000), 'the machine is replaced', () => sim.powerOn(victim, true));
        return this.#expectFailover(events, others);
      case 'machine cut off from everything':
      case 'machine cut off from the other machines':
        sim.cut(victim, others, this.episode === 'machine cut off from everything' ? sim.clients : []);
        await this.#expectFailover(events, others);
        await this.#checkReadiness(events, victim);
        return sim.network.join();
      case 'machine cut off from one machine':
        // Both may keep their sessions. Their partitions then wait for replica.lag.time.max.ms, as in Kafka.
        sim.cut(victim, [rng.pick(others)]);
        for (const client of this.#clients) client.allow(Infinity);
        await this.#wait(events, rng.between(5_000, 40_000));
        for (const client of this.#clients) client.allow(this.#targetMs);
        sim.network.join();
        return this.#wait(events, this.#targetMs);
    }
  }

  async #expectFailover(events: Events, endpoints: readonly number[]): Promise<void> {
    const removalMs = this.sim.rng.between(1_000, 15_000);
    for (const client of this.#clients)
      client.allow(client.path === 'service' ? removalMs + SERVICE_MS : this.#targetMs);
    await this.#wait(events, removalMs);
    this.sim.setEndpoints(endpoints);
    await this.#wait(events, Math.max(0, this.#targetMs - removalMs) + OBSERVATION_MS);
    await this.#untilAllComplete(events);
  }

  #checkReadiness(events: Events, victim: number): Promise<void> {
    const nodes = this.sim.nodes.filter(({ kind, id }) => kind === 'gateway' || (kind === 'broker' && id === victim));
    const checks = nodes.map(async ({ name, id, process }) => {
      const notReady = await present(process, 'a process').role.checkReadiness?.();
      if ((notReady !== undefined && notReady.servesClients !== true) === (id === victim)) return;
      throw new Violation('readiness', id === victim ? `${name} is cut off and ready` : `${name} is not ready`, {
        reason: notReady?.reason,
      });
    });
    return this.#complete(events, 'readiness is checked', Promise.all(checks));
  }

  async #registerService(): Promise<void> {
    // The address is only checked: the gateways get their targets from the simulator.
    const request = v1.RegisterServiceRequest.create({
      service: { keyField: 'key', target: { url: 'grpc://127.0.0.1:1' } },
      files: [{ path: 'orders.proto', text: PROTO }],
      signingSecret: `whsec_${Buffer.alloc(24).toString('base64')}`,
    });
    await this.#operator.connector.channel('gateway-1:7600').client(v1.CallServiceDefinition).registerService(request);
  }

  /** A new client does this, because the connections of an earlier one may be dead. */
  async #electPreferred(): Promise<void> {
    const admin: Admin = new ClientProcess(this.sim, 'elector').client.admin();
    await admin.electLeaders('preferred');
  }

  /** Waits until every client that is not paused has completed another operation. */
  #untilAllComplete(events: Events): Promise<void> {
    const before = this.#clients.map(({ completed }) => completed);
    const waiting = (): string[] =>
      this.#clients.flatMap(({ isPaused, completed, kind }, index) =>
        isPaused || completed !== before[index] ? [] : kind.name,
      );
    return events.until(
      'every client completes an operation',
      () => waiting().length === 0,
      () => waiting().join(', '),
    );
  }

  #untilHealthy(events: Events, isDone = (): boolean => true): Promise<void> {
    const unmet = (): string[] => this.sim.unmetConditions();
    return events.until(
      'all replicas are in sync',
      () => isDone() && unmet().length === 0,
      () => unmet().join('; '),
    );
  }

  async #complete(events: Events, what: string, work: Promise<unknown>): Promise<void> {
    const failure = await events.of(
      what,
      work.then(() => undefined),
      () => false,
    );
    if (failure !== undefined) throw failure;
  }

  #wait(events: Events, ms: number): Promise<void> {
    return this.#complete(events, 'time passes', this.#operator.scope.delay(ms, 'waits'));
  }
}
