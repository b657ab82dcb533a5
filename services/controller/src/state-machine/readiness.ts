/** A controller's part in a restart: whether the quorum and other nodes can rely on it, and its handover before it stops. */
import type { Logger } from '@barnabas/common';
import { BarnabasError, internal, toBarnabasError } from '@barnabas/protocol';
import type { RaftNode, RaftStatus } from '@barnabas/raft';
import type { Connector } from '@barnabas/rpc';

const CALL_TIMEOUT_MS = 1_000;
/** A smaller quorum tolerates no failure. */
const RESILIENT_VOTERS = 3;

/**
 * What the configuration says about a controller's vote. `voter`: it is an initial voter. `member`: it is one of the
 * cluster's controllers, and may still await its promotion. `observer`: nothing suggests that it should vote.
 */
export type IntendedRole = 'voter' | 'member' | 'observer';

export class QuorumReadiness {
  /** The leader's commit index when this controller last made contact with the quorum. */
  #targetIndex: number | undefined;
  /** Whether this controller's image has been current at some time since it started. */
  #hasCaughtUp = false;
  #hasBeenVoter = false;

  constructor(private readonly connector: Connector) {}

  /**
   * Returns why an observer must not count as available: a disruption budget would allow the eviction of a voter that
   * the quorum cannot spare. New members beside a sole voter are ready, because they are promoted after a scale-up.
   */
  checkVote(status: RaftStatus, intended: IntendedRole): string | undefined {
    const { nodeId, voters } = status;
    if (isVoter(status)) {
      this.#hasBeenVoter = true;
      return undefined;
    }
    const isMissed = this.#hasBeenVoter || intended === 'voter' || (intended === 'member' && voters.length > 1);
    if (!isMissed || voters.length >= RESILIENT_VOTERS) return undefined;
    return `the quorum tolerates no failure without this controller's vote: run "barnabas quorum add-voter ${nodeId}"`;
  }

  /** Returns why the controller is not ready, or undefined if it is. */
  async check({ role, leaderId, voters, appliedIndex, commitIndex }: RaftStatus): Promise<string | undefined> {
    if (role === 'leader') return undefined;
    // The log lists no voters while a standalone controller is still the only one, so there is no address to ask.
    if (leaderId !== undefined && voters.length === 0 && commitIndex > 0 && appliedIndex >= commitIndex)
      return undefined;
    const leader = voters.find(({ id }) => id === leaderId);
    if (leader === undefined) {
      this.#targetIndex = undefined;
      return 'the controller is not in contact with a quorum leader';
    }
    try {
      const client = this.connector.channel(leader.endpoint).client(internal.ControllerServiceDefinition);
      this.#targetIndex ??= (await client.describeQuorum({}, { timeoutMs: CALL_TIMEOUT_MS })).committedOffset - 1;
    } catch (error) {
      return `the quorum leader is unreachable: ${toBarnabasError(error).message}`;
    }
    if (appliedIndex < this.#targetIndex) return 'the controller is catching up with the metadata log';
    this.#hasCaughtUp = true;
    return undefined;
  }

  /** Called when this controller has become active, and so has applied the whole log. */
  activated(): void {
    this.#hasCaughtUp = true;
  }

  /**
   * Throws NOT_CONTROLLER for a node without metadata, until this controller has caught up. A restarted controller
   * begins at its last snapshot, of any age, and the node would serve with the ACLs and feature levels of that time.
   */
  admit({ node, fromOffset }: internal.FollowMetadataRequest, raft: RaftNode | undefined): void {
    const isStarting = node !== undefined && fromOffset === 0;
    if (this.#hasCaughtUp || !isStarting) return;
    if (raft !== undefined) void this.check(raft.status);
    throw new BarnabasError(
      'NOT_CONTROLLER',
      'This controller has not caught up with the metadata log since it started. Retry, or follow another controller.',
    );
  }
}

export function isVoter({ voters, nodeId, directoryId }: RaftStatus): boolean {
  return voters.some((voter) => voter.id === nodeId && voter.directoryId === directoryId);
}

/** Spares the cluster an election timeout. Does nothing unless the remaining voters form a majority. */
export async function handOverBeforeStop(raft: RaftNode, graceMs: number, logger: Logger): Promise<void> {
  const { role, voters, nodeId } = raft.status;
  const live = voters.filter(
    ({ id, lastContactMs }) => id !== nodeId && lastContactMs >= 0 && lastContactMs < CALL_TIMEOUT_MS,
  );
  if (role !== 'leader' || live.length <= voters.length / 2) return;
  const [successor] = live.sort((a, b) => b.matchIndex - a.matchIndex);
  try {
    await raft.transferLeadership(successor?.id, { timeoutMs: Math.min(graceMs, CALL_TIMEOUT_MS) });
  } catch (error) {
    logger.info('Stopping without a leadership handover', { error: toBarnabasError(error).message });
  }
}
