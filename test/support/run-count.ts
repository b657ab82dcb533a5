/** The number of runs of a randomized test: a few by default, the full count with `TEST_RUNS=full`. */

const mode = process.env['TEST_RUNS'] ?? 'few';
if (mode !== 'few' && mode !== 'full') throw new Error(`TEST_RUNS is "${mode}". Set it to "few" or "full".`);

export const IS_FULL_RUN: boolean = mode === 'full';

/** Returns `full` in a full run. Otherwise returns `few`, which defaults to a tenth of `full`, and at least 3. */
export function runs(full: number, few: number = Math.max(3, Math.ceil(full / 10))): number {
  return IS_FULL_RUN ? full : Math.min(few, full);
}
