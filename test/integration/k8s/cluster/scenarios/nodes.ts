/**
 * Failures and maintenance of Kubernetes nodes. These need three workers, and one more node for the clients. Drains and
 * replacements run the commands of k8s/README.md.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterDescription } from '@barnabas/client';
import { waitFor } from '../../../../support/until.js';
import { log } from '../load.js';
import { commandsOf } from '../manual.js';
import { Probes } from '../probes.js';
import { POLLING } from '../release.js';
import type { Context } from './scenario.js';

/** What a failover may take after the session timeout, to elect a controller and to reconnect. */
const FAILOVER_MS = 4_000;
/** Below the default session timeout, so it is exceeded if any client waits for a timeout. */
const HANDOVER = { pauseMs: 5_000 };
/**
 * Until Kubernetes notices a failed node, the Service sends connections to its gateway. Connection tracking then does
 * the same for two minutes to any that reuses the port of such an attempt.
 */
const AFTER_FAILURE = { ...HANDOVER, mayFailToConnect: true };
/** How long a drain must stay blocked. It retries an eviction every 5 s. */
const BLOCKED_MS = 20_000;
const ROLES = 'controller,broker,gateway';

function control({ namespace, nodeCommands }: Context, action: keyof Context['nodeCommands'], node: string) {
  log(`${action} ${node}`);
  return namespace.shell(`${nodeCommands[action]} "$NODE"`, { NODE: node });
}

/** Runs one block of commands from a section of the manual. */
function follow({ namespace, release }: Context, heading: string, block: number, variables: Record<string, string>) {
  const commands = commandsOf(heading, namespace.name, release.name)[block];
  assert.ok(commands !== undefined, `"${heading}" must have ${block + 1} blocks of commands`);
  return namespace.shell(commands, variables);
}

const drain = (context: Context, NODE: string) => follow(context, 'Drain a node', 0, { NODE });
/** As an administrator or an autoscaler does that has not checked the cluster's health. */
const drainUnchecked = ({ namespace }: Context, node: string, timeout: string) =>
  namespace.kubectl('drain', node, '--ignore-daemonsets', '--delete-emptydir-data', `--timeout=${timeout}`);
const uncordon = (context: Context, NODE: string) => follow(context, 'Drain a node', 1, { NODE });

/** The brokers' nodes, starting with those that have a gateway. Each must have one broker and one controller. */
async function workers({ release }: Context): Promise<readonly [string, string, string]> {
  const nodesOf = async (role: string) => (await release.podFields('.spec.nodeName', role)).toSorted();
  const nodes = [...new Set([...(await nodesOf('gateway')), ...(await nodesOf('broker'))])];
  assert.equal(nodes.length, 3, `The release must run on three nodes, not on ${nodes.join(', ')}`);
  for (const role of ['broker', 'controller']) assert.deepEqual(await nodesOf(role), nodes.toSorted(), `${role} nodes`);
  return nodes as [string, string, string];
}

/** Makes the node's controller the active one, so that a failure of the node needs an election too. */
async function activateControllerOn({ release }: Context, node: string): Promise<void> {
  const id = Number((await release.podsOn(node, 'controller'))[0]?.replace(/.*-/, ''));
  const { controllerId } = await release.json<ClusterDescription>('cluster describe');
  if (controllerId !== id) await release.cli(`quorum transfer-leader ${id}`);
}

/** Runs a scenario while the probes depend on the node's broker, controller and gateway. */
async function withProbes(context: Context, node: string, scenario: (probes: Probes) => Promise<void>): Promise<void> {
  const probes = new Probes(context);
  await electPreferredLeaders(context);
  await activateControllerOn(context, node);
  try {
    await probes.start(node);
    await checkHandover(context, probes, `before the failure of ${node}`);
    await scenario(probes);
  } finally {
    await probes.stop();
  }
}

/** The controller would do this by itself within five minutes. */
async function electPreferredLeaders({ release }: Context): Promise<void> {
  await release.cli('leader-election --type preferred --all');
}

/** Waits until Kubernetes has noticed the failure, and then checks the clients and the records without the node. */
async function checkFailure(context: Context, probes: Probes, step: string, pods: readonly string[]) {
  const { namespace, load, sessionTimeoutMs } = context;
  const startMs = Date.now();
  await namespace.kubectl('wait', '--for=condition=Ready=false', '--timeout=2m', ...pods.map((pod) => `pod/${pod}`));
  const removedAtMs = await probes.useAllGateways();
  log(`${step}: its pods were not ready after ${Math.round((removedAtMs - startMs) / 1_000)} s`);
  await probes.check(step, { pauseMs: sessionTimeoutMs + FAILOVER_MS, removedAtMs });
  await load.check(step, { ...AFTER_FAILURE, isDegraded: true, mayPause: true });
}

async function checkHandover({ load }: Context, probes: Probes, step: string, isDegraded = false): Promise<void> {
  await load.check(step, { ...AFTER_FAILURE, isDegraded });
  await probes.check(step, HANDOVER);
}

/** Checks a node's return, and the moment when its broker leads again. */
async function checkReturn(context: Context, probes: Probes, node: string, step: string): Promise<void> {
  const { namespace, release } = context;
  await release.waitUntilHealthy();
  namespace.forgetRestarts(await release.podsOn(node));
  await checkHandover(context, probes, step);
  await electPreferredLeaders(context);
  await checkHandover(context, probes, `${step}, leading again`);
}

/** Powers off each node in turn, until Kubernetes has noticed, and starts it again. */
export async function nodeLoss(context: Context): Promise<void> {
  for (const node of await workers(context)) {
    await withProbes(context, node, async (probes) => {
      const pods = await context.release.podsOn(node, ROLES);
      await control(context, 'stop', node);
      try {
        await checkFailure(context, probes, `loss of ${node}`, pods);
      } finally {
        await control(context, 'start', node);
      }
      await checkReturn(context, probes, node, `return of ${node}`);
    });
  }
}

/** Cuts a node off, and drains another. The budgets must block that drain until the first node has caught up. */
export async function nodeCut(context: Context): Promise<void> {
  const { namespace, release } = context;
  const [node, drained] = await workers(context);
  await withProbes(context, node, async (probes) => {
    const [pods, needed] = [await release.podsOn(node, ROLES), await release.podsOn(drained, ROLES)];
    let draining: Promise<unknown> | undefined;
    await control(context, 'cut', node);
    try {
      try {
        await checkFailure(context, probes, `cut of ${node}`, pods);
        draining = drainUnchecked(context, drained, '5m');
        await Promise.race([draining, sleep(BLOCKED_MS)]);
        for (const pod of needed) {
          const state = await namespace.field(`pod/${pod}`, '.spec.nodeName}{.metadata.deletionTimestamp');
          assert.equal(state, drained, `${pod} must not be evicted while ${node} is cut off`);
        }
        await checkHandover(context, probes, `blocked drain of ${drained}`, true);
      } finally {
        await control(context, 'reconnect', node);
      }
      await draining;
      await checkHandover(context, probes, `reconnection of ${node}, and drain of ${drained}`, true);
    } finally {
      await uncordon(context, drained);
    }
    await checkHandover(context, probes, `end of the drain of ${drained}`);
  });
}

/** The node starts again under its name. Without its PersistentVolumes, it is like a new machine with empty disks. */
async function discardVolumes({ namespace }: Context, pods: readonly string[]): Promise<void> {
  for (const pod of pods) {
    const volume = `pv/${await namespace.field(`pvc/data-${pod}`, '.spec.volumeName')}`;
    await namespace.kubectl('delete', volume, '--wait=false');
    await namespace.kubectl('patch', volume, '--type=merge', '-p', '{"metadata":{"finalizers":null}}');
  }
}

/** Loses a node for good, and replaces it. Draining another then shows that the new broker and controller count. */
export async function nodeReplacement(context: Context): Promise<void> {
  const { namespace, release } = context;
  const [drained, node] = await workers(context);
  await withProbes(context, node, async (probes) => {
    const [pods, stateful] = [await release.podsOn(node, ROLES), await release.podsOn(node, 'controller,broker')];
    await control(context, 'stop', node);
    try {
      await checkFailure(context, probes, `permanent loss of ${node}`, pods);
      await discardVolumes(context, stateful);
      await follow(context, 'Replace a lost node', 0, { NODE: node });
      const isPending = async (pod: string) => (await namespace.field(`pod/${pod}`, '.status.phase')) === 'Pending';
      for (const pod of stateful) await waitFor(`${pod} to be recreated`, () => isPending(pod), POLLING);
    } finally {
      await control(context, 'start', node);
    }
    for (const POD of stateful) await follow(context, 'Replace a lost node', 1, { POD });
    await checkReturn(context, probes, node, `replacement of ${node}`);
    await workers(context);
    try {
      await drain(context, drained);
      await checkHandover(context, probes, `drain of ${drained}`, true);
    } finally {
      await uncordon(context, drained);
    }
    await checkHandover(context, probes, `end of the drain of ${drained}`);
  });
}

/** Moves pods, with new volumes, to the only worker that is not cordoned. */
async function moveTo(context: Context, node: string, others: readonly string[], pods: readonly string[]) {
  const { namespace, release } = context;
  await namespace.kubectl('cordon', ...others);
  try {
    for (const POD of pods) {
      if (POD.includes('-gateway-')) await namespace.kubectl('delete', 'pod', POD);
      else await follow(context, 'Replace a lost node', 1, { POD });
    }
    const hasMoved = async () => (await release.podsOn(node)).filter((pod) => pods.includes(pod)).length >= 2;
    await waitFor(`the pods to move to ${node}`, hasMoved, POLLING);
    await release.waitForRollout();
  } finally {
    await namespace.kubectl('uncordon', ...others);
  }
}

/** The chart's defaults let a node have two controllers, two brokers and both gateways. Draining it must not stop writes. */
export async function sharedNode(context: Context): Promise<void> {
  const { release, load } = context;
  const [node, emptied, third] = await workers(context);
  const stateful = await release.podsOn(emptied, 'controller,broker');
  await moveTo(context, node, [emptied, third], await release.podsOn(emptied, ROLES));
  const health = await release.cli('cluster health').catch(String);
  if (!health.includes(node))
    context.onProblem(`Health must name ${node}, whose loss would stop the cluster:\n${health}`);
  try {
    // With local volumes, an evicted pod cannot start elsewhere, so the drain times out.
    await drainUnchecked(context, node, '45s').catch((error: unknown) => assert.match(String(error), /budget/));
    await load.check(`drain of ${node} with two pods of each role`, { ...HANDOVER, isDegraded: true });
  } finally {
    await uncordon(context, node);
  }
  await release.waitForRollout();
  await moveTo(context, emptied, [node, third], stateful);
  await load.check(`separation of the pods on ${node}`, HANDOVER);
}
