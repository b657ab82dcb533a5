/** Compares the record numbers that were seen with those that were sent: 0 to `sent` - 1. */

export interface Expectation {
  readonly sent: number;
  /** Record n has the key n % keys. If this is set, every record must appear once, and in order within its key. */
  readonly exactlyOnceWithKeys?: number;
}

/** The numbers from 0 to `sent` - 1 that were not seen. */
export function unseen(seen: readonly number[], sent: number): number[] {
  const isSeen = new Uint8Array(sent);
  for (const n of seen) isSeen[n] = 1;
  const numbers: number[] = [];
  for (let n = isSeen.indexOf(0); n >= 0; n = isSeen.indexOf(0, n + 1)) numbers.push(n);
  return numbers;
}

/** Returns one line for each kind of violation. */
export function violations(seen: readonly number[], { sent, exactlyOnceWithKeys: keys }: Expectation): string[] {
  const found = {
    lost: unseen(seen, sent),
    unexpected: [] as number[],
    duplicated: [] as number[],
    reordered: [] as number[],
  };
  const unique = new Set<number>();
  const highest = new Map<number, number>();
  for (const n of seen) {
    if (!(Number.isInteger(n) && n >= 0 && n < sent)) found.unexpected.push(n);
    else if (keys !== undefined) {
      if (unique.has(n)) found.duplicated.push(n);
      else if (n < (highest.get(n % keys) ?? -1)) found.reordered.push(n);
      else highest.set(n % keys, n);
    }
    unique.add(n);
  }
  return Object.entries(found)
    .filter(([, numbers]) => numbers.length > 0)
    .map(([kind, numbers]) => `${numbers.length} ${kind}: ${numbers.slice(0, 10).join(', ')}`);
}

export function verify(what: string, seen: readonly number[], expectation: Expectation): void {
  const lines = violations(seen, expectation);
  if (lines.length > 0) throw new Error(`${what}: ${lines.join('; ')}`);
}
