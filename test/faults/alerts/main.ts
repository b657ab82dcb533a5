/**
 * `npm run suite -- alerts`: for each alert, injects the matching fault into a cluster of real processes, waits for a
 * real Prometheus to fire the alert, follows docs/runbooks.md, and waits for the alert to resolve. Exits with status 1
 * if an alert does not fire or resolve, or if a runbook command fails.
 *
 * Requires `prometheus` (or $PROMETHEUS), root on Linux, gcc and strace.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { endWith } from '../../support/suite-helpers.js';
import { reservePorts } from '../../support/ports.js';
import { auditDrills } from './audit-drills.js';
import { clientDrills } from './client-drills.js';
import { clusterDrills } from './cluster-drills.js';
import { destructionDrills } from './destruction-drills.js';
import { diskDrills } from './disk-drills.js';
import { edgeDrills } from './edge-drills.js';
import { healingDrills } from './healing-drills.js';
import { play } from './drill.js';
import { processDrills } from './process-drills.js';
import { alertNames, Prometheus } from './prometheus.js';
import { DrillCluster } from './drill-cluster.js';

const HELP = `npm run suite -- alerts [options]

  --only a,b        only drills of these alerts
  --minute-ms N     how long a minute of the rules is here (default 2000)
  --patience N      seconds to wait for an alert to fire or to end (default 180)
`;

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string' },
      'minute-ms': { type: 'string', default: '2000' },
      patience: { type: 'string', default: '180' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const all = [
    ...destructionDrills,
    ...clusterDrills,
    ...diskDrills,
    ...clientDrills,
    ...edgeDrills,
    ...processDrills,
    ...healingDrills,
    ...auditDrills,
  ];
  const undrilled = alertNames.filter((name) => !all.some(({ alerts }) => alerts.includes(name)));
  if (undrilled.length > 0) throw new Error(`No drill fires ${undrilled.join(', ')}. Add one.`);
  const selectedNames = values.only?.split(',');
  const unknown = selectedNames?.filter((name) => !alertNames.includes(name)) ?? [];
  if (unknown.length > 0) throw new Error(`there is no alert ${unknown.join(', ')}`);
  const drills = all.filter(
    ({ alerts }) => selectedNames === undefined || alerts.some((alert) => selectedNames.includes(alert)),
  );
  const directory = mkdtempSync(path.join(os.tmpdir(), 'barnabas-alerts-'));
  const [port = 0] = await reservePorts(1);
  let drillCluster: DrillCluster | undefined;
  let prometheus: Prometheus | undefined;
  const seen = new Set<string>();
  let failures = 0;
  const close = async () => {
    await prometheus?.close();
    await drillCluster?.close();
  };
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.once(signal, () => void close().then(() => process.exit(1)));
  try {
    drillCluster = await DrillCluster.open(directory);
    const { targets } = drillCluster;
    prometheus = await Prometheus.start({
      directory: path.join(directory, 'prometheus'),
      port,
      targets,
      minuteMs: Number(values['minute-ms']),
    });
    for (const drill of drills) {
      const name = `${drill.alerts.join(', ')}: ${drill.fault}`;
      try {
        const { fireMs, clearMs } = await play(drill, drillCluster, prometheus, Number(values.patience) * 1_000);
        for (const alert of drill.alerts) seen.add(alert);
        console.log(`good      ${name}; fired after ${seconds(fireMs)}, ended ${seconds(clearMs)} after the cure`);
      } catch (error) {
        failures++;
        console.log(`FAILED    ${name}: ${error instanceof Error ? error.message : String(error)}`);
        await drillCluster.heal().catch((again: unknown) => console.log('the cluster could not be healed:', again));
      }
    }
  } finally {
    await close();
  }
  const missing = alertNames.filter((name) => !seen.has(name));
  console.log(
    `${seen.size} of ${alertNames.length} alerts fired and ended${tail(selectedNames === undefined ? missing : [])}`,
  );
  if (failures === 0) rmSync(directory, { recursive: true, force: true });
  else console.log(`logs are in ${directory}`);
  return failures === 0 ? 0 : 1;
}

const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
const tail = (missing: readonly string[]) => (missing.length === 0 ? '' : `; not seen: ${missing.join(', ')}`);

endWith(main);
