/** Injects faults that affect whole groups: coordinator failures, and groups that go idle and are reset meanwhile. */
import { GroupCalls, MemberOffsets, NOBODYS_MEMBER } from '@barnabas/client/internals';
import { partitionKey } from '@barnabas/broker/parts';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { Outages } from '../cluster/outages.js';
import type { MemberSlot } from './members/member-slot.js';
import type { GroupsWorld } from './world.js';

export class GroupNemesis {
  readonly #outages: Outages;
  readonly #admin: ClientProcess;

  constructor(
    private readonly world: GroupsWorld,
    /** By group. */
    private readonly slots: ReadonlyMap<string, readonly MemberSlot[]>,
  ) {
    this.#outages = new Outages(world);
    this.#admin = new ClientProcess(world, 'group-admin');
    this.#scheduleCoordinatorFault();
    if (world.groups.actions.includes('idleGroup')) this.#scheduleIdlePeriod();
  }

  #scheduleCoordinatorFault(): void {
    const { scheduler, rng, groups } = this.world;
    scheduler.after(rng.between(300, 2 * groups.coordinatorEveryMs), 'coordinator fault', () => {
      if (this.world.isWindingDown) return;
      this.#failCoordinator();
      this.#scheduleCoordinatorFault();
    });
  }

  #failCoordinator(): void {
    const { rng, brokers, nodes, controllers, counters, trace } = this.world;
    const ids = this.world.coordinators();
    const broker = ids.length === 0 ? undefined : brokers[rng.pick(ids) - 1];
    if (broker === undefined || broker.isDown) return;
    const way = rng.pick(['kill', 'restart', 'freeze', 'isolation', 'withoutControllers', 'power'] as const);
    const ms = rng.between(200, 6000);
    trace.note(`  coordinator ${broker.name}: ${way}`);
    counters.count('coordinator faults');
    if (way === 'kill') broker.kill();
    else if (way === 'power') broker.losePower(rng.chance(0.5));
    else if (way === 'restart') broker.stop(rng.between(500, 3000));
    else if (way === 'freeze') broker.freeze(ms);
    else if (way === 'isolation') this.#outages.separate([broker], nodes, ms);
    else this.#outages.separate([broker], controllers, ms);
  }

  // --- idle groups ---

  #scheduleIdlePeriod(): void {
    const { scheduler, rng } = this.world;
    scheduler.after(rng.between(1500, 8000), 'a group goes idle', () => {
      if (this.world.isWindingDown) return;
      const [groupId, slots] = rng.pick([...this.slots]);
      this.#idleGroup(groupId, slots, rng.between(2000, 8000));
      this.#scheduleIdlePeriod();
    });
  }

  #idleGroup(groupId: string, slots: readonly MemberSlot[], ms: number): void {
    const { scheduler, rng, counters } = this.world;
    counters.count('idle periods of groups');
    for (const slot of slots) {
      slot.isAway = true;
      slot.leave();
    }
    const endsAtMs = scheduler.elapsedMs + ms;
    scheduler.after(rng.between(50, 500), `${groupId} is reset`, () => this.#resetBefore(endsAtMs, groupId));
    scheduler.after(ms, `${groupId} wakes up`, () => slots.forEach((slot) => (slot.isAway = false)));
  }

  /** Retries while the group still has members. */
  #resetBefore(endsAtMs: number, groupId: string): void {
    const { scheduler, rng, counters } = this.world;
    this.#reset(groupId).catch((error: unknown) => {
      if (!(error instanceof BarnabasError)) return this.world.fail(error);
      counters.count(`resets rejected with ${error.errorName}`);
      if (this.world.isWindingDown || scheduler.elapsedMs > endsAtMs) return;
      scheduler.after(rng.between(100, 500), `${groupId} is reset`, () => this.#resetBefore(endsAtMs, groupId));
    });
  }

  /** Resets to a random earlier offset. Moving forward would skip records. */
  async #reset(groupId: string): Promise<void> {
    const { world } = this;
    const { router } = this.#admin.client;
    const committed = world.history.image(groupId).offsets;
    const offsets = world.partitions().flatMap(({ topic, partition }) => {
      const topicId = world.image?.topics.named(topic)?.id ?? '';
      const existing = committed.get(partitionKey(topicId, partition))?.offset;
      if (existing === undefined) return [];
      return [{ topic, topicId, partition, offset: world.rng.between(0, existing) }];
    });
    if (offsets.length === 0) return;
    const calls = new MemberOffsets(router, new GroupCalls(router, groupId), NOBODYS_MEMBER);
    const outcomes = await calls.commit(offsets, { timeoutMs: 3000 });
    for (const { error } of outcomes) world.counters.count(error === undefined ? 'offsets reset' : 'offsets not reset');
  }
}
