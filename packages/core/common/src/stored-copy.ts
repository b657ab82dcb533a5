/** An entry of a node's inventory of the data that it holds outside its live logs. Protocol: docs/protocols/destruction.md */

export type CopyKind =
  | 'set-aside'
  | 'damaged'
  | 'stray'
  | 'journal'
  | 'fragment'
  | 'checkpoints'
  | 'metadata-log'
  | 'metadata-copy';

export interface StoredCopy {
  /** A file or a directory. */
  readonly path: string;
  readonly kind: CopyKind;
  /** Why it exists, for operators. */
  readonly reason: string;
  readonly bytes: number;
  /** When the node removes it. Undefined if it has no expiry. */
  readonly expiresAtMs: number | undefined;
  /** Whether it may be the last copy of committed data, and nobody has been told about it by a command. */
  readonly needsReview: boolean;
  /** `TOPIC-PARTITION`, if its records belong to one partition. */
  readonly partition: string | undefined;
}
