/** Injected bugs in the handling of hung disks, each with the episode that reveals it. */
import type { v1 } from '@barnabas/protocol';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import type { Episode } from './episode-run.js';

export const STALL_BUGS: readonly (ClusterBug & { readonly episode: Episode })[] = [
  {
    name: 'hung-leader-keeps-leading',
    description: 'the controller leaves a replica on a hung disk in the ISR',
    caughtBy: ['hung-disk-liveness'],
    episode: 'hung broker',
    controller: ({ cluster }) => {
      cluster.stalledDisks.mustLeaveIsr = () => false;
    },
  },
  {
    name: 'share-offsets-lost',
    description: 'a share coordinator does not keep an offset that was set before the hang',
    caughtBy: ['hung-disk-liveness'],
    episode: 'hung broker',
    onReceive: ({ method, isRequest, message }) => {
      if (method !== 'AlterShareGroupOffsets' || !isRequest) return message;
      const request = message as v1.AlterShareGroupOffsetsRequest;
      return {
        ...request,
        offsets: request.offsets.map((one) => (one.partition === 0 ? { ...one, startOffset: 0 } : one)),
      };
    },
  },
  {
    name: 'hung-controller-stays-active',
    description: 'a controller does not watch its disk',
    caughtBy: ['hung-disk-liveness'],
    episode: 'hung active controller',
    controller: (runtime) => void Object.defineProperty(runtime, 'disk', { value: undefined }),
  },
  {
    name: 'hung-disk-stays-reported',
    description: 'a controller reports a disk as hung although it responds',
    caughtBy: ['hung-disk-report'],
    episode: 'hung broker',
    controller: ({ cluster: { stalledDisks } }) => {
      const hungDisksOf = stalledDisks.hungDisksOf.bind(stalledDisks);
      const responsive = { directory: 'logs', isHung: true, stalledMs: 0, topics: [] };
      stalledDisks.hungDisksOf = (id) => [...hungDisksOf(id), responsive];
    },
  },
  {
    name: 'fail-over-to-stalled-disk',
    description: 'a replica on a stalled disk leaves the ISR although the others share the stall',
    caughtBy: ['hung-disk-stability'],
    episode: 'stall of all brokers',
    controller: ({ cluster }) => {
      cluster.stalledDisks.mustLeaveIsr = (id, { partition: { isr } }) => isr.length > 1 && isr.includes(id);
    },
  },
];
