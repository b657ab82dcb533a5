/** Injected bugs in replication, commits and snapshots. */
import type { PeerMessage, StoredSnapshot } from '@barnabas/raft';
import { Rules } from '@barnabas/raft/core';
import type { RaftLog, Voters } from '@barnabas/raft/core';
import { withOverrides } from '../../kernel/overrides.js';
import type { Simulation } from '../../kernel/simulation.js';
import type { QuorumBug } from './injected-bug.js';

const DIVERGED = ['state-machine', 'leader-completeness', 'acknowledged', 'log-matching', 'commits'] as const;

export const countAMinority: QuorumBug = {
  name: 'count-a-minority',
  description: 'a leader commits an entry with one replica fewer than a majority',
  caughtBy: [...DIVERGED, 'read-barrier', 'linearizable'],
  needs: ['isolation', 'powerLoss'],
  rules: () => new MinorityCounts(),
};

class MinorityCounts extends Rules {
  override quorumMatchIndex(_log: RaftLog, voters: Voters, matchIndexOf: (id: number) => number): number {
    return descending(voters, matchIndexOf)[Math.max(0, voters.majority - 2)] ?? 0;
  }
}

const descending = (voters: Voters, matchIndexOf: (id: number) => number): readonly number[] =>
  voters.ids.map(matchIndexOf).sort((a, b) => b - a);

export const commitByAnOldTerm: QuorumBug = {
  name: 'commit-by-an-old-term',
  description: 'an entry of an earlier term is committed once a majority holds it',
  caughtBy: DIVERGED,
  rules: () => new AnyTermCommits(),
};

class AnyTermCommits extends Rules {
  override canCommit(entryTerm: number | undefined): boolean {
    return entryTerm !== undefined;
  }
}

export const changeWithoutQuorum: QuorumBug = {
  name: 'membership-change-without-quorum',
  description: 'a membership change is committed by the leader alone',
  caughtBy: [...DIVERGED, 'one-leader', 'read-barrier', 'linearizable'],
  needs: ['isolation', 'split'],
  tune: (plan) => ({ ...plan, nodes: 5, voters: 3, changeEveryMs: 100 }),
  rules: () => new LeaderOnlyMembershipCommit(),
};

class LeaderOnlyMembershipCommit extends Rules {
  override quorumMatchIndex(log: RaftLog, voters: Voters, matchIndexOf: (id: number) => number): number {
    const isChanging = log.configurationIndex > log.commitIndex;
    return isChanging ? (descending(voters, matchIndexOf)[0] ?? 0) : super.quorumMatchIndex(log, voters, matchIndexOf);
  }
}

function withAlteredCommands(message: PeerMessage, { rng }: Simulation): PeerMessage {
  if (message.type !== 'append' || rng.below(30) > 0) return message;
  const entries = message.entries.map((entry) =>
    entry.kind === 'command' ? { ...entry, command: Buffer.from(`mixed-up-${rng.below(1e9)} r0`) } : entry,
  );
  return { ...message, entries };
}

export const sendAlteredCommand: QuorumBug = {
  name: 'send-something-else',
  description: 'a leader occasionally sends a different command than it stored',
  caughtBy: ['log-matching'],
  onSend: withAlteredCommands,
};

export const storeAlteredCommand: QuorumBug = {
  name: 'store-something-else',
  description: 'a follower occasionally stores a different command than it received',
  caughtBy: ['state-machine'],
  onReceive: withAlteredCommands,
};

export const acknowledgeBeforeCommit: QuorumBug = {
  name: 'acknowledge-before-commit',
  description: 'a proposal is acknowledged as soon as the leader has appended it',
  caughtBy: ['acknowledged'],
  node: (node) =>
    withOverrides(node, {
      propose: async (commands, options) => {
        const firstIndex = node.nextIndex;
        const { term } = node.status;
        const committed = node.propose(commands, options);
        if (node.status.role !== 'leader') return committed;
        committed.catch(() => {});
        return { firstIndex, lastIndex: firstIndex + commands.length - 1, term };
      },
    }),
};

export const shortSnapshot: QuorumBug = {
  name: 'short-snapshot',
  description: 'a snapshot is missing its last entry',
  caughtBy: ['fault', 'state-machine'],
  needs: ['kill'],
  stateMachine: (machine) => withOverrides(machine, { snapshot: () => [...machine.snapshot()].slice(0, -1) }),
};

export const snapshotBackwards: QuorumBug = {
  name: 'snapshot-backwards',
  description: 'a snapshot older than the applied state is occasionally restored',
  caughtBy: ['state-machine'],
  tune: (plan) => ({ ...plan, config: { ...plan.config, snapshotAfterBytes: 200 } }),
  stateMachine: (machine, sim) => {
    let last: { readonly index: number; readonly records: readonly Uint8Array[] } | undefined;
    return withOverrides(machine, {
      snapshot: () => {
        const records = [...machine.snapshot()];
        last = { index: records.length, records };
        return records;
      },
      apply: (entries) => {
        machine.apply(entries);
        const appliedIndex = entries.at(-1)?.index ?? 0;
        if (last === undefined || last.index >= appliedIndex || sim.rng.below(10) > 0) return;
        machine.restore(storedOf(last)).catch((error: unknown) => sim.fail(error));
      },
    });
  },
};

function storedOf({
  index,
  records,
}: {
  readonly index: number;
  readonly records: readonly Uint8Array[];
}): StoredSnapshot {
  async function* pieces(): AsyncGenerator<readonly Buffer[], void, undefined> {
    yield await Promise.resolve(records.map((record) => Buffer.from(record)));
  }
  return { index, term: 0, records: pieces() };
}
