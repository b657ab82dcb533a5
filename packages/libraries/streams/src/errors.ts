/** Error types for failures caused by a topology or a record. */
export type StreamsErrorKind =
  /** The topology is invalid. */
  | 'TOPOLOGY'
  /** A serde cannot deserialize a record. */
  | 'DESERIALIZATION'
  /** A serde cannot serialize a key or value. */
  | 'SERIALIZATION'
  /** A user-supplied function or processor failed. */
  | 'PROCESSING'
  /** The call is not allowed in the current state or on this kind of store. */
  | 'ILLEGAL_STATE';

/** An error in a topology, in its use, or in processing a record. `kind` gives the category. */
export class StreamsError extends Error {
  /** The name of the error class. */
  override readonly name = 'StreamsError';

  /** Creates an error of the given category. */
  constructor(
    readonly kind: StreamsErrorKind,
    message: string,
    options?: { readonly cause?: unknown },
  ) {
    super(message, options);
  }
}
