/** Estimates a record's size for limits on memory and work, in any of its decoded forms. */

type Bytes = Uint8Array | null | undefined;

/** The length of a record's key, value and headers, without their encoding. Header keys count in characters. */
export function recordContentSize(record: {
  readonly key?: Bytes;
  readonly value?: Bytes;
  readonly headers: readonly { readonly key: string; readonly value?: Bytes }[];
}): number {
  let size = (record.key?.length ?? 0) + (record.value?.length ?? 0);
  for (const header of record.headers) size += header.key.length + (header.value?.length ?? 0);
  return size;
}
