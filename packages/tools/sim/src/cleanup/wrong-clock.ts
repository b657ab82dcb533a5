/**
 * One machine of a run has a clock that is at times 30 days ahead or behind. The clock jumps while its nodes run, and
 * the other faults restart them with it.
 *
 *   clock   no node deletes data that has not expired by the true time
 */
import { MAX_CLOCK_SKEW_MS } from '@barnabas/common';
import { Violation } from '../kernel/violation.js';
import type { CleanupWorld } from './world.js';

const ERROR_MS = 30 * 24 * 3_600_000;

export function injectWrongClock(world: CleanupWorld): void {
  const { rng, scheduler, counters, trace } = world;
  const machineOf = ({ name }: { readonly name: string }): string => world.plan.machines?.[name] ?? name;
  const machine = machineOf(rng.pick(world.nodes));
  const nodes = world.nodes.filter((node) => machineOf(node) === machine);
  const aheadMs = rng.pick([ERROR_MS, ERROR_MS, -ERROR_MS]);
  const schedule = (): void =>
    world.scheduleFault(rng.between(0, 6000), 'a clock jumps', () => {
      trace.note(`  the clock of ${machine} is ${aheadMs} ms ahead`);
      counters.count('wrong clocks');
      if (nodes.length > 1) counters.count('wrong clocks that nodes share');
      for (const { clock } of nodes) clock.set(aheadMs);
      scheduler.after(rng.between(500, 12_000), 'a clock is corrected', () => {
        for (const { clock } of nodes) clock.set(0);
        schedule();
      });
    });
  schedule();
  world.destructionChecks.push(({ verdict, target, reason }, name) => {
    if (verdict !== 'destroy' || reason.kind !== 'retention-time') return;
    // Retention is shorter than the tolerated skew here, so the time that the node used is checked too.
    const earlyMs = Math.max(reason.expiresAtMs, reason.nowMs ?? Infinity) - scheduler.clock().now();
    if (earlyMs <= MAX_CLOCK_SKEW_MS + scheduler.elapsedMs * world.plan.maxDrift) return;
    throw new Violation('clock', 'a node deleted data by a wrong clock', { node: name, data: target.name, earlyMs });
  });
}
