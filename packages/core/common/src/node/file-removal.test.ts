import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { requirePermit } from '../destruction.js';
import { DISPOSABLE, removePath, removePathSync } from './file-removal.js';

test('a permit removes only the path that it names', async () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-removal-'));
  const [named, other] = [path.join(directory, 'a'), path.join(directory, 'b')];
  try {
    for (const file of [named, other]) writeFileSync(file, '');
    const permit = requirePermit(
      { kind: 'backup', name: named, id: 'a' },
      { kind: 'requested', request: 'a test', scope: { id: 'a' } },
    );
    expect(() => removePathSync(other, permit)).toThrow('a permit must name the path');
    removePathSync(named, permit);
    expect([existsSync(named), existsSync(other)]).toEqual([false, true]);
  } finally {
    await removePath(directory, DISPOSABLE.temporary);
  }
  expect(existsSync(directory)).toBe(false);
});
