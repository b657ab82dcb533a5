import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { releaseRoom, reserveRoom } from './reserved-room.js';

test('reserves disk space once, and keeps it while the disk has free space', async () => {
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
