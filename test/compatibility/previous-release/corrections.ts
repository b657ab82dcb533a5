/** Decides which failures are accepted, because the last release's result was wrong and the upgrade notes say so. */
import type { Failure } from './part.js';

/** An entry of corrections.json. `npm run release` empties that file. */
export interface Correction {
  readonly part: string;
  /** The name of the failure, as the suite prints it. */
  readonly test: string;
  /** A quotation from the section of docs/upgrading.md on upgrading from the last release. */
  readonly note: string;
}

/** A shorter quotation could match an unrelated note. */
const MIN_NOTE_LENGTH = 20;

/** Returns one message for each entry that names no part, or that has no upgrade note. */
export function invalidCorrections(
  corrections: readonly Correction[],
  parts: readonly string[],
  version: string,
  upgradeNotes: string,
): string[] {
  const section = upgradeNotes
    .split(/^(?=## )/m)
    .find((text) => text.split(/\s/, 3).join(' ') === `## From ${version}`);
  return corrections.flatMap(({ part, test, note = '' }) => {
    if (!parts.includes(part)) return [`The correction of "${test}" has the part "${part}". Use ${parts.join(', ')}.`];
    if (note.length >= MIN_NOTE_LENGTH && section?.includes(note)) return [];
    return [
      `The correction of "${test}" has no upgrade note. Describe the change under "## From ${version}" in ` +
        `docs/upgrading.md, and quote at least ${MIN_NOTE_LENGTH} characters of it as "note".`,
    ];
  });
}

export interface Verdict {
  readonly failed: readonly Failure[];
  readonly accepted: readonly Correction[];
  /** Entries whose test did not fail. */
  readonly stale: readonly Correction[];
}

export function applyCorrections(
  part: string,
  failures: readonly Failure[],
  corrections: readonly Correction[],
): Verdict {
  const own = corrections.filter((correction) => correction.part === part);
  const accepted = own.filter(({ test }) => failures.some((failure) => failure.test === test));
  return {
    failed: failures.filter(({ test }) => !own.some((correction) => correction.test === test)),
    accepted,
    stale: own.filter((correction) => !accepted.includes(correction)),
  };
}
