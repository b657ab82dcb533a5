/** The broker's barnabas.internal.v1.ReplicationService. Passes streams to the node once it is serving. */
import type { InvariantError, Timers } from '@barnabas/common';
import { BarnabasError, internal } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { ServiceRegistration } from '@barnabas/rpc';
import type { LeaderSide } from './replication/leader-side.js';
import { coalescingFollowerStream } from './replication/messages.js';

/** `leaderSide` returns undefined until the broker is registered and unfenced, and again once it stops (race 19). */
export function replicationService(
  leaderSide: () => LeaderSide | undefined,
  timers: Timers,
  onFault: (fault: InvariantError) => void,
): ServiceRegistration {
  return service(
    internal.ReplicationServiceDefinition,
    {
      replicate(stream) {
        const current = leaderSide();
        if (current === undefined) {
          throw new BarnabasError('BROKER_NOT_AVAILABLE', 'The broker is starting or shutting down. Retry later.');
        }
        current.replicate(coalescingFollowerStream(stream, timers));
      },
    },
    onFault,
  );
}
