/**
 * Keeps a copy of the metadata on the broker's disk, from which a lost quorum can be rebuilt, and compares the
 * controllers' metadata with it. Protocol: docs/protocols/metadata.md, section 10.
 *
 * Invariants:
 *   BMC1  a copy that is missing, damaged or cannot be written never stops the broker
 *   BMC2  a copy with changes that the controllers have forgotten is kept under another name, and never overwritten
 *   BMC3  the broker does not apply recovered metadata that lacks changes which it has seen, unless the operator has
 *        accepted that loss. The outdated ISRs could elect leaders that lack acknowledged records
 *   BMC4  the disputes that follow from forgotten changes are stored before the copy that revealed them is replaced
 */
import { partitionDataId } from '@barnabas/common';
import type { DestructionReason, DestructionRule, Logger, Timer, Timers } from '@barnabas/common';
import type { LogConfig, LogManager } from '@barnabas/log';
import { compareImages, decodeImageFile, fateInRecovery, recoveryEpochOf } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage, MetadataPublisher } from '@barnabas/metadata';
import { BarnabasError, crc32c } from '@barnabas/protocol';
import type { ObjectStore } from '@barnabas/store';
import { CopyFiles } from './copy-files.js';
import {
  NO_DISPUTES,
  assignedLogs,
  cleanupHold,
  disputedLogs,
  incompletePeers,
  incompleteReplicas,
  sharedActivationId,
  withHold,
} from './disputes.js';
import type { Disputes, LogInventory } from './disputes.js';
import { metadataRolledBack, seenIn } from '../lifecycle/restore-detector.js';
import type { PreviousRun } from '../lifecycle/restore-detector.js';

export interface MetadataCopyOptions {
  readonly nodeId: number;
  readonly files: Pick<ObjectStore, 'put' | 'read'>;
  /** The configuration that an image gives to a topic on this broker. */
  readonly logConfigIn: (image: MetadataImage, topic: string) => LogConfig;
  readonly rule: DestructionRule;
  readonly timers: Timers;
  readonly logger: Logger;
}

const RETRY_MS = 5_000;

export class MetadataCopy implements MetadataPublisher {
  readonly name = 'metadata copy';
  /** The previous run's copy, until it has been compared. */
  #previous: MetadataImage | undefined;
  #previousBytes: Buffer | undefined;
  /** Undefined if their file is unreadable. */
  #disputes: Disputes | undefined = NO_DISPUTES;
  #logs: LogInventory = { stored: new Set(), strays: new Set() };
  /** Writes that must succeed, in this order, before the copy is replaced. */
  readonly #firstWrites: (() => Promise<void>)[] = [];
  #latest: MetadataImage | undefined;
  readonly #copy: CopyFiles;
  #state: 'starting' | 'copying' | 'stopped' = 'starting';
  #writing: Promise<void> | undefined;
  #pause: Timer | undefined;
  #isFailing = false;

  constructor(private readonly options: MetadataCopyOptions) {
    this.#copy = new CopyFiles({ ...options, name: this.#file, onDue: () => this.#writeIfDue() });
  }

  /** Reads the previous run's copy, and returns its recovery epoch. */
  async load(): Promise<number> {
    this.#disputes = await this.#readDisputes();
    try {
      this.#previousBytes = await this.#copy.read();
      this.#previous = this.#previousBytes && decodeImageFile(this.#previousBytes);
    } catch (error) {
      this.options.logger.warn('Ignoring an unreadable copy of the metadata', {
        error,
        action: 'none; it is written again',
      });
    }
    return this.#previous === undefined ? 0 : recoveryEpochOf(this.#previous);
  }

  /** Enforces BMC3. Records continue the latest image, so only a snapshot can belong to another history. */
  checkImage({ isSnapshot }: Pick<ImageChanges, 'isSnapshot'>, image: MetadataImage): void {
    const latest = this.#latest;
    if (isSnapshot !== true && latest !== undefined) return;
    const known = [this.#previous ?? [], latest ?? []].flat().filter(({ clusterId }) => clusterId === image.clusterId);
    const fates = known.map((one) => fateInRecovery(one, image));
    if (fates.includes('missing')) throw this.#outdated('missing');
    // A running broker would delete the replicas that this metadata no longer assigns to it.
    if (latest !== undefined && compareImages(latest, image) !== 'includes')
      throw fates.includes('discarded') ? this.#outdated('discarded') : metadataRolledBack();
  }

  publish(changes: ImageChanges, image: MetadataImage): void {
    this.#latest = image;
    this.#copy.add(changes, image);
    this.#writeIfDue();
  }

  /** Compares the first metadata with the copy. Call it before the broker registers. */
  async examine(logs: Pick<LogManager, 'storedLogs' | 'strays'>, image: MetadataImage): Promise<PreviousRun> {
    const { nodeId } = this.options;
    const previous = this.#previous;
    this.#logs = { stored: new Set((await logs.storedLogs()).map(partitionDataId)), strays: new Set(logs.strays()) };
    if (previous !== undefined && previous.clusterId !== image.clusterId) return {};
    const relation = previous && compareImages(previous, image);
    const seen = previous && seenIn(previous, nodeId);
    if (relation === 'includes') return { seen };
    const broker = { nodeId, logs: this.#logs, disputes: this.#disputes ?? NO_DISPUTES };
    const isCertain = relation === 'diverged' || relation === 'unrelated';
    return {
      seen,
      forgotten: {
        isCertain,
        incompleteReplicas: incompleteReplicas(broker, previous, image),
        incompletePeers: previous ? incompletePeers(nodeId, previous, image) : [],
        sharedActivationId: previous && sharedActivationId(previous, image),
      },
    };
  }

  /**
   * Starts copying, and returns the disputes. Call it once the broker is unfenced, when `image` is no longer that of a
   * lagging controller. `isMetadataOlder` is the controller's response to the registration.
   */
  async begin(image: MetadataImage, isMetadataOlder: boolean): Promise<Disputes> {
    const { files, logger } = this.options;
    const isForgotten = isMetadataOlder || (this.#previous !== undefined && this.#isForgotten(this.#previous, image));
    const disputes = isForgotten || this.#disputes === undefined ? this.#dispute(image) : this.#disputes;
    // Also if they are unchanged, so that the file is encrypted with the current key before an older one is removed.
    if (disputes !== NO_DISPUTES)
      this.#firstWrites.push(() => files.put(this.#disputesFile, Buffer.from(JSON.stringify(disputes))));
    this.#keepPreviousIfLastCopy(image, isForgotten);
    if (isForgotten) {
      logger.error('The controllers have forgotten metadata that this broker had seen', {
        action:
          'unless that loss was accepted, stop the controllers and run "barnabas storage recover-quorum --from" with the data directories of the brokers',
      });
    }
    const topics = Object.keys(disputes.cleanup).flatMap((id) => image.topics.withId(id)?.name ?? []);
    if (topics.length > 0) {
      logger.warn('Retaining more records than configured, because the controllers have forgotten a configuration', {
        topics,
        action: `set the retention and cleanup policy of these topics again, or remove metadata-copy/${this.#disputesFile} and restart the broker`,
      });
    }
    this.#previous = this.#previousBytes = undefined;
    if (this.#state === 'starting') this.#state = 'copying';
    this.#writeIfDue();
    await this.#writing;
    return disputes;
  }

  /** Writes the latest image, if it has not been written yet. */
  async stop(): Promise<void> {
    const wasCopying = this.#state === 'copying';
    this.#state = 'stopped';
    this.#pause?.cancel();
    await this.#writing;
    this.#copy.stop();
    if (wasCopying && !this.#copy.isImageCurrent) await this.#write();
    this.#copy.stop();
  }

  get #file(): string {
    return `broker-${this.options.nodeId}`;
  }

  get #disputesFile(): string {
    return `${this.#file}.disputed`;
  }

  async #readDisputes(): Promise<Disputes | undefined> {
    try {
      const bytes = await this.options.files.read(this.#disputesFile, 0, Number.MAX_SAFE_INTEGER);
      if (bytes === undefined) return NO_DISPUTES;
      const { logs, assigned, cleanup } = JSON.parse(bytes.toString()) as Partial<Disputes>;
      if (!logs || !cleanup) throw new Error('a field is missing');
      return { logs, assigned, cleanup };
    } catch (error) {
      this.options.logger.warn('Treating every log as disputed, because the list of disputed logs is unreadable', {
        error,
        action: 'check the disk of the data directory, and the retention of the topics',
      });
      return undefined;
    }
  }

  #isForgotten(previous: MetadataImage, image: MetadataImage): boolean {
    // The broker epoch is the offset at which the log ended when this process registered.
    if ((image.brokers.get(this.options.nodeId)?.epoch ?? Infinity) < previous.offset) return true;
    return compareImages(previous, image) !== 'includes';
  }

  #dispute(image: MetadataImage): Disputes {
    const { logConfigIn } = this.options;
    const previous = this.#previous;
    const cleanup = new Map(Object.entries(this.#disputes?.cleanup ?? {}));
    for (const { id, name } of image.topics.values()) {
      if (previous?.topics.withId(id) === undefined) continue;
      const hold = cleanupHold(withHold(logConfigIn(previous, name), cleanup.get(id)), logConfigIn(image, name));
      if (hold === undefined) cleanup.delete(id);
      else cleanup.set(id, hold);
    }
    const logs = disputedLogs(this.#logs, image);
    return { logs, assigned: assignedLogs(this.options.nodeId, logs, image), cleanup: Object.fromEntries(cleanup) };
  }

  /** Enforces BMC2. Later images need no decision, because `checkImage` accepts only those that include the last one. */
  #keepPreviousIfLastCopy({ clusterId, offset }: MetadataImage, isForgotten: boolean): void {
    const { files, rule } = this.options;
    const [previous, bytes] = [this.#previous, this.#previousBytes];
    if (bytes === undefined) return;
    const reason: DestructionReason =
      previous === undefined || isForgotten
        ? { kind: 'unknown', detail: previous ? 'the controllers lack some of its changes' : 'it cannot be read' }
        : { kind: 'held-elsewhere', copies: [{ holder: 'the controllers', id: clusterId, endOffset: offset }] };
    const extent = { id: previous?.clusterId ?? clusterId, endOffset: previous?.offset };
    const decision = rule.decide({ kind: 'metadata-copy', name: this.#file, ...extent }, reason);
    if (decision.verdict === 'destroy') return;
    // Different histories can have the same term and offset.
    const suffix = previous === undefined ? 'damaged' : `forgotten-${previous.term}-${previous.offset}`;
    const name = `${this.#file}.${suffix}-${crc32c(bytes)}`;
    this.#firstWrites.push(async () => {
      await files.put(name, bytes);
      rule.reportSetAside(decision, `metadata-copy/${name}`);
    });
  }

  #writeIfDue(): void {
    if (this.#state !== 'copying' || this.#writing !== undefined || this.#pause !== undefined) return;
    if (!this.#copy.isDue) return;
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
    try {
      for (const write of [...this.#firstWrites]) {
        await write();
        this.#firstWrites.shift();
      }
      const pauseMs = await this.#copy.write();
      this.#isFailing = false;
      return pauseMs;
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
