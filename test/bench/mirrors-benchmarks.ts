/** Two-cluster benchmarks: mirroring throughput, and the cost of network latency within and between clusters. */
import { MiB } from './measure.js';
import { copies, mirrorDelay, zoneDelay } from './mirrors.js';
import { atLeast } from './result-table.js';
import type { Bench } from './result-table.js';

export async function benchMirrors({ rows, directory, bytes }: Bench): Promise<void> {
  console.error('two nodes, each in its own process, on the same cores and one disk');
  const { byClient, byMirror, cores } = await copies(directory, bytes);
  const name = `${(bytes / MiB / 1024).toFixed(2)} GiB of 1 KiB records`;
  rows.add({ name: `${name}, by a consumer and a producer`, value: byClient / MiB, unit: 'MiB/s' });
  rows.add({ name: `${name}, mirrored`, value: byMirror / MiB, unit: 'MiB/s', note: cores });
  const ratio = byMirror / byClient;
  rows.add({ name: '  mirrored against copied', value: ratio, unit: '×', goal: atLeast(ratio, 1.5, '1.5') });
}

/** One-way latencies in milliseconds. */
const ZONES_MS = [0, 1, 2, 5];
const DISTANCES_MS = [0, 10, 50];

export async function benchDatacenters({ rows, directory, scale }: Bench): Promise<void> {
  const seconds = Math.max(2, 15 * scale);
  for (const [delays, what, measure] of [
    [ZONES_MS, 'three zones, acks=all, RF 3', zoneDelay],
    [DISTANCES_MS, 'the second of two clusters', mirrorDelay],
  ] as const) {
    for (const delayMs of delays) {
      const histogram = await measure(directory, delayMs, seconds);
      const percentileOf = (percentile: number) => histogram.getValueAtPercentile(percentile) / 1000;
      rows.add({
        name: `${what}, ${delayMs} ms apart: end to end`,
        value: percentileOf(50),
        unit: 'ms (p50)',
        note: `p99 ${percentileOf(99).toFixed(1)}`,
      });
    }
  }
}
