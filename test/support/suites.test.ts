/** A suite cannot pass by doing nothing. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { repository } from './node-process.js';
import { chosen, chosenFaults, positive } from './suite-helpers.js';
import { requireTools } from './tools.js';

const options = { cwd: repository, encoding: 'utf8' } as const;
const onLinux = process.platform === 'linux' ? test : test.skip;

test('CI has a step for every suite except the benchmarks and the one that needs a Kubernetes cluster', () => {
  const [list = ''] = execFileSync(process.execPath, ['scripts/suite.mjs'], options).split('\nBenchmarks');
  const names = list.match(/(?<=^ {2})\S+/gm) ?? [];
  const words = new Set(
    execFileSync(process.execPath, ['scripts/ci/main.mjs', '--list', '--all'], options).split(/\s+/),
  );
  expect(names.filter((name) => !words.has(name))).toEqual(['k8s:cluster']);
});

onLinux('a missing tool is an error with a remedy, unless it can be installed', () => {
  const bin = mkdtempSync(path.join(tmpdir(), 'barnabas-tools-'));
  const env = { PATH: bin, HELM: path.join(bin, 'helm') };
  const requireHelm = (): unknown => spawnSync(process.execPath, ['scripts/tools.cjs', 'helm'], { ...options, env });
  try {
    symlinkSync('/bin/sh', path.join(bin, 'sh'));
    expect(requireHelm()).toMatchObject({ status: 1, stderr: expect.stringMatching(/"helm" is missing.*install Go/) });
    writeFileSync(path.join(bin, 'go'), '#!/bin/sh\n/bin/cp "$0" "$HELM"\n', { mode: 0o755 });
    expect(requireHelm()).toMatchObject({ status: 0 });
  } finally {
    rmSync(bin, { recursive: true });
  }
  expect(() => requireTools('typo')).toThrow('Unknown tool');
});

test('a run that never settles fails', () => {
  const program = "require('./test/dist/support/suite-helpers.js').endWith(() => new Promise(() => {}))";
  expect(spawnSync(process.execPath, ['-e', program], options)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('did not finish'),
  });
});

test('options cannot select nothing, except for faults', () => {
  for (const list of ['', 'none', 'a,typo']) expect(() => chosen(list, ['a'], 'part')).toThrow('choose from a');
  for (const value of ['', '0', '-1', '5m']) expect(() => positive(value, 'minutes')).toThrow('--minutes');
  expect(chosenFaults('none', ['a'])).toEqual([]);
  expect(positive('0.5', 'minutes')).toBe(0.5);
});
