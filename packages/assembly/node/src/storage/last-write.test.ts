import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { lastWriteMs } from './last-write.js';

test('the last write is that of the newest checkpoint file, once a directory has a log', () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-last-write-'));
  try {
    mkdirSync(path.join(directory, 'checkpoints'));
    for (const seconds of [1000, 3000, 2000]) {
      const file = path.join(directory, 'checkpoints', `${seconds}.log`);
      writeFileSync(file, '');
      utimesSync(file, seconds, seconds);
    }
    expect(lastWriteMs([directory])).toBeUndefined();
    mkdirSync(path.join(directory, 'orders-0.AAAAAAAAAAAAAAAAAAAAAA'));
    expect(lastWriteMs([path.join(directory, 'absent'), directory])).toBe(3_000_000);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
