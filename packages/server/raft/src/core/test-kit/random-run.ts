/**
 * Runs a quorum under random faults derived from one seed: lost, duplicated, delayed and reordered messages, network
 * partitions, crashes that lose unsynced data, permanently lost disks, snapshots and slow disks. Meanwhile members join
 * and leave, leadership is transferred, and clients read. The checker runs after every event. At the end all faults are
 * healed: the quorum must commit again in bounded time, and all members must catch up.
 *
 * Tick durations differ between nodes by at most a fifth, and any node may pause for any length of time. A disk is lost
 * only if a majority of voters remains in every configuration that any node may know.
 */
import { assert, InvariantError, messageOf, present, SeededRandom } from '@barnabas/common';
import { changed, isSame, majorityOf, NO_MEMBERS } from '../index.js';
import type { Configuration, CoreOptions, MembershipChange, Message, NodeId } from '../index.js';
import { Checker } from './checker.js';
import { describeConfiguration, describeMessage, describeReady } from './format.js';
import { bytesOf, memberNamed, TestNode, votersNamed } from './test-node.js';
import type { Packet } from './test-node.js';

export interface RandomRunOptions {
  readonly seed: number;
  /** The number of initial voters. A few more nodes may join. */
  readonly nodes: number;
  readonly events: number;
  /** Creates faulty nodes, to verify that the checker catches them. */
  readonly makeNode?: (options: CoreOptions, configuration: Configuration) => TestNode;
}

export interface RandomRunResult {
  readonly committed: number;
  readonly elections: number;
  readonly restores: number;
  readonly reads: number;
  /** Membership changes that a leader started. */
  readonly changes: number;
  /** Leaders elected through a leadership transfer. */
  readonly transfers: number;
  readonly lostDisks: number;
}

const ELECTION_TICKS = 8;
/** The number of nodes that start as non-voters. */
const JOINERS = 2;
/** The minimum duration of a tick, relative to a nominal duration of 1. */
const MIN_TICK = 0.8;
const HEALING_ROUNDS = 400;
/** The number of final events that a failure report shows. */
const TRACED_EVENTS = 60;

export function randomRun(options: RandomRunOptions): RandomRunResult {
  const run = new RandomRun(options);
  try {
    return run.all();
  } catch (error) {
    const text = messageOf(error);
    const trace = run.trace.flatMap((line) => line());
    throw new InvariantError(`seed ${options.seed}: ${text}\n${trace.join('\n')}`);
  }
}

type EventKind =
  | ('deliver' | 'tick' | 'store' | 'propose' | 'read' | 'compact' | 'crash' | 'start' | 'cutOff' | 'join')
  | ('announce' | 'change' | 'transfer' | 'loseDisk');

/** Picks the frequency of each event kind per seed, so some runs have many crashes and others a slow disk. */
function eventWeights(random: SeededRandom): EventKind[] {
  const upTo = (most: number): number => 1 + random.below(most);
  const counts: Readonly<Record<EventKind, number>> = {
    deliver: 400 + upTo(800),
    tick: 30 + upTo(100),
    store: 100 + upTo(200),
    propose: upTo(150),
    read: upTo(50),
    compact: upTo(10),
    crash: upTo(8),
    start: 10 + upTo(40),
    cutOff: upTo(8),
    join: upTo(25),
    announce: 20 + upTo(20),
    change: 10 + upTo(80),
    transfer: upTo(12),
    loseDisk: random.below(2),
  };
  return (Object.keys(counts) as EventKind[]).flatMap((kind) => Array.from({ length: counts[kind] }, () => kind));
}

class RandomRun {
  /** The most recent events, formatted only when a failure is reported. */
  readonly trace: (() => readonly string[])[] = [];
  readonly #random: SeededRandom;
  readonly #nodes: TestNode[];
  readonly #checker: Checker;
  readonly #cut = new Set<NodeId>();
  /** Nodes whose clock is paused. */
  readonly #frozen = new Set<NodeId>();
  /** Copies of messages to deliver after a long delay. */
  #latePackets: Packet[] = [];
  /** The event kinds to pick from, each repeated according to its weight. */
  readonly #kinds: readonly EventKind[];
  readonly #lossOneIn: number;
  #network: Packet[] = [];
  #isHealed = false;
  #proposals = 0;
  #reads = 0;
  #restores = 0;
  #readsProven = 0;
  #changes = 0;
  #transfers = 0;
  #lostDisks = 0;
  #now = 0;
  readonly #lastTick = new Map<NodeId, number>();
  #terms = new Set<number>();

  constructor(readonly options: RandomRunOptions) {
    this.#random = new SeededRandom(options.seed);
    this.#kinds = eventWeights(this.#random);
    this.#lossOneIn = 5 + this.#random.below(200);
    const ids = Array.from({ length: options.nodes + JOINERS }, (_, index) => index + 1);
    const first = votersNamed(...ids.slice(0, options.nodes));
    const make = options.makeNode ?? ((...args) => new TestNode(...args));
    this.#nodes = ids.map((id) =>
      make(
        {
          id,
          directoryId: memberNamed(id).directoryId,
          electionTicks: ELECTION_TICKS,
          heartbeatTicks: 2,
          random: this.#random,
          maxInflightBytes: 500,
          keepBehindSnapshotBytes: this.#random.below(2) * 300,
          maxAppendBytes: 200,
          maxInflightAppends: 3,
        },
        id <= options.nodes ? first : NO_MEMBERS,
      ),
    );
    this.#checker = new Checker(this.#nodes);
  }

  all(): RandomRunResult {
    for (let event = 0; event < this.options.events; event++) this.#event();
    this.#heal();
    return {
      committed: this.#checker.committedIndex,
      elections: this.#terms.size,
      restores: this.#restores,
      reads: this.#readsProven,
      changes: this.#changes,
      transfers: this.#transfers,
      lostDisks: this.#lostDisks,
    };
  }

  #event(): void {
    const kind = this.#kinds[this.#random.below(this.#kinds.length)];
    // If messages are waiting only for disks, complete a write. If nothing is waiting, advance time.
    const storing = kind === 'deliver' ? this.#nodes.find(({ group }) => group !== undefined) : undefined;
    const node = storing ?? present(this.#nodes[this.#random.below(this.#nodes.length)], 'node');
    if (kind === 'deliver' && this.#network.length > 0) this.#deliverOne();
    else if (kind === 'start') this.#start(node);
    else if (kind === 'cutOff') this.#cutOff(node);
    else if (kind === 'join') this.#join();
    else if (kind === 'loseDisk') this.#loseDisk(node);
    else if (node.running) {
      if ((kind === 'store' || kind === 'deliver') && node.group !== undefined) this.#store(node);
      else if (kind === 'propose') this.#propose(node);
      else if (kind === 'read') this.#read(node);
      else if (kind === 'compact') node.compact();
      else if (kind === 'crash') this.#crash(node);
      else if (kind === 'announce') this.#announce(node);
      else if (kind === 'change') this.#change(node);
      else if (kind === 'transfer') this.#transfer(node);
      else this.#tick(node);
    }
    this.#checker.check(node);
  }

  /** Advances the global time, and ticks one node if its tick is due. */
  #tick(node: TestNode): void {
    this.#now += 1 / this.#nodes.length;
    if (this.#frozen.has(node.id)) return;
    const last = this.#lastTick.get(node.id) ?? Number.NEGATIVE_INFINITY;
    if (this.#now - last < MIN_TICK) return;
    this.#lastTick.set(node.id, this.#now);
    node.core.tick();
    this.#pass(node);
  }

  /** A node that has no vote, or knows no leader, announces itself to all others; some of these messages arrive. */
  #announce(node: TestNode): void {
    const { configuration, leaderId } = node.core.status;
    const votes = configuration.voters.some((voter) => isSame(voter, node.member));
    if ((votes && leaderId !== undefined) || this.#cut.has(node.id)) return;
    for (const other of this.#nodes) {
      if (other === node || !other.running || this.#cut.has(other.id)) continue;
      if (this.#isHealed || this.#random.below(2) === 0) other.core.observe(node.member);
    }
  }

  #change(node: TestNode): void {
    const { role, configuration } = node.core.status;
    if (role !== 'leader') return;
    const pick = <T>(list: readonly T[]): T | undefined => list[this.#random.below(Math.max(1, list.length))];
    const [observer, learner] = [pick(node.core.observers), pick(configuration.learners)];
    // Remove a member that lost its disk first, because its replacement cannot join until then.
    const members = [...configuration.voters, ...configuration.learners];
    const dead = members.find((member) => !this.#hasDisk(member));
    const leaving = dead ?? pick(members);
    const choices: (MembershipChange | undefined)[] = [
      observer && { kind: 'addLearner', member: observer },
      learner && { kind: 'promote', id: learner.id },
      leaving && { kind: 'remove', id: leaving.id },
      observer && { kind: 'addLearner', member: observer },
      learner && { kind: 'promote', id: learner.id },
    ];
    const change = pick(choices);
    if (change === undefined) return;
    const next = changed(configuration, change);
    if (typeof next === 'string' || !this.#hasMajority(next)) return;
    if (typeof node.core.changeMembership(change) === 'string') return;
    this.#changes++;
    this.#addTrace(() => [`${node.id} begins to ${change.kind}`]);
    this.#pass(node);
  }

  #hasDisk(member: { readonly id: NodeId; readonly directoryId: string }): boolean {
    return this.#nodes.some((node) => isSame(node.member, member));
  }

  /** Whether a majority of the configuration's voters still have their disks. */
  #hasMajority({ voters }: Configuration): boolean {
    return voters.filter((voter) => this.#hasDisk(voter)).length >= majorityOf(voters.length);
  }

  #transfer(node: TestNode): void {
    const target = node.core.transferLeadership(
      this.#random.below(2) === 0 ? undefined : 1 + this.#random.below(this.#nodes.length),
    );
    if (typeof target === 'string') return;
    this.#addTrace(() => [`${node.id} transfers leadership to ${target}`]);
    this.#pass(node);
  }

  #loseDisk(node: TestNode): void {
    const known = this.#nodes.flatMap((other) => [
      ...other.configurations,
      ...(other.running ? [other.core.status.configuration] : []),
    ]);
    const survives = known.every(({ voters }) => {
      const remainingVoters = voters.filter((voter) => this.#hasDisk(voter) && !isSame(voter, node.member));
      return voters.length === 0 || remainingVoters.length >= majorityOf(voters.length);
    });
    if (!survives) return;
    this.#addTrace(() => [`${node.id} loses its disk`]);
    this.#lostDisks++;
    this.#checker.lost(node);
  }

  #propose(node: TestNode): void {
    const count = 1 + this.#random.below(3);
    const commands = Array.from({ length: count }, () => bytesOf(String(++this.#proposals)));
    if (node.core.propose(commands) !== undefined) this.#pass(node);
  }

  #read(node: TestNode): void {
    const id = ++this.#reads;
    this.#checker.readRequested(id);
    if (node.core.read(id)) this.#pass(node);
  }

  #crash(node: TestNode): void {
    const stored = this.#random.below(2) === 0;
    this.#addTrace(() => [`${node.id} crashes${stored ? ', group stored' : ''}`]);
    node.crash(stored);
  }

  #start(node: TestNode): void {
    if (node.running) return;
    this.#addTrace(() => [`${node.id} starts`]);
    node.start();
    this.#checker.restarted(node);
    this.#pass(node);
  }

  #cutOff(node: TestNode): void {
    if (this.#cut.size < this.#nodes.length / 2) this.#cut.add(node.id);
    if (this.#random.below(2) === 0) this.#frozen.add(node.id);
  }

  #join(): void {
    this.#cut.clear();
    this.#frozen.clear();
    this.#network.push(...this.#latePackets);
    this.#latePackets = [];
  }

  #store(node: TestNode): void {
    const { group } = node;
    if (group === undefined) return;
    const messages = node.store();
    this.#checker.stored(node, group);
    this.#send(node, messages);
    this.#pass(node);
  }

  #pass(node: TestNode): void {
    const ready = node.ready();
    this.#addTrace(() => describeReady(ready).map((line) => `${node.id} ${line}`));
    this.#checker.ready(node, ready);
    this.#checker.check(node);
    if (ready.restore !== undefined) this.#restores++;
    this.#readsProven += ready.reads.length;
    if (node.core.status.role === 'leader') this.#terms.add(node.core.status.term);
    this.#send(node, ready.messages);
  }

  #send(node: TestNode, messages: readonly Message[]): void {
    this.#checker.sent(node, messages);
    for (const message of messages) {
      if (message.type === 'vote' && message.force) this.#transfers++;
      if (this.#cut.has(node.id) || this.#cut.has(message.to)) {
        if (message.type === 'installSnapshot') node.core.snapshotEnded(message.to);
        continue;
      }
      if (message.type !== 'installSnapshot') {
        this.#network.push({ message });
        continue;
      }
      const content = node.contentOf(message);
      if (content !== undefined) this.#network.push({ message, content });
      node.core.snapshotEnded(message.to);
    }
  }

  #deliverOne(): void {
    if (this.#network.length === 0) return;
    // Deliver mostly in order, and drop or duplicate a few messages.
    const index = this.#isHealed || this.#random.below(4) > 0 ? 0 : this.#random.below(this.#network.length);
    const fate = this.#isHealed ? 99 : this.#random.below(this.#lossOneIn);
    const packet = present(this.#network[index], 'packet');
    if (fate !== 0) this.#network.splice(index, 1);
    if (packet.message.type === 'installSnapshot' && this.#random.below(2) === 0) this.#latePackets.push(packet);
    if (fate === 1) return;
    const to = present(this.#nodes[packet.message.to - 1], 'node');
    if (!to.running || this.#cut.has(to.id)) return;
    this.#addTrace(() => [`deliver ${describeMessage(packet.message)}`]);
    to.receive(packet);
    this.#pass(to);
  }

  /** Heals all faults. A leader must then be elected and commit, and all nodes must catch up. */
  #heal(): void {
    this.#isHealed = true;
    this.#join();
    for (const node of this.#nodes) this.#start(node);
    let target: { readonly term: number; readonly index: number } | undefined;
    for (let round = 0; round < HEALING_ROUNDS; round++) {
      this.#now++;
      for (const node of this.#nodes) this.#tick(node);
      for (const node of this.#nodes) this.#announce(node);
      for (let busy = true; busy; ) {
        for (const node of this.#nodes) this.#store(node);
        while (this.#network.length > 0) this.#deliverOne();
        busy = this.#nodes.some((node) => node.group !== undefined);
      }
      const leader = this.#nodes.find((node) => node.core.status.role === 'leader');
      // A stale leader may accept the proposal and lose it when deposed, so propose again in each term.
      if (leader !== undefined && leader.core.status.term !== target?.term) {
        const proposed = leader.core.propose([bytesOf('last')]);
        if (proposed !== undefined) target = { term: leader.core.status.term, index: proposed.lastIndex };
      }
      const reached = target?.index ?? Number.POSITIVE_INFINITY;
      // A new disk with a member's node id receives nothing until that member is removed.
      const members = [
        ...(leader?.core.status.configuration.voters ?? []),
        ...(leader?.core.status.configuration.learners ?? []),
      ];
      const served = this.#nodes.filter(({ id, member }) =>
        members.every((one) => one.id !== id || isSame(one, member)),
      );
      if (leader !== undefined && served.every((node) => node.applied.length >= reached)) return;
    }
    const states = this.#nodes
      .map(({ core }) => core.status)
      .map((s) => `${s.role} ${s.term} ${s.commitIndex}/${s.lastIndex} ${describeConfiguration(s.configuration)}`);
    assert(false, 'a healed quorum makes progress', { states: states.join('; ') });
  }

  #addTrace(line: () => readonly string[]): void {
    this.trace.push(line);
    if (this.trace.length > TRACED_EVENTS) this.trace.shift();
  }
}
