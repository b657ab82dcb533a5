/**
 * Runs membership changes and leadership transfers for callers, by sequencing the core's single steps and waiting for
 * each. Keeps no Raft state: it re-examines the core after each driver pass.
 *
 * Invariants:
 *   MEM1  one change runs at a time, and none during a transfer
 *   MEM2  each call settles exactly once, no later than its deadline
 */
import { deferred, toError } from '@barnabas/common';
import type { Clock, Deferred, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { isPlainText, isSame, majorityOf, memberOf } from '../core/index.js';
import type { ChangeRejection, Member, MembershipChange, RaftCore, TransferRejection } from '../core/index.js';
import type { MembershipOptions, ReplicaKey } from '../types.js';

export interface MembershipPorts {
  readonly self: Member;
  readonly core: RaftCore;
  readonly timers: Timers;
  readonly clock: Clock;
  readonly electionTimeoutMs: number;
  readonly hasResponded: (member: Member, withinMs: number) => boolean;
  /** Nodes that recently announced themselves to this node. */
  readonly observers: () => readonly Member[];
  readonly notController: () => BarnabasError;
  /** Schedules a driver pass after a change to the core. */
  readonly wake: () => void;
}

interface Waiting {
  /** Checks the core's state. Returns undefined to keep waiting. May throw. */
  readonly evaluate: () => unknown;
  readonly done: Deferred<unknown>;
}

export class Membership {
  #waiting: Waiting[] = [];
  #isBusy = false;
  /** Whether the deadline of the current call has passed. */
  #isExpired = false;

  constructor(readonly ports: MembershipPorts) {}

  get isBusy(): boolean {
    return this.#isBusy;
  }

  add(voter: ReplicaKey & { readonly endpoint?: string }, { timeoutMs }: MembershipOptions): Promise<void> {
    return this.#runExclusive(timeoutMs, async () => {
      const { term } = await this.#waitForLeadership();
      const { configuration } = this.ports.core.status;
      const existingMember = memberOf(configuration, voter.id);
      const votes = existingMember !== undefined && configuration.voters.includes(existingMember);
      if (existingMember !== undefined && (votes || !isTarget(voter, existingMember))) {
        await this.#move(voter, existingMember, term);
        return;
      }
      if (existingMember === undefined)
        await this.#applyChange({ kind: 'addLearner', member: this.#observer(voter) }, term);
      await this.#promote(voter.id, term);
    });
  }

  remove(voter: ReplicaKey, { timeoutMs }: MembershipOptions): Promise<void> {
    return this.#runExclusive(timeoutMs, async () => {
      const { term } = await this.#waitForLeadership();
      const existingMember = memberOf(this.ports.core.status.configuration, voter.id);
      if (existingMember === undefined || !isTarget(voter, existingMember)) throw notFound(voter);
      await this.#checkMajorityWithout(existingMember);
      await this.#applyChange({ kind: 'remove', id: voter.id }, term);
    });
  }

  transfer(to: number | undefined, { timeoutMs }: MembershipOptions): Promise<number> {
    return this.#runExclusive(timeoutMs, async () => {
      const { core, self, wake } = this.ports;
      if (to === self.id && core.status.role === 'leader') return self.id;
      const target = core.transferLeadership(to);
      if (typeof target === 'string') throw this.#rejectionError(target);
      const { term } = core.status;
      wake();
      return this.#until(() => {
        const { role, leaderId, transferringTo, term: now } = core.status;
        if (role === 'leader' && now === term) {
          if (transferringTo !== undefined) return undefined;
          throw new BarnabasError(
            'REQUEST_TIMED_OUT',
            `Node ${target} did not become leader within the election timeout. Check that it is running and following the leader.`,
            { target },
          );
        }
        return leaderId;
      });
    });
  }

  /** Re-evaluates the waiting conditions. Called after each pass. */
  checkWaiters(): void {
    const all = this.#waiting;
    this.#waiting = [];
    for (const waiting of all) {
      try {
        const result = waiting.evaluate();
        if (result === undefined) this.#waiting.push(waiting);
        else waiting.done.resolve(result);
      } catch (error) {
        waiting.done.reject(toError(error));
      }
    }
  }

  /** Rejects all waiters, when the deadline passes or the node stops. */
  end(): void {
    this.#isExpired = true;
    for (const { done } of this.#waiting.splice(0)) done.reject(unknownOutcome());
  }

  /** Runs a call exclusively, with a deadline. */
  async #runExclusive<T>(timeoutMs: number, run: () => Promise<T>): Promise<T> {
    if (this.#isBusy) throw this.#rejectionError('busy');
    this.#isBusy = true;
    this.#isExpired = false;
    const timer = this.ports.timers.after(timeoutMs, () => this.end());
    try {
      return await run();
    } finally {
      timer.cancel();
      this.#isBusy = false;
    }
  }

  /** Resolves once this leader has committed an entry of its term and can start changes. */
  #waitForLeadership(): Promise<{ readonly term: number }> {
    const { core } = this.ports;
    const isLeader = (): boolean => core.status.role === 'leader';
    if (!isLeader()) return Promise.reject(this.ports.notController());
    return this.#until(() => {
      if (!isLeader()) throw this.ports.notController();
      const { termStartIndex = 0, configurationIndex, commitIndex, term } = core.status;
      return commitIndex >= Math.max(termStartIndex, configurationIndex) ? { term } : undefined;
    });
  }

  /** A removal takes effect at once, and cannot be undone without a majority of the remaining voters. */
  async #checkMajorityWithout(removed: Member): Promise<void> {
    const { self, core, clock, electionTimeoutMs, hasResponded } = this.ports;
    const remaining = core.status.configuration.voters.filter((voter) => !isSame(voter, removed));
    const startMs = clock.monotonic();
    await this.#until(() => {
      const waitedMs = Math.ceil(clock.monotonic() - startMs);
      const silent = remaining.filter((voter) => !isSame(voter, self) && !hasResponded(voter, waitedMs));
      if (silent.length === 0 || remaining.length - silent.length >= majorityOf(remaining.length)) return true;
      if (core.status.role !== 'leader') throw this.ports.notController();
      if (waitedMs < 2 * electionTimeoutMs) return undefined;
      throw invalid(
        `Cannot remove voter ${removed.id}: the quorum would lose its majority. First start or remove the voters that do not respond: ${silent.map(({ id }) => id).join(', ')}.`,
      );
    });
  }

  /** Makes one change, and waits until it is committed. */
  async #applyChange(change: MembershipChange, term: number): Promise<void> {
    const { core, wake } = this.ports;
    if (core.status.term !== term) throw this.ports.notController();
    const changeResult = core.changeMembership(change);
    if (typeof changeResult === 'string') throw this.#rejectionError(changeResult);
    wake();
    await this.#waitForCommit(changeResult);
  }

  #waitForCommit(placed: { readonly index: number; readonly term: number }): Promise<unknown> {
    const { core } = this.ports;
    return this.#until(() => {
      const { commitIndex, role, term } = core.status;
      // This also covers a leader that stepped down because it committed its own removal.
      if (commitIndex >= placed.index && core.termAt(placed.index) === placed.term) return true;
      if (role !== 'leader' || term !== placed.term) throw unknownOutcome();
      return undefined;
    });
  }

  async #promote(id: number, term: number): Promise<void> {
    const { core } = this.ports;
    for (;;) {
      await this.#until(() => {
        const { role, configuration, term: now } = core.status;
        const learner = memberOf(configuration, id);
        if (role !== 'leader' || now !== term || learner === undefined) throw unknownOutcome();
        return core.isCaughtUp(learner) || undefined;
      });
      const changeResult = core.changeMembership({ kind: 'promote', id });
      if (typeof changeResult !== 'string') {
        this.ports.wake();
        await this.#waitForCommit(changeResult);
        return;
      }
      // On 'behind', the learner has just fallen behind again, so retry.
      if (changeResult !== 'behind') throw this.#rejectionError(changeResult);
    }
  }

  /** Handles a node that is already a member: only its endpoint can change. */
  async #move(voter: ReplicaKey & { readonly endpoint?: string }, known: Member, term: number): Promise<void> {
    const { endpoint } = voter;
    if (!isTarget(voter, known) || endpoint === undefined || endpoint === known.endpoint) {
      throw new BarnabasError(
        'DUPLICATE_VOTER',
        `Node ${voter.id} is already a voter, with directory id ${known.directoryId}. If that disk is lost, start the node with an empty one, and it replaces the voter automatically.`,
        { id: known.id, directoryId: known.directoryId },
      );
    }
    checkEndpoint(endpoint);
    await this.#applyChange({ kind: 'update', member: { ...known, endpoint } }, term);
  }

  #observer(voter: ReplicaKey & { readonly endpoint?: string }): Member {
    const match = this.ports.observers().find((observer) => observer.id === voter.id && isTarget(voter, observer));
    if (match === undefined) throw notFound(voter);
    const endpoint = voter.endpoint ?? match.endpoint;
    checkEndpoint(endpoint);
    return { ...match, endpoint };
  }

  #until<T>(evaluate: () => T | undefined): Promise<T> {
    if (this.#isExpired) return Promise.reject(unknownOutcome());
    const done = deferred<unknown>();
    this.#waiting.push({ evaluate, done });
    this.ports.wake();
    return done.promise as Promise<T>;
  }

  #rejectionError(rejection: ChangeRejection | TransferRejection): BarnabasError {
    switch (rejection) {
      case 'notLeader':
        return this.ports.notController();
      case 'busy':
        return invalid('Another quorum change or leadership transfer is in progress. Wait for it to complete.');
      case 'exists':
        return new BarnabasError('DUPLICATE_VOTER', 'The node is already a voter');
      case 'unknown':
        return new BarnabasError('VOTER_NOT_FOUND', 'The voter is not in the quorum');
      case 'lastVoter':
        return invalid('Cannot remove the last voter. Add another voter first.');
      case 'behind':
        return new BarnabasError('REQUEST_TIMED_OUT', 'The new voter has not caught up');
      case 'itself':
        return invalid('The node is already the leader');
      case 'noOtherVoter':
        return invalid('Cannot transfer leadership: there is no other voter');
    }
  }
}

function isTarget({ id, directoryId }: ReplicaKey, member: Member): boolean {
  return directoryId === undefined ? member.id === id : isSame(member, { id, directoryId });
}

function checkEndpoint(endpoint: string): void {
  if (endpoint === '' || !isPlainText(endpoint)) throw invalid(`A voter's endpoint must be host:port, not ${endpoint}`);
}

function notFound({ id, directoryId }: ReplicaKey): BarnabasError {
  const disk = directoryId === undefined ? '' : ` with directory id ${directoryId}`;
  return new BarnabasError(
    'VOTER_NOT_FOUND',
    `Node ${id}${disk} is unknown to this controller. Check that it is running and can reach this controller.`,
    {
      id,
    },
  );
}

function unknownOutcome(): BarnabasError {
  return new BarnabasError(
    'REQUEST_TIMED_OUT',
    'The quorum change timed out. Describe the quorum to check its progress.',
  );
}

function invalid(text: string): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', text);
}
