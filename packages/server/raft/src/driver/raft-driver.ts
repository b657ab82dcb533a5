/**
 * Runs a Raft core against a disk, a network and a clock. Inputs update the core immediately. Later in the same event
 * loop turn, one pass performs the resulting work, so inputs that arrive together are written and sent together. Inputs
 * that arrive during a write accumulate in the next group.
 *
 * The driver orders effects but makes no Raft decisions.
 * Invariants:
 *   RD1  at most one group is being written at a time, and its messages are sent once it is on disk
 *   RD2  after a fault, nothing is written, sent, applied or reported as successful
 * Protocol: docs/protocols/raft.md, section 8.
 */
import { deferred, EventQueue, toError } from '@barnabas/common';
import type { Clock, Deferred, Logger, Timer, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { isPlainText, isSame } from '../core/index.js';
import type { InstallSnapshot, Member, PersistGroup, RaftCore, Ready, ReplicaId, SnapshotMark } from '../core/index.js';
import type { Announce, PeerMessage } from '../peer-message.js';
import type { OverwriteGuard } from '../storage/overwrite-guard.js';
import type { RaftStorage } from '../storage/raft-storage.js';
import type { RaftTransport } from '../transport/types.js';
import type {
  Committed,
  MembershipOptions,
  ProposeOptions,
  RaftConfig,
  RaftNode,
  RaftStatus,
  ReplicaKey,
  ReplicaStatus,
  StateMachine,
  Voter,
} from '../types.js';
import { Applier } from './applier.js';
import { Barriers } from './barriers.js';
import { Discovery } from './discovery.js';
import { Founding } from './founding.js';
import { HeldProposals } from './held-proposals.js';
import { Membership } from './membership.js';
import { Observers } from './observers.js';
import { Proposals } from './proposals.js';
import { Snapshotter } from './snapshotter.js';
import { SnapshotReceiver } from './snapshot-receiver.js';
import { SnapshotSender } from './snapshot-sender.js';
import { VoterReplacement } from './voter-replacement.js';

export interface DriverParts {
  readonly clusterId: string;
  readonly self: Member;
  readonly bootstrapServers: readonly string[];
  /** The nodes with which this one may found a quorum, including itself. */
  readonly founders: readonly Voter[];
  readonly core: RaftCore;
  readonly storage: RaftStorage;
  readonly guard: OverwriteGuard;
  readonly transport: RaftTransport | undefined;
  readonly stateMachine: StateMachine;
  readonly config: RaftConfig;
  readonly tickMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** An observer that has been silent for this many election timeouts is no longer listed. */
const OBSERVER_SESSION_TIMEOUTS = 10;

export class RaftDriver implements RaftNode {
  readonly failed: Promise<never>;
  readonly #fault: Deferred<never>;
  readonly #writeQueue = new EventQueue();
  readonly #proposals = new Proposals();
  readonly #barriers = new Barriers();
  readonly #applier: Applier;
  readonly #snapshotter: Snapshotter;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #discovery: Discovery;
  readonly #membership: Membership;
  readonly #founding: Founding;
  readonly #replacement: VoterReplacement;
  readonly #observers: Observers;
  readonly #heldProposals = new HeldProposals();
  #state: 'running' | 'stopped' | 'failed' = 'running';
  #timer: Timer | undefined;
  #passDue = false;
  /** The earliest time at which the commit index is stored again. */
  #storeCommitAtMs = 0;
  /** The leadership term last reported to the state machine. */
  #announcedTerm: number | undefined;
  #loggedLeader: string | undefined;

  constructor(readonly parts: DriverParts) {
    const { core, storage, timers, config, stateMachine, self } = parts;
    this.#fault = deferred<never>();
    this.failed = this.#fault.promise;
    // Callers that await `failed` have handlers of their own. Without one, a fault must not be an unhandled rejection.
    this.failed.catch(() => undefined);
    const onFault = (error: unknown): void => this.#fail(error);
    const send = (message: PeerMessage): void => this.#send(message);
    this.#applier = new Applier(
      stateMachine,
      storage.snapshot,
      () => storage.readSnapshot(),
      () => this.#wake(),
      onFault,
      timers.slicer,
    );
    const onSnapshotCreated = this.#input((mark: SnapshotMark) => core.compact(mark));
    this.#snapshotter = new Snapshotter(storage, this.#writeQueue, config, onSnapshotCreated, onFault);
    this.#sender = new SnapshotSender({
      storage,
      timers,
      silenceMs: config.electionTimeoutMs,
      windowChunks: config.snapshotWindowChunks,
      send,
      awaitedBy: (follower) => core.snapshotAwaitedBy(follower),
      onEnd: this.#input((follower: number) => core.snapshotEnded(follower)),
      onFault,
    });
    this.#receiver = new SnapshotReceiver({
      storage,
      chunkBytes: config.snapshotChunkBytes,
      windowChunks: config.snapshotWindowChunks,
      send,
      onComplete: this.#input((install: InstallSnapshot) => {
        const before = core.status.snapshot.index;
        core.step(install);
        const isAccepted = before < install.snapshot.index && core.status.snapshot.index === install.snapshot.index;
        if (!isAccepted) this.#receiver.discard(install.snapshot);
      }),
      onFault,
    });
    this.#observers = new Observers(parts.clock, OBSERVER_SESSION_TIMEOUTS * config.electionTimeoutMs);
    this.#discovery = new Discovery({
      self,
      timers,
      send,
      bootstrapServers: parts.bootstrapServers,
      intervalMs: Math.ceil(config.electionTimeoutMs / 2),
      connect: (targets) => parts.transport?.connect(targets),
      term: () => core.status.term,
      log: () => ({
        isEmpty: core.status.lastIndex === 0,
        voterDirectoryIds: core.status.configuration.voters.map(({ directoryId }) => directoryId),
      }),
      knowsLeader: () => core.status.leaderId !== undefined,
    });
    this.#founding = new Founding(core, parts.founders, self);
    const quorum = {
      self,
      core,
      clock: parts.clock,
      electionTimeoutMs: config.electionTimeoutMs,
      hasResponded: (replica: ReplicaId, withinMs: number) => this.#observers.hasResponded(replica, withinMs),
    };
    this.#replacement = new VoterReplacement({
      ...quorum,
      logger: parts.logger,
      isBusy: () => this.#membership.isBusy,
    });
    this.#membership = new Membership({
      ...quorum,
      timers,
      // All nodes that the quorum's status lists can be added. The core does not know every one yet: it ignores a node
      // with a new disk as long as its old disk is a member.
      observers: () => [...core.observers, ...this.#observers.announced],
      notController: () => this.#notController(),
      wake: () => this.#wake(),
    });
  }

  /** Starts in a later event loop turn, so the caller can register the node first. */
  start(): void {
    this.#timer = this.parts.timers.after(0, () => {
      const { clusterId, self, transport, core } = this.parts;
      const { id: nodeId, directoryId } = self;
      transport?.start(
        { clusterId, nodeId, directoryId },
        this.#input((message: PeerMessage) => this.#receive(message)),
      );
      this.#discovery.start(core.status.configuration);
      this.#scheduleTick();
      this.#wake();
    });
  }

  propose(commands: readonly Uint8Array[], options: ProposeOptions = {}): Promise<Committed> {
    const bytes = commands.reduce((sum, command) => sum + command.length, 0);
    const rejection = this.#proposalError(commands, bytes, options);
    if (rejection !== undefined) return Promise.reject(rejection);
    const { term, transferringTo } = this.parts.core.status;
    // Hold proposals during a leadership transfer. They are appended if the transfer fails.
    if (transferringTo !== undefined) return this.#heldProposals.add(commands, bytes, term);
    return this.#append(commands, bytes);
  }

  readBarrier(): Promise<number> {
    if (this.#state !== 'running') return Promise.reject(this.#notController());
    const { id, result } = this.#barriers.add();
    const isAccepted = this.parts.core.read(id);
    if (!isAccepted) this.#barriers.lost(id, this.#notController());
    this.#wake();
    return result;
  }

  addVoter(voter: ReplicaKey & { readonly endpoint?: string }, options: MembershipOptions): Promise<void> {
    if (this.#state !== 'running') return Promise.reject(this.#notController());
    return this.#membership.add(voter, options);
  }

  removeVoter(voter: ReplicaKey, options: MembershipOptions): Promise<void> {
    if (this.#state !== 'running') return Promise.reject(this.#notController());
    return this.#membership.remove(voter, options);
  }

  transferLeadership(to: number | undefined, options: MembershipOptions): Promise<number> {
    if (this.#state !== 'running') return Promise.reject(this.#notController());
    return this.#membership.transfer(to, options);
  }

  get nextIndex(): number {
    return this.parts.core.status.lastIndex + 1 + this.#heldProposals.commands;
  }

  get status(): RaftStatus {
    const { core, self } = this.parts;
    const { role, term, leaderId, commitIndex, lastIndex, snapshot, configuration } = core.status;
    const { id: nodeId, directoryId } = self;
    const isMember = (one: ReplicaId): boolean =>
      [...configuration.voters, ...configuration.learners].some((member) => isSame(member, one));
    const others = [...core.observers, ...this.#observers.announced].filter((item) => !isMember(item));
    const observers = others.filter((item, index) => others.findIndex((other) => isSame(other, item)) === index);
    const statusOf = (member: Member): ReplicaStatus => this.#statusOf(member);
    return {
      nodeId,
      directoryId,
      role,
      term,
      leaderId,
      commitIndex,
      lastIndex,
      appliedIndex: this.#applier.applied.index,
      snapshotIndex: snapshot.index,
      voters: configuration.voters.map(statusOf),
      observers: [...configuration.learners, ...observers].map(statusOf),
    };
  }

  async stop(): Promise<void> {
    if (this.#state === 'running') {
      this.#state = 'stopped';
      this.#end();
      this.#announce(undefined);
    }
    await Promise.all([this.#writeQueue.close(), this.#snapshotter.stop()]);
  }

  #append(commands: readonly Uint8Array[], bytes: number): Promise<Committed> {
    try {
      const proposal = this.parts.core.propose(commands);
      if (proposal === undefined) return Promise.reject(this.#notController());
      this.#proposals.dropOthers(proposal.term);
      this.#wake();
      return this.#proposals.add(proposal, bytes);
    } catch (error) {
      this.#fail(error);
      return this.failed;
    }
  }

  #statusOf({ id, directoryId, endpoint }: Member): ReplicaStatus {
    const { core, self } = this.parts;
    const isSelf = isSame(self, { id, directoryId });
    const lastContactMs = isSelf ? 0 : this.#observers.lastContactMs({ id, directoryId });
    return { id, directoryId, endpoint, matchIndex: core.matchIndexOf({ id, directoryId }) ?? -1, lastContactMs };
  }

  #proposalError(commands: readonly Uint8Array[], bytes: number, options: ProposeOptions): BarnabasError | undefined {
    const { core, config } = this.parts;
    if (this.#state !== 'running') return this.#notController();
    if (options.term !== undefined && options.term !== core.status.term) return this.#notController();
    if (core.status.role !== 'leader') return this.#notController();
    if (commands.length === 0)
      return new BarnabasError('INVALID_REQUEST', 'A proposal must contain at least one command');
    const largest = commands.reduce((max, { length }) => Math.max(max, length), 0);
    if (largest > config.maxCommandBytes) {
      return new BarnabasError(
        'MESSAGE_TOO_LARGE',
        `A metadata change of ${largest} bytes exceeds the limit of ${config.maxCommandBytes}. Split the change.`,
      );
    }
    // A proposal that exceeds the whole limit is accepted if nothing else is waiting.
    const waiting = this.#proposals.bytes + this.#heldProposals.bytes;
    if (waiting > 0 && waiting + bytes > config.maxUncommittedBytes) {
      return new BarnabasError(
        'THROTTLING_QUOTA_EXCEEDED',
        `${waiting} bytes of metadata changes are waiting to be committed. Retry later.`,
      );
    }
    return undefined;
  }

  #notController(): BarnabasError {
    const { leaderId } = this.parts.core.status;
    const endpoint = this.#discovery.voters.find(({ id }) => id === leaderId)?.endpoint;
    const hint =
      endpoint === undefined ? 'no leader is known. Retry.' : `the leader is node ${leaderId} at ${endpoint}`;
    return new BarnabasError('NOT_CONTROLLER', `This controller is not the active controller: ${hint}`, { leaderId });
  }

  #receive(message: PeerMessage): void {
    const { core, self } = this.parts;
    const sender = { id: message.from, directoryId: message.fromDirectory };
    this.#observers.recordContact(sender);
    if (sender.id !== self.id) this.#founding.onContact(sender);
    if (message.type === 'announce') {
      this.#onAnnounce(message);
      return;
    }
    if (message.to !== self.id || message.toDirectory !== self.directoryId) return;
    if (message.type === 'snapshotChunk') {
      if (message.term >= core.status.term) this.#receiver.onChunk(message);
    } else if (message.type === 'snapshotChunkResponse') {
      this.#sender.onResponse(message);
    } else if (message.type === 'announceResponse') {
      this.#discovery.onResponse(message);
    } else {
      core.step(message);
    }
  }

  /** Handles an observer's announcement: a leader starts replicating to it, and every node responds with the voters. */
  #onAnnounce({ from, fromDirectory, endpoint, log }: Announce): void {
    const { core, self } = this.parts;
    if (!isPlainText(endpoint) || !isPlainText(fromDirectory)) return;
    const observer = { id: from, directoryId: fromDirectory, endpoint };
    this.#observers.add(observer);
    core.observe(observer);
    this.#replacement.onAnnounce(observer, log);
    this.#send({
      type: 'announceResponse',
      from: self.id,
      fromDirectory: self.directoryId,
      to: from,
      toDirectory: fromDirectory,
      term: core.status.term,
      voters: this.#discovery.voters,
    });
  }

  /** Wraps an input to the core: runs it only while the node is running, schedules a pass, and catches faults. */
  #input<Args extends unknown[]>(change: (...args: Args) => void): (...args: Args) => void {
    return (...args) => {
      if (this.#state !== 'running') return;
      try {
        change(...args);
        this.#wake();
      } catch (error) {
        this.#fail(error);
      }
    };
  }

  #scheduleTick(): void {
    const { clock, tickMs } = this.parts;
    const dueMs = clock.monotonic() + tickMs;
    const tick = this.#input(() => {
      this.#scheduleTick();
      this.parts.core.tick(Math.max(0, Math.floor((clock.monotonic() - dueMs) / tickMs)));
      this.#replacement.tick();
      this.#storeCommitIndex();
    });
    this.#timer = this.parts.timers.after(tickMs, tick);
  }

  /** Costs at most one sync per heartbeat interval. No other node can overwrite the log of a sole voter. */
  #storeCommitIndex(): void {
    const { core, guard, clock, config } = this.parts;
    const { takenIndex, configuration, role } = core.status;
    if (takenIndex <= guard.commitIndex || clock.monotonic() < this.#storeCommitAtMs) return;
    if (role === 'leader' && configuration.voters.length === 1) return;
    this.#storeCommitAtMs = Infinity;
    const store = async (): Promise<void> => {
      if (this.#state !== 'failed') await guard.storeCommitIndex(takenIndex);
      this.#storeCommitAtMs = clock.monotonic() + config.heartbeatIntervalMs;
    };
    void this.#writeQueue.push(() => store().catch((error: unknown) => this.#fail(error)));
  }

  /** Schedules a pass at the end of this event loop turn. */
  #wake(): void {
    if (this.#passDue) return;
    this.#passDue = true;
    queueMicrotask(() => {
      this.#passDue = false;
      if (this.#state !== 'running') return;
      try {
        this.#pass();
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  #pass(): void {
    const { core } = this.parts;
    for (let hasMore = true; hasMore; ) {
      const ready = core.ready();
      for (const message of ready.messages) this.#send(message);
      this.#settle(ready);
      hasMore = false;
      if (ready.persist !== undefined) {
        if (isEmpty(ready.persist)) {
          this.#onPersisted(ready.persist);
          hasMore = true;
        } else {
          this.#persist(ready.persist).catch((error: unknown) => this.#fail(error));
        }
      }
    }
    const { applied } = this.#applier;
    // Take no snapshot while the leader's snapshot is about to replace the applied state. The log already starts at
    // that snapshot and no longer has the earlier configurations.
    if (this.#snapshotter.due && this.#applier.idle && applied.index >= core.status.snapshot.index) {
      this.#snapshotter.begin(applied, core.configurationAt(applied.index), this.parts.stateMachine.snapshot());
    }
    this.#discovery.follow(core.status.configuration);
    this.#releaseHeld();
    this.#membership.checkWaiters();
  }

  /** Releases the held proposals once the transfer has succeeded or failed. */
  #releaseHeld(): void {
    if (this.#heldProposals.commands === 0) return;
    const { role, term, transferringTo } = this.parts.core.status;
    if (transferringTo !== undefined) return;
    for (const { commands, bytes, term: heldTerm, done } of this.#heldProposals.take()) {
      const isSameLeadership = role === 'leader' && term === heldTerm;
      if (isSameLeadership) this.#append(commands, bytes).then(done.resolve, done.reject);
      else done.reject(this.#notController());
    }
  }

  async #persist(group: PersistGroup): Promise<void> {
    const received = group.snapshot && this.#receiver.take(group.snapshot);
    const { guard, storage } = this.parts;
    await this.#writeQueue.push(async () => {
      const permit = await guard.admit(group, storage.lastIndex);
      if (this.#state !== 'failed') await storage.persist(group, received, permit);
    });
    if (this.#state !== 'running') return;
    this.#onPersisted(group);
    this.#wake();
    if (received !== undefined) await this.#writeQueue.push(() => this.parts.storage.removeCompacted());
  }

  #onPersisted(group: PersistGroup): void {
    for (const message of group.messages) this.#send(message);
    this.parts.core.advance();
  }

  /** Applies entries, settles proposals and reads, and notifies the state machine of leadership changes. */
  #settle(ready: Ready): void {
    const { core } = this.parts;
    const { role, term, termStartIndex } = core.status;
    const leaderTerm = role === 'leader' ? term : undefined;
    // Report lost leadership first, so the state machine drops its speculative state before it applies entries.
    if (this.#announcedTerm !== undefined && this.#announcedTerm !== leaderTerm) this.#announce(undefined);
    if (ready.restore !== undefined) this.#applier.restore(ready.restore);
    this.#applier.apply(ready.committed);
    this.#applier.run();
    this.#snapshotter.applied(ready.committed);
    const applied = this.#applier.applied.index;
    this.#proposals.applied(applied, (index) => core.termAt(index));
    this.#proposals.dropOthers(leaderTerm);
    for (const { id, index } of ready.reads) this.#barriers.confirmed(id, index);
    for (const id of ready.readsLost) this.#barriers.lost(id, this.#notController());
    this.#barriers.applied(applied);
    if (leaderTerm !== undefined && termStartIndex !== undefined && applied >= termStartIndex)
      this.#announce(leaderTerm);
    this.#logChange();
  }

  #announce(term: number | undefined): void {
    if (this.#announcedTerm === term) return;
    this.#announcedTerm = term;
    if (term !== undefined) this.#observers.forgetSilentPeers();
    this.parts.stateMachine.onLeadership(term);
  }

  #logChange(): void {
    const { role, term, leaderId } = this.parts.core.status;
    const now = `${role} ${leaderId ?? 'none'} ${term}`;
    if (now === this.#loggedLeader) return;
    this.#loggedLeader = now;
    this.parts.logger.info('Quorum state changed', { raftRole: role, term, leaderId });
  }

  #send(message: PeerMessage): void {
    if (message.type === 'installSnapshot') this.#sender.begin(message);
    else this.parts.transport?.send(message);
  }

  #end(): void {
    this.#timer?.cancel();
    this.#sender.stop();
    this.#discovery.stop();
    this.parts.transport?.stop();
    this.#membership.end();
    for (const { done } of this.#heldProposals.take()) done.reject(this.#notController());
    this.#proposals.dropOthers(undefined);
    this.#barriers.dropAll(new BarnabasError('NOT_CONTROLLER', 'This controller has stopped. Use another controller.'));
  }

  #fail(error: unknown): void {
    if (this.#state !== 'running') return;
    this.#state = 'failed';
    this.#end();
    const cause = toError(error);
    this.parts.logger.error('Metadata quorum node failed', {
      error: cause,
      action: 'check the error, then restart the process',
    });
    this.#fault.reject(cause);
  }
}

function isEmpty(group: PersistGroup): boolean {
  return group.snapshot === undefined && group.hardState === undefined && group.entries.length === 0;
}
