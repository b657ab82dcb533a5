/**
 * Decides which nodes to stay connected to, and announces this node to the others while it is not a voter.
 *
 * Between two voters, the one with the lower id dials. A non-voter dials every voter that it knows and its bootstrap
 * servers, and periodically announces itself to all of them. The leader then replicates to it. The responses list the
 * voters, so one address is enough to discover them all. Once the node is a learner, its own log lists them too.
 *
 * A voter that has known no leader for a long time does the same. It may have been removed while it was offline, in
 * which case the others neither dial it nor respond when it campaigns.
 */
import type { Timer, Timers } from '@barnabas/common';
import { isSame } from '../core/index.js';
import type { Configuration, Member } from '../core/index.js';
import type { Announce, AnnouncedLog, AnnounceResponse } from '../peer-message.js';
import type { DialTarget } from '../transport/types.js';

export interface DiscoveryPorts {
  readonly self: Member;
  readonly bootstrapServers: readonly string[];
  readonly timers: Timers;
  readonly intervalMs: number;
  readonly connect: (targets: readonly DialTarget[]) => void;
  readonly send: (message: Announce) => void;
  readonly term: () => number;
  readonly log: () => AnnouncedLog;
  readonly knowsLeader: () => boolean;
}

/** This many intervals without a leader is longer than an election takes. */
const LOST_AFTER_INTERVALS = 10;

export class Discovery {
  #configuration: Configuration | undefined;
  /** The voters as reported by another node, used while this node's own log lists none. */
  #reportedVoters: readonly Member[] = [];
  #targets = '';
  #timer: Timer | undefined;
  #intervalsWithoutLeader = 0;

  constructor(readonly ports: DiscoveryPorts) {}

  /** The voters known to this node. */
  get voters(): readonly Member[] {
    const ownVoters = this.#configuration?.voters ?? [];
    return ownVoters.length > 0 ? ownVoters : this.#reportedVoters;
  }

  start(configuration: Configuration): void {
    this.follow(configuration);
    this.#announce();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Sets the current configuration. An unchanged configuration is the same object. */
  follow(configuration: Configuration): void {
    if (configuration === this.#configuration) return;
    this.#configuration = configuration;
    this.#connect();
  }

  onResponse({ voters }: AnnounceResponse): void {
    if (voters.length > 0) this.#reportedVoters = voters;
    this.#connect();
  }

  /** Whether this node is a voter in contact with the others. */
  get #isActiveVoter(): boolean {
    if (this.#intervalsWithoutLeader >= LOST_AFTER_INTERVALS) return false;
    return this.#configuration?.voters.some((voter) => isSame(voter, this.ports.self)) === true;
  }

  #connect(): void {
    const targets = this.#dialTargets();
    const asText = JSON.stringify(targets);
    if (asText === this.#targets) return;
    this.#targets = asText;
    this.ports.connect(targets);
  }

  #dialTargets(): DialTarget[] {
    const { self, bootstrapServers } = this.ports;
    const otherMembers = (members: readonly Member[]): Member[] =>
      members.filter(({ id, endpoint }) => id !== self.id && endpoint !== self.endpoint);
    if (this.#isActiveVoter)
      return otherMembers(this.voters)
        .filter(({ id }) => id > self.id)
        .map(target);
    const cache = new Map<string, DialTarget>();
    for (const endpoint of bootstrapServers)
      if (endpoint !== self.endpoint) cache.set(endpoint, { endpoint, id: undefined });
    for (const member of [...otherMembers(this.voters), ...otherMembers(this.#reportedVoters)])
      cache.set(member.endpoint, target(member));
    return [...cache.values()];
  }

  #announce(): void {
    const { self, timers, intervalMs, send, term, log, knowsLeader } = this.ports;
    this.#timer = timers.after(intervalMs, () => this.#announce());
    this.#intervalsWithoutLeader = knowsLeader() ? 0 : this.#intervalsWithoutLeader + 1;
    this.#connect();
    if (this.#isActiveVoter) return;
    for (const { endpoint: toEndpoint } of this.#dialTargets()) {
      const sender = { from: self.id, fromDirectory: self.directoryId, endpoint: self.endpoint };
      send({ type: 'announce', ...sender, term: term(), log: log(), toEndpoint });
    }
  }
}

const target = ({ id, endpoint }: Member): DialTarget => ({ id, endpoint });
