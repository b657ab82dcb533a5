/** Distinguishes records that are lost from records that have not been delivered yet. */
import { isMetInTime } from './until.js';

export interface Delivery<T> {
  /** The consumer, for the report. */
  readonly receiver: string;
  /** The acknowledged records that the consumer has not received so far. */
  readonly missing: () => readonly T[];
  /** Reads the records that the log holds (read-log.ts). Called only if the delivery stalls. */
  readonly stored: () => Promise<Iterable<T>>;
  /** How long no missing record may arrive. Default: that of `isMetInTime`. */
  readonly timeoutMs?: number;
}

const MAX_SHOWN = 10;

/**
 * Waits for as long as missing records keep arriving. If they stop, returns one problem for those that the log lacks,
 * and one for those that it holds.
 */
export async function checkDelivery<T>({ receiver, missing, stored, ...limit }: Delivery<T>): Promise<string[]> {
  let count = 0;
  const isComplete = (): boolean => (count = missing().length) === 0;
  if (await isMetInTime(isComplete, { ...limit, intervalMs: 100, progress: () => count })) return [];
  const log = new Set(await stored());
  const left = missing();
  const report = (records: readonly T[], state: string): string[] =>
    records.length === 0 ? [] : [`${receiver}: ${records.length} ${state}: ${records.slice(0, MAX_SHOWN).join(', ')}`];
  const [lost, stalled] = [left.filter((record) => !log.has(record)), left.filter((record) => log.has(record))];
  return [
    ...report(lost, 'lost (acknowledged, but not in the log)'),
    ...report(stalled, 'not delivered (in the log, but the consumer skipped them or has stalled)'),
  ];
}
