/** The signals that ask a process to shut down gracefully. */
import { constants } from 'node:os';

/** Windows sends SIGBREAK for Ctrl-Break and SIGHUP when the console window closes. Other systems have no SIGBREAK. */
export const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'];

/** npm forwards a signal that the process has also received directly, such as Ctrl-C under `npm start`. */
const DUPLICATE_WITHIN_MS = 250;

/**
 * Calls `onStop` for the first stop signal. A second one ends the process immediately, but SIGHUP does not count: a
 * closing terminal sends it more than once, and systemd may send it together with SIGTERM. Returns a function that
 * restores the default handlers.
 */
export function onStopSignal(onStop: (signal: NodeJS.Signals) => void): () => void {
  let isStopping = false;
  let first: { readonly signal: NodeJS.Signals; readonly atMs: number } | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (signal !== 'SIGHUP') {
      const atMs = performance.now();
      first ??= { signal, atMs };
      const isSecond = signal !== first.signal || atMs - first.atMs > DUPLICATE_WITHIN_MS;
      if (isSecond) process.exit(128 + constants.signals[signal]);
    }
    if (isStopping) return;
    isStopping = true;
    onStop(signal);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
  return () => {
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
  };
}
