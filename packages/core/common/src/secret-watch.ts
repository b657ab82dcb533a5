/**
 * The rule that a replaced secret file takes effect without a restart, for code that keeps a secret in memory. Code that
 * reads the file for each use needs nothing else.
 *
 * Invariant: a secret that cannot be read or applied, as while its file is being written, leaves the previous one in
 * use. The failure is reported once, and the secret is tried again in every interval.
 */
import type { Logger, LogFacts } from './logger.js';
import type { Timer, Timers } from './time.js';
import { messageOf } from './values.js';

/** The interval between the checks of a secret. */
export const SECRET_CHECK_MS = 5_000;

export interface SecretWatch<Secret> {
  /** A plural noun for the log, such as `encryption keys`. */
  readonly what: string;
  readonly facts?: LogFacts;
  /** The value in use. Values are compared as JSON. */
  readonly initial: Secret;
  read(): Secret | Promise<Secret>;
  /** Receives each new value. Throws to reject it, with a message that contains no secret. */
  apply(secret: Secret): void | Promise<void>;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Checks a secret until the result is cancelled. */
export function watchSecret<Secret>(watch: SecretWatch<Secret>): Timer {
  const { what, facts, timers, logger } = watch;
  let applied = JSON.stringify(watch.initial);
  let reported: string | undefined;
  let isCancelled = false;
  const check = async (): Promise<void> => {
    try {
      const secret = await watch.read();
      const text = JSON.stringify(secret);
      if (text !== applied && !isCancelled) {
        await watch.apply(secret);
        applied = text;
        logger.info(`Loaded replaced ${what}`, facts);
      }
      reported = undefined;
    } catch (error) {
      const reason = messageOf(error);
      if (reason !== reported && !isCancelled) {
        const action = 'fix the file; it is reloaded automatically';
        logger.warn(`Failed to load replaced ${what}; the previous ones remain in use`, { ...facts, reason, action });
      }
      reported = reason;
    }
    if (!isCancelled) timer = schedule();
  };
  const schedule = (): Timer => timers.after(SECRET_CHECK_MS, () => void check());
  let timer = schedule();
  return {
    cancel() {
      isCancelled = true;
      timer.cancel();
    },
  };
}
