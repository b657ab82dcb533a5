/** The faults of the streams suite, and their repair. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProcessCluster } from '../../support/process-cluster.js';
import type { PlannedFault } from '../chaos/plan.js';
import type { Instance } from './instance.js';

export const KILLS = {
  'kill-instance': 'kill -9 of an instance, which restarts with its state',
  'lose-instance': 'kill -9 of an instance, which restarts without its state',
  'stop-instance': 'an instance is restarted gracefully',
  'pause-instance': 'SIGSTOP and SIGCONT of an instance: others may have its tasks when it wakes up',
  'kill-all-instances': 'kill -9 of every instance at once',
  'kill-broker': 'kill -9 of a broker',
  'stop-broker': 'a broker is restarted gracefully',
} as const;
export type KillKind = keyof typeof KILLS;
export const KILL_KINDS = Object.keys(KILLS) as readonly KillKind[];

export async function injectFault(
  { kind, victim, durationMs, withReset: isStatic }: PlannedFault<KillKind>,
  instances: readonly Instance[],
  cluster: ProcessCluster,
): Promise<void> {
  const lasts = () => sleep(durationMs);
  const instance = instances[Math.floor(victim * instances.length)];
  const brokers = cluster.of('broker');
  const broker = brokers[Math.floor(victim * brokers.length)];
  if (instance === undefined || broker === undefined) return;
  switch (kind) {
    case 'kill-instance':
    case 'lose-instance':
    case 'stop-instance':
      await instance.end(kind === 'stop-instance' ? 'SIGTERM' : 'SIGKILL');
      if (kind === 'lose-instance') instance.loseDisk();
      await lasts();
      instance.start(isStatic);
      return;
    case 'pause-instance':
      instance.pause();
      await lasts();
      instance.resume();
      return;
    case 'kill-all-instances':
      await Promise.all(instances.map((one) => one.end('SIGKILL')));
      for (const currentInstance of instances) currentInstance.start(isStatic);
      return;
    case 'kill-broker':
      await cluster.kill(broker);
      await lasts();
      await cluster.startNode(broker);
      return;
    case 'stop-broker':
      await cluster.stop(broker);
      await lasts();
      await cluster.startNode(broker);
  }
}
