/** Replication benchmarks: the cost of three replicas, catch-up speed, and the cost of idle partitions. */
import { rawGrpc } from './machine-limits.js';
import { MiB, secondsOf } from './measure.js';
import { catchUp, idlePartitions, replicas } from './replication.js';
import { atLeast } from './result-table.js';
import type { Bench } from './result-table.js';
import { coresOf } from './workload.js';

export async function benchReplication({ rows, directory, bytes, scale }: Bench): Promise<void> {
  console.error('three brokers, each in its own process, on the same cores and one disk');
  const raw = (await rawGrpc(bytes / 2, true)).upload.bytesPerSecond;
  const one = await replicas(directory, 1, bytes / 2, secondsOf(15, 2, scale));
  const three = await replicas(directory, 3, bytes / 2, secondsOf(15, 2, scale));
  for (const [factor, { produced, latency: histogram }] of [[1, one] as const, [3, three] as const]) {
    const name = `RF ${factor}, acks=all, 1 KiB records`;
    rows.add({ name, value: produced.bytesPerSecond / MiB, unit: 'MiB/s', note: coresOf(produced).slice(2) });
    const percentileOf = (percentile: number) => histogram.getValueAtPercentile(percentile) / 1000;
    const rest = `p90 ${percentileOf(90).toFixed(2)}, p99 ${percentileOf(99).toFixed(2)}, max ${(histogram.maxValue / 1000).toFixed(2)}`;
    rows.add({
      name: `RF ${factor}, end to end at 1,000 records/s`,
      value: percentileOf(50),
      unit: 'ms (p50)',
      note: rest,
    });
  }
  const ratio = three.produced.bytesPerSecond / one.produced.bytesPerSecond;
  rows.add({ name: '  RF 3 against RF 1', value: ratio, unit: '×', goal: atLeast(ratio, 0.4, '0.4') });

  const speed = await catchUp(directory, bytes);
  const caughtUp = speed.bytesPerSecond / raw;
  const note = `${caughtUp.toFixed(2)} × a raw upload with wide windows; ${(speed.bytes / MiB).toFixed(0)} MiB missed`;
  rows.add({ name: 'a restarted follower catches up', value: speed.bytesPerSecond / MiB, unit: 'MiB/s', note });

  for (const { partitions, memoryBytes, cores: used, networkBytes } of await idlePartitions(directory, scale)) {
    const details = `${(memoryBytes / partitions / 1024).toFixed(1)} KiB a partition; ${used.toFixed(3)} cores, ${(networkBytes / 1024).toFixed(1)} KiB/s on the network`;
    rows.add({
      name: `${partitions} idle partitions of RF 3, memory of three brokers`,
      value: memoryBytes / MiB,
      unit: 'MiB',
      note: details,
    });
  }
}
