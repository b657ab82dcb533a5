/** The chart's script that looks up a pod's zone. Brokers need the zone, and controllers only report it. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-rack-'));
afterAll(() => rmSync(directory, { recursive: true }));

test('a failed lookup stops a pod unless its zone is optional', () => {
  const out = path.join(directory, 'rack');
  // There is no token, so the lookup fails before it connects.
  const statusWith = (env: Record<string, string>) =>
    spawnSync(process.execPath, [path.join(__dirname, '../../k8s/chart/scripts/rack.cjs')], {
      env: { TOKEN_DIR: directory, OUT: out, ...env },
    }).status;
  expect(statusWith({})).toBe(1);
  expect([statusWith({ OPTIONAL: 'true' }), readFileSync(out, 'utf8')]).toEqual([0, '']);
});
