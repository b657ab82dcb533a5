/**
 * One group whose members assign the work among themselves (Kafka's classic protocol), as its coordinator sees it.
 *
 *   phase      begins when                                            ends when
 *   gathering  the first member joins an empty group                  no member has joined for a while
 *   joining    a member comes, goes, or wants other work              all members have joined, or the time is over
 *   assigning  the members know each other                            the leader has handed the assignments over
 *   stable     every member can have its assignment                   see joining
 *
 * Facts about members and the moves between phases. Does not own: sessions and deadlines, who waits, records
 * (classic-groups.ts).
 *
 * Invariants:
 *   CG1  every member knows one protocol that all know
 *   CG2  a generation has the same members from its beginning to its end, but for those that leave it and static ones
 *        whose place another process has taken
 * Protocol: docs/protocols/groups.md, section 13.
 */
import type { internal, v1 } from '@barnabas/protocol';
import type { GroupState } from './group-image.js';

export interface ClassicMember {
  readonly id: string;
  /** Empty for a dynamic member. */
  readonly instanceId: string;
  readonly clientId: string;
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  /** What it knows, the best first. */
  readonly protocols: readonly v1.GroupProtocol[];
  readonly assignment: Buffer;
}

export type ClassicPhase = 'gathering' | 'joining' | 'assigning' | 'stable';

export class ClassicGroup {
  phase: ClassicPhase = 'gathering';
  /** When gathering ends, however many come; in monotonic milliseconds. */
  gatheredByMs = 0;
  protocolType = '';
  protocol = '';
  leaderId = '';
  /** In the order in which they came. */
  #members = new Map<string, ClassicMember>();
  /** Who has joined, or asked for its assignment, in this phase. */
  readonly #present = new Set<string>();
  /** What the leader has handed over, until it is in the log. */
  #given: ReadonlyMap<string, Buffer> | undefined;

  /** `generation`: the last that the group had. */
  constructor(
    readonly id: string,
    public generation: number,
  ) {}

  /** As the log has it. */
  static restored(id: string, generation: number, recorded: internal.ClassicGeneration): ClassicGroup {
    const group = new ClassicGroup(id, generation);
    const { protocolType, protocol, leaderId } = recorded;
    Object.assign(group, { phase: 'stable', protocolType, protocol, leaderId });
    for (const { memberId, metadata, ...member } of recorded.members) {
      group.#members.set(memberId, { ...member, id: memberId, protocols: [{ name: protocol, metadata }] });
    }
    return group;
  }

  /** Kafka's PreparingRebalance is Reconciling here, and its CompletingRebalance Assigning. */
  get state(): GroupState {
    if (this.phase === 'stable') return 'Stable';
    return this.phase === 'assigning' ? 'Assigning' : 'Reconciling';
  }

  get members(): ReadonlyMap<string, ClassicMember> {
    return this.#members;
  }

  get present(): ReadonlySet<string> {
    return this.#present;
  }

  get isComplete(): boolean {
    return this.#present.size === this.#members.size;
  }

  /** The others wait so long for one that does not join again. */
  get patienceMs(): number {
    return Math.max(0, ...[...this.#members.values()].map(({ rebalanceTimeoutMs }) => rebalanceTimeoutMs));
  }

  holderOf(instanceId: string): ClassicMember | undefined {
    if (instanceId === '') return undefined;
    return [...this.#members.values()].find((member) => member.instanceId === instanceId);
  }

  /** Whether a member that knows these protocols keeps CG1; `memberId` is its own, whose earlier ones do not count. */
  accepts(memberId: string, protocolType: string, protocols: readonly v1.GroupProtocol[]): boolean {
    const others = [...this.#members.values()].filter(({ id }) => id !== memberId);
    if (others.length === 0) return true;
    return protocolType === this.protocolType && shared([{ protocols }, ...others]).length > 0;
  }

  put(member: ClassicMember): void {
    this.#members.set(member.id, member);
  }

  /** Another process has taken the place of a static member. */
  replace(oldId: string, member: ClassicMember): void {
    const all = [...this.#members].map(([id, one]) =>
      id === oldId ? ([member.id, member] as const) : ([id, one] as const),
    );
    this.#members = new Map(all);
    this.#present.delete(oldId);
    if (this.leaderId === oldId) this.leaderId = member.id;
  }

  remove(memberId: string): void {
    this.#members.delete(memberId);
    this.#present.delete(memberId);
  }

  arrive(memberId: string): void {
    this.#present.add(memberId);
  }

  gather(phase: 'gathering' | 'joining'): void {
    this.phase = phase;
    this.#given = undefined;
    this.#present.clear();
  }

  /** The members that are here become the next generation; static ones that are not keep their places. */
  begin(): void {
    const first = [...this.#members.keys()].find((id) => this.#present.has(id)) ?? '';
    if (!this.#present.has(this.leaderId)) this.leaderId = first;
    this.protocol = this.#elected();
    this.generation += 1;
    this.phase = 'assigning';
    this.#present.clear();
  }

  /** They count once they are in the log. */
  give(assignments: readonly v1.ClassicAssignment[]): internal.ClassicGeneration {
    const given = new Map(assignments.map(({ memberId, assignment }) => [memberId, assignment]));
    this.#given = given;
    return this.recorded((member) => given.get(member.id) ?? NOTHING);
  }

  /** A record of this generation stands in the log. */
  settle(): void {
    if (this.#given === undefined) return;
    for (const member of this.#members.values()) {
      this.#members.set(member.id, { ...member, assignment: this.#given.get(member.id) ?? NOTHING });
    }
    this.#given = undefined;
    this.phase = 'stable';
    this.#present.clear();
  }

  /** For the log. */
  recorded(assignmentOf = ({ assignment }: ClassicMember): Buffer => assignment): internal.ClassicGeneration {
    const { protocolType, protocol, leaderId } = this;
    const members = [...this.#members.values()].map(({ id: memberId, protocols: _, ...member }) => ({
      ...member,
      memberId,
      metadata: this.metadataOf(memberId),
      assignment: assignmentOf({ ...member, id: memberId, protocols: [] }),
    }));
    return { protocolType, protocol, leaderId, members };
  }

  /** What a member has given with the protocol of this generation. */
  metadataOf(memberId: string): Buffer {
    const { protocols = [] } = this.#members.get(memberId) ?? {};
    return protocols.find(({ name }) => name === this.protocol)?.metadata ?? NOTHING;
  }

  /** Each member has a vote, for the best of what all know. */
  #elected(): string {
    const members = [...this.#members.values()];
    const candidates = shared(members);
    const votes = new Map(candidates.map((name) => [name, 0]));
    for (const { protocols } of members) {
      const vote = protocols.find(({ name }) => votes.has(name))?.name ?? '';
      votes.set(vote, (votes.get(vote) ?? 0) + 1);
    }
    return [...votes].sort(([, one], [, other]) => other - one)[0]?.[0] ?? '';
  }
}

const NOTHING = Buffer.alloc(0);

export function sameProtocols(one: readonly v1.GroupProtocol[], other: readonly v1.GroupProtocol[]): boolean {
  const isSame = ({ name, metadata }: v1.GroupProtocol, index: number) =>
    other[index]?.name === name && metadata.equals(other[index].metadata);
  return one.length === other.length && one.every(isSame);
}

/** What all know, as the first has them. */
function shared([first, ...others]: readonly Pick<ClassicMember, 'protocols'>[]): string[] {
  const knows = ({ protocols }: Pick<ClassicMember, 'protocols'>, name: string): boolean =>
    protocols.some((one) => one.name === name);
  return (first?.protocols ?? []).map(({ name }) => name).filter((name) => others.every((one) => knows(one, name)));
}
