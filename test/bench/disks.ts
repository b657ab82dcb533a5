/**
 * `npm run disks`: measures how fast directories, or newly created file systems, handle a partition log's workload:
 * appends of 64 KiB, each synced. Reports what producers with acks=all wait for on such a disk.
 *
 *   --directory DIR   a directory to measure; may be repeated. Default: new loop-mounted file systems (needs root)
 *   --seconds N       per directory (default 10)
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { Latencies } from '../faults/chaos/latencies.js';

const APPEND_BYTES = 64 * 1024;
const FILE_SYSTEM_BYTES = 2 * 1024 ** 3;
/** The size at which a log rolls over to a new file. */
const FILE_BYTES = 256 * 1024 ** 2;
const KINDS: Readonly<Record<string, readonly string[]>> = {
  ext4: ['mkfs.ext4', '-q', '-F'],
  xfs: ['mkfs.xfs', '-q', '-f'],
  btrfs: ['mkfs.btrfs', '-q', '-f'],
};

function measure(name: string, directory: string, seconds: number): void {
  const file = path.join(directory, 'barnabas-disk-trial');
  const bytes = Buffer.alloc(APPEND_BYTES, 'x');
  const latencies = new Latencies();
  let handle = fs.openSync(file, 'w');
  const endMs = performance.now() + seconds * 1_000;
  try {
    for (let written = 0; performance.now() < endMs; written += APPEND_BYTES) {
      if (written >= FILE_BYTES) {
        fs.closeSync(handle);
        handle = fs.openSync(file, 'w');
        written = 0;
      }
      const startMs = performance.now();
      fs.writeSync(handle, bytes);
      fs.fdatasyncSync(handle);
      latencies.add(performance.now() - startMs);
    }
  } finally {
    fs.closeSync(handle);
    fs.rmSync(file, { force: true });
  }
  const [p50, p99] = [latencies.percentile(0.5), latencies.percentile(0.99)].map((ms) => ms.toFixed(2));
  const rate = ((latencies.count * APPEND_BYTES) / seconds / 1024 ** 2).toFixed(0);
  console.log(`| ${name} | ${Math.round(latencies.count / seconds)} | ${p50} | ${p99} | ${rate} |`);
}

/** Runs in a new file system, or reports that its type is unavailable. */
function within(kind: string, [program = '', ...options]: readonly string[], run: (directory: string) => void): void {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-disks-'));
  const [image, directory] = [path.join(root, 'image'), path.join(root, 'mounted')];
  let isMounted = false;
  try {
    fs.mkdirSync(directory);
    fs.writeFileSync(image, '');
    fs.truncateSync(image, FILE_SYSTEM_BYTES);
    execFileSync(program, [...options, image], { stdio: 'ignore' });
    execFileSync('mount', ['-o', 'loop', image, directory], { stdio: 'ignore' });
    isMounted = true;
    run(directory);
  } catch (error) {
    if (isMounted) throw error;
    console.log(`| ${kind} | left out: ${program} or the right to mount is missing | | | |`);
  } finally {
    if (isMounted) execFileSync('umount', [directory]);
    fs.rmSync(root, { recursive: true, force: true });
  }
}

const { values } = parseArgs({
  options: { directory: { type: 'string', multiple: true, default: [] }, seconds: { type: 'string', default: '10' } },
});
const seconds = Number(values.seconds);
console.log('| file system | syncs/s | p50, ms | p99, ms | MiB/s |\n|---|---|---|---|---|');
for (const directory of values.directory) measure(directory, directory, seconds);
if (values.directory.length === 0) {
  for (const [kind, make] of Object.entries(KINDS))
    within(kind, make, (directory) => measure(kind, directory, seconds));
}
