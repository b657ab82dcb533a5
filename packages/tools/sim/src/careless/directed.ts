/**
 * Directed scenarios for the careless operator: fixed steps take the place of the operator and of random faults. The
 * runbooks, the checks and the final audit are those of a random run.
 */
import { present } from '@barnabas/common';
import { TRANSACTION_STATE_TOPIC } from '@barnabas/protocol';
import type { Events } from '../kernel/scenario-run.js';
import type { Commands } from './commands.js';
import { wipe } from './disks.js';
import type { ProductionBroker } from './nodes.js';
import type { CarelessWorld } from './world.js';

const TOPIC = 'topic0';

/** The steps of a scenario. Brokers are identified by their ids, and all steps concern partition 0. */
export class Director {
  constructor(
    readonly world: CarelessWorld,
    private readonly commands: Commands,
    private readonly events: Events,
    readonly untilHealthy: () => Promise<void>,
  ) {}

  broker(id: number): ProductionBroker {
    return present(this.world.brokers[id - 1], `broker ${id}`);
  }

  /** Starts with some acknowledged records on brokers 1 and 2. Broker 1 leads. */
  async begin(): Promise<void> {
    this.createTopic(TOPIC, [1, 2]);
    await this.untilMore('records acknowledged', 3);
  }

  createTopic(name: string, replicas: readonly number[], configs: Record<string, string> = {}): void {
    const topic = { name, assignments: [replicas], configs };
    void this.commands.run('createTopic', topic, (admin) => admin.createTopics([topic]));
  }

  async reassign(topic: string, replicas: readonly number[]): Promise<void> {
    const change = { topic, partition: 0, replicas };
    void this.commands.run('reassign', change, (admin) => admin.alterPartitionReassignments([change]));
    const actual = (): readonly number[] | undefined => this.world.image?.topics.named(topic)?.partitions[0]?.replicas;
    await this.until(`${topic} has moved`, () => String(actual()) === String(replicas));
    await this.untilHealthy();
  }

  until(what: string, holds: () => boolean): Promise<void> {
    return this.events.until(what, holds, () => what);
  }

  untilMore(counter: string, increase: number): Promise<void> {
    const target = this.world.counters.of(counter) + increase;
    return this.until(`there are ${target} ${counter}`, () => this.world.counters.of(counter) >= target);
  }
}

export type DirectedScenario = (director: Director) => Promise<void>;

/** Only a follower has an acknowledged record, above its high watermark, when its leader returns without it. */
const leaderRolledBack: DirectedScenario = async (director) => {
  const { world } = director;
  const [leader, follower] = [director.broker(1), director.broker(2)];
  const replicaOn = ({ node }: ProductionBroker) => present(node?.driver.find(TOPIC, 0), 'a replica');
  // The rollback is detected, and the partition stays offline, if the disk's generation advances after the snapshot.
  const generation = (): number | undefined => leader.logs?.identity?.mark?.generation;
  const previous = generation();
  await director.until('the disk has a new generation', () => generation() !== previous);
  const restore = leader.snapshotDisk();
  const offset = replicaOn(leader).logEndOffset;
  await director.until('the follower has another record', () => replicaOn(follower).logEndOffset > offset);
  world.network.links.cut(leader.name, follower.name);
  await director.until('it is acknowledged', () => world.ledger.kept().some((record) => record.offset >= offset));
  follower.isAbsent = true;
  follower.stop(100);
  await director.until('the follower has left', () => follower.isDown && replicaOn(leader).isr.length === 1);
  leader.losePower(false);
  leader.disk.wasRestored = true;
  world.damage(leader, restore, { isRollback: true });
  world.network.join();
  await director.until('the leader is back', () => leader.node?.driver.find(TOPIC, 0)?.isLeader === true);
  await director.untilMore('records acknowledged', 1);
  follower.isAbsent = false;
};

/** A broker loses its disk, fetches its records again, and then gives up its replica. */
const recoveredAndMoved: DirectedScenario = async (director) => {
  wipe(director.world, director.broker(2));
  await director.untilHealthy();
  await director.reassign(TOPIC, [1, 3]);
  await director.until('the replica is deleted', () => director.world.counters.of('destroyed: held-elsewhere') > 0);
};

/** The coordinator's log is lost, and later transactions commit. */
const transactionStateLost: DirectedScenario = async (director) => {
  // A transaction with a single leader needs no coordinator.
  director.createTopic('topic1', [2, 1]);
  await director.untilMore('transactions aborted', 1);
  await director.reassign(TRANSACTION_STATE_TOPIC, [3]);
  wipe(director.world, director.broker(3));
  await director.until('the loss is named', () => director.world.ledger.hasLostTransactionState());
  for (let left = 15; left > 0; left--) await director.untilMore('transactions committed', 1);
};

/** The only in-sync replica goes offline after one failed write, and a lagging one returns to an automatic election. */
const completeReplicaFailed: DirectedScenario = async (director) => {
  const { world } = director;
  const [leader, follower] = [director.broker(3), director.broker(2)];
  const state = () => world.image?.topics.named('topic1')?.partitions[0];
  const acknowledged = (): number => world.ledger.kept().filter(({ topic }) => topic === 'topic1').length;
  director.createTopic('topic1', [3, 2], { 'unclean.leader.election.enable': 'true' });
  await director.until('the topic has a record', () => acknowledged() > 0);
  follower.isAbsent = true;
  follower.stop(100);
  await director.until('the follower has left', () => follower.isDown && state()?.isr.length === 1);
  const shared = acknowledged();
  await director.until('the follower lacks records', () => acknowledged() > shared + 1);
  await director.until('a write has failed', () => {
    if (leader.node?.driver.find('topic1', 0)?.isLogFailed === true) return true;
    leader.disk.heal();
    leader.disk.failNextWrite('refused');
    return false;
  });
  leader.disk.heal();
  follower.isAbsent = false;
  await director.until('an election has run', () => world.counters.of('unclean elections') > 0);
};

/** By the name of the injected bug that each exposes. */
export const DIRECTED_CARELESS_SCENARIOS: ReadonlyMap<string, DirectedScenario> = new Map([
  ['abort-after-lost-state', transactionStateLost],
  ['count-own-replica', recoveredAndMoved],
  ['overlook-failed-logs', completeReplicaFailed],
  ['trust-follower-watermark', leaderRolledBack],
]);
