/** The scheduler of .ci/run, with trivial steps in a scratch repository. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { repository } from './node-process.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-lanes-'));
const pathInside = (name: string) => path.join(directory, name);
const git = (...args: readonly string[]) =>
  execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], { cwd: directory });

beforeAll(() => {
  writeFileSync(pathInside('covered'), 'one');
  git('init', '--quiet');
  git('add', 'covered');
  git('commit', '--quiet', '--no-gpg-sign', '--message', 'Start');
});
afterAll(() => rmSync(directory, { recursive: true }));

/** `mark NAME` records that a step ran. */
function run(steps: string, ...args: readonly string[]) {
  writeFileSync(pathInside('ran'), '');
  const script = `set -uo pipefail; source '${repository}/.ci/lanes.sh'; SHARED=(shared)
    setup() { true; }; mark() { echo "$1" >>ran; }
    ${steps}
    main "$@"`;
  const options = { cwd: directory, encoding: 'utf8', env: { ...process.env, TMPDIR: directory } } as const;
  const { status, stdout, stderr } = spawnSync('bash', ['-c', script, 'run', ...args], options);
  return {
    status,
    output: stdout + stderr,
    ran: readFileSync(pathInside('ran'), 'utf8').split('\n').filter(Boolean).sort(),
  };
}

const linuxTest = process.platform === 'linux' ? test : test.skip;

linuxTest.each(['jest', 'timed', 'untimed', 'background'])(
  'a failure in the %s lane fails the whole CI run when it finishes',
  (lane) => {
    const { status, output, ran } = run(
      `step ${lane} bad false; step ${lane} good mark good; step timed last mark last`,
    );
    expect({ status, ran }).toEqual({ status: 1, ran: ['good', 'last'] });
    expect(output).toMatch(/^FAILED bad .*\n(.*\n)*steps: 3 passed, 1 failed\n.*\.ci\/run bad\n$/m);
  },
);

linuxTest('a failed setup runs nothing else', () => {
  expect(run('setup() { false; }; step jest a mark a')).toMatchObject({ status: 1, ran: [] });
});

linuxTest('steps are selected by name, pattern or lane, and each runs once', () => {
  const steps = 'step background a1 mark a1; step background a2 mark a2; step timed b mark b; step extended c mark c';
  expect(run(steps)).toMatchObject({ status: 0, ran: ['a1', 'a2', 'b'] });
  expect(run(steps, '--all').ran).toEqual(['a1', 'a2', 'b', 'c']);
  expect(run(steps, 'a*', 'c').ran).toEqual(['a1', 'a2', 'c']);
  expect(run(steps, 'timed').ran).toEqual(['b']);
  expect(run(steps, 'typo')).toMatchObject({ status: 2, ran: [] });
});

linuxTest('a step is skipped only if --since names a commit from which its paths do not differ', () => {
  const steps = 'step untimed a mark a; step untimed b mark b; covers a covered';
  expect(run(steps).ran).toEqual(['a', 'b']);
  expect(run(steps, '--since', 'HEAD').ran).toEqual(['b']);
  expect(run(steps, '--since', 'origin/main')).toMatchObject({ status: 2, ran: [] });
  writeFileSync(pathInside('shared'), 'untracked');
  expect(run(steps, '--since', 'HEAD').ran).toEqual(['a', 'b']);
  rmSync(pathInside('shared'));
  writeFileSync(pathInside('covered'), 'two');
  expect(run(steps, '--since', 'HEAD').ran).toEqual(['a', 'b']);
});
