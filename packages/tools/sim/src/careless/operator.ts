/** Runs commands and replaces disks at arbitrary moments, without looking at the health of the cluster. */
import type { TopicPartition } from '@barnabas/client';
import { unreachable } from '@barnabas/common';
import { isInternalTopic } from '@barnabas/metadata';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import { Outages } from '../cluster/outages.js';
import type { Commands } from './commands.js';
import { corrupt, rollBack, wipe } from './disks.js';
import { ACTIONS, COMPACTED_TOPIC, TIERED_TOPIC } from './plan.js';
import type { Action } from './plan.js';
import { recoverQuorum } from './recovery.js';
import { leaveFree } from './small-disks.js';
import type { CarelessWorld } from './world.js';

const MAX_PARTITIONS = 5;

export class CarelessOperator {
  /** Each run uses only some of the actions, so that they are repeated and combined. */
  readonly #actions: readonly Action[];
  readonly #maxPauseMs: number;
  #topics = 0;

  constructor(
    private readonly world: CarelessWorld,
    private readonly commands: Commands,
  ) {
    const { rng, bug, features } = world;
    // Most damage is repaired in place, so it takes many crashes before a whole log is replaced.
    const damage = Array<Action>(features.includes('smallDisks') ? 8 : 0).fill('crashOnFullDisk');
    this.#actions = bug.actions ?? [rng.pick(ACTIONS), ...damage, ...ACTIONS.filter(() => rng.chance(0.35))];
    this.#maxPauseMs = rng.pick([2000, 5000, 10_000]) / (damage.length > 0 ? 2 : 1);
  }

  start(): void {
    const { world } = this;
    world.scheduleFault(world.rng.between(1, this.#maxPauseMs), 'operator', () => {
      const action = world.rng.pick(this.#actions);
      void (world.partitions().length === 0
        ? this.createTopic()
        : this.#act(action, world.rng.pick(world.allPartitions())));
      this.start();
    });
  }

  createTopic(): Promise<void> {
    const { rng, features } = this.world;
    const replicationFactor = rng.pick([1, 2, 3, 3]);
    const policies = [
      ...(features.includes('compaction') ? [COMPACTED_TOPIC] : []),
      ...(features.includes('tiering') ? [TIERED_TOPIC] : []),
    ];
    const configs = {
      ...(policies.length > 0 && rng.chance(0.9) ? rng.pick(policies) : {}),
      ...(replicationFactor === 3 && rng.chance(0.5) ? { 'min.insync.replicas': '2' } : {}),
      ...(rng.chance(0.1) ? { 'unclean.leader.election.enable': 'true' } : {}),
    };
    const topic = { name: `topic${this.#topics++}`, partitions: rng.between(1, 2), replicationFactor, configs };
    if ('cleanup.policy' in configs) this.world.compactedTopics.add(topic.name);
    return this.commands.run('createTopic', topic, (admin) => admin.createTopics([topic]));
  }

  #act(action: Action, target: TopicPartition): Promise<void> | void {
    const { world, commands } = this;
    const { rng, brokers, controllers } = world;
    const broker = rng.pick(brokers);
    switch (action) {
      case 'recoverQuorum':
        return this.#recover();
      case 'loseQuorum':
        for (const controller of this.#some(controllers, rng.between(2, 3))) wipe(world, controller);
        return this.#recover();
      case 'uncleanElection':
        return commands.run(action, 'all', (admin) => admin.electLeaders('unclean'));
      case 'preferredElection':
        return commands.run(action, 'all', (admin) => admin.electLeaders('preferred'));
      case 'reassign':
        return this.#reassign(
          target,
          this.#some(brokers, rng.between(1, 3)).map(({ id }) => id),
        );
      case 'cancelReassignment':
        world.scheduleFault(rng.pick([20, 100, 5000]), action, () => void this.#reassign(target, null));
        return this.#act('reassign', target);
      case 'decommission': {
        const options = { cancel: rng.chance(0.3) };
        return commands.run(action, [broker.id, options], (admin) => admin.decommissionBroker(broker.id, options));
      }
      case 'unregister':
        return commands.run(action, broker.id, (admin) => admin.unregisterBroker(broker.id));
      case 'healing': {
        const change = { mode: rng.pick(['on', 'on', 'paused'] as const), releaseTopics: [target.topic] };
        return commands.run(action, change, (admin) => admin.alterHealing(change));
      }
      case 'createTopic':
        return world.partitions().length < MAX_PARTITIONS ? this.createTopic() : undefined;
      case 'deleteTopic':
        return this.#deleteTopic(target.topic);
      case 'deleteRecords':
        return this.#deleteRecords(target);
      case 'wipeBroker':
        return wipe(world, broker);
      case 'rollBackBroker':
        return rollBack(world, broker);
      case 'corruptBroker':
        return corrupt(world, broker);
      case 'crashOnFullDisk':
        return this.#crashOnFullDisk();
      case 'wipeController':
        return wipe(world, rng.pick(controllers));
      case 'rollBackController':
        return this.#some(controllers, rng.pick([1, 1, 2, 3])).forEach((controller) => rollBack(world, controller));
      case 'longOutage':
        return this.#takeAway(broker, rng.between(10_000, 25_000));
      case 'strandFollowers':
        return this.#strandFollowers(target);
      default:
        unreachable(action);
    }
  }

  async #recover(): Promise<void> {
    const { world } = this;
    const { rng, brokers, controllers } = world;
    if (rng.chance(0.5)) for (const controller of controllers) controller.kill();
    await recoverQuorum(world, {
      controller: rng.pick(controllers),
      from: rng.chance(0.5) ? brokers : brokers.filter(() => rng.chance(0.4)),
      acceptsLoss: rng.chance(0.25),
      usesAnySource: rng.chance(0.2),
      interruptAfterMs: rng.chance(0.2) ? rng.between(0, 10) : undefined,
    });
  }

  #reassign(target: TopicPartition, replicas: readonly number[] | null): Promise<void> {
    const change = { ...target, replicas };
    const name = replicas === null ? 'cancelReassignment' : 'reassign';
    return this.commands.run(name, change, (admin) => admin.alterPartitionReassignments([change]));
  }

  /** The first topic stays, so that every run has records to check. */
  async #deleteTopic(topic: string): Promise<void> {
    if (topic === 'topic0' || isInternalTopic(topic)) return this.createTopic();
    // The deletion must not hide an earlier loss.
    void this.world.checkLastCopies();
    this.world.pendingDeletions.add(topic);
    return this.commands.run('deleteTopic', topic, (admin) => admin.deleteTopics([topic]));
  }

  async #deleteRecords({ topic, partition }: TopicPartition): Promise<void> {
    const { ledger, rng } = this.world;
    const isHere = (record: TopicPartition): boolean => record.topic === topic && record.partition === partition;
    const oldest = ledger.kept().filter(isHere).slice(0, 4);
    if (oldest.length === 0) return;
    const request = { topic, partition, beforeOffset: rng.pick(oldest).offset };
    void this.world.checkLastCopies();
    ledger.onDeletionRequested((record) => isHere(record) && record.offset < request.beforeOffset);
    await this.commands.run('deleteRecords', request, (admin) => admin.deleteRecords([request]));
  }

  /** Stops the followers one by one, and then loses the leader, so that the remaining logs all differ. */
  #strandFollowers({ topic, partition }: TopicPartition): void {
    const { world } = this;
    const { rng, brokers } = world;
    const { leader, replicas = [] } = world.image?.topics.named(topic)?.partitions[partition] ?? {};
    for (const broker of brokers.filter(({ id }) => replicas.includes(id))) {
      const atMs = broker.id === leader ? 5000 : rng.between(0, 4000);
      world.scheduleFault(atMs, 'maintenance', () => {
        if (broker.id !== leader) this.#stopFor(broker, 5500 - atMs);
        else if (rng.chance(0.3)) wipe(world, broker);
        else this.#takeAway(broker, 15_000);
      });
    }
  }

  /** Damages the end of a replica, which must then be fetched again. Its source may be no better off. */
  #crashOnFullDisk(): void {
    const { world } = this;
    const { rng, brokers } = world;
    const replicasOf = ({ topic, partition }: TopicPartition): readonly number[] =>
      world.image?.topics.named(topic)?.partitions[partition]?.replicas ?? [];
    // Only a replicated log is replaced.
    const replicated = world.partitions().filter((one) => replicasOf(one).length > 1);
    const target = rng.pick(replicated.length > 0 && rng.chance(0.8) ? replicated : world.allPartitions());
    const { topic, partition } = target;
    const holders = brokers.filter(({ id }) => replicasOf(target).includes(id));
    const [broker, other] = this.#some(holders, 2);
    if (broker === undefined) return;
    const name = `/${topic}-${partition}.`;
    leaveFree(world, broker, rng.pick([0.1, 0.1, 0.105, 0.25]));
    broker.losePower(false);
    corrupt(world, broker, name, true);
    if (other !== undefined && rng.chance(0.5)) corrupt(world, other, name);
    // The broker then learns its leader from the controllers, but cannot compare its log with the leader's.
    else if (other !== undefined && rng.chance(0.25)) new Outages(world).separate([broker], holders, 5000);
  }

  #takeAway(broker: RoleNode, ms: number): void {
    const { world } = this;
    if (world.rng.chance(0.6)) return this.#stopFor(broker, ms);
    world.note('brokers cut off', `${broker.name} for ${ms} ms`);
    new Outages(world).separate([broker], world.nodes, ms);
  }

  #stopFor(broker: RoleNode, ms: number): void {
    this.world.note('brokers stopped', `${broker.name} for ${ms} ms`);
    broker.isAbsent = true;
    broker.stop(1000);
    this.world.scheduler.after(ms, `${broker.name} may start`, () => (broker.isAbsent = false));
  }

  /** At most `count` items, in random order. */
  #some<T>(items: readonly T[], count: number): T[] {
    const rest = [...items];
    return items.slice(0, count).flatMap(() => rest.splice(this.world.rng.below(rest.length), 1));
  }
}
