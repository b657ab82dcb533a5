/**
 * Compares @barnabas/streams with Apache Kafka's own library: random topologies and records through both test drivers.
 *
 *   npm run suite -- streams:oracle --cases 2000 --seed 1 [--record 60]
 *
 * Needs Java 17 and Maven. `--record N` writes the first N cases with Kafka's results to vectors.json in this folder,
 * which `npm test` uses. Exits with status 1 if any case differs.
 */
import { execFileSync, spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { endWith, positive } from '../../support/suite-helpers.js';
import { randomCase, runWithBarnabas } from './cases.js';
import type { CaseResult, Case } from './cases.js';

const root = path.resolve(__dirname, '../../../..');
const oracle = path.join(root, 'test/compatibility/streams/oracle');

function compileOracle(): string {
  const target = path.join(oracle, 'target');
  const jars = path.join(target, 'jars');
  if (!fs.existsSync(jars)) {
    execFileSync('mvn', ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${jars}`], {
      cwd: oracle,
      stdio: 'inherit',
    });
  }
  const classPath = `${jars}/*`;
  execFileSync('javac', ['-cp', classPath, '-d', path.join(target, 'classes'), 'src/main/java/Oracle.java'], {
    cwd: oracle,
    stdio: 'inherit',
  });
  return `${classPath}:${path.join(target, 'classes')}`;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      cases: { type: 'string', default: '500' },
      seed: { type: 'string', default: '1' },
      record: { type: 'string' },
    },
  });
  const [count, seed] = [positive(values.cases, 'cases'), Number(values.seed)];
  const java = spawn('java', ['-cp', compileOracle(), 'Oracle'], { stdio: ['pipe', 'pipe', 'ignore'] });
  const responses = createInterface({ input: java.stdout })[Symbol.asyncIterator]();
  const recorded: { readonly test: Case; readonly answer: CaseResult }[] = [];
  let differences = 0;
  let rejected = 0;
  for (let index = seed; index < seed + count; index++) {
    const test = randomCase(index);
    java.stdin.write(`${JSON.stringify(test)}\n`);
    const { value: line } = await responses.next();
    const expected = JSON.parse(String(line)) as CaseResult;
    if (expected.error !== undefined) {
      rejected += 1;
      if (process.env.SHOW_REFUSED !== undefined) console.log(index, expected.error);
      continue;
    }
    if (recorded.length < Number(values.record ?? 0)) recorded.push({ test, answer: expected });
    const actual = await attempt(test);
    if (isDeepStrictEqual([actual.outputs, actual.reads], [expected.outputs, expected.reads])) continue;
    differences += 1;
    if (differences > 10) continue;
    console.log(
      `seed ${index} differs: ${JSON.stringify(test)}\n  Kafka: ${JSON.stringify(expected)}\n  ours:  ${JSON.stringify(actual)}`,
    );
  }
  java.stdin.end();
  if (values.record !== undefined)
    fs.writeFileSync(path.join(root, 'test/compatibility/streams/vectors.json'), `${JSON.stringify(recorded)}\n`);
  console.log(`${count - rejected} cases compared, ${differences} differ; Kafka refused ${rejected}`);
  return differences === 0 ? 0 : 1;
}

async function attempt(test: Case): Promise<CaseResult> {
  try {
    return await runWithBarnabas(test);
  } catch (error) {
    return { error: error instanceof Error ? (error.stack ?? error.message) : String(error) };
  }
}

endWith(main);
