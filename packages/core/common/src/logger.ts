/**
 * The logging interface. A message is a fixed, human-readable sentence, and variable data goes in its facts. Warnings
 * and errors tell the operator what to do (`action`).
 */
export type LogFacts = Readonly<Record<string, unknown>>;

/** A structured logger. Each line has a message and optional facts. */
export interface Logger {
  /** Logs a detail for troubleshooting. */
  debug(message: string, facts?: LogFacts): void;
  /** Logs a normal event. */
  info(message: string, facts?: LogFacts): void;
  /** Logs a problem that may need attention. `action` gives the remedy. */
  warn(message: string, facts: LogFacts & { readonly action: string }): void;
  /** Logs a failure. `action` gives the remedy. */
  error(message: string, facts: LogFacts & { readonly action: string; readonly error?: unknown }): void;
  /** A logger that adds `facts` to every line, for example {role: 'broker', nodeId: 1}. */
  child(facts: LogFacts): Logger;
}

/** A logger that discards all messages. */
export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child() {
    return silentLogger;
  },
};
