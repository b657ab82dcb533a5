/** Compares a client's output (see clients.ts) with the contents of the topics. */

export interface Expectation {
  readonly topic: string;
  readonly offsets: readonly number[];
  /** Undefined if the client does not report its position. */
  readonly endOffset: number | undefined;
}

export function problemsIn(output: string, expected: readonly Expectation[]): string[] {
  const lines = output.split('\n').map((line) => line.split(' '));
  return expected.flatMap(({ topic, offsets, endOffset }) => {
    const printed = (kind: string): number[] =>
      lines.filter((words) => words[0] === kind && words[1] === topic).map((words) => Number(words[2]));
    const [records, position] = [printed('record'), printed('position').at(-1)];
    if (records.join() !== offsets.join()) return [`${topic}: read [${records.slice(0, 30)}] instead of [${offsets}]`];
    if (endOffset !== undefined && position !== endOffset)
      return [`${topic}: stopped at ${position} instead of ${endOffset}`];
    return [];
  });
}
