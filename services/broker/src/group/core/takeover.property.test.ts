/**
 * Randomized runs of a group whose members need local state for their partitions. The topics `orders` and `payments`
 * are copartitioned.
 */
import fc from 'fast-check';
import { runs } from '../../../../../test/support/runs.js';
import { partitionKey } from '../../coordinator/core/partition-key.js';
import { TestMetadata } from '../../coordinator/core/test-kit/metadata.js';
import { sortedMembers, stateOf, targetOf } from './group-image.js';
import { TestCoordinator } from './test-kit/coordinator.js';
import { TestMember } from './test-kit/member.js';

const TOPICS = ['orders', 'payments'];
const MEMBERS = 5;
const MOST = 12;
const STEPS = ['join', 'leave', 'die', 'pause', 'ready', 'beat', 'wait', 'move', 'grow'] as const;

const steps = fc.array(
  fc.record({
    what: fc.constantFrom(...STEPS, 'join', 'ready', 'ready'),
    who: fc.nat(MEMBERS - 1),
    /** Bit masks of partition numbers: those that the member is ready for, and those ready for `orders` only. */
    ready: fc.nat(2 ** MOST - 1),
    half: fc.nat(2 ** MOST - 1),
  }),
  { minLength: 5, maxLength: 30 },
);

interface Step {
  readonly what: (typeof STEPS)[number];
  readonly who: number;
  readonly ready: number;
  readonly half: number;
}

class Life {
  readonly #at = new TestCoordinator({ metadata: new TestMetadata() });
  readonly #living = new Map<string, TestMember>();
  /** The partitions that each member last reported as ready. Undefined for a member that does not report readiness. */
  readonly #said = new Map<string, ReadonlySet<number> | undefined>();
  /** Counts the partitions that a ready member has taken over from another member. */
  takenOver = 0;
  #partitions = 4;
  #joins = 0;
  #half: readonly number[] = [];

  constructor() {
    for (const topic of TOPICS) this.#at.metadata.addTopic(topic, this.#partitions);
  }

  step({ what, who, ready: bits, half }: Step): void {
    const id = `member-${who}`;
    const member = this.#living.get(id);
    this.#half = this.#numbers().filter((number) => (half & ~bits & (1 << number)) !== 0);
    const ready = new Set(this.#numbers().filter((number) => (bits & (1 << number)) !== 0));
    const before = this.owners();
    if (what === 'join' && member === undefined) this.#join(who, ready);
    if (what === 'ready' && member !== undefined && this.#said.get(id) !== undefined) this.#say(id, member, ready);
    if (what === 'beat') this.#beat();
    if (what === 'wait') this.#wait();
    if (what === 'move') this.#at.move({ compacted: (bits & 1) === 1 });
    if (what === 'grow') this.#grow();
    if (member !== undefined && what === 'leave') member.leave();
    // A static member leaves temporarily.
    if (what === 'pause' && member?.options.instanceId !== undefined) member.beat({ memberEpoch: -2 });
    if (['leave', 'die', 'pause'].includes(what)) this.#living.delete(id);
    const speaker = what === 'join' || what === 'ready' ? id : undefined;
    this.#judge(before, speaker, ready);
  }

  /** Joins all members, makes them ready for all partitions, and sends heartbeats until nothing changes. */
  heal(): { readonly state: string; readonly loads: readonly number[]; readonly owned: number } {
    this.#half = [];
    for (let who = 0; who < MEMBERS; who++) if (!this.#living.has(`member-${who}`)) this.#join(who, new Set());
    this.#wait();
    const all = new Set(this.#numbers());
    for (const [id, member] of this.#living) if (this.#said.get(id) !== undefined) this.#say(id, member, all);
    for (let round = 0; round < 10; round++) this.#beat();
    const group = this.#at.shard.group('g');
    if (group === undefined) throw new Error('the group is gone');
    return {
      state: stateOf(group),
      loads: sortedMembers(group).map(({ assigned }) => assigned.size / TOPICS.length),
      owned: group.owners.size / TOPICS.length,
    };
  }

  get partitions(): number {
    return this.#partitions;
  }

  /** Returns the target owner of each partition number. */
  owners(): ReadonlyMap<number, string> {
    const group = this.#at.shard.group('g');
    const owners = new Map<number, string>();
    for (const { id } of group === undefined ? [] : sortedMembers(group)) {
      for (let number = 0; group !== undefined && number < this.#partitions; number++) {
        const has = TOPICS.map((topic) =>
          targetOf(group, id).has(partitionKey(this.#at.metadata.topicId(topic), number)),
        );
        // The partitions of one task are never split between members.
        expect(has[0]).toBe(has[1]);
        if (has[0] === true) owners.set(number, id);
      }
    }
    return owners;
  }

  #join(who: number, ready: ReadonlySet<number>): void {
    const id = `member-${who}`;
    // The last member runs an older release that does not report readiness. The second member is static.
    const isOld = who === MEMBERS - 1;
    this.#said.set(id, isOld ? undefined : ready);
    const member = new TestMember(this.#at, id, {
      serverAssignor: 'range',
      topicNames: TOPICS,
      incarnation: ++this.#joins,
      ...(who === 1 ? { instanceId: 'static' } : {}),
      ...(isOld ? {} : { ready: this.#keys(ready) }),
    });
    this.#living.set(id, member);
    member.beat();
  }

  #say(id: string, member: TestMember, ready: ReadonlySet<number>): void {
    this.#said.set(id, ready);
    member.beat({ enforceRebalance: true, ready: this.#keys(ready) });
  }

  #keys(numbers: ReadonlySet<number>) {
    return TOPICS.flatMap((topic, index) =>
      [...numbers, ...(index === 0 ? this.#half : [])].map((partition) => ({
        topicId: this.#at.metadata.topicId(topic),
        partition,
      })),
    );
  }

  #numbers(): number[] {
    return Array.from({ length: this.#partitions }, (_, number) => number);
  }

  #beat(): void {
    for (const member of this.#living.values()) member.beat();
  }

  /** Advances time until the sessions of silent members have expired. */
  #wait(): void {
    for (let round = 0; round < 8; round++) {
      this.#at.pass(this.#at.settings.sessionTimeoutMs / 4);
      this.#beat();
      this.#at.tick();
    }
  }

  #grow(): void {
    if (this.#partitions === MOST) return;
    this.#partitions++;
    for (const topic of TOPICS) this.#at.metadata.grow(topic, this.#partitions);
    this.#at.take(this.#at.shard.metadataChanged(this.#at.metadata.image));
  }

  #judge(before: ReadonlyMap<number, string>, speaker: string | undefined, ready: ReadonlySet<number>): void {
    const group = this.#at.shard.group('g');
    if (group === undefined || group.members.size === 0) return;
    const after = this.owners();
    expect(after.size).toBe(this.#partitions);
    for (const [number, owner] of after) {
      const old = before.get(number);
      if (old === undefined || old === owner || !group.members.has(old)) continue;
      // The partition moved away from a current member, so either that member was not ready or the new owner is.
      if (this.#said.get(owner) === undefined || this.#said.get(old)?.has(number) !== true) continue;
      expect({ number, owner, isReady: ready.has(number) }).toEqual({ number, owner: speaker, isReady: true });
      this.takenOver++;
    }
  }
}

test('a partition stays with a ready owner until its new owner is ready, and the group ends up balanced', () => {
  let takenOver = 0;
  fc.assert(
    fc.property(steps, (all) => {
      const life = new Life();
      for (const step of all) life.step(step);
      const { state, loads, owned } = life.heal();
      expect({ state, owned, members: loads.length }).toEqual({
        state: 'Stable',
        owned: life.partitions,
        members: MEMBERS,
      });
      expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1);
      takenOver += life.takenOver;
    }),
    { seed: 441, numRuns: 50 },
  );
  // Check that the runs included takeovers.
  expect(takenOver).toBeGreaterThan(runs(10, 0));
});
