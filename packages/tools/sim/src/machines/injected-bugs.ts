/** Injected bugs in the detection of lost machines, each with the episode that reveals it. */
import { ControllerMonitor, PeerSurvey } from '@barnabas/metadata/follower';
import type { v1 } from '@barnabas/protocol';
import { FailureDetector } from '@barnabas/rpc';
import type { BrokerStatus } from '@barnabas/rpc';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import type { ClientEnd } from '../cluster/network/call-endpoints.js';
import { Channel } from '../cluster/network/channel.js';
import { Connection } from '../cluster/network/connection.js';
import { replaceMethod } from '../kernel/overrides.js';
import type { Episode } from './episode-run.js';
import type { Path } from './timed-client.js';

export interface MachineBug extends ClusterBug {
  readonly episode: Episode;
  /** The paths of the clients that it affects. Default: all. */
  readonly paths?: readonly Path[];
  /** Changes a class for one run. Returns a function that restores it. */
  patch?(): () => void;
}

const hiding = (change: Partial<BrokerStatus>) => (): (() => void) =>
  replaceMethod(
    FailureDetector.prototype,
    'update',
    (update) =>
      function (this: FailureDetector, brokers, source) {
        update.call(
          this,
          [...brokers].map((broker) => ({ ...broker, ...change })),
          source,
        );
      },
  );

/** The ConnectionMonitor's decision has no effect. */
const keepingSilentConnections = (): (() => void) =>
  replaceMethod(
    Connection.prototype,
    'breakSide',
    (breakSide) =>
      function (this: Connection, side, error) {
        if (error?.message.startsWith('silence') !== true) breakSide.call(this, side, error);
      },
  );

/** `disconnect` fails the calls to a broker, but the next call uses the same connection. */
function keepingIdleConnections(): () => void {
  const calls = new Map<Channel, ClientEnd[]>();
  const restoreOpen = replaceMethod(
    Channel.prototype,
    'open',
    (open) =>
      function (this: Channel, call, request) {
        const end = open.call(this, call, request);
        calls.set(this, [...(calls.get(this) ?? []).filter(({ isClosed }) => !isClosed), end]);
        return end;
      },
  );
  const restoreDisconnect = replaceMethod(
    Channel.prototype,
    'disconnect',
    (disconnect) =>
      function (this: Channel, error) {
        if (!error.message.startsWith('Disconnected from broker')) disconnect.call(this, error);
        else for (const end of calls.get(this) ?? []) end.abortStream(error);
      },
  );
  return () => {
    restoreOpen();
    restoreDisconnect();
  };
}

export const MACHINE_BUGS: readonly MachineBug[] = [
  {
    name: 'wait-for-fenced-broker',
    description: 'the connections to a fenced broker are kept',
    caughtBy: ['failover-time'],
    episode: 'lost machine',
    patch: hiding({ fenced: false }),
  },
  {
    name: 'wait-for-replaced-broker',
    description: 'the connections to a broker with a new epoch are kept',
    caughtBy: ['failover-time'],
    episode: 'machine replaced at once',
    paths: ['leaders'],
    patch: hiding({ epoch: 0 }),
  },
  {
    name: 'keep-idle-connection',
    description: 'the calls to a lost broker fail, but their connection is used again when it returns',
    caughtBy: ['stall'],
    episode: 'lost machine',
    paths: ['leaders'],
    patch: keepingIdleConnections,
  },
  {
    name: 'follow-silent-controller',
    description: 'a node keeps following a controller that does not respond',
    caughtBy: ['failover-time'],
    episode: 'lost machine',
    patch: () => replaceMethod(ControllerMonitor.prototype, 'watch', () => () => {}),
  },
  {
    name: 'keep-silent-gateway',
    description: 'a client keeps a silent connection although the Service has other gateways',
    caughtBy: ['failover-time'],
    episode: 'lost machine',
    paths: ['service'],
    patch: keepingSilentConnections,
  },
  {
    name: 'lost-gateway-keeps-records',
    description: 'a share coordinator has no session timeout for the gateways that push durable calls',
    caughtBy: ['failover-time', 'stall'],
    episode: 'lost machine',
    onReceive: ({ method, isRequest, message }) =>
      method === 'BrokerHeartbeat' && !isRequest ? { ...(message as object), sessionTimeoutMs: undefined } : message,
  },
  {
    name: 'watch-cut-off-broker',
    description: 'a client keeps watching the metadata of a broker that has lost the controllers',
    caughtBy: ['failover-time'],
    episode: 'machine cut off from the other machines',
    paths: ['leaders'],
    onReceive: ({ method, isRequest, message }) =>
      method === 'WatchMetadata' && !isRequest
        ? { ...(message as v1.WatchMetadataResponse), controllerId: 1 }
        : message,
  },
  {
    name: 'cut-off-node-stays-ready',
    description: 'a node that reaches only its own machine is ready',
    caughtBy: ['readiness'],
    episode: 'machine cut off from everything',
    patch: () => replaceMethod(PeerSurvey.prototype, 'isolation', () => () => Promise.resolve(undefined)),
  },
];
