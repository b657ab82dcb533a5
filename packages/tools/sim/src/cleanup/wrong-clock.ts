/**
 * One machine of a run, a broker or the controller, has a clock that is at times 30 days ahead or behind. The clock
 * jumps while the node runs, and the other faults restart the node with it.
 *
 *   clock   no node deletes data that has not expired by the true time
 */
import { MAX_CLOCK_SKEW_MS } from '@barnabas/common';
import { Violation } from '../kernel/violation.js';
import type { CleanupWorld } from './world.js';

const ERROR_MS = 30 * 24 * 3_600_000;

export function injectWrongClock(world: CleanupWorld): void {
  const { rng, scheduler, counters, trace } = world;
  const node = rng.pick(world.nodes);
  const aheadMs = rng.pick([ERROR_MS, ERROR_MS, -ERROR_MS]);
  const schedule = (): void =>
    world.scheduleFault(rng.between(0, 6000), 'a clock jumps', () => {
      trace.note(`  the clock of ${node.name} is ${aheadMs} ms ahead`);
      counters.count('wrong clocks');
      node.clock.set(aheadMs);
      scheduler.after(rng.between(500, 12_000), 'a clock is corrected', () => {
        node.clock.set(0);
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
