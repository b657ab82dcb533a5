/**
 * Quorum configurations: applying a change, encoding a configuration in an entry, and tracking which one is in effect
 * at each log index.
 *
 * Membership changes one member at a time (dissertation, 4.1), so any majority before a change overlaps any majority
 * after it. A new voter joins in two steps, first as a learner.
 */
import { assert, present } from '@barnabas/common';
import type { Configuration, Entry, EntryKind, Member, MembershipChange, NodeId, ReplicaId } from './types.js';

export const NO_MEMBERS: Configuration = { voters: [], learners: [] };

/** The reason that a membership change was rejected. */
export type ChangeRejection =
  /** This node is not the leader. */
  | 'notLeader'
  /** A change or a transfer is in progress, or this leader has not yet committed an entry in its term. */
  | 'busy'
  /** A member with that node id already exists. */
  | 'exists'
  /** There is no such member. */
  | 'unknown'
  /** The member is the only voter. */
  | 'lastVoter'
  /** The learner is too far behind to vote. */
  | 'behind';

export const isMembershipChange = (kind: EntryKind): kind is Exclude<EntryKind, 'command' | 'noop'> =>
  kind !== 'command' && kind !== 'noop';

export const isSame = (a: ReplicaId, b: ReplicaId): boolean => a.id === b.id && a.directoryId === b.directoryId;

export function memberOf({ voters, learners }: Configuration, id: NodeId): Member | undefined {
  return voters.find((member) => member.id === id) ?? learners.find((member) => member.id === id);
}

/** Returns the configuration that results from a change, or the reason to reject the change. */
export function changed(from: Configuration, change: MembershipChange): Configuration | ChangeRejection {
  const { voters, learners } = from;
  const withoutMember = (members: readonly Member[], id: NodeId): Member[] =>
    members.filter((member) => member.id !== id);
  switch (change.kind) {
    case 'addLearner': {
      if (memberOf(from, change.member.id) !== undefined) return 'exists';
      return { voters, learners: [...learners, change.member] };
    }
    case 'promote': {
      const learner = learners.find(({ id }) => id === change.id);
      if (learner === undefined) return memberOf(from, change.id) === undefined ? 'unknown' : 'exists';
      return { voters: [...voters, learner], learners: withoutMember(learners, change.id) };
    }
    case 'remove': {
      if (memberOf(from, change.id) === undefined) return 'unknown';
      if (voters.length === 1 && voters[0]?.id === change.id) return 'lastVoter';
      return { voters: withoutMember(voters, change.id), learners: withoutMember(learners, change.id) };
    }
    case 'replace': {
      const { member } = change;
      const remaining = changed(from, { kind: 'remove', id: member.id });
      return typeof remaining === 'string' ? remaining : changed(remaining, { kind: 'addLearner', member });
    }
    case 'update': {
      const existingMember = memberOf(from, change.member.id);
      if (existingMember === undefined || !isSame(existingMember, change.member)) return 'unknown';
      const replaceMember = (members: readonly Member[]): Member[] =>
        members.map((member) => (member === existingMember ? change.member : member));
      return { voters: replaceMember(voters), learners: replaceMember(learners) };
    }
  }
}

/**
 * version u8 (1), then voters and learners, each: count u16, then of each member
 * id u32, directory id: length u16 and bytes, endpoint: length u16 and bytes. Big-endian; texts are ASCII.
 */
const VERSION = 1;

export function encodeConfiguration({ voters, learners }: Configuration): Uint8Array {
  const bytes: number[] = [VERSION];
  const u16 = (value: number): void => void bytes.push((value >>> 8) & 0xff, value & 0xff);
  const writeText = (value: string): void => {
    assert(isPlainText(value), 'a directory id or endpoint must be a short ASCII string', { value });
    u16(value.length);
    for (let index = 0; index < value.length; index++) bytes.push(value.charCodeAt(index));
  };
  for (const members of [voters, learners]) {
    u16(members.length);
    for (const { id, directoryId, endpoint } of members) {
      u16(id >>> 16);
      u16(id & 0xffff);
      writeText(directoryId);
      writeText(endpoint);
    }
  }
  return Uint8Array.from(bytes);
}

/** Whether a string can be encoded in a configuration. */
export function isPlainText(value: string): boolean {
  return value.length <= 1000 && /^[\x21-\x7e]*$/.test(value);
}

/** Returns undefined if the bytes are not a valid configuration. */
export function decodeConfiguration(bytes: Uint8Array): Configuration | undefined {
  let position = 0;
  let isIntact = true;
  const u8 = (): number => {
    const value = bytes[position++];
    isIntact &&= value !== undefined;
    return value ?? 0;
  };
  const u16 = (): number => u8() * 0x100 + u8();
  const readText = (): string => {
    let value = '';
    for (let remaining = u16(); remaining > 0 && isIntact; remaining--) value += String.fromCharCode(u8());
    return value;
  };
  const members = (): Member[] => {
    const list: Member[] = [];
    for (let remaining = u16(); remaining > 0 && isIntact; remaining--) {
      list.push({ id: u16() * 0x1_0000 + u16(), directoryId: readText(), endpoint: readText() });
    }
    return list;
  };
  if (u8() !== VERSION) return undefined;
  const configuration = { voters: members(), learners: members() };
  return isIntact && position === bytes.length ? configuration : undefined;
}

/**
 * Tracks the configuration in effect at each index: the one at the log's base, plus one for each later change.
 * Truncating the log rolls back the truncated changes.
 */
export class Configurations {
  #history: { readonly index: number; readonly configuration: Configuration }[];

  constructor(index: number, configuration: Configuration) {
    this.#history = [{ index, configuration }];
  }

  get #last(): { readonly index: number; readonly configuration: Configuration } {
    return present(this.#history.at(-1), 'configuration');
  }
  /** The current configuration: the last in the log, committed or not (dissertation, 4.1). */
  get latest(): Configuration {
    return this.#last.configuration;
  }
  /** The index at which the current configuration took effect. */
  get latestIndex(): number {
    return this.#last.index;
  }

  /** The configuration that was in effect at an index. */
  at(index: number): Configuration {
    const match = this.#history.findLast((candidate) => candidate.index <= index);
    return present(match, 'configuration at an entry', { index }).configuration;
  }

  appended({ index, kind, command }: Entry): void {
    if (!isMembershipChange(kind)) return;
    const configuration = present(decodeConfiguration(command), 'configuration in an entry', { index });
    this.#history.push({ index, configuration });
  }

  truncatedFrom(index: number): void {
    while (this.#history.length > 1 && this.#last.index >= index) this.#history.pop();
  }

  /** Discards the history up to this index, except for the last configuration in it. */
  compactedTo(index: number): void {
    const keepFrom = this.#history.findLastIndex((one) => one.index <= index);
    this.#history = this.#history.slice(Math.max(0, keepFrom));
  }

  restored(index: number, configuration: Configuration): void {
    this.#history = [{ index, configuration }];
  }
}
