/**
 * Checks a disaster recovery drill against the clients' observations and the contents of the logs. Pure: takes the
 * facts and returns the first few problems of each kind. The guarantees are in docs/protocols/mirroring.md, section 7.
 */
export interface Place {
  readonly topic: string;
  readonly partition: number;
}

export interface LoggedRecord extends Place {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string | null;
  readonly value: string;
}

/** A record that the first cluster has acknowledged. Times are monotonic milliseconds of the checker's process. */
export interface Acknowledged extends Place {
  readonly offset: number;
  readonly value: string;
  readonly at: number;
}

/** A position that a group has committed, or tried to. */
export interface Commit extends Place {
  readonly offset: number;
  /** When the commit was acknowledged, or undefined for an attempt. */
  readonly at: number | undefined;
}

export interface Position extends Place {
  readonly offset: number;
}

/** The state that a cluster reports for a mirror partition. */
export interface StatedLag extends Place {
  /** When the state was requested. */
  readonly askedAt: number;
  /** The mirror's log end offset. */
  readonly endOffset?: number;
  /** The lag in records. */
  readonly lag: number;
  readonly lagMs: number;
}

const MAX_SHOWN = 5;
const nameOf = ({ topic, partition }: Place) => `${topic}-${partition}`;
const placeOf = (one: Place & { readonly offset: number }) => `${nameOf(one)}@${one.offset}`;

/** M1 and M2: every mirrored record is at the same offset in the source, and the mirror has no gaps. */
export function differences(source: readonly LoggedRecord[], mirror: readonly LoggedRecord[]): string[] {
  const recordsByPlace = new Map(source.map((record) => [placeOf(record), record]));
  const mirrored = new Set(mirror.map(placeOf));
  const ends = new Map<string, number>();
  for (const record of mirror) ends.set(nameOf(record), Math.max(ends.get(nameOf(record)) ?? 0, record.offset));
  const others = mirror.filter((record) => {
    const original = recordsByPlace.get(placeOf(record));
    return original === undefined || textOf(original) !== textOf(record);
  });
  const holes = source.filter(
    (record) => record.offset < (ends.get(nameOf(record)) ?? 0) && !mirrored.has(placeOf(record)),
  );
  return [
    ...summarize(others, (record) => `${placeOf(record)} is ${textOf(record)} in the mirror and not at its source`),
    ...summarize(holes, (record) => `${placeOf(record)}, ${textOf(record)}, is missing in the middle of the mirror`),
  ];
}

function textOf({ key, value, timestamp }: LoggedRecord): string {
  return JSON.stringify([key, value, timestamp]);
}

/** A record that was acknowledged longer ago than the reported lag must be in the mirror. */
export function hiddenLag(sent: readonly Acknowledged[], stated: readonly StatedLag[]): string[] {
  return stated.flatMap((item) => {
    // No lag was reported.
    if (item.lagMs < 0) return [];
    const endOffset = item.endOffset ?? 0;
    const completeUntil = item.askedAt - item.lagMs;
    const missing = sent.filter(
      (record) => record.offset >= endOffset && record.at < completeUntil && nameOf(record) === nameOf(item),
    );
    return summarize(missing, (record) => {
      const ageMs = Math.round(item.askedAt - record.at);
      return `${placeOf(record)} was acknowledged ${ageMs} ms ago and is missing, where a lag of ${item.lagMs} ms is shown`;
    });
  });
}

/** Mirrored offsets are real commits, skip none that was acknowledged before `asOf`, and are not ahead of the group. */
export function checkPositions(
  commits: readonly Commit[],
  positions: readonly Position[],
  mirrorEnds: ReadonlyMap<string, number>,
  asOf: number,
): string[] {
  const copied = new Map(positions.map((position) => [nameOf(position), position.offset]));
  const latest = new Map<string, { confirmed: number; tried: number }>();
  for (const commit of commits) {
    const { confirmed, tried } = latest.get(nameOf(commit)) ?? { confirmed: 0, tried: 0 };
    const isDue = commit.at !== undefined && commit.at < asOf;
    latest.set(nameOf(commit), {
      confirmed: isDue ? Math.max(confirmed, commit.offset) : confirmed,
      tried: Math.max(tried, commit.offset),
    });
  }
  return [...latest].flatMap(([name, { confirmed, tried }]) => {
    const position = copied.get(name) ?? 0;
    const due = Math.min(confirmed, mirrorEnds.get(name) ?? 0);
    if (position < due) return [`${name}: the group is put to ${position}, and had committed ${due} in time`];
    return position > tried ? [`${name}: the group is put to ${position}, and has read only up to ${tried}`] : [];
  });
}

/** M3: from its committed offsets on, a group reads each record of the log once and in order. */
export function checkResumedReads(
  log: readonly LoggedRecord[],
  positions: readonly Position[],
  reads: readonly LoggedRecord[],
): string[] {
  const starts = new Map(positions.map((position) => [nameOf(position), position.offset]));
  const byPlace = new Map<string, LoggedRecord[]>();
  for (const read of reads) {
    if (byPlace.get(nameOf(read))?.push(read) === undefined) byPlace.set(nameOf(read), [read]);
  }
  return [...new Set(log.map(nameOf))].flatMap((name) => {
    const due = log.filter((record) => nameOf(record) === name && record.offset >= (starts.get(name) ?? 0));
    const read = byPlace.get(name) ?? [];
    const position = due.findIndex((record, index) => {
      const found = read[index];
      return found === undefined || found.offset !== record.offset || found.value !== record.value;
    });
    const describeOffset = (record: LoggedRecord | undefined) =>
      record === undefined ? 'nothing' : `offset ${record.offset}`;
    if (position >= 0)
      return [
        `${name}: the group reads ${describeOffset(read[position])} where ${describeOffset(due[position])} is due`,
      ];
    return read.length > due.length
      ? [`${name}: the group reads ${describeOffset(read[due.length])} beyond the end`]
      : [];
  });
}

/** A record of a queue. Times are wall time. */
export interface Job {
  readonly value: string;
  /** The earliest delivery time, or 0 for immediate delivery. */
  readonly dueMs: number;
  /** It fails in the first cluster. */
  readonly isHard: boolean;
}

export interface Delivery {
  readonly value: string;
  readonly deliveryCount: number;
  readonly at: number;
  /** Whether its acknowledgement was confirmed. */
  readonly isDone: boolean;
}

/** The backoff of a failed job. Long enough that it does not reach its delivery limit in the first cluster. */
export const RETRY_MS = 30_000;

/** M5: jobs completed in the first cluster are not redelivered. All others arrive on time, with their counts. */
export function checkJobDeliveries(
  jobs: readonly Job[],
  first: readonly Delivery[],
  second: readonly Delivery[],
): string[] {
  return jobs.flatMap(({ value, dueMs }) => {
    const attempts = first.filter((candidate) => candidate.value === value);
    // A busy machine can only lengthen the time between two attempts. The margin is for the backoff's jitter.
    const isEarly = attempts.some(({ at }, index) => at - (attempts[index - 1]?.at ?? -Infinity) < RETRY_MS / 2);
    if (isEarly) return [`${value} came again before its backoff in the first cluster`];
    const wasDone = attempts.some(({ isDone }) => isDone);
    const given = second.filter((item) => item.value === value);
    if (wasDone)
      return given.length === 0 ? [] : [`${value} was done in the first cluster and came again in the second`];
    const [only] = given;
    if (only === undefined) return [`${value} was done nowhere`];
    if (given.length > 1) return [`${value} came ${given.length} times in the second cluster`];
    if (only.at < dueMs) return [`${value} came ${dueMs - only.at} ms before its time`];
    const due = attempts.length + 1;
    return only.deliveryCount === due ? [] : [`${value} came as delivery ${only.deliveryCount}, not ${due}`];
  });
}

/** The offsets that the failback reports as truncated, by partition. */
export interface Truncation extends Place {
  readonly fromOffset: number;
  readonly toOffset: number;
}

/** Exactly the records that the other cluster never received must be truncated. */
export function checkTruncations(
  old: readonly LoggedRecord[],
  current: readonly LoggedRecord[],
  cuts: readonly Truncation[],
): string[] {
  const retainedKeys = new Set(current.map((record) => `${placeOf(record)} ${textOf(record)}`));
  const cutAt = new Map(cuts.map((cut) => [nameOf(cut), cut]));
  const wrong = old.filter((record) => {
    const { fromOffset = Infinity, toOffset = Infinity } = cutAt.get(nameOf(record)) ?? {};
    const isCut = record.offset >= fromOffset && record.offset < toOffset;
    return isCut === retainedKeys.has(`${placeOf(record)} ${textOf(record)}`);
  });
  return summarize(wrong, (record) => {
    const isKept = retainedKeys.has(`${placeOf(record)} ${textOf(record)}`);
    return `${placeOf(record)} ${isKept ? 'is said to be cut off and is in the other cluster' : 'is gone and not reported'}`;
  });
}

function summarize<T>(found: readonly T[], text: (one: T) => string): string[] {
  const displayed = found.slice(0, MAX_SHOWN).map(text);
  return found.length > MAX_SHOWN ? [...displayed, `… and ${found.length - MAX_SHOWN} more`] : displayed;
}
