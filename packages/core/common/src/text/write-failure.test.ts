import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { writeFailure } from './write-failure.js';

test('the message for a failed file write describes the nearest existing directory, or else the error code', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'barnabas-write-'));
  const enoent = Object.assign(new Error('no'), { code: 'ENOENT' });
  expect(writeFailure('/proc/barnabas/x', enoent)).toMatch(/read-only file system|permission|ENOENT/);
  expect(writeFailure(path.join(root, 'a/b'), enoent)).toBe('ENOENT');
  expect(writeFailure(path.join(root, 'a/b'), Object.assign(new Error('no'), { code: 'ENOSPC' }))).toBe(
    'the disk is full',
  );
  writeFileSync(path.join(root, 'file'), '');
  expect(writeFailure(path.join(root, 'file/b'), Object.assign(new Error('no'), { code: 'ENOTDIR' }))).toBe('ENOTDIR');
  rmSync(root, { recursive: true });
});
