/**
 * Group members under faults, against a model of the coordinator. Requests and responses are lost, delayed and
 * duplicated, members are removed, applications release slowly, subscriptions change, and memberships are resumed
 * while the old node is still active. The invariants are checked on the events that applications receive:
 *
 *   MPT1  no two applications process a partition, unless the group has removed one of them
 *   MPT2  an application is never assigned a partition that it already has
 *   MPT4  once faults end, every partition has exactly one owner, and all owners agree with the coordinator
 */
import { SeededRandom } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import fc from 'fast-check';
import { runs } from '../../../../../../test/support/run-count.js';
import { FakeGroup } from '../../testing/fake-group.js';
import type { FakeTopicPartition } from '../../testing/fake-group.js';
import { heartbeatRequest, toHeartbeatResult } from '../group-wire.js';
import { Member } from './member.js';
import type { Heartbeat, MemberEffect, ResumedMember } from './member-rules.js';

const REBALANCE_MS = 30_000;

interface InFlightHeartbeat {
  readonly to: Node;
  readonly id: number;
  readonly heartbeat: Heartbeat;
}

/** An application and the member that represents it. */
class Node {
  readonly member: Member;
  /** Keyed by `topic-partition`. */
  readonly working = new Set<string>();
  readonly toRelease = new Map<string, FakeTopicPartition & { readonly deadlineMs: number }>();
  isFinished = false;
  /** The group considers this member gone, so its actions no longer count. */
  isRemoved = false;
  /** The id under which its client resumed on another node. Responses to this member no longer reach the client. */
  resumedElsewhere = '';
  readonly isResumable: boolean;
  /** Partitions that its client already processes, and that are assigned to it again. */
  readonly resumed = new Set<string>();

  constructor(
    readonly name: string,
    options: { readonly resume?: ResumedMember; readonly isResumable?: boolean; readonly newId: () => string },
  ) {
    this.isResumable = options.isResumable ?? false;
    this.member = new Member({
      instanceId: '',
      rebalanceTimeoutMs: REBALANCE_MS,
      subscription: { topics: ['a', 'b'], pattern: '' },
      isResumable: this.isResumable,
      resume: options.resume,
      newMemberId: options.newId,
    });
  }
}

class RandomizedRun {
  readonly #random: SeededRandom;
  readonly #group: FakeGroup;
  readonly #counts = new Map([
    ['a', 3],
    ['b', 2],
  ]);
  #nodes: Node[] = [];
  #inFlight: InFlightHeartbeat[] = [];
  #now = 0;
  #ids = 0;
  moves = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#group = new FakeGroup(() =>
      [...this.#counts].flatMap(([topic, count]) =>
        Array.from({ length: count }, (_, partition) => ({ topic, topicId: `id-${topic}`, partition })),
      ),
    );
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step++) {
      this.#step();
      this.#checkInvariants();
    }
    this.#heal();
  }

  #step(): void {
    const roll = this.#random.below(100);
    if (roll < 5) this.#arrive();
    else if (roll < 55) this.#deliver();
    else if (roll < 70) this.#release();
    else if (roll < 80) this.#pass(this.#random.below(3_000));
    else if (roll < 83)
      this.#pick((node) =>
        node.member.subscribe({ topics: ['a', 'b'].slice(this.#random.below(2)), pattern: '' }, this.#now),
      );
    else if (roll < 86) this.#pick((node) => node.member.enforceRebalance(this.#now));
    else if (roll < 88) this.#pick((node) => this.#leave(node));
    else if (roll < 91) this.#remove();
    else if (roll < 94) this.#resumeElsewhere();
    else if (roll < 95) this.#counts.set('a', Math.min(8, (this.#counts.get('a') ?? 0) + 1));
    else this.#lose();
  }

  #arrive(): void {
    if (this.#alive().length >= 4) return;
    const isResumable = this.#random.below(2) === 0;
    const node = new Node(`n${this.#nodes.length}`, { newId: () => `m${this.#ids++}`, isResumable });
    this.#nodes.push(node);
    node.member.start(this.#now);
    this.#drain(node);
  }

  /** The client resumes on another node, and the old node has not noticed. */
  #resumeElsewhere(): void {
    this.#pick((node) => {
      const { memberId, memberEpoch, incarnation } = node.member.identity;
      if (memberEpoch <= 0 || node.isRemoved || !node.isResumable) return;
      const owned = [...node.working].map(toPartition);
      const newId = (): string => `m${this.#ids++}`;
      const resume = { memberId, memberEpoch, incarnation: incarnation + 1, owned };
      const next = new Node(`${node.name}'`, { newId, isResumable: true, resume });
      for (const key of node.working) {
        next.working.add(key);
        next.resumed.add(key);
      }
      // The client follows the new node's assignment, while the old node keeps running.
      node.working.clear();
      node.resumed.clear();
      node.toRelease.clear();
      node.isRemoved = true;
      node.resumedElsewhere = memberId;
      this.#nodes.push(next);
      next.member.start(this.#now);
      this.#drain(next);
    });
  }

  #leave(node: Node): void {
    node.working.clear();
    node.toRelease.clear();
    node.isFinished = true;
    node.member.leave(this.#now);
  }

  /** The coordinator expires the session, while the member keeps processing unaware. */
  #remove(): void {
    const ids = [...this.#group.members.keys()];
    const id = ids[this.#random.below(Math.max(1, ids.length))];
    if (id === undefined) return;
    this.#group.remove(id);
    this.#outOfTheGroup(id);
  }

  #outOfTheGroup(memberId: string): void {
    for (const node of this.#nodes) if (node.member.identity.memberId === memberId) node.isRemoved = true;
  }

  #release(): void {
    this.#pick((node) => {
      const [key, partition] = [...node.toRelease][0] ?? [];
      if (node.member.identity.memberId === node.resumedElsewhere) return;
      if (key === undefined || partition === undefined) return;
      node.toRelease.delete(key);
      node.working.delete(key);
      node.member.released([partition], this.#now);
    });
  }

  #pass(byMs: number): void {
    this.#now += byMs;
    for (const node of this.#nodes) {
      this.#endGraces(node);
      node.member.tick(this.#now);
      this.#drain(node);
    }
  }

  /** Partitions past their grace period are stopped, also by a client that has been silent since it moved. */
  #endGraces(node: Node): void {
    for (const [key, { deadlineMs }] of node.toRelease) {
      if (deadlineMs > this.#now) continue;
      node.toRelease.delete(key);
      const { memberId } = node.member.identity;
      for (const node of this.#nodes) if (node.member.identity.memberId === memberId) node.working.delete(key);
      for (const node of this.#nodes) if (node.member.identity.memberId === memberId) node.resumed.delete(key);
    }
  }

  #lose(): void {
    const message = this.#inFlight[this.#random.below(Math.max(1, this.#inFlight.length))];
    if (message === undefined) return;
    this.#inFlight = this.#inFlight.filter((other) => other !== message);
    message.to.member.failed(message.id, new BarnabasError('NETWORK_EXCEPTION', 'lost'), this.#now);
    this.#drain(message.to);
  }

  #deliver(): void {
    const index = this.#random.below(Math.max(1, Math.min(4, this.#inFlight.length)));
    const message = this.#inFlight[index];
    if (message === undefined) return;
    // One message in ten is delivered again later.
    if (this.#random.below(10) > 0) this.#inFlight.splice(index, 1);
    this.#deliverHeartbeat(message, this.#random.below(8) === 0);
  }

  #deliverHeartbeat({ to, id, heartbeat }: InFlightHeartbeat, isResponseLost: boolean): void {
    try {
      const description = { groupId: 'g', instanceId: '', rackId: '', clientId: '', assignor: '' };
      const request = heartbeatRequest({ ...description, rebalanceTimeoutMs: REBALANCE_MS }, heartbeat);
      const response = toHeartbeatResult(this.#group.heartbeat(overTheWire(request)));
      if (heartbeat.kind === 'leave') this.#outOfTheGroup(heartbeat.memberId);
      if (isResponseLost) to.member.failed(id, new BarnabasError('REQUEST_TIMED_OUT', 'lost'), this.#now);
      else to.member.answered(id, response, this.#now);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      to.member.failed(id, error, this.#now);
    }
    this.#drain(to);
  }

  #drain(node: Node): void {
    for (const effect of node.member.takeEffects()) this.#perform(node, effect);
  }

  #perform(node: Node, effect: MemberEffect): void {
    switch (effect.kind) {
      case 'send':
        this.#inFlight.push({ to: node, id: effect.id, heartbeat: effect.heartbeat });
        return;
      case 'farewell':
        this.#inFlight.push({ to: node, id: -1, heartbeat: effect.heartbeat });
        return;
      case 'joined':
        if (node.member.identity.memberId !== node.resumedElsewhere) node.isRemoved = false;
        return;
      case 'assigned':
        for (const partition of effect.partitions) {
          const key = keyOf(partition);
          const isResumed = node.resumed.delete(key);
          expect([node.name, key, node.working.has(key)]).toEqual([node.name, key, isResumed]); // MPT2
          node.working.add(key);
          this.moves++;
        }
        return;
      case 'revoked':
        for (const partition of effect.partitions) {
          node.resumed.delete(keyOf(partition));
          node.toRelease.set(keyOf(partition), { ...partition, deadlineMs: this.#now + effect.graceMs });
        }
        return;
      case 'lost':
      case 'fatal':
        node.working.clear();
        node.resumed.clear();
        node.toRelease.clear();
        if (effect.kind === 'fatal') node.isFinished = true;
        return;
      default:
    }
  }

  #checkInvariants(): void {
    const owners = new Map<string, string>();
    for (const node of this.#nodes.filter(({ isRemoved }) => !isRemoved)) {
      for (const key of node.working) {
        expect([key, owners.get(key), node.name]).toEqual([key, undefined, node.name]); // MPT1
        owners.set(key, node.name);
      }
    }
  }

  #heal(): void {
    if (this.#alive().length === 0) this.#arrive();
    this.#settle();
    // Nodes whose client has moved notice that their connection is dead.
    for (const node of this.#nodes.filter((node) => node.member.identity.memberId === node.resumedElsewhere)) {
      node.member.abandon();
      node.isFinished = true;
    }
    // Nodes that no longer reach the group.
    const alive = new Set(this.#alive().map(({ member }) => member.identity.memberId));
    for (const id of [...this.#group.members.keys()]) if (!alive.has(id)) this.#group.remove(id);
    this.#settle();
    this.#checkInvariants();
    const worked = this.#alive().flatMap(({ working }) => [...working]);
    const subscribed = new Set([...this.#group.members.values()].flatMap(({ topics }) => topics));
    const all = [...this.#counts]
      .filter(([topic]) => subscribed.has(topic))
      .flatMap(([topic, count]) => Array.from({ length: count }, (_, partition) => `${topic}-${partition}`));
    expect(worked.sort()).toEqual(all.sort()); // MPT4
  }

  /** All messages are delivered, and all applications respond immediately. */
  #settle(): void {
    for (let round = 0; round < 60; round++) {
      while (this.#inFlight.length > 0) this.#deliverHeartbeat(this.#inFlight.shift() as InFlightHeartbeat, false);
      for (const node of this.#nodes) {
        for (const key of node.toRelease.keys()) node.working.delete(key);
        node.member.released([...node.toRelease.values()], this.#now);
        node.toRelease.clear();
        this.#drain(node);
      }
      this.#pass(1_000);
    }
  }

  #alive(): Node[] {
    return this.#nodes.filter(({ isFinished, member }) => !isFinished && !member.isOver);
  }

  #pick(run: (node: Node) => void): void {
    const alive = this.#alive();
    const node = alive[this.#random.below(Math.max(1, alive.length))];
    if (node === undefined) return;
    run(node);
    this.#drain(node);
  }
}

function overTheWire(request: v1.ConsumerGroupHeartbeatRequest): v1.ConsumerGroupHeartbeatRequest {
  return v1.ConsumerGroupHeartbeatRequest.decode(v1.ConsumerGroupHeartbeatRequest.encode(request).finish());
}

function keyOf({ topic, partition }: { readonly topic: string; readonly partition: number }): string {
  return `${topic}-${partition}`;
}

function toPartition(key: string): FakeTopicPartition {
  const [topic = '', number = ''] = key.split('-');
  return { topic, topicId: `id-${topic}`, partition: Number(number) };
}

test('under random faults no partition is owned by two group members, and eventually each partition has an owner', () => {
  let moves = 0;
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 1_000_000_000 }), (seed) => {
      const run = new RandomizedRun(seed);
      run.run(250);
      moves += run.moves;
    }),
    { numRuns: 40 },
  );
  expect(moves).toBeGreaterThan(10 * runs(40));
});
