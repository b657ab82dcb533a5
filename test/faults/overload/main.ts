/**
 * `npm run suite -- overload`: overloads a gateway and a broker that run under the chart's memory limits (loads.ts).
 * No process may be killed, nothing acknowledged may be lost, a well-behaved client must see no error, and the memory
 * must return afterwards.
 *
 * Requires Linux, permission to create cgroups below its own, 12,000 file descriptors and 12 GB of disk.
 */
import { parseArgs } from 'node:util';
import { createConnector } from '@barnabas/rpc';
import { chosen, endWith, withDataDirectory } from '../../support/suite-helpers.js';
import { isMetInTime } from '../../support/until.js';
import { httpUrlOf, LimitedCluster, metricOf, MiB } from './limited-cluster.js';
import type { LimitedNode } from './limited-cluster.js';
import { createTopic, LOADS } from './loads.js';
import type { Run } from './loads.js';
import { Probe, PROBE_TOPIC } from './probe.js';

type LoadName = keyof typeof LOADS;
const NAMES = Object.keys(LOADS) as LoadName[];
const HELP = `npm run suite -- overload [options]

  --loads a,b,c         only these (default all: ${NAMES.join(', ')})
  --scale X             multiplies the numbers of clients and jobs (default 1)
  --check               benchmark: also fail if stalled consumers triple the p99 latency; needs an idle machine
  --direct              connect the clients to the broker instead of the gateway
  --data-dir DIR        keep data and logs here (default: a temporary directory, removed after a successful run)
`;

const LIVE_BYTES = /^\w*nodejs_(heap_size_used|external_memory)_bytes[ {]/;
/** Caches may stay filled, and the allocator keeps some free memory. */
const RETAINED_SHARE_OF_LIMIT = 1 / 8;
const RETURN_MS = 60_000;

const inMiB = (bytes: number): string => `${Math.round(bytes / MiB)} MiB`;

async function runLoad(name: LoadName, run: Run, idle: ReadonlyMap<LimitedNode, number>): Promise<void> {
  console.log(name);
  const peaks = new Map([...idle.keys()].map((node) => [node, 0]));
  const sampler = setInterval(() => {
    for (const [node, peak] of peaks) peaks.set(node, Math.max(peak, node.cgroup.residentBytes));
  }, 20);
  try {
    await LOADS[name](run);
    await run.probe.takeP99();
  } finally {
    clearInterval(sampler);
    for (const [{ role, process: node, cgroup, limitBytes }, peak] of peaks) {
      const state = node.hasExited || cgroup.kills > 0 ? 'has ended' : 'is running';
      run.check(state === 'is running', `the ${role} ${state}, with a peak of ${inMiB(peak)} of ${inMiB(limitBytes)}`);
    }
  }
  for (const [node, idleBytes] of idle) {
    let bytes = 0;
    const allowedBytes = idleBytes + node.limitBytes * RETAINED_SHARE_OF_LIMIT;
    const hasReturned = await isMetInTime(async () => (bytes = await metricOf(node, LIVE_BYTES)) <= allowedBytes, {
      timeoutMs: RETURN_MS,
    });
    const sizes = `${inMiB(bytes)} (${inMiB(idleBytes)} at the start), ${inMiB(node.cgroup.residentBytes)} resident`;
    run.check(hasReturned, `afterwards the ${node.role}'s heap and buffers take ${sizes}`);
  }
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      loads: { type: 'string', default: NAMES.join(',') },
      scale: { type: 'string', default: '1' },
      check: { type: 'boolean', default: false },
      direct: { type: 'boolean', default: false },
      'data-dir': { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const loads = chosen(values.loads, NAMES, 'load');
  return withDataDirectory(values['data-dir'], 'overload', async (directory) => {
    console.log(`overload: ${directory}`);
    const cluster = new LimitedCluster(directory);
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => endWith(() => cluster.stop().then(() => 1)));
    let status = 0;
    const check = (isMet: boolean, text: string): void => {
      console.log(`${isMet ? '  ok    ' : 'FAILED  '}${text}`);
      if (!isMet) status = 1;
    };
    try {
      const { broker, gateway } = await cluster.start();
      const channel = createConnector().channel(values.direct ? broker : gateway);
      await createTopic(channel, PROBE_TOPIC);
      const idle = new Map<LimitedNode, number>();
      for (const node of cluster.nodes) idle.set(node, await metricOf(node, LIVE_BYTES));
      const http = await httpUrlOf(cluster.nodes.at(-1) as LimitedNode);
      const probe = new Probe(channel.address);
      for (const name of loads)
        await runLoad(
          name,
          { channel, http, probe, scale: Number(values.scale), check, checksLatency: values.check },
          idle,
        );
      await probe.stop();
    } finally {
      await cluster.stop();
    }
    return status;
  });
}

endWith(main);
