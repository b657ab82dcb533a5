/**
 * `npm run suite -- power`: real power cuts. Runs a node under a mixed load on a loop-mounted file system, and copies
 * the device at random moments. Each copy is the disk after a power cut. A node must start on it without an operator,
 * accept a record in every partition, and serve everything that was acknowledged before the cut.
 *
 * A round has one cut during the first start, several under load, and one during the recovery from the last of those.
 * Rounds alternate between the file systems, between default settings and small limits, and encryption on and off.
 *
 *   --cuts N               the number of power cuts (default 40)
 *   --cuts-per-round N     (default 12)
 *   --seed S               the load and the times of the cuts (default 1)
 *   --file-systems a,b     (default ext4,xfs)
 *   --program FILE         scripts/barnabas.cjs of another release
 *
 * Needs Linux, root, and mkfs.ext4 and mkfs.xfs. Exits with status 2 if it cannot mount one of the file systems, and with
 * status 1 after an anomaly. The images of failed cuts are kept.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { present, SeededRandom } from '@barnabas/common';
import type { Random } from '@barnabas/common';
import { chosen, endWith, positive } from '../../support/suite-helpers.js';
import { NodeProcess, program as ownProgram } from '../../support/node-process.js';
import { requireTools } from '../../support/tools.js';
import { waitForEnd } from '../../support/until.js';
import { check, NO_HISTORY } from './checker.js';
import type { History } from './checker.js';
import { FILE_SYSTEMS, format, LoopDisk, mountProblem } from './loop-disk.js';
import type { FileSystem } from './loop-disk.js';
import { readBack, Workload } from './workload.js';

const SETTINGS = [
  'offsets.topic.num.partitions=2',
  'transaction.state.log.num.partitions=2',
  'log.cleaner.backoff.ms=300',
];
/** Journal files end, logs are flushed, and databases are closed many times a second. */
const SMALL_LIMITS = [
  'barnabas.log.journal.bytes=1048576',
  'barnabas.log.max.open.partitions=8',
  'log.segment.bytes=1048576',
  'replica.high.watermark.checkpoint.interval.ms=500',
];
/** Log messages that report a loss or an offline partition, even if the workload does not use it. */
const LOSS_MESSAGE = /offline|damaged|corrupt|Repaired/i;

interface Round {
  readonly name: string;
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly settings: readonly string[];
  readonly program: string;
  readonly random: Random;
}

interface Cut {
  readonly image: string;
  readonly when: string;
  readonly history: History;
}

function startNode({ settings, program }: Round, disk: LoopDisk, logFile: string): NodeProcess {
  const ports = ['--port', '--http-port', '--broker-port', '--controller-port'].flatMap((flag) => [flag, '0']);
  const args = ['start', '--json', '--stop-with-stdin', '--data-dir', path.join(disk.directory, 'data'), ...ports];
  return new NodeProcess({
    args: [...args, '--log-level', 'warn', ...settings.flatMap((setting) => ['--set', setting])],
    logFile,
    program,
  });
}

/** Mounts the image and starts a node on it for the duration of `work`. */
async function withNode<T>(
  round: Round,
  image: string,
  work: (node: NodeProcess, disk: LoopDisk) => Promise<T>,
): Promise<T> {
  const disk = await LoopDisk.mount(image, round.fileSystem);
  const node = startNode(round, disk, `${image}.log`);
  // A node that is paused when the run is interrupted would not notice that its parent has gone.
  const kill = (): void => node.signal('SIGKILL');
  process.prependListener('exit', kill);
  try {
    return await work(node, disk);
  } finally {
    process.off('exit', kill);
    await node.kill();
    await disk.unmount();
  }
}

async function takeCuts(round: Round, count: number): Promise<Cut[]> {
  const { directory, name, random } = round;
  const cuts: Cut[] = [];
  const cut = async (node: NodeProcess, disk: LoopDisk, when: string, history: () => History): Promise<void> => {
    const image = path.join(directory, `${name}-cut-${cuts.length + 1}.image`);
    node.signal('SIGSTOP');
    if (random.below(3) > 0) await disk.syncUnrelatedFile();
    await disk.snapshot(image);
    cuts.push({ image, when, history: history() });
    node.signal('SIGCONT');
  };
  /** Loading the program takes longer than starting the node, so the delay counts from its first file. */
  const cutWhileStarting = async (node: NodeProcess, disk: LoopDisk, when: string, history: History): Promise<void> => {
    const hasStarted = (): boolean => {
      try {
        return fs.readFileSync(path.join(disk.directory, 'data', '.lock'), 'utf8').includes(`"pid":${node.pid},`);
      } catch {
        return node.hasExited;
      }
    };
    while (!hasStarted()) await sleep(5);
    await sleep(random.below(1200));
    await cut(node, disk, when, () => history);
  };
  const running = path.join(directory, `${name}.image`);
  await format(running, round.fileSystem);
  await withNode(round, running, async (node, disk) => {
    await cutWhileStarting(node, disk, 'first start', NO_HISTORY);
    const workload = new Workload((await node.ready).bootstrap, random);
    await workload.start();
    while (cuts.length < count - 1) {
      await sleep(random.below(1500));
      await cut(node, disk, 'under load', () => workload.history);
    }
    await workload.stop();
    if (workload.failure !== undefined)
      throw new Error('a request of the workload failed', { cause: workload.failure });
  });
  const last = cuts.at(-1);
  if (last !== undefined) {
    copyImage(last.image, running);
    await withNode(round, running, (node, disk) => cutWhileStarting(node, disk, 'recovery', last.history));
  }
  fs.rmSync(running);
  return cuts;
}

/** Works on a copy, so that a failed cut can be examined as the node found it. */
async function anomaliesOf(round: Round, { image, history }: Cut): Promise<string[]> {
  const copy = `${image}.checked`;
  copyImage(image, copy);
  const anomalies = await withNode(round, copy, async (node) => {
    const client = new BarnabasClient({ bootstrap: (await node.ready).bootstrap });
    try {
      return check(history, await waitForEnd('the records to be read', readBack(client, history)));
    } finally {
      await Promise.race([client.close(), sleep(5000)]);
    }
  }).catch((error: unknown) => [`unavailable: ${String(error)}`]);
  fs.rmSync(copy);
  const lines = fs.readFileSync(`${copy}.log`, 'utf8').split('\n');
  const alarms = lines.filter((line) => LOSS_MESSAGE.test(line) && !line.includes('"level":"warn"'));
  return [...anomalies, ...alarms.map((line) => `alarm: ${line.slice(0, 400)}`)];
}

function copyImage(from: string, to: string): void {
  execFileSync('cp', ['--sparse=always', from, to]);
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      cuts: { type: 'string', default: '40' },
      'cuts-per-round': { type: 'string', default: '12' },
      seed: { type: 'string', default: '1' },
      'file-systems': { type: 'string', default: FILE_SYSTEMS.join(',') },
      program: { type: 'string', default: ownProgram },
    },
  });
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-power-'));
  process.on('exit', () => LoopDisk.mounted.forEach((mounted) => execFileSync('umount', ['-l', mounted])));
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));
  const fileSystems = chosen(values['file-systems'], FILE_SYSTEMS, 'file system');
  requireTools(...fileSystems);
  for (const fileSystem of fileSystems) {
    const problem = await mountProblem(directory, fileSystem);
    if (problem === undefined) continue;
    console.error(`Cannot mount ${fileSystem} on a loop device (${problem}). Run as root, or set --file-systems.`);
    fs.rmSync(directory, { recursive: true });
    return 2;
  }
  const keys = path.join(directory, 'keys');
  fs.writeFileSync(keys, `first=${randomBytes(32).toString('base64')}\n`, { mode: 0o600 });
  const random = new SeededRandom(Number(values.seed));
  let [passed, failed] = [0, 0];
  for (let number = 0; passed + failed < positive(values.cuts, 'cuts'); number++) {
    const fileSystem = present(fileSystems[number % fileSystems.length], 'a file system');
    // Two rounds use each value once, and eight use every combination.
    const [hasSmallLimits, isEncrypted] = [2, 4].map((period) => (number + Math.floor(number / period)) % 2 === 1);
    const settings = [
      ...SETTINGS,
      ...(hasSmallLimits === true ? SMALL_LIMITS : []),
      ...(isEncrypted === true ? [`encryption.keys.location=${keys}`] : []),
    ];
    const round = { name: `round-${number + 1}`, directory, fileSystem, settings, program: values.program, random };
    console.log(
      `${round.name}: ${fileSystem}, ${hasSmallLimits === true ? 'small' : 'default'} limits${isEncrypted === true ? ', encrypted' : ''}`,
    );
    const count = Math.max(3, Math.min(Number(values['cuts-per-round']), Number(values.cuts) - passed - failed));
    for (const cut of await takeCuts(round, count)) {
      const anomalies = await anomaliesOf(round, cut);
      const outcome = anomalies.length === 0 ? 'ok' : `FAILED, image kept as ${cut.image}`;
      console.log(`  cut ${passed + failed + 1} (${cut.when}, ${cut.history.records.length} records): ${outcome}`);
      for (const anomaly of anomalies.slice(0, 5)) console.log(`    ${anomaly}`);
      if (anomalies.length > 0) failed++;
      else {
        passed++;
        fs.rmSync(cut.image);
      }
    }
  }
  console.log(`power: ${passed} passed, ${failed} failed`);
  if (failed > 0) return 1;
  fs.rmSync(directory, { recursive: true });
  return 0;
}

endWith(main);
