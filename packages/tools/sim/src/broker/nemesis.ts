/** Injects the faults of a run, and restarts the broker as an operator would. */
import { unreachable } from '@barnabas/common';
import { isTransient } from '../disk/disk-errors.js';
import { LOG_DIRECTORIES } from './plan.js';
import type { Fault } from './plan.js';
import { newSetting } from './topics.js';
import type { World } from './world.js';

/** Half an hour either way stays within what message.timestamp.after.max.ms allows. */
const MAX_SKEW_MS = 30 * 60_000;

export class Nemesis {
  #isRestarting = false;
  #fenced = false;

  constructor(private readonly world: World) {
    this.#scheduleNextAction();
    this.#operate();
    if (world.plan.hasLogMoves) this.#scheduleMove();
  }

  /** Stops injecting faults and repairs their effects. */
  heal(): void {
    this.world.disk.heal();
    if (this.#fenced) this.world.metadataController.elect();
    this.#fenced = false;
    for (const topic of this.world.plan.topics) {
      if (this.world.metadataController.topicId(topic.name) === undefined) this.world.createTopic(topic);
    }
  }

  #scheduleNextAction(): void {
    const { scheduler, rng, plan } = this.world;
    if (plan.faults.length === 0) return;
    scheduler.after(rng.between(1, 2 * plan.faultEveryMs), 'nemesis', () => {
      if (this.world.isWindingDown) return;
      this.#inject(rng.pick(plan.faults));
      this.#scheduleNextAction();
    });
  }

  #scheduleMove(): void {
    const { world } = this;
    world.scheduler.after(world.rng.between(1, 60), 'a log is moved', () => {
      if (world.isWindingDown) return;
      this.#scheduleMove();
      const { plan, partition, topicId } = world.rng.pick([...world.history.partitions()]);
      if (world.broker?.isServing !== true) return;
      world.broker.logs?.moveLog({ topic: plan.name, topicId, partition }, world.rng.pick(LOG_DIRECTORIES));
    });
  }

  #inject(fault: Fault): void {
    const { world } = this;
    const { rng } = world;
    world.trace.note(`  ${fault}`);
    world.counters.count(fault);
    switch (fault) {
      case 'powerLoss':
        return world.losePower();
      case 'kill':
        return world.killBroker();
      case 'restart':
        return world.stopBroker();
      case 'stall':
        return world.disk.stall(rng.between(10, 3000));
      case 'failedWrite':
        return world.disk.failNextWrite(rng.pick(['refused', 'unsynced']));
      case 'failedSync':
        return world.disk.failNextSync();
      case 'failedRead':
        return world.disk.failNextReads(rng.between(1, 3));
      case 'outOfFiles':
        return world.disk.exhaustFiles(rng.between(10, 1000));
      case 'brokenLink':
        return world.broker?.randomLink()?.abort();
      case 'clockJump':
        world.skewMs = rng.between(-MAX_SKEW_MS, MAX_SKEW_MS);
        return;
      case 'newSetting':
        return this.#configure();
      case 'election':
        if (!this.#fenced) world.metadataController.elect();
        return;
      case 'fencing':
        return this.#fence();
      case 'deletedTopic':
        return this.#deleteTopic();
      case 'corruption':
        return this.#corruptRandomByte();
      default:
        unreachable(fault);
    }
  }

  #configure(): void {
    const { rng, plan, metadataController } = this.world;
    const topic = rng.pick(plan.topics);
    metadataController.configure(topic.name, ...newSetting(topic, rng));
  }

  #fence(): void {
    const { world } = this;
    if (this.#fenced) return;
    this.#fenced = true;
    world.metadataController.fence();
    world.scheduler.after(world.rng.between(1, 300), 'the broker is unfenced', () => {
      if (!this.#fenced) return;
      this.#fenced = false;
      world.metadataController.elect();
    });
  }

  #deleteTopic(): void {
    const { world } = this;
    const topic = world.plan.topics.find(({ isDeletable }) => isDeletable);
    if (topic === undefined) return;
    if (world.metadataController.topicId(topic.name) === undefined) world.createTopic(topic);
    else world.removeTopic(topic);
    if (world.rng.chance(0.5) && world.metadataController.topicId(topic.name) === undefined) world.createTopic(topic);
  }

  /**
   * Corrupts a stored byte. The last entry is excluded, because a log treats damage at its end as a torn write and
   * truncates it.
   */
  #corruptRandomByte(): void {
    const { rng, history, disk } = this.world;
    const partition = rng.pick([...history.partitions()]);
    const location = disk.files
      .locations()
      .find((item) => item.endsWith(`-${partition.partition}.${partition.topicId}`));
    const file = location === undefined ? undefined : disk.files.disk(location);
    const entries = file?.synced.range({ chunkBytes: 1 }).slice(0, -1) ?? [];
    if (entries.length === 0) return;
    partition.isCorrupt = true;
    file?.corrupt(rng.pick(entries).key, (value) => {
      const position = rng.below(value.length);
      value[position] = (value[position] ?? 0) ^ (1 << rng.below(8));
      return value;
    });
  }

  /** Restarts a broker that is down, or that has an offline partition that a restart may fix. */
  #operate(): void {
    const { scheduler, rng } = this.world;
    scheduler.after(rng.between(20, 400), 'operator', () => {
      const { broker } = this.world;
      if (broker === undefined) this.world.startBroker();
      else if (this.#hasRecoverableOfflineLog()) this.#restart();
      this.#operate();
    });
  }

  #hasRecoverableOfflineLog(): boolean {
    const { broker, history } = this.world;
    for (const replica of broker?.node?.driver.partitions() ?? []) {
      const isCorrupt = history.partition(replica.topicId, replica.partition)?.isCorrupt === true;
      if (replica.log.kind === 'offline' && !isCorrupt && !isTransient(replica.log.reason)) return true;
    }
    return false;
  }

  #restart(): void {
    if (this.#isRestarting) return;
    this.#isRestarting = true;
    this.world.counters.count('restarts for an offline partition');
    this.world.scheduler.after(this.world.rng.between(1, 100), 'the operator restarts the broker', () => {
      this.#isRestarting = false;
      this.world.killBroker();
    });
  }
}
