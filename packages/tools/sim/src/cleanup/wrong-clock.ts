/**
 * Some machines of a run, which may be most or all of them, have a clock that is at times 30 days ahead or behind. The
 * clocks jump while their nodes run, and the other faults restart the nodes with them.
 *
 *   clock   a node deletes data early only if its own clock has been ahead for the data's whole lifetime
 */
import { MAX_CLOCK_SKEW_MS } from '@barnabas/common';
import { Violation } from '../kernel/violation.js';
import { EVENTS } from './plan.js';
import type { CleanupWorld } from './world.js';

const ERROR_MS = 30 * 24 * 3_600_000;

export function injectWrongClock(world: CleanupWorld): void {
  const { rng, scheduler, counters, trace, plan } = world;
  const machineOf = ({ name }: { readonly name: string }): string => plan.machines?.[name] ?? name;
  const machines = new Set(Array.from({ length: rng.pick([1, 3, 6]) }, () => machineOf(rng.pick(world.nodes))));
  const nodes = world.nodes.filter((node) => machines.has(machineOf(node)));
  const aheadMs = rng.pick([ERROR_MS, ERROR_MS, -ERROR_MS]);
  let aheadSinceMs = Infinity;
  const schedule = (): void =>
    world.scheduleFault(rng.between(0, 6000), 'a clock jumps', () => {
      // The cluster's first time is right.
      if (!world.isReady) return schedule();
      trace.note(`  the clocks of ${[...machines].join(', ')} are ${aheadMs} ms ahead`);
      counters.count('wrong clocks');
      if (nodes.length > machines.size) counters.count('wrong clocks that nodes share');
      if (2 * nodes.length > world.nodes.length) counters.count('wrong clocks on most nodes');
      for (const { clock } of nodes) clock.set(aheadMs);
      if (aheadMs > 0) aheadSinceMs = scheduler.elapsedMs;
      scheduler.after(rng.between(500, 12_000), 'a clock is corrected', () => {
        for (const { clock } of nodes) clock.set(0);
        aheadSinceMs = Infinity;
        schedule();
      });
    });
  schedule();
  const retentionMs = Number(plan.topics.find(({ name }) => name === EVENTS)?.config['retention.ms']);
  world.destructionChecks.push(({ verdict, target, reason }, name) => {
    if (verdict !== 'destroy' || reason.kind !== 'retention-time') return;
    // Retention is shorter than the tolerated skew here, so the time that the node used is checked too.
    const earlyMs = Math.max(reason.expiresAtMs, reason.nowMs ?? Infinity) - scheduler.clock().now();
    if (earlyMs <= MAX_CLOCK_SKEW_MS + scheduler.elapsedMs * plan.maxDrift) return;
    const aheadForMs = nodes.some((node) => node.name === name) ? scheduler.elapsedMs - aheadSinceMs : -Infinity;
    if (reason.policy === 'retention.ms' && aheadForMs * (1 + plan.maxDrift) >= retentionMs) return;
    throw new Violation('clock', 'a node deleted data by a wrong clock', { node: name, data: target.name, earlyMs });
  });
}
