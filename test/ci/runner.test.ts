/** The options, the scheduler and the stored results of .ci/run, with trivial steps. */
import { readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { moduleUrl, ScratchRepository } from './scratch-repository.js';

let scratch: ScratchRepository;
beforeEach(() => {
  scratch = new ScratchRepository({ 'a/input': 'one', 'b/input': 'one' });
});
afterEach(() => scratch.remove());

/** A step is `LANE NAME [COMMAND]`. It records that it ran, and its inputs are in the folder of its name. */
function run(steps: readonly string[], args: readonly string[] = [], environment: NodeJS.ProcessEnv = {}) {
  scratch.write({ 'tmp/ran': '' });
  const script = `
    import { main } from '${moduleUrl('command-line.mjs')}';
    import { Repository } from '${moduleUrl('git.mjs')}';
    process.env.RUNNER = process.pid;
    const steps = ${JSON.stringify(steps)}.map((text) => {
      const [lane, name, ...words] = text.split(' ');
      const command = 'echo ' + name + ' >>tmp/ran; ' + (words.join(' ') || 'true');
      const marks = { isExtended: lane === 'extended' || name.startsWith('fresh'), isFirst: name.startsWith('fresh') };
      return { lane, name, command, ...marks, reads: (file) => file.startsWith(name + '/') };
    });
    await main(() => ({
      repository: new Repository(process.cwd()),
      steps,
      setupFor: () => ({ lane: 'jest', name: 'setup', command: process.env.SETUP ?? 'true', reads: () => false }),
      quickSteps: (changed) => steps.filter((step) => changed.some(step.reads)).map((step) => ({ step, reasons: changed })),
    }));`;
  const { status, stdout, stderr } = scratch.run(script, args, environment);
  const order = readFileSync(path.join(scratch.root, 'tmp/ran'), 'utf8').split('\n').filter(Boolean);
  return { status, output: stdout + stderr, order, ran: order.toSorted() };
}

const linuxTest = process.platform === 'linux' ? test : test.skip;
const AB = ['untimed a', 'untimed b'];

linuxTest('a failure in any lane fails the run when the other steps have finished', () => {
  const lanes = ['jest', 'timed', 'untimed', 'background', 'extended'];
  const steps = lanes.flatMap((lane) => [`${lane} bad-${lane} echo why; false`, `${lane} good-${lane}`]);
  const { status, output, order } = run(steps, ['--all']);
  expect({ status, steps: order.length }).toEqual({ status: 1, steps: 10 });
  expect(output).toContain('why\n=== bad-timed: FAILED');
  expect(output).toContain('steps: 6 passed, 5 failed');
  expect(output).toContain(`.ci/run ${lanes.map((lane) => `bad-${lane}`).join(' ')}\n`);
  expect(order.indexOf('good-jest')).toBeLessThan(order.indexOf('bad-timed'));
  expect(order.slice(-2)).toEqual(['bad-extended', 'good-extended']);
});

linuxTest('the first steps of the extended lane run only on request, and end before any other starts', () => {
  const steps = ['jest a', 'background b', 'background fresh-1', 'timed fresh-2 echo ended >>tmp/ran'];
  expect(run(steps).ran).toEqual(['a', 'b']);
  expect(run(steps, ['background']).ran).toEqual(['b']);
  expect(run(steps, ['extended']).ran).toEqual(['ended', 'fresh-1', 'fresh-2']);
  expect(run(steps, ['--all']).order.slice(0, 3).toSorted()).toEqual(['ended', 'fresh-1', 'fresh-2']);
});

linuxTest('a failed setup runs nothing else', () => {
  expect(run(AB, [], { SETUP: 'false' })).toMatchObject({ status: 1, ran: [] });
  expect(run(AB, ['setup'], { SETUP: 'false' }).status).toBe(1);
});

linuxTest('steps are selected by name, pattern, first word or lane, and each runs once', () => {
  const steps = ['background a-1', 'background a-2', 'timed b', 'extended b-full'];
  expect(run(steps)).toMatchObject({ status: 0, ran: ['a-1', 'a-2', 'b'] });
  expect(run(steps, ['*-full', 'a', 'a-1']).ran).toEqual(['a-1', 'a-2', 'b-full']);
  expect(run(steps, ['timed', 'b']).ran).toEqual(['b']);
  expect(run(steps, ['--list', '--json'])).toMatchObject({ output: '["a-1","a-2","b"]\n', ran: [] });
  for (const typo of ['typo', '--typo']) expect(run(steps, [typo])).toMatchObject({ status: 2, ran: [] });
});

linuxTest('--since skips the steps whose inputs were not added, changed or deleted', () => {
  expect(run(AB, ['--since', 'HEAD'])).toMatchObject({ status: 0, ran: [] });
  expect(run(AB, ['--since', 'origin/main'])).toMatchObject({ status: 2, ran: [] });
  scratch.write({ 'a/untracked': '' });
  expect(run(AB, ['--since', 'HEAD']).ran).toEqual(['a']);
  rmSync(path.join(scratch.root, 'b/input'));
  expect(run(AB, ['--since', 'HEAD']).ran).toEqual(['a', 'b']);
  scratch.commit({});
  scratch.write({ 'scripts/ci/steps.mjs': 'other commands' });
  expect(run(AB, ['--since', 'HEAD']).ran).toEqual(['a', 'b']);
});

linuxTest('--quick checks the work since the branch left main, or else the last commit, and says why', () => {
  expect(run(AB, ['--quick'])).toMatchObject({ status: 2, output: expect.stringContaining('git fetch --deepen') });
  scratch.commit({ 'b/input': 'two' });
  expect(run(AB, ['--quick']).ran).toEqual(['b']);
  scratch.git('switch', '--quiet', '--create', 'work');
  scratch.commit({ 'a/input': 'two' });
  scratch.commit({ other: '' });
  const { ran, output } = run(AB, ['--quick']);
  expect(ran).toEqual(['a']);
  expect(output).toContain('a runs because:\n  a/input\n');
  expect(run(AB, ['--quick', '--since', 'main~']).ran).toEqual(['a', 'b']);
});

linuxTest('--resume repeats only what has not passed on the same inputs, and names the commit', () => {
  const commit = scratch.git('rev-parse', '--short', 'HEAD');
  run(AB);
  scratch.commit({ 'b/input': 'two' });
  const { status, ran, output } = run(AB, ['--resume']);
  expect({ status, ran }).toEqual({ status: 0, ran: ['b'] });
  expect(output).toMatch(new RegExp(`^ok +a +untimed +passed on ${commit}$`, 'm'));
  expect(run(AB).ran).toEqual(['a', 'b']);

  scratch.write({ 'a/input': 'uncommitted' });
  run(AB, ['--resume']);
  expect(run(AB, ['--resume']).output).toMatch(/^ok +a .* with uncommitted changes$/m);
  expect(run(['untimed a echo other command', 'untimed b'], ['--resume']).ran).toEqual(['a']);
  expect(run(AB, ['--resume'], { TEST_SEED: 'other' }).ran).toEqual(['a', 'b']);
});

linuxTest('a result is not kept if the step failed later, or if an input was written while it ran', () => {
  const steps = ['untimed a test -z "$FAIL"', 'untimed b printf two >b/input; printf one >b/input'];
  expect(run(steps).status).toBe(0);
  expect(run(steps, ['a'], { FAIL: '1' }).status).toBe(1);
  expect(run(steps, ['--resume']).ran).toEqual(['a', 'b']);
});

linuxTest('an interrupted run stops its step, and can resume after the steps that had passed', () => {
  const steps = [
    'jest a',
    'jest b trap "exit 0" TERM; if [ -n "$STOP" ]; then kill $RUNNER; tail -f /dev/null; fi',
    'jest c',
  ];
  expect(run(steps, [], { STOP: '1' })).toMatchObject({ status: 130, ran: ['a', 'b'] });
  expect(run(steps, ['--resume'])).toMatchObject({ status: 0, ran: ['b', 'c'] });
});

linuxTest('a fresh seed differs between runs, and the summary says how to replay it', () => {
  const steps = ['extended a echo got $SEED; false'];
  const seedOf = ({ output }: { output: string }) => /^got (\d+)$/m.exec(output)?.[1];
  const first = run(steps, ['a']);
  expect(first.output).toContain(`, seed ${seedOf(first)}\n`);
  expect(first.output).toContain(`.ci/run --seed ${seedOf(first)} a\n`);
  expect(seedOf(run(steps, ['a']))).not.toBe(seedOf(first));
  expect(seedOf(run(steps, ['a', '--seed', '7']))).toBe('7');
  run(['extended a echo $SEED'], ['a']);
  expect(run(['extended a echo $SEED'], ['a', '--resume']).ran).toEqual([]);
  expect(run(['extended a echo $SEED'], ['a', '--resume', '--seed', '7']).ran).toEqual(['a']);
});
