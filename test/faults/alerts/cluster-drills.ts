/** Alert drills for lost controllers, brokers and replicas. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Drill } from './drill.js';
import type { NodeName, Stage } from './stage.js';

const CONTROLLERS: readonly NodeName[] = ['c1', 'c2', 'c3'];
/** Longer than the cluster's replica.lag.time.max.ms, and shorter than a broker's session. */
const FROZEN_MS = 7_000;

async function create(stage: Stage, name: string, assignments: readonly (readonly number[])[], minIsr: number) {
  await stage.client.admin().createTopics([{ name, assignments, configs: { 'min.insync.replicas': String(minIsr) } }]);
}

const restart = (stage: Stage, names: readonly NodeName[]) => Promise.all(names.map((name) => stage.start(name)));

let down: readonly NodeName[] = [];
let endElections: () => Promise<void> = () => Promise.resolve();

/** Repeatedly kills the active controller. */
function keepElecting(stage: Stage): () => Promise<void> {
  let isOver = false;
  const electing = (async () => {
    while (!isOver) {
      const active = await stage.activeController();
      await stage.kill(active);
      await stage.start(active);
    }
  })();
  electing.catch(() => undefined);
  return () => {
    isOver = true;
    return electing;
  };
}

export const clusterDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasControllerDown'],
    fault: 'one of three controllers is killed',
    breakIt: async (stage) => {
      const active = await stage.activeController();
      down = CONTROLLERS.filter((name) => name !== active).slice(0, 1);
      await stage.kill(...down);
    },
    cure: async (stage, page) => {
      await page.run('barnabas quorum describe --replication');
      await restart(stage, down);
    },
  },
  {
    alerts: ['BarnabasControllersUnsteady'],
    fault: 'the active controller is killed again and again',
    breakIt: (stage) => {
      endElections = keepElecting(stage);
      stage.afterwards(() => endElections().catch(() => undefined));
      return Promise.resolve();
    },
    cure: async (_, page) => {
      await endElections();
      await page.run('barnabas quorum describe --replication');
    },
  },
  {
    alerts: ['BarnabasNoActiveController'],
    fault: 'two of three controllers are killed',
    breakIt: async (stage) => {
      const active = await stage.activeController();
      down = [active, ...CONTROLLERS.filter((name) => name !== active).slice(0, 1)];
      await stage.kill(...down);
    },
    cure: async (stage, page) => {
      await page.run('barnabas quorum describe', {}, true);
      await restart(stage, down);
      await page.run('barnabas quorum describe');
    },
  },
  {
    alerts: ['BarnabasBrokerFenced', 'BarnabasPartitionsUnderReplicated', 'BarnabasPartitionsOffline'],
    fault: 'a broker is killed that holds the only replica of a topic',
    breakIt: async (stage) => {
      await create(
        stage,
        'clicks',
        [...Array(12).keys()].map((at) => [1 + (at % 3), 1 + ((at + 1) % 3), 1 + ((at + 2) % 3)]),
        2,
      );
      await create(stage, 'single', [[2]], 1);
      await stage.kill('b2');
    },
    cure: async (stage, page) => {
      expectText(await page.run('barnabas brokers list'), 'fenced');
      expectText(await page.run('barnabas topics describe --under-replicated'), 'clicks');
      expectText(await page.run('barnabas topics describe --unavailable'), 'single');
      await stage.start('b2');
    },
  },
  {
    alerts: ['BarnabasPartitionsUnderMinIsr', 'BarnabasProduceFailing'],
    fault: 'two of three brokers are killed while clients write',
    breakIt: async (stage) => {
      await stage.kill('b2', 'b3');
      stage.write('clicks');
    },
    cure: async (stage, page) => {
      expectText(await page.run('barnabas topics describe --under-min-isr'), 'clicks');
      await restart(stage, ['b2', 'b3']);
    },
  },
  {
    alerts: ['BarnabasUncleanElection'],
    fault: 'a replica that was not in sync is made leader',
    breakIt: async (stage) => {
      await create(stage, 'unclean', [[2, 3]], 1);
      await stage.kill('b3');
      await stage.inSync('unclean', [2]);
      await stage.client.producer({ lingerMs: 0 }).send({ topic: 'unclean', partition: 0, value: 'only on broker 2' });
      await stage.kill('b2');
      await stage.start('b3');
      await stage.run('barnabas leader-election --type unclean --topic unclean --partition 0');
    },
    cure: async (stage, page) => {
      await page.run('barnabas configs describe --topic TOPIC', { TOPIC: 'unclean' });
      await stage.start('b2');
    },
  },
  {
    alerts: ['BarnabasInSyncSetsUnsteady'],
    fault: 'a broker stands still again and again',
    breakIt: async (stage) => {
      const stop = stage.write('clicks');
      for (let times = 0; times < 4; times++) {
        stage.signal('b3', 'SIGSTOP');
        await sleep(FROZEN_MS);
        stage.signal('b3', 'SIGCONT');
        await stage.inSync('clicks', [1, 2, 3]);
      }
      stop();
    },
    // Removes the cause of the stall. The runbook has no command for this.
    cure: () => Promise.resolve(),
  },
];

export function expectText(output: string, text: string): void {
  if (!output.includes(text)) throw new Error(`"${text}" is not in: ${output}`);
}
