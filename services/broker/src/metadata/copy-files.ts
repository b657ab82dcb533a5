/**
 * The files of a broker's metadata copy (image-file.ts): the image and, if that is large, the batches that follow it.
 * Writing the batches makes the cost of a change independent of the size of the cluster.
 *
 * Invariant: after every write, also a failed one, the files hold an image that the broker has had
 */
import { MiB, sleep } from '@barnabas/common';
import type { Logger, Timer, Timers } from '@barnabas/common';
import { changesFileOf, encodeChange, encodeChangesHeader, encodeImageFile, joinImageFiles } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';
import type { ObjectStore } from '@barnabas/store';

export interface CopyFilesOptions {
  readonly name: string;
  readonly files: Pick<ObjectStore, 'put' | 'read'>;
  readonly timers: Timers;
  readonly logger: Logger;
  /** `isDue` may have changed. */
  readonly onDue: () => void;
}

/** The pause after a write. It grows with the size, so that each file is written at about 1 MB/s at most. */
const MIN_PAUSE_MS = 200;
const BYTES_PER_MS = 1_000;
/** A smaller image is rewritten for every change. */
const LARGE_IMAGE_BYTES = MIN_PAUSE_MS * BYTES_PER_MS;
const MAX_CHANGES_BYTES = MiB;
/** Release 0.3.0 reads only the image, so it must not fall far behind. */
const MAX_IMAGE_AGE_MS = 600_000;

export class CopyFiles {
  #latest: MetadataImage | undefined;
  /** What both files hold together, and what the first one holds. The latter is an offset, to keep no old image alive. */
  #written: MetadataImage | undefined;
  #imageOffset: number | undefined;
  /** The batches since the image that was written last. Undefined if the next write must be an image. */
  #changes: { readonly parts: Buffer[]; bytes: number } | undefined;
  #header: Buffer | undefined;
  #hasChangesFile = false;
  #imagePause: Timer | undefined;
  #imageExpiry: Timer | undefined;
  #isImageOld = false;

  constructor(private readonly options: CopyFilesOptions) {}

  /** Returns the previous run's files as one. Throws if the image cannot be read. */
  async read(): Promise<Buffer | undefined> {
    const { name, files, logger } = this.options;
    const changes = await files.read(changesFileOf(name), 0, Number.MAX_SAFE_INTEGER).catch((error: Error) => error);
    this.#hasChangesFile = changes !== undefined;
    const image = await files.read(name, 0, Number.MAX_SAFE_INTEGER);
    try {
      if (changes instanceof Error) throw changes;
      return image && joinImageFiles(image, changes);
    } catch (error) {
      logger.warn('Ignoring the unreadable latest changes in the copy of the metadata', {
        error,
        action: 'none; they are written again',
      });
      return image;
    }
  }

  add({ batch }: Pick<ImageChanges, 'batch'>, image: MetadataImage): void {
    this.#latest = image;
    if (this.#changes === undefined) return;
    const part = batch && encodeChange(batch);
    this.#changes.bytes += part?.length ?? Infinity;
    if (part === undefined || this.#changes.bytes > MAX_CHANGES_BYTES) this.#changes = undefined;
    else this.#changes.parts.push(part);
  }

  /** Whether there is something to write now. */
  get isDue(): boolean {
    if (this.#changes !== undefined && !this.#isImageOld) return this.#latest !== this.#written;
    return this.#imagePause === undefined && !this.isImageCurrent;
  }

  get isImageCurrent(): boolean {
    return this.#latest === this.#written && this.#latest?.offset === this.#imageOffset;
  }

  /** Writes the changes if that is enough, or else the image. Returns the pause before the next write. */
  async write(): Promise<number> {
    const [image, changes, header] = [this.#latest, this.#changes, this.#header];
    if (changes === undefined || header === undefined || this.#isImageOld) {
      await this.#writeImage();
      return MIN_PAUSE_MS;
    }
    const bytes = Buffer.concat([header, ...changes.parts]);
    this.#hasChangesFile = true;
    await this.options.files.put(changesFileOf(this.options.name), bytes);
    this.#written = image;
    return Math.max(MIN_PAUSE_MS, bytes.length / BYTES_PER_MS);
  }

  /** Cancels the timers, and makes the next write an image. */
  stop(): void {
    this.#imagePause?.cancel();
    this.#imageExpiry?.cancel();
    this.#imagePause = this.#changes = undefined;
  }

  async #writeImage(): Promise<void> {
    const { name, files, timers } = this.options;
    const image = this.#latest;
    if (image === undefined) return;
    this.stop();
    this.#changes = { parts: [], bytes: 0 };
    try {
      const parts: Uint8Array[] = [];
      for (const part of encodeImageFile(image)) {
        // Let requests run between the chunks of a large image.
        if (parts.push(part) > 2) await sleep(timers, 0);
      }
      const bytes = Buffer.concat(parts);
      await files.put(name, bytes);
      this.#header = encodeChangesHeader(bytes);
      // Also so that no file stays encrypted with an older key.
      if (this.#hasChangesFile) await files.put(changesFileOf(name), this.#header);
      [this.#written, this.#imageOffset, this.#isImageOld] = [image, image.offset, false];
      if (bytes.length < LARGE_IMAGE_BYTES) this.#changes = undefined;
      else this.#startTimers(bytes.length / BYTES_PER_MS);
    } catch (error) {
      this.#changes = undefined;
      throw error;
    }
  }

  #startTimers(pauseMs: number): void {
    const { timers, onDue } = this.options;
    this.#imagePause = timers.after(pauseMs, () => {
      this.#imagePause = undefined;
      onDue();
    });
    this.#imageExpiry = timers.after(pauseMs + MAX_IMAGE_AGE_MS, () => {
      this.#isImageOld = !this.isImageCurrent;
      if (this.#isImageOld) onDue();
      else this.#startTimers(0);
    });
  }
}
