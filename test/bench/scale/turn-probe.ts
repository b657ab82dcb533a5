/**
 * Preloaded into a node under test. It measures turns of the event loop in CPU time, so that a busy machine does not
 * lengthen them. On SIGUSR2, it writes the longest since the last report to $TURN_PROBE_FILE.
 */
import fs from 'node:fs';
import { isMainThread } from 'node:worker_threads';

export interface ProbeReport {
  readonly longestTurnMs: number;
  readonly cpuMs: number;
  readonly residentBytes: number;
}

/** Before Node.js 24, the time of all threads counts. */
function cpuMs(): number {
  const { threadCpuUsage } = process as { threadCpuUsage?: () => NodeJS.CpuUsage };
  const { user, system } = threadCpuUsage?.() ?? process.cpuUsage();
  return (user + system) / 1000;
}

const file = process.env['TURN_PROBE_FILE'];
if (isMainThread && file !== undefined) {
  let [lastMs, reportedMs, longestTurnMs] = [cpuMs(), 0, 0];
  const tick = (): void => {
    const nowMs = cpuMs();
    longestTurnMs = Math.max(longestTurnMs, nowMs - lastMs);
    lastMs = nowMs;
  };
  setInterval(tick, 10).unref();
  process.on('SIGUSR2', () => {
    tick();
    const report: ProbeReport = { longestTurnMs, cpuMs: lastMs - reportedMs, residentBytes: process.memoryUsage.rss() };
    [reportedMs, longestTurnMs] = [lastMs, 0];
    fs.writeFileSync(`${file}.new`, JSON.stringify(report));
    fs.renameSync(`${file}.new`, file);
  });
}
