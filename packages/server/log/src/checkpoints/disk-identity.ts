/**
 * Detects log directories that were restored from an older copy.
 *
 * Every few seconds the broker increments a generation number in all its directories and reports it to the controller.
 * A directory whose generation is lower than the controller's was restored from a copy. With each generation the broker
 * also stores its position in the metadata, which reveals controllers that were restored from a copy.
 */
import type { Checkpoints, DiskMark } from './checkpoints.js';

export class DiskIdentity {
  #mark: DiskMark | undefined;
  #highestGeneration: number;

  constructor(private readonly disks: readonly Checkpoints[]) {
    // A directory without a mark was added since, or has been used only by an earlier release.
    const marks = disks.flatMap(({ markAtOpen }) => markAtOpen ?? []).sort((a, b) => a.generation - b.generation);
    this.#mark = marks[0];
    this.#highestGeneration = marks.at(-1)?.generation ?? 0;
  }

  /** The latest mark that every directory has on disk; undefined before the first. */
  get mark(): DiskMark | undefined {
    return this.#mark;
  }

  /** Whether a directory's checkpoints were repaired. Its generation then says nothing about the age of its logs. */
  get mayHaveLostMark(): boolean {
    return this.disks.some(({ isRepaired }) => isRepaired);
  }

  /** Whether the latest write to each directory, such as that of a mark, has failed with an I/O error. */
  get haveAllFailed(): boolean {
    return this.disks.every(({ failure }) => failure === 'io');
  }

  /** Makes the next generation higher than this one. */
  continueAfter(generation: number): void {
    this.#highestGeneration = Math.max(this.#highestGeneration, generation);
  }

  /** Writes the next generation to all directories, durably. One call at a time. */
  async advance(metadata: DiskMark['metadata'], clock?: DiskMark['clock']): Promise<void> {
    const mark = { generation: ++this.#highestGeneration, metadata, ...(clock && { clock }) };
    await Promise.all(this.disks.map((disk) => disk.writeMark(mark)));
    this.#mark = mark;
  }

  /** Gives the directories a new id, durably, so that the controller no longer counts on what they held. */
  async replaceId(id: string): Promise<void> {
    await Promise.all(this.disks.map((disk) => disk.replaceId(id)));
  }
}
