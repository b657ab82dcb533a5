/** Formats the results of runs for the terminal. */
import type { RunFailure, RunReport } from './kernel/report.js';
import type { Summary } from './run-seeds.js';

const count = (value: number): string => Math.round(value).toLocaleString('en-US');

export function describeProgress(scenario: string, soFar: Omit<Summary, 'failed' | 'missing'>, of: number): string {
  return `${scenario}: ${count(soFar.seeds)} of ${count(of)} seeds, ${count(soFar.events / soFar.seconds)} events/s`;
}

export function describeSummary(scenario: string, summary: Summary): string {
  const { seeds, events, virtualMs, seconds, failed, missing } = summary;
  const speed = `${count(events / seconds)} events/s, ${count(virtualMs / 1000 / seconds)} virtual seconds per second`;
  const end = failed === undefined ? 'no violation' : `seed ${failed.seed} failed`;
  const runs = `${scenario}: ${count(seeds)} seeds, ${count(events)} events in ${seconds.toFixed(1)} s (${speed}): ${end}`;
  return [runs, ...missing.map((what) => `  low coverage: ${what}`)].join('\n');
}

export function describeFailure(
  { scenario, seed, events, bug }: RunReport,
  failure: RunFailure,
  options: { readonly events: number; readonly trace: number },
): string {
  const bugFlag = bug === undefined ? '' : ` --plant ${bug}`;
  const replay = `npm run sim -- --scenario ${scenario} --seed ${seed} --events ${options.events}${bugFlag}`;
  const last = options.trace === 0 ? [] : failure.trace.slice(-options.trace);
  return [
    `${scenario}: seed ${seed} failed at event ${count(events)}${bug === undefined ? '' : ` (injected bug: ${bug})`}`,
    ...last.map((line) => `  | ${line}`),
    failure.stack === '' ? failure.message : failure.stack,
    `replay: ${replay}`,
  ].join('\n');
}
