/** Makes the bucket of tiered storage unavailable from time to time. */
import type { MemoryObjects } from '@barnabas/store';
import type { Cluster } from './cluster.js';

export function scheduleRemoteOutages(cluster: Cluster, objects: MemoryObjects): void {
  const { rng, counters, scheduler } = cluster;
  cluster.scheduleFault(rng.between(2000, 30_000), 'the remote store fails', () => {
    counters.count('outages of the remote store');
    objects.failure = 'the simulated remote store is unavailable';
    scheduler.after(rng.between(500, 6000), 'the remote store is back', () => {
      objects.failure = undefined;
      scheduleRemoteOutages(cluster, objects);
    });
  });
}
