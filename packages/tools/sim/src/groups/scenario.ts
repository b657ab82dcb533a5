/**
 * Consumer groups on a cluster of real controllers and brokers. Members built from the real Membership and real
 * consumers join, leave, stall, crash, resume and misreport, while coordinators move and topics change. After all
 * faults are healed, every group must be stable and must have received and committed every record.
 */
import { audit } from '../cluster/final-audit.js';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClusterProducer } from '../cluster/clients/producer.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { Violation } from '../kernel/violation.js';
import { BUSY_OWNER_BUG, BusyOwnerRun } from './directed.js';
import { MisbehavingMember } from './members/misbehaving-member.js';
import { MemberSlot } from './members/member-slot.js';
import { GroupNemesis } from './nemesis.js';
import { GROUP_BUGS } from './injected-bugs/index.js';
import { NO_GROUP_BUG } from './injected-bugs/injected-bug.js';
import type { GroupBug } from './injected-bugs/injected-bug.js';
import { spreadOf, unmetGroupConditions } from './progress.js';
import { GroupsWorld } from './world.js';

export const groupsScenario: Scenario = {
  name: 'groups',
  events: 6000,
  bugs: GROUP_BUGS,
  directed: [BUSY_OWNER_BUG],
  minCounts: {
    'jobs suspended': 20,
    'responses that waited for memory': 5,
    'records acknowledged': 3000,
    'records delivered': 4000,
    'records delivered again': 100,
    'partitions assigned': 200,
    'commits acknowledged': 500,
    'offsets fetched': 100,
    'heartbeats accepted': 1000,
    'coordinator faults': 10,
    'heartbeats rejected with FENCED_MEMBER_EPOCH': 5,
    'heartbeats rejected with NOT_COORDINATOR': 10,
    'heartbeats rejected with UNRELEASED_INSTANCE_ID': 10,
    'offsets reset': 1,
    'duplicate commits': 5,
    leave: 2,
    crash: 5,
    stall: 2,
    busy: 2,
    resubscribe: 2,
    rewind: 2,
    enforce: 2,
    resume: 5,
    duplicateInstance: 5,
    cutOff: 2,
    'false heartbeats': 2,
    'idle periods of groups': 3,
    kill: 2,
    restart: 2,
    morePartitions: 1,
  },
  run: (options: RunOptions) => run('groups', options, () => createRun(options)),
};

function createRun(options: RunOptions): ScenarioRun {
  const bug = GROUP_BUGS.find(({ name }) => name === options.bug) ?? NO_GROUP_BUG;
  const isDirected = (options.directed ?? bug.name) === BUSY_OWNER_BUG;
  return isDirected ? new BusyOwnerRun(options.seed, bug) : new GroupsRun(options, bug);
}

class GroupsRun implements ScenarioRun {
  readonly sim: GroupsWorld;
  readonly #nemesis: ClusterNemesis;
  readonly #admin: ClusterAdmin;
  readonly #producers: readonly ClusterProducer[];
  readonly #slots: ReadonlyMap<string, readonly MemberSlot[]>;
  readonly #misbehavingMembers: readonly MisbehavingMember[];

  constructor(
    private readonly options: RunOptions,
    bug: GroupBug,
  ) {
    const world = new GroupsWorld(options.seed, bug);
    const { groups } = world.groups;
    this.sim = world;
    this.#admin = new ClusterAdmin(world);
    this.#producers = Array.from({ length: world.plan.producers }, (_, index) => new ClusterProducer(world, index));
    this.#slots = new Map(
      groups.map(({ groupId, members }) => [groupId, members.map((plan) => new MemberSlot(world, groupId, plan))]),
    );
    this.#misbehavingMembers = groups
      .filter(({ hasMisbehavingMember }) => hasMisbehavingMember)
      .map(({ groupId }) => new MisbehavingMember(world, groupId));
    this.#nemesis = new ClusterNemesis(world, this.#admin);
    new GroupNemesis(world, this.#slots);
    new Operator(world, this.#admin);
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    await this.#nemesis.healAfter(events, this.options.events);
    await events.until(
      'all topics exist and all nodes are serving',
      () => this.#admin.isDone && sim.nodes.every(({ isServing }) => isServing),
      () => this.sim.unmetConditions().join('; '),
    );
    for (const misbehaving of this.#misbehavingMembers) misbehaving.end();
    for (const slots of this.#slots.values()) for (const slot of slots) slot.heal();
    for (const producer of this.#producers) producer.finish(sim.partitions());
    await events.until(
      'every group is stable and has read and committed everything',
      () => this.#unmetConditions().length === 0,
      () => this.#unmetConditions().join('; '),
    );
    for (const { groupId, members } of sim.groups.groups) {
      const spread = spreadOf(sim, groupId);
      if (spread > 1 && members.every(({ assignor }) => assignor !== 'range')) {
        throw new Violation('balanced', 'a stable group is not balanced', { groupId, spread });
      }
    }
    const failure = await events.of('every log can be read', audit(sim), () => false);
    if (failure !== undefined) throw failure;
  }

  #unmetConditions(): string[] {
    const waiting = this.#producers.filter(({ isDone }) => !isDone).map((producer) => producer.describe());
    const unmetConditions = [...waiting, ...this.sim.unmetConditions()];
    if (unmetConditions.length > 0) return unmetConditions;
    return [...this.#slots].flatMap(([groupId, slots]) => unmetGroupConditions(this.sim, groupId, slots));
  }
}
