/**
 * The events of a groups run, in the order in which the harness observed them. A member is one process, so a restarted
 * process is a new member. Times are on the load clock, so a busy machine extends the periods that the checker allows.
 */

export type GroupEvent =
  /** The member now owns the partition, and receives records from this offset. */
  | {
      readonly kind: 'assigned';
      readonly atMs: number;
      readonly member: string;
      /** The member id that the coordinator assigned. */
      readonly memberId: string;
      readonly partition: number;
      readonly offset: number;
    }
  /** The member has revoked the partition, or learned that it has lost it. */
  | {
      readonly kind: 'revoked' | 'lost';
      readonly atMs: number;
      readonly member: string;
      readonly partition: number;
    }
  | {
      readonly kind: 'record';
      readonly atMs: number;
      readonly member: string;
      readonly partition: number;
      readonly offset: number;
      readonly value: number;
    }
  /** The writer has received an acknowledgement for these records. */
  | {
      readonly kind: 'acknowledged';
      readonly atMs: number;
      readonly partition: number;
      readonly values: readonly number[];
    }
  /** The process was killed, was asked to leave, or has exited. */
  | { readonly kind: 'kill' | 'stop' | 'exit'; readonly atMs: number; readonly member: string }
  /** The group's committed offsets, requested after all member output so far had been read. */
  | { readonly kind: 'committed'; readonly atMs: number; readonly partition: number; readonly offset: number }
  /** The owners of each assigned partition according to the coordinator, requested at `askedMs`. */
  | {
      readonly kind: 'owners';
      readonly askedMs: number;
      readonly atMs: number;
      readonly owners: readonly (readonly [partition: number, memberIds: readonly string[]])[];
    }
  /** The start or end of a period in which the member's process is paused or isolated. */
  | { readonly kind: 'hindered' | 'free'; readonly atMs: number; readonly member: string }
  /** The start or end of a fault of a node or its links. */
  | { readonly kind: 'fault' | 'fault-over'; readonly atMs: number; readonly node: string };

/** The final outcome of a write, as its writer knows it. */
export interface Written {
  readonly value: number;
  readonly partition: number;
  /** If a write is not acknowledged, it is unknown whether it is in the log. */
  readonly isAcknowledged: boolean;
  /** The offset, if the acknowledgement included it. */
  readonly offset: number | undefined;
}
