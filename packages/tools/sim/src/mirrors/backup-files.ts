/** A backup directory in memory, whose files are never damaged and never expire. */
import { createHash } from 'node:crypto';
import { generationSchema } from '@barnabas/cli/parts';
import type { BackupFiles, Catalog, Generation, Segment } from '@barnabas/cli/parts';

export class MemoryBackupFiles implements BackupFiles {
  readonly root = '/backup';
  readonly keysFile = null;
  readonly keyName = undefined;
  readonly #manifests = new Map<number, string>();
  readonly #segments = new Map<string, Buffer>();

  pathOf(name: string): string {
    return `${this.root}/${name}`;
  }

  async catalog(): Promise<Catalog> {
    const generations = [...this.#manifests.values()].map((text) => generationSchema.parse(JSON.parse(text)));
    return { generations, damaged: new Map() };
  }

  commit(generation: Generation): Promise<void> {
    return this.writeManifest(generation);
  }

  async writeManifest(generation: Generation): Promise<void> {
    this.#manifests.set(generation.number, JSON.stringify(generation));
  }

  async writeSegment(batches: Buffer, endOffset: number): Promise<Segment> {
    const hash = createHash('sha256').update(batches).digest('hex');
    this.#segments.set(hash, batches);
    return { hash, bytes: batches.length, endOffset };
  }

  async readSegment({ hash }: Segment): Promise<Buffer | undefined> {
    return this.#segments.get(hash);
  }

  async isReusable({ hash }: Segment): Promise<boolean> {
    return this.#segments.has(hash);
  }
}
