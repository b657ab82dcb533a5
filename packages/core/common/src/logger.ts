/**
 * The logging interface. A message is a fixed, human-readable sentence, and variable data goes in its facts. Warnings
 * and errors tell the operator what to do (`action`).
 */
export type LogFacts = Readonly<Record<string, unknown>>;

export interface Logger {
  debug(message: string, facts?: LogFacts): void;
  info(message: string, facts?: LogFacts): void;
  warn(message: string, facts: LogFacts & { readonly action: string }): void;
  error(message: string, facts: LogFacts & { readonly action: string; readonly error?: unknown }): void;
  /** A logger that adds `facts` to every line, for example {role: 'broker', nodeId: 1}. */
  child(facts: LogFacts): Logger;
}

export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child() {
    return silentLogger;
  },
};
