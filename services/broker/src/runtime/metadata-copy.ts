/**
 * Keeps a copy of the metadata on the broker's disk, from which a lost quorum can be rebuilt, and compares the
 * controllers' metadata with it. Protocol: docs/protocols/metadata.md, section 10.
 *
 * Invariants:
 *   BMC1  a copy that is missing, damaged or cannot be written never stops the broker
 *   BMC2  a copy with changes that the controllers have forgotten is kept under another name, and never overwritten
 *   BMC3  the broker does not apply recovered metadata that lacks changes which it has seen, unless the operator has
 *        accepted that loss. The outdated ISRs could elect leaders that lack acknowledged records
 */
import type { Logger, Timer, Timers } from '@barnabas/common';
import {
  decodeImageFile,
  encodeImageFile,
  fateInRecovery,
  hasControllerState,
  recoveryEpochOf,
  wasDeleted,
} from '@barnabas/metadata';
import type { ImageChanges, MetadataImage, MetadataPublisher } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { ObjectStore } from '@barnabas/store';

export interface MetadataCopyOptions {
  readonly nodeId: number;
  readonly files: Pick<ObjectStore, 'put' | 'read'>;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The pause after a write. It grows with the size, so that copying uses at most about 1 MB/s. */
const MIN_PAUSE_MS = 200;
const BYTES_PER_MS = 1_000;
const RETRY_MS = 5_000;

export class MetadataCopy implements MetadataPublisher {
  readonly name = 'metadata copy';
  /** The previous run's copy, until it has been compared and, if necessary, set aside. */
  #previous: MetadataImage | undefined;
  #latest: MetadataImage | undefined;
  #written: MetadataImage | undefined;
  #state: 'starting' | 'copying' | 'stopped' = 'starting';
  #writing: Promise<void> | undefined;
  #pause: Timer | undefined;
  #isFailing = false;

  constructor(private readonly options: MetadataCopyOptions) {}

  /** Reads the previous run's copy, and returns its recovery epoch. */
  async load(): Promise<number> {
    try {
      const bytes = await this.options.files.read(this.#file, 0, Number.MAX_SAFE_INTEGER);
      this.#previous = bytes && decodeImageFile(bytes);
    } catch (error) {
      this.options.logger.warn('Ignoring an unreadable copy of the metadata', {
        error,
        action: 'none; it is written again',
      });
    }
    return this.#previous === undefined ? 0 : recoveryEpochOf(this.#previous);
  }

  /** Must be the first publisher, because it throws to enforce BMC3. */
  publish(_changes: ImageChanges, image: MetadataImage): void {
    const known = this.#latest ?? this.#previous;
    const fate = known?.clusterId === image.clusterId ? fateInRecovery(known, image) : 'kept';
    // A running broker would delete the replicas that the recovered metadata no longer assigns to it.
    if (fate === 'missing' || (fate === 'discarded' && this.#latest !== undefined)) throw this.#outdated(fate);
    this.#latest = image;
    this.#writeIfDue();
  }

  /**
   * Starts copying. Call it once the broker is unfenced, when its image is no longer that of a lagging controller.
   * Returns whether the controllers have forgotten changes that this broker had seen.
   */
  async begin(): Promise<boolean> {
    const [previous, image] = [this.#previous, this.#latest];
    const isMetadataRolledBack = previous !== undefined && image !== undefined && this.#isForgotten(previous, image);
    if (isMetadataRolledBack) {
      this.options.logger.error('The controllers have forgotten metadata that this broker had seen', {
        action:
          'unless that loss was accepted, stop the controllers and run "barnabas storage recover-quorum --from" with the data directories of the brokers',
        keptCopy: this.#keptFile(previous),
      });
    } else this.#previous = undefined;
    if (this.#state === 'starting') this.#state = 'copying';
    this.#writeIfDue();
    await this.#writing;
    return isMetadataRolledBack;
  }

  /** Writes the latest image, if it has not been written yet. */
  async stop(): Promise<void> {
    const wasCopying = this.#state === 'copying';
    this.#state = 'stopped';
    this.#pause?.cancel();
    await this.#writing;
    if (wasCopying && this.#latest !== this.#written) await this.#write();
  }

  get #file(): string {
    return `broker-${this.options.nodeId}`;
  }

  #keptFile({ term, offset }: MetadataImage): string {
    return `${this.#file}.forgotten-${term}-${offset}`;
  }

  #isForgotten(previous: MetadataImage, image: MetadataImage): boolean {
    // The broker epoch is the offset at which the log ended when this process registered.
    if ((image.brokers.get(this.options.nodeId)?.epoch ?? Infinity) < previous.offset) return true;
    if (image.term < previous.term || fateInRecovery(previous, image) !== 'kept') return true;
    const isMissing = (id: string): boolean => image.topics.withId(id) === undefined && !wasDeleted(image, id);
    return (
      hasControllerState(previous) &&
      hasControllerState(image) &&
      [...previous.topics.values()].some(({ id }) => isMissing(id))
    );
  }

  #writeIfDue(): void {
    if (this.#state !== 'copying' || this.#writing !== undefined || this.#pause !== undefined) return;
    if (this.#latest === this.#written) return;
    this.#writing = this.#write().then((pauseMs) => {
      this.#writing = undefined;
      if (this.#state !== 'copying') return;
      this.#pause = this.options.timers.after(pauseMs, () => {
        this.#pause = undefined;
        this.#writeIfDue();
      });
    });
  }

  /** Never rejects. Returns the pause before the next write. */
  async #write(): Promise<number> {
    const [previous, image] = [this.#previous, this.#latest];
    try {
      if (previous !== undefined) await this.#put(this.#keptFile(previous), previous);
      this.#previous = undefined;
      const bytes = image === undefined ? 0 : await this.#put(this.#file, image);
      this.#written = image;
      this.#isFailing = false;
      return Math.max(MIN_PAUSE_MS, bytes / BYTES_PER_MS);
    } catch (error) {
      if (!this.#isFailing) {
        this.options.logger.warn('Failed to write the copy of the metadata', {
          error,
          action:
            'check the disk of the data directory; the broker retries, and needs the copy only if the controllers are lost',
        });
      }
      this.#isFailing = true;
      return RETRY_MS;
    }
  }

  async #put(name: string, image: MetadataImage): Promise<number> {
    const parts: Uint8Array[] = [];
    for (const part of encodeImageFile(image)) {
      // Let requests run between the chunks of a large image.
      if (parts.push(part) > 2) await new Promise<void>((resolve) => this.options.timers.after(0, resolve));
    }
    const bytes = Buffer.concat(parts);
    await this.options.files.put(name, bytes);
    return bytes.length;
  }

  #outdated(fate: 'missing' | 'discarded'): BarnabasError {
    const remedy =
      fate === 'discarded'
        ? 'That loss was accepted. Restart this broker.'
        : `Stop the controller, and run "barnabas storage recover-quorum" again with --from and this broker's data directory. Then restart this broker.`;
    return new BarnabasError(
      'INVALID_REGISTRATION',
      `The quorum was recovered from older metadata than broker ${this.options.nodeId} has seen. ${remedy}`,
    );
  }
}
