/**
 * The file format of a broker's copy of the metadata. All numbers are big-endian.
 *
 *   "BMC1" | for each snapshot chunk: length u32, CRC32C u32, MetadataSnapshotChunk
 *
 * The last chunk is marked, so a truncated file is recognized. Pure.
 */
import { crc32c, internal } from '@barnabas/protocol';
import type { MetadataImage } from './image.js';
import { SnapshotLoader, snapshotChunks } from './snapshot.js';

const MAGIC = Buffer.from('BMC1');
const HEADER_BYTES = 8;
const CHUNK_BYTES = 128 * 1024;

/** Yields the file in parts, so that the caller can let other work run between them. */
export function* encodeImageFile(image: MetadataImage): Generator<Uint8Array, void, undefined> {
  yield MAGIC;
  for (const chunk of snapshotChunks(image, CHUNK_BYTES)) {
    const body = Buffer.from(internal.MetadataSnapshotChunk.encode(chunk).finish());
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeUInt32BE(body.length, 0);
    header.writeUInt32BE(crc32c(body), 4);
    yield Buffer.concat([header, body]);
  }
}

/** Throws if the file is damaged, or was written at a metadata.version that this release does not support. */
export function decodeImageFile(bytes: Buffer): MetadataImage {
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) throw new Error('it is not a metadata copy');
  const loader = new SnapshotLoader();
  for (let position = MAGIC.length; position + HEADER_BYTES <= bytes.length; ) {
    const end = position + HEADER_BYTES + bytes.readUInt32BE(position);
    if (end > bytes.length) break;
    const body = bytes.subarray(position + HEADER_BYTES, end);
    if (body.length === 0 || crc32c(body) !== bytes.readUInt32BE(position + 4)) {
      throw new Error(`the chunk at byte ${position} fails its checksum`);
    }
    const image = loader.add(internal.MetadataSnapshotChunk.decode(body));
    if (image !== undefined) return image;
    position = end;
  }
  throw new Error('it is truncated');
}
