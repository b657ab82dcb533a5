/**
 * Lets a node that has returned with another disk replace its former self. The leader first removes the former replica
 * and adds the new one as a learner, in one entry, and promotes the learner once it has caught up. Both steps follow
 * from the log and from announcements, so a later leader completes a replacement that an earlier one began.
 *
 * Invariants:
 *   VR1  a member that responds is never replaced
 *   VR2  a disk with a log of another quorum replaces no member, because the leader would overwrite that log
 * Protocol: docs/protocols/raft.md, section 4.
 */
import type { Clock, Logger } from '@barnabas/common';
import { isSame, memberOf } from '../core/index.js';
import type { Member, NodeId, RaftCore, ReplicaId } from '../core/index.js';
import type { AnnouncedLog } from '../peer-message.js';

export interface ReplacementPorts {
  readonly self: Member;
  readonly core: RaftCore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
  readonly hasResponded: (replica: ReplicaId, withinMs: number) => boolean;
  /** Whether a caller's membership change is in progress. It takes precedence. */
  readonly isBusy: () => boolean;
}

/** A node at another address may be a duplicate of a member that is only restarting, so the leader waits longer. */
const TIMEOUTS_FOR_OTHER_ADDRESS = 10;

export class VoterReplacement {
  #leadership: { readonly term: number; readonly sinceMs: number } | undefined;
  /** The last disk of each node that a warning has named. */
  readonly #warned = new Map<NodeId, string>();

  constructor(private readonly ports: ReplacementPorts) {}

  tick(): void {
    const { core, clock, logger, electionTimeoutMs, hasResponded, isBusy } = this.ports;
    const { role, term, configuration } = core.status;
    if (role !== 'leader') return;
    if (this.#leadership?.term !== term) this.#leadership = { term, sinceMs: clock.monotonic() };
    const learner = configuration.learners.find((one) => core.isCaughtUp(one) && hasResponded(one, electionTimeoutMs));
    if (learner === undefined || isBusy()) return;
    if (typeof core.changeMembership({ kind: 'promote', id: learner.id }) === 'string') return;
    logger.info('Promoting a controller that has caught up to voter', { voter: learner.id });
  }

  onAnnounce(member: Member, log: AnnouncedLog | undefined): void {
    const { self, core, clock, logger, electionTimeoutMs, hasResponded, isBusy } = this.ports;
    const { role, term, configuration } = core.status;
    const former = memberOf(configuration, member.id);
    if (role !== 'leader' || this.#leadership?.term !== term || isBusy()) return;
    if (former === undefined || former.id === self.id || isSame(former, member)) return;
    // Followers do not hear from each other, so silence counts only from the start of this leadership.
    const silenceMs = electionTimeoutMs * (former.endpoint === member.endpoint ? 1 : TIMEOUTS_FOR_OTHER_ADDRESS);
    if (clock.monotonic() - this.#leadership.sinceMs < silenceMs || hasResponded(former, silenceMs)) return;
    const facts = { voter: member.id, formerDirectoryId: former.directoryId, directoryId: member.directoryId };
    const sharesVoter = configuration.voters.some(({ directoryId }) => log?.voterDirectoryIds.includes(directoryId));
    if (log?.isEmpty === true || sharesVoter) {
      if (typeof core.changeMembership({ kind: 'replace', member }) === 'string') return;
      logger.warn('Replacing a voter that has returned with another disk', {
        ...facts,
        action: 'none; it votes again once it has caught up',
      });
    } else if (this.#warned.get(member.id) !== member.directoryId) {
      this.#warned.set(member.id, member.directoryId);
      logger.warn('A voter has returned with another disk, whose log is not known to belong to this quorum', {
        ...facts,
        action: 'start it with its own disk, or with this release and an empty metadata directory',
      });
    }
  }
}
