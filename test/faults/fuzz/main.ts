/**
 * `npm run suite -- fuzz`: seeded, structure-aware fuzzing of the parsers (parser-targets.ts) and of the ports of a node
 * that it starts on loopback (port-targets.ts). A case fails on an unexpected exception, a crash, or too much CPU time
 * or memory (checkers.ts). The run continues after a finding, and exits with status 1. Needs Linux.
 *
 *   --seed 1            the seed of the first round
 *   --cases 150         cases for each target in a round
 *   --minutes 0         start rounds with further seeds, each on a new node, until this time has passed
 *   --only PATTERN      a regular expression for target names
 *   --from 0            the first case. A port's case may depend on the state that earlier cases left.
 *   --max-cpu-ms 3000   the CPU time of a parser's case, or of one turn of the node's event loop
 *   --inject-bugs       also check that each checker detects its injected bug
 *   --list              print the targets
 */
import { parseArgs } from 'node:util';
import { endWith, positive } from '../../support/suite-helpers.js';
import { INJECTED_BUGS, INJECTED_CPU_MS } from './checkers.js';
import type { Checker } from './checkers.js';
import { ParserRunner } from './parser-runner.js';
import { PARSER_TARGETS } from './parser-targets.js';
import { PortRunner } from './port-runner.js';
import { PORT_TARGETS } from './port-targets.js';
import { REGRESSIONS } from './regressions.js';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    cases: { type: 'string', default: '150' },
    minutes: { type: 'string', default: '0' },
    only: { type: 'string', default: '' },
    from: { type: 'string', default: '0' },
    'max-cpu-ms': { type: 'string', default: '3000' },
    'inject-bugs': { type: 'boolean' },
    list: { type: 'boolean' },
  },
});
const targets = ['regressions', ...Object.keys({ ...PARSER_TARGETS, ...PORT_TARGETS })].filter((name) =>
  new RegExp(values.only).test(name),
);
const [parsers, ports] = [new ParserRunner(), new PortRunner()];
const runnerOf = (target: string): ParserRunner | PortRunner => (target in PORT_TARGETS ? ports : parsers);
const totals = { cases: 0, accepted: 0, findings: 0 };
const reported = new Set<string>();
/** Fewer cases may all be rejected by chance. */
const MIN_CASES_FOR_ACCEPTANCE = 100;

function fail(message: string): void {
  console.log(`FAILED ${message}`);
  process.exitCode = 1;
}

async function fuzz(target: string, seed: number): Promise<void> {
  const from = Number(values.from);
  const count = Math.min(
    positive(values.cases, 'cases'),
    target === 'regressions' ? REGRESSIONS.length - from : Infinity,
  );
  const { accepted, findings } = await runnerOf(target).run({
    target,
    seed,
    from,
    to: from + count,
    maxCpuMs: Number(values['max-cpu-ms']),
  });
  totals.cases += count;
  totals.accepted += accepted;
  totals.findings += findings.length;
  if (accepted + findings.length === 0 && count >= MIN_CASES_FOR_ACCEPTANCE)
    fail(`${target} rejected every input of seed ${seed}`);
  for (const { checker, index, detail } of findings) {
    const kind = `${target} ${checker} ${detail.split('\n')[0]?.replace(/\d+/g, '').slice(0, 300)}`;
    if (!reported.has(kind))
      fail(`${checker}: --only '^${target}$' --seed ${seed} --from ${index} --cases 1\n    ${detail}`);
    reported.add(kind);
  }
}

async function injectBugs(target: string): Promise<void> {
  for (const bug of Object.keys(INJECTED_BUGS) as Checker[]) {
    const { findings } = await runnerOf(target).run({
      target,
      seed: 1,
      from: 0,
      to: 1,
      maxCpuMs: INJECTED_CPU_MS - 50,
      bug,
    });
    if (findings.some(({ checker }) => checker === bug)) console.log(`${target}: detected the injected bug "${bug}"`);
    else fail(`${target}: did not detect the injected bug "${bug}"`);
  }
}

async function main(): Promise<void> {
  if (values.list) return console.log(targets.join('\n'));
  if (targets.length === 0) return fail(`no target matches "${values.only}". Use --list to see the targets.`);
  let seed = Number(values.seed);
  try {
    do {
      for (const target of targets) await fuzz(target, seed);
      if (values['inject-bugs']) for (const target of ['kafka-message', 'port-kafka']) await injectBugs(target);
      await ports.close();
      const { user, system } = process.cpuUsage();
      const cpuSeconds = Math.round((user + system) / 1e6 + ports.cpuMs / 1e3);
      console.log(
        `After seed ${seed++}: ${targets.length} targets, ${totals.cases} cases, ${totals.accepted} accepted, ${totals.findings} findings, ${cpuSeconds} s of CPU time in ${Math.round(process.uptime())} s`,
      );
    } while (process.uptime() < 60 * Number(values.minutes));
  } finally {
    await Promise.all([parsers.close(), ports.close()]);
  }
}

endWith(main);
