/**
 * The state of a partition that follows one leader in one leader epoch. Each new leader or epoch gets a new state.
 * Messages for an earlier state carry a different handle and are dropped.
 *
 *   idle        the log is not online                          -> attached
 *   attached    waiting for a stream to the leader             -> asking
 *   asking      has sent its log end in a Follow request       -> fetching, pausing, idle (truncation)
 *   fetching    the logs match; receiving batches              -> pausing
 *   pausing     rejected; retries after a backoff              -> attached
 * If the stream breaks, asking, fetching and pausing return to attached.
 * Protocol: docs/protocols/replication.md, section 5.
 */

export type FollowerPhase = 'idle' | 'attached' | 'asking' | 'fetching' | 'pausing';

/** No Follow request is outstanding. */
export const NO_HANDLE = 0;

export class FollowerState {
  phase: FollowerPhase = 'idle';
  /** Handle of the outstanding or accepted Follow request. */
  handle = NO_HANDLE;
  /** The leader has confirmed that it has this replica's entire log. */
  hasMatched = false;
  /** Number of consecutive rejections. */
  attempts = 0;
  /** The high watermark last reported by the leader. */
  leaderHighWatermark = -1;
  /** The log end offset last reported by the leader. */
  leaderLogEndOffset = -1;
  /** The log start offset last reported by the leader. */
  leaderLogStartOffset = -1;
  /** The offset to which the local log start is being advanced. */
  requestedLogStart = -1;

  constructor(
    readonly leader: number,
    readonly leaderEpoch: number,
  ) {}

  /** Whether an incoming message belongs to the current request and phase. */
  expects(phase: FollowerPhase, handle: number): boolean {
    return this.phase === phase && this.handle === handle;
  }
}
