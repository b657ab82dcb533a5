/**
 * The members of a run. Each slot has a language and an initial gateway, and its process is killed, asked to leave,
 * disrupted and restarted. Each process is a separate member in the history: `go-2.1` is the first process in the
 * second Go slot.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GroupMember } from '../../support/group-member.js';
import type { Program } from '../../support/examples.js';
import { loadClock, startTimeout } from '../../support/load-clock.js';
import type { GroupEvent } from './history.js';

export interface MemberPoolOptions {
  /** The programs by language. Slots are assigned to them round-robin. */
  readonly programs: ReadonlyMap<string, Program>;
  readonly slots: number;
  /** Each slot starts with a different gateway. */
  readonly bootstrap: readonly string[];
  readonly group: string;
  readonly topic: string;
  readonly areStatic: boolean;
  readonly logs: string;
  readonly onEvent: (event: GroupEvent) => void;
  /** Reports a failure. */
  readonly onProblem: (text: string) => void;
}

/** How long a member may take to leave. Its commit and leave request may wait for a new coordinator. */
const LEAVE_MS = 30_000;
const RESTART_AFTER_MS = 500;

export interface Slot {
  /** Language and number. */
  readonly name: string;
  readonly language: string;
  readonly program: Program;
  readonly bootstrap: readonly string[];
  incarnations: number;
  member: GroupMember | undefined;
  memberName: string;
  memberId: string;
  /** The member's gateway. A direct member has none. */
  address: string;
  /** The active faults that block it. */
  blockingFaults: number;
  /** The partitions that it reports owning. */
  readonly owned: Set<number>;
  /** When it last received a record. */
  lastRecordMs: number;
  isExpectedToEnd: boolean;
}

export class MemberPool {
  readonly slots: readonly Slot[];
  readonly #options: MemberPoolOptions;
  #isClosing = false;

  constructor(options: MemberPoolOptions) {
    this.#options = options;
    const programs = [...options.programs];
    this.slots = Array.from({ length: options.slots }, (_, index) => {
      const [language, program] = programs[index % programs.length] ?? ['', undefined];
      if (program === undefined) throw new Error('there is no program for members');
      const round = Math.floor(index / programs.length);
      // Spreads each language over all gateways.
      const first = (index + round) % options.bootstrap.length;
      return {
        name: `${language}-${round + 1}`,
        language,
        program,
        bootstrap: [...options.bootstrap.slice(first), ...options.bootstrap.slice(0, first)],
        incarnations: 0,
        member: undefined,
        memberName: '',
        memberId: '',
        address: '',
        owned: new Set<number>(),
        blockingFaults: 0,
        lastRecordMs: 0,
        isExpectedToEnd: false,
      };
    });
  }

  /** Starts a process in the slot, unless one is running. */
  start(slot: Slot): void {
    if (this.#isClosing || (slot.member !== undefined && !slot.member.hasExited)) return;
    const { group, topic, areStatic, logs, onEvent, onProblem } = this.#options;
    const name = `${slot.name}.${++slot.incarnations}`;
    const now = () => loadClock.now();
    slot.memberName = name;
    slot.isExpectedToEnd = false;
    slot.blockingFaults = 0;
    slot.owned.clear();
    const member = new GroupMember({
      program: slot.program,
      bootstrap: slot.bootstrap,
      group,
      topic,
      instanceId: areStatic ? slot.name : undefined,
      logFile: path.join(logs, `${slot.name}.log`),
      listener: {
        onJoined: (memberId, address) => {
          slot.memberId = memberId;
          slot.address = address;
        },
        onAssigned: (partition, offset) => {
          slot.owned.add(partition);
          onEvent({ kind: 'assigned', atMs: now(), member: name, memberId: slot.memberId, partition, offset });
        },
        onGone: (partition, kind) => {
          slot.owned.delete(partition);
          onEvent({ kind, atMs: now(), member: name, partition });
        },
        onRecord: (partition, offset, value) => {
          slot.lastRecordMs = now();
          onEvent({
            kind: 'record',
            atMs: now(),
            member: name,
            partition,
            offset,
            value: Number(value.split(' ', 1)[0]),
          });
        },
        onUnexpectedLine: (line) => onProblem(`${name} has printed: ${line}`),
      },
    });
    slot.member = member;
    void member.exited.then(async ({ code, signal }) => {
      onEvent({ kind: 'exit', atMs: now(), member: name });
      if (slot.isExpectedToEnd || this.#isClosing) return;
      onProblem(`${name} exited unexpectedly with ${signal ?? `code ${code}`}`);
      await sleep(RESTART_AFTER_MS);
      if (slot.member === member) this.start(slot);
    });
  }

  /** The slots whose process is running and not blocked by a fault. */
  get running(): readonly Slot[] {
    return this.slots.filter(({ member, blockingFaults }) => member?.hasExited === false && blockingFaults === 0);
  }

  /** Whether a member that believes it owns the partition is blocked by a fault. */
  isBlocked(partition: number): boolean {
    return this.slots.some(({ owned, blockingFaults }) => blockingFaults > 0 && owned.has(partition));
  }

  /** The slot's name and process, as a fault target. */
  processOf({ memberName: name, member }: Slot): { readonly name: string; readonly process: GroupMember | undefined } {
    return { name, process: member };
  }

  /** The member name of each running process. */
  *names(): Iterable<readonly [pid: number, name: string]> {
    for (const { member, memberName } of this.slots) {
      if (member?.hasExited !== false) continue;
      for (const pid of member.pids) yield [pid, memberName];
    }
  }

  /** Marks the member's process as blocked until the returned function is called. */
  block(slot: Slot): () => void {
    const { member, memberName } = slot;
    const { onEvent } = this.#options;
    slot.blockingFaults++;
    onEvent({ kind: 'hindered', atMs: loadClock.now(), member: memberName });
    return () => {
      onEvent({ kind: 'free', atMs: loadClock.now(), member: memberName });
      if (slot.member === member) slot.blockingFaults--;
    };
  }

  /** kill -9. */
  async kill(slot: Slot): Promise<void> {
    const { member } = slot;
    if (member === undefined || member.hasExited) return;
    slot.isExpectedToEnd = true;
    this.#options.onEvent({ kind: 'kill', atMs: loadClock.now(), member: slot.memberName });
    member.signal('SIGKILL');
    await member.exited;
    slot.owned.clear();
  }

  /** Sends SIGTERM, so that the member leaves gracefully. */
  async stop(slot: Slot): Promise<void> {
    const { member, memberName } = slot;
    if (member === undefined || member.hasExited) return;
    slot.isExpectedToEnd = true;
    this.#options.onEvent({ kind: 'stop', atMs: loadClock.now(), member: memberName });
    member.signal('SIGTERM');
    const cancelTimeout = startTimeout(LEAVE_MS, () => {
      this.#options.onProblem(`${memberName} has not left ${LEAVE_MS} ms after SIGTERM, and is killed`);
      this.#options.onEvent({ kind: 'kill', atMs: loadClock.now(), member: memberName });
      member.signal('SIGKILL');
    });
    const { code } = await member.exited;
    cancelTimeout();
    if (code !== 0 && code !== null) this.#options.onProblem(`${memberName} has left with code ${code}`);
    slot.owned.clear();
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.slots.map((slot) => this.stop(slot)));
  }

  /** Stops every process, regardless of its state. */
  async close(): Promise<void> {
    this.#isClosing = true;
    for (const { member } of this.slots) member?.signal('SIGKILL');
    await Promise.all(this.slots.flatMap(({ member }) => (member === undefined ? [] : [member.exited])));
  }
}

/** Looks up a member's process by its name. */
export function languageOf(memberName: string): string {
  return memberName.slice(0, memberName.lastIndexOf('-'));
}
