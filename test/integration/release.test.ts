/** `npm run release` in a small copy of the repository. Git and buf are real; the other programs record their calls. */
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { repository } from '../support/node-process.js';

const COPIED =
  /^(?:scripts|proto|k8s)\/|^[^/]+$|\/(?:package\.json|pyproject\.toml|version\.ts|corrections\.json)$|^docs\/containers/;
const CORRECTIONS = 'test/compatibility/previous-release/corrections.json';
const SERVICE = 'proto/barnabas/v1/admin_service.proto';
const FAKE = `#!/bin/sh
call="$(basename "$0") $*"
echo "$call" >> "$CALLS"
case "$call" in
  $FAIL) exit 1 ;;
  "docker build"*) echo "$call" | sed 's/.*SOURCE_COMMIT=\\(.\\{12\\}\\).*barnabas:\\([0-9.]*\\).*/\\2+\\1/' > "$CALLS.image" ;;
  "docker run"*) echo "\${IMAGE_REPORTS:-$(cat "$CALLS.image")}" ;;
  "python3 -m build --outdir"*) mkdir "$4" && touch "$4/library.whl" ;;
esac
`;

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-release-test-'));
const [clone, remote, callLog] = ['clone', 'remote.git', 'calls'].map((name) => path.join(folder, name)) as [
  string,
  string,
  string,
];
const env = { PATH: `${folder}/bin:${process.env['PATH']}`, HOME: folder, CALLS: callLog, FAIL: 'nothing' };
const git = (...args: string[]) => execFileSync('git', args, { cwd: clone, env, encoding: 'utf8' }).trim();
const read = (file: string) => fs.readFileSync(path.resolve(clone, file), 'utf8');

function write(file: string, text: string): void {
  fs.mkdirSync(path.dirname(path.resolve(clone, file)), { recursive: true });
  fs.writeFileSync(path.resolve(clone, file), text, { mode: 0o755 });
}

function run(command: string, args: string[], more: Record<string, string> = {}) {
  write(callLog, '');
  const { status, stdout, stderr } = spawnSync(command, args, {
    cwd: clone,
    env: { ...env, ...more },
    encoding: 'utf8',
  });
  return { status, text: stdout + stderr, calls: read(callLog) };
}
const release = (args: string, more?: Record<string, string>) =>
  run(process.execPath, ['scripts/release/main.mjs', ...args.split(' ')], more);
const checkBaseline = () => run(process.execPath, ['scripts/baseline.mjs', '--check']);
const checkBreaking = () => run('node_modules/.bin/buf', ['breaking', '--against', 'proto/baseline.binpb']);

beforeAll(() => {
  const files = execFileSync('git', ['ls-files', '-co', '--exclude-standard'], { cwd: repository, encoding: 'utf8' });
  for (const file of files.split('\n').filter((name) => COPIED.test(name))) {
    // `npm run check` reads the real pages.
    if (file.endsWith('.md')) write(file, '');
    else if (fs.existsSync(path.join(repository, file))) fs.cpSync(path.join(repository, file), path.join(clone, file));
  }
  fs.symlinkSync(path.join(repository, 'node_modules'), path.join(clone, 'node_modules'));
  write('.gitignore', `${read('.gitignore')}node_modules\n`);
  for (const program of ['.ci/run', ...['docker', 'helm', 'npm', 'python3'].map((name) => `../bin/${name}`)])
    write(program, FAKE);
  write('../.gitconfig', '[user]\nname = Test\nemail = test@example.com\n[init]\ndefaultBranch = main\n');
  git('init', '--bare', remote);
  git('init');
  git('remote', 'add', 'origin', remote);
  run(process.execPath, ['scripts/version.mjs', '1.9.0']);
  run(process.execPath, ['scripts/baseline.mjs']);
  git('add', '.');
  git('commit', '-m', 'Release 1.9.0');
  write('config/releases.json', JSON.stringify([{ version: '1.9.0', commit: git('rev-parse', 'HEAD') }]));
  write(CORRECTIONS, '[{}]');
  const rpc = '  rpc Added(DescribeMemoryRequest) returns (DescribeMemoryResponse);\n';
  write(SERVICE, read(SERVICE).replace(/^service .*\n/m, `$&${rpc}`));
  git('add', '.');
  git('commit', '-m', 'Add an RPC');
  git('tag', 'start');
});

beforeEach(() => {
  git('reset', '--hard', 'start');
  git('clean', '-fdxe', 'node_modules');
  for (const tag of git('tag', '--list', '*v[0-9]*').match(/.+/g) ?? []) git('tag', '--delete', tag);
});

afterAll(() => fs.rmSync(folder, { recursive: true, force: true }));

test('all unmet preconditions are reported, and nothing changes', () => {
  expect(release('1.10')).toMatchObject({ status: 2 });
  expect(release('1.10.0 --publish registry.invalid').text).toContain('requires --push');
  expect(release('1.8.0').text).toContain('The last release is 1.9.0');
  expect(release('1.9.0').text).toContain('already released');
  run(process.execPath, ['scripts/baseline.mjs']);
  const { status, text } = release('1.10.0 --push typo', { FAIL: 'docker info' });
  expect(status).toBe(1);
  expect(text).toMatch(/uncommitted[^]*"typo" does not exist[^]*not the API of release 1\.9\.0[^]*start its engine/);
  git('tag', 'v1.10.0');
  expect(release('1.10.0').text).toContain('do not both name a commit');
  expect(git('rev-parse', 'HEAD')).toBe(git('rev-parse', 'start'));
});

test('the version is set only after a search has found no failing seed', () => {
  const { status, calls } = release('1.10.0', { FAIL: 'npm run sim -- --search *' });
  expect([status, calls]).toEqual([1, expect.stringMatching(/--search 30\n$/)]);
  expect([git('rev-parse', 'HEAD'), git('status', '--porcelain')]).toEqual([git('rev-parse', 'start'), '']);
});

test('a release continues after a failure in each step, and protects the RPCs that it adds', () => {
  expect(release('1.10.0', { FAIL: 'run *' })).toMatchObject({
    status: 1,
    calls: expect.stringMatching(/run --all --resume\n$/),
  });
  const commit = git('rev-parse', 'HEAD');
  expect(read('k8s/chart/Chart.yaml')).toContain('appVersion: 1.10.0');
  expect(release('1.10.0', { IMAGE_REPORTS: '1.10.0+0123456789ab' }).text).toContain('instead of version 1.10.0');
  expect(git('tag')).toBe('start');

  const built = release('1.10.0');
  expect(built.status).toBe(0);
  expect(built.calls).toMatch(/npm pack[^]*-- client[^]*-- streams[^]*-- schemas[^]*-m build[^]*helm package/);
  expect(built.calls).not.toMatch(/push|publish|upload/);
  expect(git('ls-remote', 'origin')).toBe('');

  // The state after an interruption between the two tags.
  git('reset', '--hard', commit);
  git('tag', '--delete', 'clients/go/v1.10.0');
  expect(checkBaseline().text).toContain('Run "npm run release -- 1.10.0"');
  const publish = '1.10.0 --push origin --publish registry.invalid/team';
  const interrupted = release(publish, { FAIL: 'npm publish*streams*' });
  expect(interrupted.status).toBe(1);
  expect(interrupted.calls).toMatch(
    /docker push registry.invalid\/team\/barnabas:1.10.0\nhelm push.*\nnpm publish.*client/,
  );
  const finished = release(publish);
  expect(finished.status).toBe(0);
  expect(finished.calls).toMatch(/--version\nnpm publish.*streams.*\nnpm publish.*schemas.*\n.*twine upload.*\n$/);
  expect(interrupted.calls + finished.calls).not.toMatch(/--resume|docker build/);

  expect(git('-C', remote, 'rev-parse', 'v1.10.0^{}', 'clients/go/v1.10.0^{}', 'main^').split('\n')).toEqual([
    commit,
    commit,
    commit,
  ]);
  expect(git('status', '--porcelain')).toBe('');
  expect(JSON.parse(read('config/releases.json'))).toMatchObject([{ version: '1.9.0' }, { version: '1.10.0', commit }]);
  expect(read(CORRECTIONS)).toBe('[]\n');
  expect([checkBaseline().status, checkBreaking().status]).toEqual([0, 0]);
  write(SERVICE, read(SERVICE).replace(/.*rpc Added.*/, ''));
  expect(checkBreaking().text).toContain('RPC "Added" on service "AdminService" was deleted');
}, 180_000);
