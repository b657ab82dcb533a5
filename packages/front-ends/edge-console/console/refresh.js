/** Periodic refresh for parts of a page. */

/** An unresponsive broker must not block the first render. */
const FIRST_RENDER_TIMEOUT_MS = 1_000;

/**
 * Runs the task now and then periodically, until the user leaves the page. Resolves after the first run, or after one
 * second. Refreshing pauses while the tab is hidden.
 */
export async function refreshPeriodically(ms, signal, task) {
  const first = task();
  const next = () => setTimeout(refresh, ms);
  const refresh = async () => {
    if (signal.aborted) return;
    if (document.hidden) {
      document.addEventListener('visibilitychange', refresh, { once: true, signal });
      return;
    }
    // If a refresh fails, keep the current content and try again at the next interval.
    await task().catch(() => {});
    next();
  };
  first.then(next, next);
  await Promise.race([first, new Promise((resolve) => setTimeout(resolve, FIRST_RENDER_TIMEOUT_MS))]);
}
