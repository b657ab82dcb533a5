/** Alert drills for full, slow or hung disks. */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statfsSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { repository } from '../../support/node-process.js';
import { until } from '../../support/until.js';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';
import type { DrillCluster } from './drill-cluster.js';

const VALUE_BYTES = 900_000;
const MERGE_MS = 1_000;
/** Below the 7 % of BarnabasDiskFull, and above the broker's reserve. */
const FREE_SHARE = 0.067;
const SYNC_DELAY_MS = 700;

function freeShare(directory: string): number {
  const { bavail, bfree, blocks } = statfsSync(directory);
  return bavail / (bavail + blocks - bfree);
}

function moveSoleLog(from: string, to: string): void {
  const name = readdirSync(from).find((each) => each.startsWith('sole-0.'));
  if (name === undefined) throw new Error(`${from} has no log of sole-0`);
  rmSync(path.join(to, name), { recursive: true, force: true });
  renameSync(path.join(from, name), path.join(to, name));
}

/** The disk of b1 hangs while this link exists. */
const hungLink = ({ directory }: DrillCluster): string => path.join(directory, 'hung');

let tracer: ChildProcess | undefined;

export const diskDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasDiskFilling', 'BarnabasDiskFull'],
    fault: 'a topic grows until the disk is almost full',
    inject: async (drillCluster) => {
      if (drillCluster.disks === undefined) throw new Error('Cannot mount a small file system. Run the suite as root.');
      await drillCluster.client.admin().createTopics([
        {
          name: 'large',
          assignments: [[3]],
          configs: { 'min.insync.replicas': '1', 'compression.type': 'uncompressed' },
        },
      ]);
      const producer = drillCluster.client.producer();
      const isFull = () => freeShare(drillCluster.dataDir('b3')) <= FREE_SHARE;
      while (!isFull()) {
        await producer.send({ topic: 'large', partition: 0, value: randomBytes(VALUE_BYTES) });
        // For a moment the database has its latest writes twice, in a file that it is about to remove.
        if (isFull()) await sleep(MERGE_MS);
      }
    },
    remedy: async (drillCluster, runbook) => {
      const names = { TOPIC: 'large', '=N': '=20000000' };
      await runbook.run('barnabas configs alter --topic TOPIC --set retention.bytes=N', names);
    },
  },
  {
    alerts: ['BarnabasReplicasOffline'],
    fault: 'the directory of a sole replica is missing',
    inject: async (drillCluster) => {
      const configs = { 'min.insync.replicas': '1' };
      await drillCluster.client.admin().createTopics([{ name: 'sole', assignments: [[2]], configs }]);
      await drillCluster.client.producer().send({ topic: 'sole', value: 'only copy' });
      await drillCluster.stop('b2');
      moveSoleLog(path.join(drillCluster.dataDir('b2'), 'broker'), drillCluster.directory);
      await drillCluster.start('b2');
      // After a clean stop, a log is opened when it is first used.
      drillCluster.write('sole');
    },
    remedy: async (drillCluster, runbook) => {
      const unavailable = () => runbook.run('barnabas topics describe --unavailable');
      await until(async () => (await unavailable()).includes('lost'), { timeoutMs: 60_000, intervalMs: 500 });
      await drillCluster.stop('b2');
      moveSoleLog(drillCluster.directory, path.join(drillCluster.dataDir('b2'), 'broker'));
      await drillCluster.start('b2');
      await runbook.run('barnabas leader-election --type unclean --topic clicks --partition 0', { clicks: 'sole' });
      // The alert also ends while the broker is down, so it does not prove the repair.
      expectText(await drillCluster.run('barnabas consume sole --from-beginning --max-messages 1'), 'only copy');
    },
  },
  {
    alerts: ['BarnabasDiskHung'],
    fault: "calls to a broker's disk do not return",
    inject: async (drillCluster) => {
      const [library, link] = [path.join(drillCluster.directory, 'hang.so'), hungLink(drillCluster)];
      execFileSync('gcc', ['-shared', '-fPIC', '-o', library, 'test/faults/hung-disk/hang.c', '-ldl'], {
        cwd: repository,
      });
      await drillCluster.restart('b1', { launcher: ['env', `LD_PRELOAD=${library}`, `HUNG_LINK=${link}`] });
      symlinkSync(realpathSync(path.join(drillCluster.dataDir('b1'), 'broker')), link);
      drillCluster.afterwards(() => existsSync(link) && unlinkSync(link));
    },
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas cluster health', {}, true), 'hung: no response');
      unlinkSync(hungLink(drillCluster));
    },
  },
  {
    alerts: ['BarnabasDiskSlow'],
    fault: `each sync of a broker takes ${SYNC_DELAY_MS} ms`,
    inject: (drillCluster) => {
      // The journal and the value files are opened with O_DSYNC, so their writes are syncs too.
      const calls = 'fsync,fdatasync,pwrite64,pwritev';
      tracer = spawn(
        'strace',
        [
          ...['-f', '-p', `${drillCluster.pid('b1')}`, '-o', '/dev/null', '-e', `trace=${calls}`],
          ...['-e', `inject=${calls}:delay_exit=${SYNC_DELAY_MS * 1_000}`],
        ],
        { stdio: 'ignore' },
      );
      drillCluster.afterwards(() => tracer?.kill('SIGINT'));
      drillCluster.write('clicks');
      return Promise.resolve();
    },
    // As the runbook says: stop whatever else uses the disk.
    remedy: async () => {
      if (tracer === undefined || tracer.exitCode !== null) throw new Error('strace could not slow the disk down');
      tracer.kill('SIGINT');
      await once(tracer, 'exit');
    },
  },
];
