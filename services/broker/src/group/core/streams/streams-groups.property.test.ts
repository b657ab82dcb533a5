/**
 * Randomized runs of a streams group. Instances join, leave, crash and miss responses, and the coordinator moves.
 * A task is never active on two instances, as the instances themselves see it.
 * In the end, all tasks are assigned and balanced.
 */
import { SeededRandom } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { runs } from '../../../../../../test/support/run-count.js';
import type { TestCoordinator } from '../test-kit/coordinator.js';
import { TestInstance, settle, streamsCoordinator } from '../test-kit/instance.js';

const SEEDS = runs(25);
const STEPS = 120;
const PARTITIONS = 5;
const SESSION_MS = 45_000;

class RandomizedRun {
  readonly coordinator: TestCoordinator;
  readonly random: SeededRandom;
  readonly standbys: number;
  instances: TestInstance[] = [];
  #created = 0;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.standbys = this.random.below(2);
    const settings = { standbyReplicas: this.standbys, sessionTimeoutMs: SESSION_MS };
    // In every other run, a group of two members already defers its assignments.
    this.coordinator = streamsCoordinator(PARTITIONS, settings, seed % 2 === 0 ? 1 : undefined);
  }

  step(): void {
    const { coordinator, random } = this;
    const one = this.instances[random.below(Math.max(1, this.instances.length))];
    const chance = random.below(100);
    if (chance < 12 && this.instances.length < 6) {
      const id = `m${this.#created++}`;
      const instance = new TestInstance(coordinator, id, { processId: `p${random.below(4)}` });
      instance.join();
      this.instances.push(instance);
    } else if (chance < 16) coordinator.move({ compacted: random.below(2) === 0 });
    else if (one === undefined) return;
    else if (chance < 20) {
      one.send({ memberEpoch: -1 });
      this.#forget(one);
    } else if (chance < 23) {
      // The instance crashes. Its tasks are released when its session expires.
      this.#forget(one);
      for (let passed = 0; passed <= SESSION_MS; passed += 1_000) {
        coordinator.advance(1_000);
        coordinator.tick();
        if (passed % 10_000 === 0) for (const instance of this.instances) this.heartbeat(instance);
      }
    } else if (chance < 30) {
      // The response is lost.
      const { epoch, tasks } = one;
      this.heartbeat(one);
      if (one.epoch > 0) Object.assign(one, { epoch, tasks });
    } else this.heartbeat(one);
  }

  heartbeat(one: TestInstance): void {
    try {
      one.heartbeat();
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      expect(['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH']).toContain(error.errorName);
      one.join();
    }
  }

  /** Checks the tasks that each instance last received. */
  check(): void {
    const holders = new Map<string, string>();
    for (const { memberId, active } of this.instances) {
      for (const key of active) {
        expect([key, holders.get(key)]).toEqual([key, undefined]);
        holders.set(key, memberId);
      }
    }
  }

  #forget(one: TestInstance): void {
    this.instances = this.instances.filter((other) => other !== one);
  }
}

test('a task is never active on two instances, and all tasks are eventually assigned', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const run = new RandomizedRun(seed);
    for (let step = 0; step < STEPS; step++) {
      run.step();
      run.check();
    }
    const { coordinator, instances, standbys } = run;
    if (instances.length === 0) continue;
    for (const instance of instances) run.heartbeat(instance);
    coordinator.advance(1_000);
    coordinator.tick();
    settle(instances);
    const counts = instances.map(({ active }) => active.length);
    expect([seed, counts.reduce((sum, count) => sum + count, 0)]).toEqual([seed, 2 * PARTITIONS]);
    expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
    const processes = new Set(instances.map(({ facts }) => facts.processId)).size;
    const copies = instances.flatMap(({ tasks }) => [...tasks].filter((key) => key.startsWith('standby/')));
    expect(copies).toHaveLength(PARTITIONS * Math.min(standbys, processes - 1));
    // A balanced assignment stays unchanged.
    const { length } = coordinator.log;
    settle(instances);
    expect(coordinator.log).toHaveLength(length);
  }
});
