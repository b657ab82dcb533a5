/** Compares what a node acknowledged before a power cut with what it serves afterwards. Pure. */

export interface Place {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** Every record has a unique number, and numbers increase. */
export interface Written extends Place {
  readonly id: number;
}

export interface KeyState {
  /** The last acknowledged write. */
  readonly id: number;
  readonly isDeleted: boolean;
  /** Whether a later tombstone was sent, but not acknowledged. */
  readonly mayBeDeleted: boolean;
}

export interface TransactionState {
  readonly ids: readonly number[];
  /** 'open' until the commit is requested, and 'committing' until it is acknowledged. */
  readonly outcome: 'open' | 'committing' | 'committed' | 'aborted';
}

export interface History {
  readonly topics: readonly string[];
  readonly records: readonly Written[];
  readonly keys: ReadonlyMap<string, KeyState>;
  readonly transactions: readonly TransactionState[];
  readonly committedOffset: number;
}

export interface Served {
  readonly topics: readonly string[];
  /** With read_committed, in the order of their offsets. `isIntact` is false if a value differs from what was sent. */
  readonly records: readonly (Written & { readonly isIntact: boolean })[];
  /** The last record of each key of the compacted topic; null for a tombstone. */
  readonly keys: ReadonlyMap<string, number | null>;
  readonly committedOffset: number;
}

export const NO_HISTORY: History = { topics: [], records: [], keys: new Map(), transactions: [], committedOffset: -1 };

/** Returns one line for each anomaly, starting with its kind. */
export function check(history: History, served: Served): string[] {
  const anomalies: string[] = [];
  const locationOf = ({ topic, partition, offset }: Place): string => `${topic}-${partition}@${offset}`;
  for (const topic of history.topics) if (!served.topics.includes(topic)) anomalies.push(`lost-topic: ${topic}`);
  const places = new Map<number, string>();
  for (const record of served.records) {
    if (!record.isIntact) anomalies.push(`corrupt-record: ${locationOf(record)}`);
    if (places.has(record.id)) anomalies.push(`duplicate: record ${record.id} at ${locationOf(record)}`);
    places.set(record.id, locationOf(record));
  }
  for (const record of history.records) {
    if (places.get(record.id) !== locationOf(record))
      anomalies.push(`lost-write: record ${record.id} at ${locationOf(record)}`);
  }
  for (const [key, { id, isDeleted, mayBeDeleted }] of history.keys) {
    const found = served.keys.get(key) ?? null;
    if (found === null ? !isDeleted && !mayBeDeleted : found < id)
      anomalies.push(`stale-key: ${key} has ${found ?? 'no value'} after write ${id}`);
  }
  for (const { ids, outcome } of history.transactions) {
    const count = ids.filter((id) => places.has(id)).length;
    const text = `${count} of the records ${ids.join(', ')}`;
    if (outcome === 'committed' && count < ids.length) anomalies.push(`lost-commit: ${text}`);
    else if (outcome === 'committing' && count % ids.length !== 0) anomalies.push(`torn-transaction: ${text}`);
    else if ((outcome === 'open' || outcome === 'aborted') && count > 0) anomalies.push(`aborted-read: ${text}`);
  }
  if (served.committedOffset < history.committedOffset)
    anomalies.push(`lost-offset: ${served.committedOffset} after a commit of ${history.committedOffset}`);
  return anomalies;
}
