/**
 * A rolling deployment: `await deploy(life, processes)` stops each process gracefully, starts it again, and waits until
 * it serves before it continues with the next. Brokers and controllers (`RoleNode`) are `Deployable`.
 */
import type { OrdinaryLife } from './ordinary-life.js';

export interface Deployable {
  readonly name: string;
  readonly isDown: boolean;
  /** False from the call of `stop` until a new process is ready. */
  readonly isServing: boolean;
  /** Begins a graceful shutdown, which must end with `isDown`. Has no effect if the process is down. */
  stop(graceMs: number): void;
  /** Has no effect unless the process is down. */
  start(): void;
}

/** As an orchestrator's deadline does, this lets a deployment continue past a process that does not become ready. */
const READY_TIMEOUT_MS = 5000;

export async function deploy(life: OrdinaryLife, processes: readonly Deployable[]): Promise<void> {
  const { rng, scheduler, trace } = life.sim;
  for (const process of processes) {
    trace.note(`  ${process.name} is redeployed`);
    process.stop(rng.between(500, 3000));
    // The scenario's operator may restart the process first.
    await life.until(() => process.isDown || process.isServing);
    await life.sleep(rng.between(0, 500));
    process.start();
    const deadlineMs = scheduler.elapsedMs + READY_TIMEOUT_MS;
    await life.until(() => process.isServing || scheduler.elapsedMs > deadlineMs);
  }
}
