/**
 * Replicas whose log has failed. The controller is told of them. A log is opened again, or an empty one in place of a
 * corrupt one, once the replica is in neither the ISR nor the eligible replicas. Never before: a log that has lost
 * something must not go on in a leader epoch in which its broker has reported offsets, and no replica may join the ISR
 * for what an earlier log held.
 *
 *   failed    -> reported   the controller has answered
 *   reported  -> reviving   the metadata log shows, at the offset of that answer or later, the replica out
 *                           of ISR and eligible replicas, another leader, and a leader epoch that began since
 * An only replica that cannot be used now is not reported: no other broker could lead instead. If its disk was full, it
 * is opened again in its leader epoch: no other replica has heard of what the failed write may have lost. One that has lost
 * records is reported, as is the last one of several: it leads by name until an operator accepts the loss, and is then
 * opened with what it still has.
 * The last of several replicas is retried after a transient failure: it asks to be elected again, and reopens its log in
 * the new leader epoch.
 * Protocol: docs/protocols/replication.md, section 9; races 2 and 10.
 */
import type { Emit } from './events.js';
import type { Partition } from './partition.js';

interface Failure {
  /** The log cannot be opened again as it is. */
  corrupt: boolean;
  /** In which the replica has spoken last. */
  leaderEpoch: number;
  /** The controller has taken note, as of this metadata offset. */
  reportedOffset: number | undefined;
  /** Failures in a row. */
  attempts: number;
  isOffline: boolean;
  /** A full disk or a lack of file descriptors. */
  readonly isTransient: boolean;
  /** A `reopen` event is to come. */
  isWaiting: boolean;
}

export class OfflineControl<Token> {
  readonly #failures = new Map<Partition<Token>, Failure>();
  #started = false;
  #metadataOffset = -1;

  constructor(private readonly emit: Emit<Token>) {}

  /** From here on the controller is told. */
  start(): void {
    this.#started = true;
    for (const [partition, failure] of this.#failures) if (failure.isOffline) this.#report(partition, failure);
  }

  /** Something is offline and may come back. */
  get isConcerned(): boolean {
    return this.#failures.size > 0;
  }

  failed(partition: Partition<Token>, corrupt: boolean, isPassing: boolean): void {
    const attempts = (this.#failures.get(partition)?.attempts ?? 0) + 1;
    const { leaderEpoch } = partition;
    const failure = {
      corrupt,
      leaderEpoch,
      reportedOffset: undefined,
      attempts,
      isOffline: true,
      isTransient: isPassing,
      isWaiting: false,
    };
    this.#failures.set(partition, failure);
    this.#report(partition, failure);
    if (isPassing && isAlone(partition)) this.emit({ type: 'reopenLater', partition, attempt: attempts });
  }

  /** There may be room on its disk. */
  reopen(partition: Partition<Token>): void {
    const failure = this.#failures.get(partition);
    if (failure?.isOffline !== true || partition.log.kind !== 'offline') return;
    failure.isWaiting = false;
    if (!isAlone(partition)) return this.#report(partition, failure, mayRetry(partition, failure));
    failure.isOffline = false;
    partition.opening();
    this.emit({ type: 'openLog', partition });
  }

  removed(partition: Partition<Token>): void {
    this.#failures.delete(partition);
  }

  /** The controller has answered a report that was made in this leader epoch. */
  reported(partition: Partition<Token>, metadataOffset: number): void {
    const failure = this.#failures.get(partition);
    if (failure === undefined || !failure.isOffline) return;
    failure.reportedOffset = metadataOffset;
    this.#consider(partition, failure);
  }

  /** The metadata log has been applied up to this offset. */
  caughtUp(metadataOffset: number): void {
    this.#metadataOffset = metadataOffset;
    for (const [partition, failure] of this.#failures) this.#consider(partition, failure);
  }

  /** The replica is whole again: the next failure is a first one. */
  inSync(partition: Partition<Token>): void {
    if (this.#failures.get(partition)?.isOffline === false) this.#failures.delete(partition);
  }

  #consider(partition: Partition<Token>, failure: Failure): void {
    const { reportedOffset, isOffline } = failure;
    if (!isOffline) {
      if (partition.isr.includes(partition.nodeId)) this.inSync(partition);
      return;
    }
    if (reportedOffset === undefined || this.#metadataOffset < reportedOffset) return;
    const mayLead = partition.isLossAccepted || (failure.isTransient && partition.isLeader);
    if (mayLead && partition.leaderEpoch > failure.leaderEpoch) {
      failure.isOffline = false;
      partition.opening();
      this.emit({ type: 'reviveLog', partition, corrupt: false, attempt: failure.attempts });
      return;
    }
    if (!isCountedOn(partition) && partition.leaderEpoch > failure.leaderEpoch && leadsElsewhere(partition)) {
      failure.isOffline = false;
      partition.opening();
      const { corrupt, attempts } = failure;
      this.emit({ type: 'reviveLog', partition, corrupt, attempt: attempts });
      return;
    }
    // Told in an earlier epoch than the controller's, it may have been passed over; and who was the last
    // one may not be any more.
    if (isCountedOn(partition) && leadsElsewhere(partition)) this.#report(partition, failure);
    else if (mayRetry(partition, failure) && !failure.isWaiting) {
      failure.isWaiting = true;
      this.emit({ type: 'reopenLater', partition, attempt: failure.attempts });
    }
  }

  #report(partition: Partition<Token>, failure: Failure, isRetry = false): void {
    if (!this.#started || (isAlone(partition) && !failure.corrupt)) return;
    failure.reportedOffset = undefined;
    partition.markRetry(isRetry);
    this.emit({ type: 'reportOffline', partition, leaderEpoch: partition.leaderEpoch });
  }
}

/** The controller has taken note of a transient failure, and has no other replica to elect. */
function mayRetry<Token>(partition: Partition<Token>, { isTransient, reportedOffset }: Failure): boolean {
  return isTransient && reportedOffset !== undefined && partition.leader === -1 && isCountedOn(partition);
}

function isAlone<Token>({ replicas }: Partition<Token>): boolean {
  return replicas.length === 1;
}

function isCountedOn<Token>({ nodeId, isr, eligibleLeaderReplicas }: Partition<Token>): boolean {
  return isr.includes(nodeId) || eligibleLeaderReplicas.includes(nodeId);
}

function leadsElsewhere<Token>({ leader, nodeId }: Partition<Token>): boolean {
  return leader !== -1 && leader !== nodeId;
}
