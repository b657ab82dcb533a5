/**
 * Configuration errors. Each problem gives the key, the value and its source, the allowed values, and for an unknown
 * key the closest known one.
 *
 * A ConfigError lists every problem found, not only the first. At an API boundary it becomes a BarnabasError with
 * INVALID_CONFIG. A process whose own configuration is invalid prints the error and exits.
 */

export interface ConfigProblem {
  readonly key: string;
  /** The supplied value as text. Undefined if the value is missing or the key is sensitive. */
  readonly value?: string;
  /** A description of the allowed values. */
  readonly allowed: string;
  /** The value's source: a file, an environment variable or a flag. */
  readonly where?: string;
  /** A one-line message that includes all of the above. */
  readonly text: string;
}

export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly problems: readonly [ConfigProblem, ...ConfigProblem[]];

  constructor(first: ConfigProblem, ...others: ConfigProblem[]) {
    super([first, ...others].map((problem) => problem.text).join('\n'));
    this.problems = [first, ...others];
  }

  /** The key of the first problem. */
  get key(): string {
    return this.problems[0].key;
  }

  /** The value of the first problem. */
  get value(): string | undefined {
    return this.problems[0].value;
  }

  /** The allowed values for the first problem's key. */
  get allowed(): string {
    return this.problems[0].allowed;
  }
}

/** Throws a ConfigError if there are any problems. */
export function throwProblems(problems: readonly ConfigProblem[]): void {
  const [first, ...others] = problems;
  if (first !== undefined) throw new ConfigError(first, ...others);
}

/** Longer values are truncated in messages, to keep them readable. */
const SHOWN_CHARACTERS = 120;

export function shown(text: string): string {
  return JSON.stringify(text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text);
}
