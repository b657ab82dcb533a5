/**
 * The file in which module-loader.ts keeps sources, bytecode and resolved imports. A process reads only the modules that
 * it loads. The whole file is ignored if a manifest has changed, because manifests decide how specifiers resolve.
 *
 *   length of the index (uint32), its checksum (uint32), the index (JSON), then the description (JSON), source and bytecode of
 *   each module
 *
 * V8 does not verify bytecode, so the index has the checksum of each module. A damaged module counts as missing.
 */
import { createHash, randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import { DISPOSABLE, removePath } from '@barnabas/common/file-removal';

export interface CachedModule {
  readonly stamp: string;
  /** The file behind each specifier that the module has required. */
  readonly imports: Record<string, string>;
  readonly source: string;
  readonly bytecode: Buffer;
}

type Sizes = readonly [description: number, source: number, bytecode: number];
type Manifest = readonly [file: string, stamp: string, hash: string];

interface Index {
  readonly root: string;
  readonly manifests: readonly Manifest[];
  readonly modules: readonly (readonly [file: string, checksum: number, ...Sizes])[];
}

const CHECKSUM_AT = 4;
const HEADER_BYTES = 8;
/** A draft of this age belongs to a process that was killed while it wrote. */
const ABANDONED_MS = 3_600_000;

/**
 * Changes whenever the file does. Archives and package managers can preserve the modification time, but not ctime. So it
 * also changes with a copy, such as a container image, and then the content decides.
 */
export function stampOf(file: string): string {
  const stats = fs.statSync(file, { throwIfNoEntry: false });
  return stats === undefined ? '' : `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`;
}

/** Node.js has the faster CRC from release 20.15 on. The name of the cache includes the release. */
function checksumOf(bytes: Buffer): number {
  return typeof zlib.crc32 === 'function'
    ? zlib.crc32(bytes)
    : createHash('sha1').update(bytes).digest().readUInt32BE(0);
}

function manifestAt(file: string): Manifest {
  const stamp = stampOf(file);
  return [file, stamp, stamp === '' ? '' : createHash('sha256').update(fs.readFileSync(file)).digest('base64')];
}

export class ModuleCache {
  readonly #modules = new Map<
    string,
    { readonly position: number; readonly checksum: number; readonly sizes: Sizes }
  >();
  readonly #manifests = new Map<string, Manifest>();
  #descriptor: number | undefined;

  /** The cache starts empty if its file is missing, damaged or outdated, or was copied from another installation. */
  constructor(
    private readonly file: string,
    private readonly root: string,
  ) {
    try {
      this.#descriptor = fs.openSync(file, 'r');
      if (this.#readIndex(fs.fstatSync(this.#descriptor).size)) return;
    } catch {
      // The next `replace` writes a usable file.
    }
    this.close();
    this.#manifests.clear();
  }

  get(file: string): CachedModule | undefined {
    const stored = this.#stored(file);
    if (stored === undefined) return undefined;
    const [description, source, bytecode] = stored;
    const { stamp, imports } = JSON.parse(description.toString()) as Pick<CachedModule, 'stamp' | 'imports'>;
    return { stamp, imports, source: source.toString(), bytecode };
  }

  /** Makes the cache depend on the manifests above a file. */
  watchManifestsOf(file: string): void {
    for (let directory = path.dirname(file); ; directory = path.dirname(directory)) {
      const manifest = path.join(directory, 'package.json');
      if (this.#manifests.has(manifest)) return;
      this.#manifests.set(manifest, manifestAt(manifest));
    }
  }

  /** Adds modules, replaces the file atomically and closes it. `collect` is called only if the directory is writable. */
  async replace(collect: () => ReadonlyMap<string, CachedModule>): Promise<void> {
    // The operating system would let root write anyway.
    if ((fs.statSync(this.root).mode & fs.constants.S_IWUSR) === 0) throw new Error(`${this.root} is read-only`);
    // Containers that share an installation may have the same process id.
    const draft = `${this.file}.${randomUUID()}.draft`;
    fs.mkdirSync(path.dirname(this.file), { recursive: true });
    fs.writeFileSync(draft, '', { mode: 0o644 });
    try {
      const content = this.#encode(collect());
      this.close();
      await fs.promises.writeFile(draft, content);
      await fs.promises.rename(draft, this.file);
    } finally {
      await removePath(draft, DISPOSABLE.temporary);
    }
    await this.#removeAbandonedDrafts();
  }

  close(): void {
    if (this.#descriptor !== undefined) fs.closeSync(this.#descriptor);
    this.#descriptor = undefined;
    this.#modules.clear();
  }

  #readIndex(fileBytes: number): boolean {
    const header = this.#read(0, HEADER_BYTES);
    const indexBytes = header.readUInt32BE(0);
    if (indexBytes > fileBytes) return false;
    const index = this.#read(HEADER_BYTES, indexBytes);
    if (header.readUInt32BE(CHECKSUM_AT) !== checksumOf(index)) return false;
    const { root, manifests, modules } = JSON.parse(index.toString()) as Index;
    for (const stored of manifests) {
      const [file, stamp, hash] = stored;
      const current = stampOf(file) === stamp ? stored : manifestAt(file);
      if (current[2] !== hash) return false;
      this.#manifests.set(file, current);
    }
    let position = HEADER_BYTES + indexBytes;
    for (const [file, checksum, ...sizes] of modules) {
      this.#modules.set(file, { position, checksum, sizes });
      position += sizes[0] + sizes[1] + sizes[2];
    }
    return root === this.root && position === fileBytes;
  }

  #stored(file: string): readonly [Buffer, Buffer, Buffer] | undefined {
    const module = this.#modules.get(file);
    if (module === undefined) return undefined;
    const [description, source, bytecode] = module.sizes;
    let bytes: Buffer;
    try {
      bytes = this.#read(module.position, description + source + bytecode);
    } catch {
      // The file was truncated while it was open, or the disk cannot read it.
      return undefined;
    }
    if (checksumOf(bytes) !== module.checksum) return undefined;
    const end = description + source;
    return [bytes.subarray(0, description), bytes.subarray(description, end), bytes.subarray(end)];
  }

  #read(position: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    if (fs.readSync(this.#descriptor ?? -1, bytes, 0, length, position) === length) return bytes;
    throw new Error(`The cache of compiled code ${this.file} is incomplete`);
  }

  #encode(added: ReadonlyMap<string, CachedModule>): Buffer {
    const parts = new Map<string, readonly [Buffer, Buffer, Buffer]>();
    for (const file of this.#modules.keys()) {
      const stored = added.has(file) ? undefined : this.#stored(file);
      if (stored !== undefined) parts.set(file, stored);
    }
    for (const [file, { source, bytecode, ...description }] of added)
      parts.set(file, [Buffer.from(JSON.stringify(description)), Buffer.from(source), bytecode]);
    const index: Index = {
      root: this.root,
      manifests: [...this.#manifests.values()],
      modules: Array.from(parts, ([file, [first, second, third]]) => [
        file,
        checksumOf(Buffer.concat([first, second, third])),
        first.length,
        second.length,
        third.length,
      ]),
    };
    const text = Buffer.from(JSON.stringify(index));
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeUInt32BE(text.length);
    header.writeUInt32BE(checksumOf(text), CHECKSUM_AT);
    return Buffer.concat([header, text, ...[...parts.values()].flat()]);
  }

  async #removeAbandonedDrafts(): Promise<void> {
    const directory = path.dirname(this.file);
    for (const name of await fs.promises.readdir(directory)) {
      const file = path.join(directory, name);
      if (name.endsWith('.draft') && Date.now() - (await fs.promises.stat(file)).mtimeMs > ABANDONED_MS)
        await removePath(file, DISPOSABLE.temporary);
    }
  }
}
