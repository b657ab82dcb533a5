/** The shell example of a group member, with stubs for grpcurl and jq that respond with the worst timing. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { repository } from '../../support/server';

// Only ends a test that hangs.
jest.setTimeout(600_000);

const script = path.join(repository, 'examples', 'clients', 'shell', 'group.sh');

/**
 * Prints half a line, and the rest only after the member has waited a second and sent a heartbeat. The next record
 * follows the acknowledgement.
 */
const GRPCURL = `#!/usr/bin/env bash
printf 'record 0 7 one  '
while read -r request && [[ $request != *alive* ]]; do :; done
printf 'value\\ndone 0 "mark"\\n'
while read -r request && [[ $request != *ack* ]]; do :; done
printf '%s' "$request" >"$(dirname "$0")/acknowledged"
printf 'record 0 8 two  next\\n'
cat >/dev/null
`;

test('the shell script group member prints and acknowledges a record whose line arrives in two chunks', async () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-shell-'));
  fs.writeFileSync(path.join(directory, 'grpcurl'), GRPCURL, { mode: 0o755 });
  fs.writeFileSync(path.join(directory, 'jq'), '#!/bin/sh\nexec cat\n', { mode: 0o755 });
  const member = spawn('bash', [script, 'nowhere:1', 'readers', 'events'], {
    env: { ...process.env, PATH: `${directory}:${process.env['PATH'] ?? ''}` },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(member, 'exit');
  try {
    const lines = createInterface({ input: member.stdout })[Symbol.asyncIterator]();
    expect((await lines.next()).value).toBe('0 7 one  value');
    expect((await lines.next()).value).toBe('0 8 two  next');
    member.kill('SIGTERM');
    expect(await exited).toEqual([0, null]);
    const acknowledged = fs.readFileSync(path.join(directory, 'acknowledged'), 'utf8');
    expect(acknowledged).toContain('{"ack":{"positions":["mark"]}}');
  } finally {
    member.kill('SIGKILL');
    fs.rmSync(directory, { recursive: true, force: true });
  }
});
