/** Alert drills for lost controllers, brokers and replicas. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Drill } from './drill.js';
import type { NodeName, DrillCluster } from './drill-cluster.js';

const CONTROLLERS: readonly NodeName[] = ['c1', 'c2', 'c3'];
/** Longer than the cluster's replica.lag.time.max.ms, and shorter than a broker's session. */
const FROZEN_MS = 7_000;

async function create(
  drillCluster: DrillCluster,
  name: string,
  assignments: readonly (readonly number[])[],
  minIsr: number,
) {
  await drillCluster.client
    .admin()
    .createTopics([{ name, assignments, configs: { 'min.insync.replicas': String(minIsr) } }]);
}

const restart = (drillCluster: DrillCluster, names: readonly NodeName[]) =>
  Promise.all(names.map((name) => drillCluster.start(name)));

let downNodes: readonly NodeName[] = [];
let endElections: () => Promise<void> = () => Promise.resolve();

/** Repeatedly kills the active controller. */
function forceElections(drillCluster: DrillCluster): () => Promise<void> {
  let isDone = false;
  const electing = (async () => {
    while (!isDone) {
      const active = await drillCluster.activeController();
      await drillCluster.kill(active);
      await drillCluster.start(active);
    }
  })();
  electing.catch(() => undefined);
  return () => {
    isDone = true;
    return electing;
  };
}

export const clusterDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasControllerDown'],
    fault: 'one of three controllers is killed',
    inject: async (drillCluster) => {
      const active = await drillCluster.activeController();
      downNodes = CONTROLLERS.filter((name) => name !== active).slice(0, 1);
      await drillCluster.kill(...downNodes);
    },
    remedy: async (drillCluster, runbook) => {
      await runbook.run('barnabas quorum describe --replication');
      await restart(drillCluster, downNodes);
    },
  },
  {
    alerts: ['BarnabasControllersUnsteady'],
    fault: 'the active controller is killed repeatedly',
    inject: (drillCluster) => {
      endElections = forceElections(drillCluster);
      drillCluster.afterwards(() => endElections().catch(() => undefined));
      return Promise.resolve();
    },
    remedy: async (_, runbook) => {
      await endElections();
      await runbook.run('barnabas quorum describe --replication');
    },
  },
  {
    alerts: ['BarnabasNoActiveController'],
    fault: 'two of three controllers are killed',
    inject: async (drillCluster) => {
      const active = await drillCluster.activeController();
      downNodes = [active, ...CONTROLLERS.filter((name) => name !== active).slice(0, 1)];
      await drillCluster.kill(...downNodes);
    },
    remedy: async (drillCluster, runbook) => {
      await runbook.run('barnabas quorum describe', {}, true);
      await restart(drillCluster, downNodes);
      await runbook.run('barnabas quorum describe');
    },
  },
  {
    alerts: ['BarnabasBrokerFenced', 'BarnabasPartitionsUnderReplicated', 'BarnabasPartitionsOffline'],
    fault: 'a broker is killed that holds the only replica of a topic',
    inject: async (drillCluster) => {
      await create(
        drillCluster,
        'clicks',
        [...Array(12).keys()].map((at) => [1 + (at % 3), 1 + ((at + 1) % 3), 1 + ((at + 2) % 3)]),
        2,
      );
      await create(drillCluster, 'single', [[2]], 1);
      await drillCluster.kill('b2');
    },
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas brokers list'), 'fenced');
      expectText(await runbook.run('barnabas topics describe --under-replicated'), 'clicks');
      expectText(await runbook.run('barnabas topics describe --unavailable'), 'single');
      await drillCluster.start('b2');
    },
  },
  {
    alerts: ['BarnabasPartitionsUnderMinIsr', 'BarnabasProduceFailing'],
    fault: 'two of three brokers are killed while clients write',
    inject: async (drillCluster) => {
      await drillCluster.kill('b2', 'b3');
      drillCluster.write('clicks');
    },
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas topics describe --under-min-isr'), 'clicks');
      await restart(drillCluster, ['b2', 'b3']);
    },
  },
  {
    alerts: ['BarnabasUncleanElection'],
    fault: 'a replica that was not in sync is made leader',
    inject: async (drillCluster) => {
      await create(drillCluster, 'unclean', [[2, 3]], 1);
      await drillCluster.kill('b3');
      await drillCluster.inSync('unclean', [2]);
      await drillCluster.client
        .producer({ lingerMs: 0 })
        .send({ topic: 'unclean', partition: 0, value: 'only on broker 2' });
      await drillCluster.kill('b2');
      await drillCluster.start('b3');
      await drillCluster.run('barnabas leader-election --type unclean --topic unclean --partition 0');
    },
    remedy: async (drillCluster, runbook) => {
      await runbook.run('barnabas configs describe --topic TOPIC', { TOPIC: 'unclean' });
      await drillCluster.start('b2');
    },
  },
  {
    alerts: ['BarnabasInSyncSetsUnsteady'],
    fault: 'a broker stalls repeatedly',
    inject: async (drillCluster) => {
      const stop = drillCluster.write('clicks');
      for (let times = 0; times < 4; times++) {
        drillCluster.signal('b3', 'SIGSTOP');
        await sleep(FROZEN_MS);
        drillCluster.signal('b3', 'SIGCONT');
        await drillCluster.inSync('clicks', [1, 2, 3]);
      }
      stop();
    },
    // Removes the cause of the stall. The runbook has no command for this.
    remedy: () => Promise.resolve(),
  },
];

export function expectText(output: string, text: string): void {
  if (!output.includes(text)) throw new Error(`"${text}" is not in: ${output}`);
}
