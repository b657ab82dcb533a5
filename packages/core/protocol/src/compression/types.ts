/** The compression types of record batches and their numbers in the batch attributes. */

/** The values of Kafka's producer setting `compression.type`. */
export type CompressionType = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd';

/** The compression types, indexed by their code in the batch attributes. */
export const COMPRESSION_TYPES = [
  'none',
  'gzip',
  'snappy',
  'lz4',
  'zstd',
] as const satisfies readonly CompressionType[];

/** Returns a compression type's code in the batch attributes. */
export function compressionCode(type: CompressionType): number {
  return COMPRESSION_TYPES.indexOf(type);
}
