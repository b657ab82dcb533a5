/**
 * The file format of a broker's copy of the metadata. All numbers are big-endian.
 *
 *   "BMC1" | for each snapshot chunk: length u32, CRC32C u32, MetadataSnapshotChunk
 *
 * The last chunk is marked, so a truncated file is recognized. The batches that follow a large image are stored in a
 * second file, so that a change does not rewrite the image:
 *
 *   "BMD1" | CRC32C of the first file u32 | for each batch: length u32, CRC32C u32, MetadataRecordBatch
 *
 * Both files together are also a valid copy. Releases up to 0.3.0 read only its image. Pure.
 */
import { crc32c, internal } from '@barnabas/protocol';
import { MetadataDelta } from './delta.js';
import type { MetadataImage } from './image.js';
import { SnapshotLoader, snapshotChunks } from './snapshot.js';

const MAGIC = Buffer.from('BMC1');
const CHANGES_MAGIC = Buffer.from('BMD1');
const HEADER_BYTES = 8;
const CHUNK_BYTES = 128 * 1024;

/** Yields the file in parts, so that the caller can let other work run between them. */
export function* encodeImageFile(image: MetadataImage): Generator<Uint8Array, void, undefined> {
  yield MAGIC;
  for (const chunk of snapshotChunks(image, CHUNK_BYTES))
    yield frameOf(internal.MetadataSnapshotChunk.encode(chunk).finish());
}

/** The name of the file with the batches that follow the image in `imageFile`. */
export function changesFileOf(imageFile: string): string {
  return `${imageFile}.changes`;
}

/** The start of a file of changes, which ties it to one image file. */
export function encodeChangesHeader(imageFile: Buffer): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  CHANGES_MAGIC.copy(header);
  header.writeUInt32BE(crc32c(imageFile), CHANGES_MAGIC.length);
  return header;
}

export function encodeChange(batch: internal.MetadataRecordBatch): Buffer {
  return frameOf(internal.MetadataRecordBatch.encode(batch).finish());
}

/** Joins the two files. Changes that follow another image are outdated, and are left out. Throws if they are damaged. */
export function joinImageFiles(imageFile: Buffer, changes: Buffer | undefined): Buffer {
  if (changes === undefined) return imageFile;
  if (!startsWith(changes, CHANGES_MAGIC)) throw new Error('it is not a file of metadata changes');
  if (!startsWith(changes, encodeChangesHeader(imageFile))) return imageFile;
  for (let position = HEADER_BYTES; position < changes.length; )
    position += HEADER_BYTES + bodyAt(changes, position).length;
  return Buffer.concat([imageFile, changes]);
}

/** Throws if the file is damaged, or was written at a metadata.version that this release does not support. */
export function decodeImageFile(bytes: Buffer): MetadataImage {
  if (!startsWith(bytes, MAGIC)) throw new Error('it is not a metadata copy');
  const loader = new SnapshotLoader();
  let image: MetadataImage | undefined;
  let position = MAGIC.length;
  while (image === undefined) {
    const body = bodyAt(bytes, position);
    image = loader.add(internal.MetadataSnapshotChunk.decode(body));
    position += HEADER_BYTES + body.length;
  }
  if (!startsWith(bytes.subarray(position), CHANGES_MAGIC)) return image;
  const delta = new MetadataDelta(image);
  let { offset, term } = image;
  for (position += HEADER_BYTES; position < bytes.length; ) {
    const body = bodyAt(bytes, position);
    const batch = internal.MetadataRecordBatch.decode(body);
    if (batch.baseOffset !== offset)
      throw new Error(`the batch at byte ${position} does not continue offset ${offset}`);
    for (const record of batch.records) delta.replay(record);
    ({ endOffset: offset, term } = batch);
    position += HEADER_BYTES + body.length;
  }
  return delta.apply({ offset, term });
}

function frameOf(body: Uint8Array): Buffer {
  const frame = Buffer.concat([Buffer.alloc(HEADER_BYTES), body]);
  frame.writeUInt32BE(body.length, 0);
  frame.writeUInt32BE(crc32c(frame.subarray(HEADER_BYTES)), 4);
  return frame;
}

function bodyAt(bytes: Buffer, position: number): Buffer {
  const start = position + HEADER_BYTES;
  if (start > bytes.length || start + bytes.readUInt32BE(position) > bytes.length) throw new Error('it is truncated');
  const body = bytes.subarray(start, start + bytes.readUInt32BE(position));
  if (body.length === 0 || crc32c(body) !== bytes.readUInt32BE(position + 4)) {
    throw new Error(`the chunk at byte ${position} fails its checksum`);
  }
  return body;
}

function startsWith(bytes: Buffer, prefix: Buffer): boolean {
  return bytes.subarray(0, prefix.length).equals(prefix);
}
