/**
 * Compares the cluster's health, as a client computes it, with reality: the processes that run, the outcome of a write to
 * every partition, and the logs that then have it.
 *
 *   health-missed   a real problem is not reported
 *   health-false    a reported problem is not real
 */
import { clusterFacts, diagnose, summaryFacts } from '@barnabas/client/health';
import type { Finding } from '@barnabas/client/health';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { Cluster } from '../cluster/cluster.js';
import { tagOf } from '../cluster/truth/record-tags.js';
import { Violation } from '../kernel/violation.js';
import { DELAY_MS, TOPIC } from './plan.js';

/** Above the sessions of the workload's producers. */
const FIRST_SESSION = 1_000;
const STUCK = 'healing-stuck';
/** What each check claims about its items. Any other check claims its own name. */
const CLAIMS: Readonly<Record<string, readonly string[]>> = {
  'offline-partitions': ['unwritable', 'under-replicated'],
  'under-min-isr': ['unwritable'],
};

export class HealthChecks {
  readonly #process: ClientProcess;
  #session = FIRST_SESSION;

  constructor(
    private readonly cluster: Cluster,
    private readonly hasFullDisk: () => boolean,
  ) {
    this.#process = new ClientProcess(cluster, 'health');
  }

  /** Unregisters the lost broker, without which the cluster can be healthy, and compares. */
  async compareAfterCleanup(): Promise<void> {
    const { brokers, image } = this.cluster;
    for (const { id, isAbsent } of brokers)
      if (isAbsent && image?.brokers.has(id) === true) await this.#process.client.admin().unregisterBroker(id);
    await this.#compare(DELAY_MS / 3);
  }

  /** Loses up to three brokers for good, which self-healing may be unable to repair, and compares again. */
  async compareAfterLosses(): Promise<void> {
    const { brokers, rng } = this.cluster;
    for (let left = rng.between(1, 3); left > 0; left--) {
      const broker = rng.pick(brokers.filter(({ isServing }) => isServing));
      broker.isAbsent = true;
      broker.kill();
    }
    await this.#compare(1.5 * DELAY_MS);
  }

  /** Waits until no broker or partition has changed for `quietMs`, and compares. Rejects with a Violation. */
  async #compare(quietMs: number): Promise<void> {
    for (;;) {
      const state = this.#state();
      await this.#process.scope.delay(quietMs, 'settling');
      if (state !== this.#state()) continue;
      const real = [...(await this.#writeToAll()), ...this.#replicaProblems(), ...this.#brokerProblems()];
      const admin = this.#process.client.admin();
      const diagnoses = [diagnose(await summaryFacts(admin)), diagnose(await clusterFacts(admin))];
      if (state !== this.#state()) continue;
      for (const findings of diagnoses) this.#check(findings, real);
      return;
    }
  }

  #check(findings: readonly Finding[], real: readonly string[]): void {
    const reported = findings.flatMap(({ check, items }) =>
      items.length === 0
        ? [check]
        : (CLAIMS[check] ?? [check]).flatMap((claim) => items.map((item) => `${claim} ${item}`)),
    );
    const facts = { findings: findings.map(({ text }) => text).join('; '), real: real.join('; ') };
    const missed = real.find((problem) => !reported.includes(problem));
    if (missed !== undefined) throw new Violation('health-missed', `health does not report: ${missed}`, facts);
    const unreal = reported.find((problem) => !real.includes(problem) && !(problem === STUCK && this.hasFullDisk()));
    if (unreal !== undefined) throw new Violation('health-false', `health wrongly reports: ${unreal}`, facts);
    for (const { check } of findings) this.cluster.counters.count(`health: ${check}`);
    if (findings.length === 0) this.cluster.counters.count('health: healthy');
  }

  async #writeToAll(): Promise<readonly string[]> {
    const session = this.#session++;
    const producer = this.#process.client.producer({
      acks: 'all',
      enableIdempotence: false,
      lingerMs: 0,
      requestTimeoutMs: 1_500,
      deliveryTimeoutMs: 5_000,
      maxBlockMs: 5_000,
    });
    const writes = this.cluster.partitions().map(async ({ topic, partition }) => {
      const name = `${topic}-${partition}`;
      try {
        await producer.send({ topic, partition, value: `${tagOf(session, false, name, 0)} ` });
        return [];
      } catch (error) {
        if (!(error instanceof BarnabasError)) throw error;
        return [`unwritable ${name}`];
      }
    });
    return (await Promise.all(writes)).flat();
  }

  /** A replica that is still missing in a settled cluster means that self-healing is stuck. */
  #replicaProblems(): readonly string[] {
    const { brokers, image, truth } = this.cluster;
    return this.cluster.partitions().flatMap(({ topic, partition }) => {
      const endOffset = truth.find(image?.topics.named(topic)?.id ?? '', partition)?.endOffset ?? 0;
      const complete = brokers.filter(({ node }) => {
        const replica = node?.driver.find(topic, partition);
        return replica?.log.kind === 'online' && replica.logEndOffset >= endOffset;
      });
      // The administrator may have changed the replication factor.
      const state = image?.topics.named(topic)?.partitions[partition];
      const wanted = (state?.replicas.length ?? 0) - (state?.addingReplicas.length ?? 0);
      return complete.length < wanted ? [`under-replicated ${topic}-${partition}`, STUCK] : [];
    });
  }

  #brokerProblems(): readonly string[] {
    const { brokers, image } = this.cluster;
    return brokers.flatMap(({ id, isServing, logs }) => {
      if (!isServing) return image?.brokers.has(id) === true ? [`fenced-brokers ${id}`] : [];
      const [strays, all] = [logs?.stats().strayLogs ?? 0, logs?.stats().setAsideLogs ?? 0];
      return [...(strays > 0 ? [`stray-logs ${id}`] : []), ...(all > strays ? [`set-aside-logs ${id}`] : [])];
    });
  }

  #state(): string {
    const { image, activeController } = this.cluster;
    return JSON.stringify([
      activeController?.id,
      [...(image?.brokers.values() ?? [])].map(({ epoch, fenced }) => [epoch, fenced]),
      image?.topics.named(TOPIC)?.partitions.map(({ partitionEpoch }) => partitionEpoch),
    ]);
  }
}
