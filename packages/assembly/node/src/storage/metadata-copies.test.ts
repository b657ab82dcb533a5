import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { DestructionRule, silentLogger } from '@barnabas/common';
import { keepingUnreadable, openMetadataCopies } from './metadata-copies.js';

test('a metadata copy that could not be read is set aside once before it is replaced', async () => {
  const dataDir = mkdtempSync(path.join(os.tmpdir(), 'barnabas-copies-'));
  try {
    const folder = openMetadataCopies(dataDir);
    const files = keepingUnreadable(folder, dataDir, new DestructionRule({ logger: silentLogger }));
    await files.put('broker-1', Buffer.from('first'));
    jest.spyOn(folder, 'read').mockRejectedValueOnce(new Error('unknown key'));
    await expect(files.read('broker-1', 0, 100)).rejects.toThrow('unknown key');
    for (const text of ['second', 'third']) await files.put('broker-1', Buffer.from(text));
    const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.endsWith('broker-1'),
    );
    expect(names.sort().map((name) => readFileSync(path.join(dataDir, name), 'utf8'))).toEqual(['third', 'first']);
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});

test('an unreadable metadata copy is set aside together with its changes, so that a recovery finds both', async () => {
  const dataDir = mkdtempSync(path.join(os.tmpdir(), 'barnabas-copies-'));
  try {
    const folder = openMetadataCopies(dataDir);
    const files = keepingUnreadable(folder, dataDir, new DestructionRule({ logger: silentLogger }));
    const names = ['broker-1', 'broker-1.changes'];
    for (const name of names) await files.put(name, Buffer.from('first'));
    jest.spyOn(folder, 'read').mockRejectedValue(new Error('unknown key'));
    for (const name of names) await expect(files.read(name, 0, 100)).rejects.toThrow('unknown key');
    for (const name of names) await files.put(name, Buffer.from('second'));
    const directory = path.join(dataDir, 'metadata-copy');
    const setAside = readdirSync(directory).filter((name) => name.startsWith('unreadable-'));
    expect(setAside.map((name) => readdirSync(path.join(directory, name)).sort())).toEqual([names]);
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});
