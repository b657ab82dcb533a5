/** Why a store refused. The message says what to do; callers act on the kind. */
import type { Entry, KeyRange } from './types.js';

export type StoreErrorKind =
  /** Another process, or this one, has it open. */
  | 'locked'
  /** The location, or a part of its path, is something else than a directory. */
  | 'not-a-directory'
  /** There is no store at the location and none may be made. */
  | 'not-found'
  /** What is on disk cannot be understood. */
  | 'corrupt'
  /** It is encrypted, and the key is missing or another. Nothing is damaged. */
  | 'wrong-key'
  /** The disk is full. */
  | 'no-space'
  /** The process or the machine has run out of file descriptors or memory. Nothing is wrong with the disk. */
  | 'no-resources'
  /** The operating system refused a read or a write. */
  | 'io'
  /** The store is closed. */
  | 'closed';

/** What was put directly before and behind writes that are lost, as far as it is known. */
export interface Neighbours {
  readonly before?: Entry;
  readonly after?: Entry;
}

export class StoreError extends Error {
  override readonly name = 'StoreError';
  /** Of 'corrupt', where writes are lost between others. */
  readonly neighbours: Neighbours | undefined;
  /** Of 'corrupt', where the keys are intact and their values are lost. */
  readonly lostKeys: KeyRange | undefined;
  constructor(
    readonly kind: StoreErrorKind,
    message: string,
    readonly location: string,
    options?: { readonly cause?: unknown; readonly neighbours?: Neighbours; readonly lostKeys?: KeyRange },
  ) {
    super(message, options);
    this.neighbours = options?.neighbours;
    this.lostKeys = options?.lostKeys;
  }
}
