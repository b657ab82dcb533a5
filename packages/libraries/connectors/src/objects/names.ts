/** Builds file paths: the directory from the record's timestamp, and the file name from offsets. */

/**
 * Formats a time as Kafka's connectors do: `'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH`. Text in quotes stays;
 * YYYY, MM, dd, HH, mm and ss are the time's parts in the time zone.
 */
export function timeFolders(format: string, timezone: string): (timeMs: number) => string {
  const tokens = format.match(/'[^']*'|[Yy]{4}|MM|dd|DD|HH|mm|ss|[^']/g) ?? [];
  const parts = new Intl.DateTimeFormat('en-CA', {
    timeZone: timezone,
    hourCycle: 'h23',
    year: 'numeric',
    month: '2-digit',
    day: '2-digit',
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
  });
  const names: Readonly<Record<string, Intl.DateTimeFormatPartTypes>> = {
    YYYY: 'year',
    yyyy: 'year',
    MM: 'month',
    dd: 'day',
    DD: 'day',
    HH: 'hour',
    mm: 'minute',
    ss: 'second',
  };
  let last: readonly [number, string] = [NaN, ''];
  return (timeMs) => {
    // Records arrive roughly in time order, so most fall in the same second as the previous one.
    const second = Math.floor(timeMs / 1000);
    if (second === last[0]) return last[1];
    const values = new Map(parts.formatToParts(timeMs).map(({ type, value }) => [type, value]));
    const text = tokens
      .map((token) => {
        const name = names[token];
        if (name !== undefined) return (values.get(name) ?? '').padStart(name === 'year' ? 4 : 2, '0');
        return token.startsWith("'") ? token.slice(1, -1) : token;
      })
      .join('');
    last = [second, text];
    return text;
  };
}

/** Finds a date field of Confluent's patterns that `timeFolders` would write as letters, such as MMM or ww. */
export function pathFormatProblem(format: unknown): string | undefined {
  // A word before = is the name of a directory, even without quotes.
  const unquoted = String(format).replace(/'[^']*'/g, ' ');
  const other = /(?<![a-zA-Z\d])(?:M|M{3,}|d|H|hh|[Yy]{2}|ww|E{3,})(?![a-zA-Z\d=])/.exec(unquoted)?.[0];
  return other === undefined
    ? undefined
    : `has the unsupported field ${other}. Use YYYY, MM, dd, HH, mm and ss, and put text in quotes`;
}

/** A partition's file names sort in offset order. `generation` is the number of times that the topic was recreated. */
export function fileName(topic: string, partition: number, first: bigint, last: bigint, generation = 0): string {
  const digits = (offset: bigint): string => offset.toString().padStart(10, '0');
  return `${topic}+${partition}+${generation === 0 ? '' : `g${generation}+`}${digits(first)}-${digits(last)}`;
}
