/**
 * Starts the clients of in-pod/probes.ts for the failure of one node, and checks their pauses.
 *
 * The gateways' Service picks a gateway at random, so these clients use two Services of their own. One has only the
 * gateways on other nodes. The other has only the failing node's gateway until Kubernetes removes it, which is the worst
 * case: no earlier attempt to reconnect can reach another gateway.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { askClientPod } from './client-pod.js';
import type { ProbeReport } from './in-pod/probes.js';
import { log } from './load.js';
import type { Context } from './scenarios/scenario.js';

interface Limits {
  readonly pauseMs: number;
  /** When the lost gateway's endpoint was removed. The limit of its clients counts from then. */
  readonly removedAtMs?: number;
}

const MAX_MS_AFTER_REMOVAL = 20_000;
const FATE_LABEL = 'barnabas.internal/fate';
const FATES = ['surviving', 'lost'] as const;

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

export class Probes {
  constructor(private readonly context: Context) {}

  async start(node: string): Promise<void> {
    const { namespace, release, load } = this.context;
    const [broker] = await release.podsOn(node, 'broker');
    const [all, lost] = [await release.pods('gateway'), await release.podsOn(node, 'gateway')];
    assert.ok(broker !== undefined && lost.length < all.length, `${node} must have a broker, and not all gateways`);
    for (const pod of all)
      await namespace.kubectl('label', '--overwrite', 'pod', pod, `${FATE_LABEL}=${FATES[Number(lost.includes(pod))]}`);
    for (const fate of FATES) await this.#select(fate, { [FATE_LABEL]: fate });
    await load.startProgram('probes', {
      SURVIVING_GATEWAY: release.host('surviving'),
      LOST_GATEWAY: lost.length > 0 ? release.host('lost') : '',
      PREFIX: `${load.prefix}${randomUUID().slice(0, 4)}-`,
      BROKER_ID: broker.replace(/.*-/, ''),
    });
  }

  /** Gives both Services the endpoints of the chart's Service. Returns the time of the change. */
  async useAllGateways(): Promise<number> {
    const { namespace, release } = this.context;
    const selector = JSON.parse(await namespace.field(`service/${release.name}-gateway`, '.spec.selector')) as object;
    const timeMs = Date.now();
    await Promise.all(FATES.map((fate) => this.#select(fate, selector)));
    return timeMs;
  }

  /** Prints the longest pauses since the previous check, and reports failed operations and exceeded limits. */
  async check(step: string, { pauseMs, removedAtMs }: Limits): Promise<void> {
    const { namespace, onProblem } = this.context;
    const reports = await askClientPod<readonly ProbeReport[]>(namespace, 'probes', 'report');
    const lines = new Map<string, readonly string[]>();
    for (const { kind, route, durationMs, endMs, errors } of reports) {
      const isFromRemoval = route === 'lost gateway' && removedAtMs !== undefined;
      const [measuredMs, limitMs, title] = isFromRemoval
        ? [(endMs ?? Date.now()) - removedAtMs, MAX_MS_AFTER_REMOVAL, `${route}, after its endpoint was removed`]
        : [durationMs, pauseMs, route];
      const pause = `${endMs === undefined ? 'over ' : ''}${seconds(measuredMs)}`;
      lines.set(title, [...(lines.get(title) ?? []), `${kind} ${pause}`]);
      const problems = [...new Set(errors)];
      if (measuredMs > limitMs) problems.push(`paused for ${pause}; the limit is ${seconds(limitMs)}`);
      for (const problem of problems) onProblem(`${step}: ${kind} (${title}): ${problem}`);
    }
    for (const [title, pauses] of lines) log(`${step}: ${title}: ${pauses.join(', ')}`);
  }

  async stop(): Promise<void> {
    await this.context.namespace.kubectl('delete', 'pod', 'probes', '--ignore-not-found');
  }

  #select(service: string, selector: object): Promise<void> {
    const { namespace, release } = this.context;
    const spec = { selector, ports: [{ name: 'grpc', port: 7600 }] };
    return namespace.apply('Service', `${release.name}-${service}`, { spec });
  }
}
