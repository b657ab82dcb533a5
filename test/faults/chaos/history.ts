/** The history of a chaos run, as input to the checker. Values are numbers, each sent once per run. */

/** A send, whose outcome is filled in later. `info` means that it is unknown whether the records are in the log. */
export interface Send {
  readonly kind: 'send';
  /** Sends of one process to one partition are ordered. After a broken stream a client is another process. */
  readonly process: string;
  readonly partition: number;
  readonly values: readonly number[];
  /** The client retries without a producer id, so the API allows duplicates. */
  readonly mayDuplicate: boolean;
  /** The API guarantees that the values get contiguous offsets. */
  readonly isContiguous: boolean;
  outcome: 'ok' | 'fail' | 'info';
  /** The offset of the first value, if the acknowledgement included it. */
  offset: number | undefined;
  /** The transaction that it belongs to, whose end decides its outcome. */
  readonly transaction?: number | undefined;
}

/** A transaction begins. `process` is its transactional id. */
export interface Begin {
  readonly kind: 'begin';
  readonly process: string;
  readonly transaction: number;
}

/** The client is about to request the commit. From now on, the transaction's records may be read. */
export interface CommitRequest {
  readonly kind: 'ask';
  readonly transaction: number;
}

/** Records of one partition that a process received together. */
export interface Poll {
  readonly kind: 'poll';
  readonly process: string;
  readonly partition: number;
  readonly offsets: readonly number[];
  readonly values: readonly number[];
}

/** The reader seeks, so its next records need not follow its previous ones. */
export interface Assign {
  readonly kind: 'assign';
  readonly process: string;
}

export type Operation = Send | Poll | Assign | Begin | CommitRequest;

/** The reader that reads every partition from the beginning at the end of the run. */
export const FINAL = 'final';

/** Sends are ordered by their start, and polls by their completion. */
export type History = readonly Operation[];
