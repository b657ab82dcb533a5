// Finds the timers, sockets, servers and child processes that a test file leaves open. They would keep Jest's worker
// alive, and run beside later test files. Unreferenced handles do not count, because Node.js does not report them.
const { setTimeout: sleep } = require('node:timers/promises');

/** Closing is asynchronous. Only a file that leaks waits this long. */
const GRACE_MS = 5_000;
const POLL_MS = 10;
/** Without workers, Jest's reporter sets a short timer before each file. Counting it would hide one leaked timer. */
const REPORTER_TIMER_MS = 110;
/** Node.js opens the standard streams on first use, and never closes them. */
const IGNORED = new Set(['PipeWrap', 'TTYWrap']);

function countHandles() {
  const counts = new Map();
  for (const type of process.getActiveResourcesInfo()) counts.set(type, (counts.get(type) ?? 0) + 1);
  return counts;
}

/** Returns a function that lists what was opened since this call and stays open, such as `['2 Timeout']`. */
async function watchHandles() {
  if (process.send === undefined) await sleep(REPORTER_TIMER_MS);
  const before = countHandles();
  const openedHandles = () =>
    [...countHandles()]
      .map(([type, count]) => [type, count - (before.get(type) ?? 0)])
      .filter(([type, count]) => count > 0 && !IGNORED.has(type))
      .map(([type, count]) => `${count} ${type}`);
  return async () => {
    // Counts polls instead of reading the clock, so that a stalled process does not use up the grace period.
    for (let waitedMs = 0; waitedMs < GRACE_MS && openedHandles().length > 0; waitedMs += POLL_MS) await sleep(POLL_MS);
    return openedHandles();
  };
}

module.exports = { watchHandles };
