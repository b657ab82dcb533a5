/** Checks a run of broker-kills.ts against the output of Kafka's programs. Pure. */

/** Values of the producer count up from 0. */
export interface Placed {
  readonly partition: number;
  readonly offset: number;
  readonly value: number;
}

/** A consumer's events, in order. Commits are acknowledged ones, and give the next offset to read. */
export type ConsumerEvent =
  | ({ readonly type: 'read' } & Placed)
  | { readonly type: 'commit'; readonly partition: number; readonly offset: number };

export interface TopicHistory {
  /** The records that a new read_committed consumer receives after the last kill. */
  readonly stored: readonly Placed[];
  /** The events of the group's only member during the kills. */
  readonly consumed: readonly ConsumerEvent[];
}

/** The number of records that each program processed in one period, such as while a broker was down. */
export interface Stretch {
  readonly name: string;
  readonly done: Readonly<Record<string, number>>;
}

export interface History {
  readonly acknowledged: readonly Placed[];
  readonly original: TopicHistory;
  readonly copy: TopicHistory;
  readonly stretches: readonly Stretch[];
}

/** One fault often shows in thousands of records. */
const MAX_PROBLEMS_PER_KIND = 5;

export function checkKills({ acknowledged, original, copy, stretches }: History): readonly string[] {
  const kinds = [
    findLost(acknowledged, original.stored),
    notCopied(original.stored, copy.stored),
    ...Object.entries({ original, copy }).flatMap(([name, topic]) =>
      [findDuplicates(topic.stored), findReordered(topic.stored), misread(topic)].map((found) =>
        found.map((problem) => `${name}: ${problem}`),
      ),
    ),
    findStalls(stretches),
  ];
  return kinds.flatMap((found) => {
    const omittedCount = found.length - MAX_PROBLEMS_PER_KIND;
    return omittedCount > 0
      ? [...found.slice(0, MAX_PROBLEMS_PER_KIND), `and ${omittedCount} more of this kind`]
      : found;
  });
}

const placeOf = ({ partition, offset }: Placed): string => `offset ${offset} of partition ${partition}`;

function findLost(acknowledged: readonly Placed[], stored: readonly Placed[]): readonly string[] {
  const values = new Map(stored.map((record) => [placeOf(record), record.value]));
  return acknowledged
    .filter((record) => values.get(placeOf(record)) !== record.value)
    .map((record) => `lost: ${record.value} was acknowledged at ${placeOf(record)}, and is not there`);
}

function notCopied(original: readonly Placed[], copy: readonly Placed[]): readonly string[] {
  const nameOf = ({ value, partition }: Placed): string => `${value} of partition ${partition}`;
  const [originals, copies] = [new Set(original.map(nameOf)), new Set(copy.map(nameOf))];
  return [
    ...[...originals].filter((name) => !copies.has(name)).map((name) => `lost: ${name} is not in the copy`),
    ...[...copies].filter((name) => !originals.has(name)).map((name) => `invented: ${name} is in the copy alone`),
  ];
}

function findDuplicates(stored: readonly Placed[]): readonly string[] {
  const seen = new Map<number, Placed>();
  return stored.flatMap((record) => {
    const before = seen.get(record.value);
    seen.set(record.value, record);
    return before === undefined ? [] : [`twice: ${record.value} is at ${placeOf(before)} and at ${placeOf(record)}`];
  });
}

function findReordered(stored: readonly Placed[]): readonly string[] {
  const last = new Map<number, number>();
  return stored.flatMap((record) => {
    const before = last.get(record.partition) ?? -1;
    last.set(record.partition, record.value);
    return before > record.value ? [`out of order: ${record.value} at ${placeOf(record)} follows ${before}`] : [];
  });
}

/** A consumer reads exactly the stored records. It may rewind, but not to before its committed offset. */
function misread({ stored, consumed }: TopicHistory): readonly string[] {
  const values = new Map(stored.map((record) => [placeOf(record), record.value]));
  const [offsetsBefore, ends] = [new Map<string, number>(), new Map<number, number>()];
  for (const record of stored) {
    offsetsBefore.set(placeOf(record), ends.get(record.partition) ?? -1);
    ends.set(record.partition, record.offset);
  }
  const [positions, commits] = [new Map<number, number>(), new Map<number, number>()];
  const problems: string[] = [];
  for (const event of consumed) {
    const { partition, offset } = event;
    if (event.type === 'commit') {
      commits.set(partition, offset);
      continue;
    }
    const [place, committed] = [placeOf(event), commits.get(partition) ?? 0];
    if (values.get(place) !== event.value) problems.push(`read, and not stored: ${event.value} at ${place}`);
    else if (offset < committed) problems.push(`read again: ${place}, after a commit of ${committed}`);
    else if ((offsetsBefore.get(place) ?? -1) > (positions.get(partition) ?? -1)) {
      problems.push(`skipped: the record before ${place}`);
    }
    positions.set(partition, offset);
  }
  const unread = [...ends].filter(([partition, end]) => (positions.get(partition) ?? -1) < end);
  return [...problems, ...unread.map(([partition]) => `skipped: the end of partition ${partition}`)];
}

function findStalls(stretches: readonly Stretch[]): readonly string[] {
  if (stretches.length === 0) return ['no progress: no broker was killed'];
  return stretches.flatMap(({ name, done }) =>
    Object.keys(done)
      .filter((program) => done[program] === 0)
      .map((program) => `no progress: ${program} did nothing ${name}`),
  );
}
