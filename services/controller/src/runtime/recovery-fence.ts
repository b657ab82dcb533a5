/**
 * Stops a controller whose quorum has been replaced by a recovery, so that former voters cannot form a second quorum.
 * It learns of the recovery from any broker or gateway that knows of it, and by asking the voters that it has no contact
 * with, one of which is the recovered controller. Protocol: docs/protocols/metadata.md, section 10.
 */
import type { Timer, Timers } from '@barnabas/common';
import { recoveryEpochOf } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError, internal } from '@barnabas/protocol';
import type { RaftNode, RaftStatus } from '@barnabas/raft';
import type { Connector } from '@barnabas/rpc';

export interface RecoveryFenceOptions {
  readonly image: () => MetadataImage;
  readonly connector: Connector;
  readonly timers: Timers;
  /** Called once. It must stop the controller, and keep it from starting again. */
  readonly onSuperseded: () => void;
}

const POLL_INTERVAL_MS = 2_000;

export class RecoveryFence {
  readonly #abort = new AbortController();
  #clusterId: string | undefined;
  #hadVoters = false;
  #isSuperseded = false;
  #timer: Timer | undefined;

  constructor(private readonly options: RecoveryFenceOptions) {}

  /** The recovery epoch of this controller's quorum. Undefined while it has not joined one. */
  get epoch(): number | undefined {
    const image = this.options.image();
    // A recovered log starts with a snapshot, so a log without one belongs to the first quorum.
    return image.clusterId !== '' || this.#hadVoters ? recoveryEpochOf(image) : undefined;
  }

  /** Call once the log has been read, and before any other controller is contacted. */
  attach({ status }: RaftNode, clusterId: string): void {
    this.#hadVoters = status.voters.length > 0;
    this.#clusterId = clusterId;
  }

  /** Throws NOT_CONTROLLER if this quorum was replaced, which the request may be the first to reveal. */
  check({
    recoveryEpoch,
    clusterId = '',
  }: {
    readonly recoveryEpoch?: number | undefined;
    readonly clusterId?: string;
  }): void {
    if (clusterId === '' || clusterId === this.#clusterId) this.#onEpoch(recoveryEpoch);
    if (this.#isSuperseded) throw new BarnabasError('NOT_CONTROLLER', "This controller's quorum has been replaced");
  }

  /** Starts to ask the voters that are out of contact. */
  watch(raft: RaftNode): void {
    const { connector, timers } = this.options;
    for (const endpoint of outOfContact(raft.status)) {
      const client = connector.channel(endpoint).client(internal.ControllerServiceDefinition);
      client.describeQuorum({}, { timeoutMs: POLL_INTERVAL_MS, signal: this.#abort.signal }).then(
        ({ clusterId, recoveryEpoch }) => clusterId === this.#clusterId && this.#onEpoch(recoveryEpoch),
        // The Raft transport reports unreachable voters.
        () => {},
      );
    }
    this.#timer = timers.after(POLL_INTERVAL_MS, () => this.watch(raft));
  }

  stop(): void {
    this.#timer?.cancel();
    this.#abort.abort();
  }

  #onEpoch(epoch = 0): void {
    if (this.#isSuperseded || this.#abort.signal.aborted || epoch <= (this.epoch ?? Infinity)) return;
    this.#isSuperseded = true;
    this.options.onSuperseded();
  }
}

function outOfContact({ voters, nodeId, leaderId, role }: RaftStatus): readonly string[] {
  if (leaderId !== undefined && role !== 'leader') return [];
  const isSilent = (ms: number): boolean => role !== 'leader' || ms < 0 || ms > POLL_INTERVAL_MS;
  return voters
    .filter(({ id, lastContactMs }) => id !== nodeId && isSilent(lastContactMs))
    .map(({ endpoint }) => endpoint);
}

export function superseded(directory: string): BarnabasError {
  return new BarnabasError(
    'INVALID_CONFIG',
    `The metadata log in ${directory} belongs to a quorum that "barnabas storage recover-quorum" has replaced, so this controller must not run with it. Move that directory aside, format the controller with --no-initial-controllers, and add it as a voter. If the new quorum is lost too, recover again (docs/operations.md, "Recover from quorum loss").`,
  );
}
