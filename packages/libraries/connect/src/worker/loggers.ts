/**
 * This worker's log levels, by logger name: `root`, and `connector.NAME` for each connector. A logger without its own
 * level inherits root's.
 */
import type { LogFacts, Logger } from '@barnabas/common';

export const LEVELS = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF'] as const;
export type Level = (typeof LEVELS)[number];

export interface LoggerLevel {
  readonly level: Level;
  /** Milliseconds since the Unix epoch, or null if the level was never changed. */
  readonly last_modified: number | null;
}

const ROOT = 'root';

export class Loggers {
  readonly #levels = new Map<string, LoggerLevel>([[ROOT, { level: 'INFO', last_modified: null }]]);

  readonly #followed = new Map<string, Level>();

  all(): Readonly<Record<string, LoggerLevel>> {
    return Object.fromEntries([...this.#levels].sort(([left], [right]) => (left < right ? -1 : 1)));
  }

  get(name: string): LoggerLevel | undefined {
    return this.#levels.get(name);
  }

  set(name: string, level: Level): void {
    this.#levels.set(name, { level, last_modified: Date.now() });
  }

  /** Applies a cluster-wide level. It is applied again only when it changes. */
  follow(name: string, level: Level): void {
    if (this.#followed.get(name) === level) return;
    this.#followed.set(name, level);
    this.set(name, level);
  }

  /** Returns a logger that drops messages below the level set for its name. */
  wrap(logger: Logger): Logger {
    const isEnabled = (level: Level, facts: LogFacts = {}) => {
      const connectorLevel =
        typeof facts['connector'] === 'string' ? this.#levels.get(`connector.${facts['connector']}`) : undefined;
      const minLevel = connectorLevel ?? this.#levels.get(ROOT);
      return LEVELS.indexOf(level) >= LEVELS.indexOf(minLevel?.level ?? 'INFO');
    };
    return {
      debug: (message, facts) => isEnabled('DEBUG', facts) && logger.debug(message, facts),
      info: (message, facts) => isEnabled('INFO', facts) && logger.info(message, facts),
      warn: (message, facts) => isEnabled('WARN', facts) && logger.warn(message, facts),
      error: (message, facts) => isEnabled('ERROR', facts) && logger.error(message, facts),
      child: (facts) => this.wrap(logger.child(facts)),
    };
  }
}
