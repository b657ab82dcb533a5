/** Starts a node: validates the options, formats a new disk, recovers the log, and restores the state machine. */
import { DestructionRule } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { checkedConfig, ticksOf } from './config.js';
import { isPlainText, RaftCore, Rules } from './core/index.js';
import { RaftDriver } from './driver/raft-driver.js';
import { formatStore, readFounders } from './storage/format.js';
import { OverwriteGuard } from './storage/overwrite-guard.js';
import { RaftStorage } from './storage/raft-storage.js';
import { readIdentity } from './storage/recovery.js';
import type { RaftNode, RaftOptions } from './types.js';

/** Simulator only: parts that can be replaced with faulty ones to verify the checkers. */
export interface RaftParts {
  readonly rules?: Rules;
}

/**
 * Starts a Raft node. Resolves once the node has read its disk, before a leader is known. Rejects with
 *   INVALID_CONFIG             invalid settings or voters, or another node's disk
 *   INCONSISTENT_CLUSTER_ID    another cluster's disk
 *   UNSUPPORTED_VERSION        a disk written in another format version
 *   KAFKA_STORAGE_ERROR        a corrupt disk
 *   any error that the state machine's restore throws
 */
export async function startRaft(options: RaftOptions, parts: RaftParts = {}): Promise<RaftNode> {
  const { nodeId, clusterId, endpoint, store, transport, stateMachine, random } = options;
  const config = checkedConfig(options.config);
  if (endpoint === '' || !isPlainText(endpoint)) {
    throw new BarnabasError('INVALID_CONFIG', `A node's endpoint must be host:port, not ${endpoint}`);
  }
  if ((await readIdentity(store)) === undefined) {
    await formatStore(store, { nodeId, clusterId, random, initialVoters: options.initialVoters ?? [] });
  }
  const { storage, recovered } = await RaftStorage.open(store, { clusterId, nodeId }, options.logger);
  const { directoryId } = storage.identity;
  if (recovered.snapshot.index > 0) await stateMachine.restore(storage.readSnapshot());
  const { tickMs, electionTicks, heartbeatTicks } = ticksOf(config);
  const core = new RaftCore(
    {
      id: nodeId,
      directoryId,
      electionTicks,
      heartbeatTicks,
      random,
      skippedTerms: options.maxSkippedTerms === undefined ? 0 : random.below(options.maxSkippedTerms),
      maxAppendBytes: config.maxAppendBytes,
      maxInflightAppends: config.maxInflightAppends,
      maxInflightBytes: config.maxInflightBytes,
      keepBehindSnapshotBytes: config.keepBehindSnapshotBytes,
    },
    recovered,
    parts.rules ?? new Rules(),
  );
  const isAlone = core.status.configuration.voters.length === 1;
  if (transport === undefined && !isAlone) {
    throw new BarnabasError('INVALID_CONFIG', 'A node that is not the only voter requires a transport');
  }
  const { clock, timers, logger, setAside, bootstrapServers = [], initialVoters = [] } = options;
  const rule = new DestructionRule(options);
  const guard = await OverwriteGuard.open({ store, clusterId, rule, setAside }, storage.lastIndex);
  const stored = await readFounders(store);
  // A list that was corrected after a failed first start takes precedence.
  const listed = initialVoters.length > 1 ? initialVoters.toSorted((a, b) => a.id - b.id) : stored;
  const isFounder = [stored, listed].every((voters) => voters.some(({ id }) => id === nodeId));
  const addresses =
    core.status.configuration.voters.length > 0
      ? []
      : listed.filter(({ id }) => id !== nodeId).map((voter) => voter.endpoint);
  const driver = new RaftDriver({
    clusterId,
    self: { id: nodeId, directoryId, endpoint },
    bootstrapServers: [...bootstrapServers, ...addresses],
    founders: isFounder && options.joinsOnly !== true ? listed : [],
    core,
    storage,
    guard,
    transport,
    stateMachine,
    config,
    tickMs,
    clock,
    timers,
    logger,
  });
  driver.start();
  return driver;
}
