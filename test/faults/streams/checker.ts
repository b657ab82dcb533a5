/**
 * Compares the instances' output with the result of a batch computation over the same input.
 *
 *   repeated, missing   an update of a word's count is duplicated or missing; the correct sequence is 1, 2, 3, …
 *   wrong-count         a word's final count differs from the number of times it was written
 *   wrong-pairs         a click and a view within the window were joined twice or never, or another pair was joined
 */
export interface WrittenRecord {
  readonly key: string;
  readonly value: string;
  readonly timestamp: number;
}

/** Committed records, by topic. Records of one key are in the order of their offsets. */
export interface Written {
  readonly lines: readonly WrittenRecord[];
  readonly clicks: readonly WrittenRecord[];
  readonly views: readonly WrittenRecord[];
  readonly counts: readonly WrittenRecord[];
  readonly pairs: readonly WrittenRecord[];
}

export interface Anomaly {
  readonly kind: 'repeated' | 'missing' | 'wrong-count' | 'wrong-pairs';
  readonly detail: string;
}

export function compare(written: Written, windowMs: number): readonly Anomaly[] {
  return [...compareCounts(written), ...comparePairs(written, windowMs)];
}

function compareCounts({ lines, counts }: Written): readonly Anomaly[] {
  const anomalies: Anomaly[] = [];
  const last = new Map<string, number>();
  for (const { key, value } of counts) {
    const [before, count] = [last.get(key) ?? 0, Number(value)];
    if (count <= before) anomalies.push({ kind: 'repeated', detail: `${key} is ${count} after ${before}` });
    if (count > before + 1) anomalies.push({ kind: 'missing', detail: `${key} is ${count} after ${before}` });
    last.set(key, count);
  }
  const expected = tally(lines.flatMap(({ value }) => value.split(' ')));
  for (const word of new Set([...expected.keys(), ...last.keys()])) {
    const [is, should] = [last.get(word) ?? 0, expected.get(word) ?? 0];
    if (is !== should) anomalies.push({ kind: 'wrong-count', detail: `${word} is ${is}, was written ${should} times` });
  }
  return anomalies;
}

function comparePairs({ clicks, views, pairs }: Written, windowMs: number): readonly Anomaly[] {
  const viewsOf = new Map<string, WrittenRecord[]>();
  for (const view of views) viewsOf.set(view.key, [...(viewsOf.get(view.key) ?? []), view]);
  const expected = tally(
    clicks.flatMap((click) =>
      (viewsOf.get(click.key) ?? [])
        .filter(({ timestamp }) => Math.abs(timestamp - click.timestamp) <= windowMs)
        .map((view) => `${click.key}: ${click.value} ${view.value}`),
    ),
  );
  const counts = tally(pairs.map(({ key, value }) => `${key}: ${value}`));
  return [...new Set([...expected.keys(), ...counts.keys()])]
    .filter((pair) => expected.get(pair) !== counts.get(pair))
    .map((pair) => ({
      kind: 'wrong-pairs',
      detail: `${pair} is there ${counts.get(pair) ?? 0} times, not ${expected.get(pair) ?? 0}`,
    }));
}

function tally(names: readonly string[]): ReadonlyMap<string, number> {
  const times = new Map<string, number>();
  for (const name of names) times.set(name, (times.get(name) ?? 0) + 1);
  return times;
}
