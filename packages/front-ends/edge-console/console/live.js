/** Parts of a page that stay up to date. */

/** A broker that does not answer must not keep the page from being shown. */
const PATIENCE_MS = 1_000;

/**
 * Runs the work now and then again, until the page is left. Resolves once it is done, or after a second. A tab that nobody
 * sees waits until it is looked at.
 */
export async function keepFresh(ms, signal, work) {
  const first = work();
  const next = () => setTimeout(again, ms);
  const again = async () => {
    if (signal.aborted) return;
    if (document.hidden) {
      document.addEventListener('visibilitychange', again, { once: true, signal });
      return;
    }
    // Without an answer the page keeps what it has; the next one may come.
    await work().catch(() => {});
    next();
  };
  first.then(next, next);
  await Promise.race([first, new Promise((resolve) => setTimeout(resolve, PATIENCE_MS))]);
}
