/**
 * Detects that this broker's disk, or the controllers' metadata log, was restored from an older copy.
 *
 * Owns: when the disk generation advances, and what the broker does about an outdated disk. A generation is reported
 * only once it is on disk, so the controller can know a higher one than the disk only if the disk was rolled back.
 * Protocol: docs/protocols/replication.md, "Restored disks".
 */
import type { Clock, ClockHistory, Logger } from '@barnabas/common';
import type { DiskIdentity } from '@barnabas/log';
import { activationIdOf } from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';

/** A copy of a running broker's disk is recognized once it is about this old. */
const GENERATION_INTERVAL_MS = 5_000;

/** The evidence from the previous run with which a broker registers. */
export type PreviousRun = Pick<internal.RegisterBrokerRequest, 'seen' | 'forgotten'>;

export interface RestoreDetectorOptions {
  readonly disk: Pick<DiskIdentity, 'mark' | 'advance' | 'replaceId' | 'mayHaveLostMark' | 'continueAfter'>;
  readonly nodeId: number;
  /** From the copy of the metadata, which is more recent than the disk's mark. */
  readonly previousRun?: PreviousRun | undefined;
  readonly image: () => MetadataImage;
  /** Stored with each generation. A new reading makes the next generation due. */
  readonly clockHistory?: () => ClockHistory | undefined;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly logger: Logger;
}

export class RestoreDetector {
  /** The generation must not advance before the disk has been compared with what the controller knows. */
  #isVerified = false;
  #advancing: Promise<void> | undefined;
  #advancedAtMs = -Infinity;
  #isFailing = false;
  #wasMetadataOlder = false;

  constructor(private readonly options: RestoreDetectorOptions) {}

  get generation(): number {
    return this.options.disk.mark?.generation ?? 0;
  }

  /**
   * The latest metadata that this broker has seen: from its previous run until it has registered, then from this one.
   */
  get evidence(): PreviousRun {
    if (this.#isVerified) return { seen: this.#seenNow() };
    const { seen: copied, forgotten } = this.options.previousRun ?? {};
    const marked = this.options.disk.mark?.metadata;
    if (copied === undefined || marked === undefined) return { seen: copied ?? marked, forgotten };
    const seen = {
      ...(copied.metadataOffset > marked.metadataOffset ? copied : marked),
      highestLeaderEpoch: Math.max(copied.highestLeaderEpoch, marked.highestLeaderEpoch),
      nextProducerId: Math.max(copied.nextProducerId, marked.nextProducerId),
    };
    return { seen, forgotten };
  }

  /** Whether the controller has reported that it lacks metadata which the previous run had seen. */
  get wasMetadataOlder(): boolean {
    return this.#wasMetadataOlder;
  }

  /**
   * Checks a registration response. If the disk is outdated, assigns it `newId` and returns false: the broker must then
   * register again with that id.
   */
  async verify(
    { diskGeneration = 0, isMetadataOlder }: internal.RegisterBrokerResponse,
    newId: string,
  ): Promise<boolean> {
    const { disk, logger } = this.options;
    if (this.#isVerified) {
      if (isMetadataOlder === true) throw metadataRolledBack();
      return true;
    }
    if (isMetadataOlder === true) {
      this.#wasMetadataOlder = true;
      logger.error('Metadata log is behind this broker; the controllers were restored from a backup or lost entries', {
        seenOffset: disk.mark?.metadata.metadataOffset,
        action:
          'restart all other brokers and gateways, repeat the lost changes, and run "barnabas topics verify-replicas"',
      });
    }
    if (disk.mayHaveLostMark) disk.continueAfter(diskGeneration);
    else if (diskGeneration > this.generation) {
      logger.error('Log directory is an outdated copy; its replicas are no longer considered in sync', {
        generation: this.generation,
        expectedGeneration: diskGeneration,
        action:
          'no action is needed if other replicas are in sync; "barnabas topics describe --unavailable" lists the partitions that need intervention',
      });
      await disk.replaceId(newId);
      return false;
    }
    this.#isVerified = true;
    await this.advance();
    return true;
  }

  advanceIfDue(): void {
    const { clock, disk, clockHistory } = this.options;
    const hasNewReading = !this.#isFailing && clockHistory?.()?.revision !== disk.mark?.clock?.revision;
    if (hasNewReading || clock.monotonic() - this.#advancedAtMs >= GENERATION_INTERVAL_MS) void this.advance();
  }

  /** Never rejects. If the write fails, the previous generation remains valid. */
  advance(): Promise<void> {
    if (!this.#isVerified) return Promise.resolve();
    this.#advancing ??= this.#advance().finally(() => (this.#advancing = undefined));
    return this.#advancing;
  }

  async #advance(): Promise<void> {
    const { disk, clock, logger } = this.options;
    this.#advancedAtMs = clock.monotonic();
    try {
      await disk.advance(this.#seenNow(), this.options.clockHistory?.());
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) logger.warn('Failed to write the disk generation', { error, action: 'check the disk' });
      this.#isFailing = true;
    }
  }

  #seenNow(): internal.MetadataSeen {
    return seenIn(this.options.image(), this.options.nodeId);
  }
}

/** The highest leader epoch of each topic, so that only the topics that have changed are scanned. */
const highestEpochs = new WeakMap<TopicImage, number>();

export function seenIn(image: MetadataImage, nodeId: number): internal.MetadataSeen {
  const { offset: metadataOffset, nextProducerId, brokers, topics } = image;
  let highestLeaderEpoch = 0;
  for (const topic of topics.values()) {
    const highest =
      highestEpochs.get(topic) ?? topic.partitions.reduce((most, one) => Math.max(most, one.leaderEpoch), 0);
    highestEpochs.set(topic, highest);
    highestLeaderEpoch = Math.max(highestLeaderEpoch, highest);
  }
  const brokerEpoch = brokers.get(nodeId)?.epoch ?? -1;
  return { metadataOffset, brokerEpoch, highestLeaderEpoch, nextProducerId, activationId: activationIdOf(image) };
}

/** A running broker cannot roll back metadata that it has applied. */
export function metadataRolledBack(): BarnabasError {
  return new BarnabasError(
    'INVALID_REGISTRATION',
    'The metadata log is behind what this broker has applied, because the controllers were restored from a backup or lost entries. Restart all brokers and gateways.',
  );
}
