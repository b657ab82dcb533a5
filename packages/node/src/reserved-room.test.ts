import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { releaseRoom, reserveRoom } from './reserved-room.js';

test('room is taken up once, and kept while the disk has some', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'barnabas-room-'));
  try {
    const file = join(directory, 'reserved-room');
    await reserveRoom([directory, join(directory, 'missing')]);
    const { mtimeMs, size } = statSync(file);
    expect(size).toBeGreaterThan(0);
    await reserveRoom([directory]);
    expect(statSync(file).mtimeMs).toBe(mtimeMs);
    expect(releaseRoom([directory])).toEqual([]);
    expect(existsSync(file)).toBe(true);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
