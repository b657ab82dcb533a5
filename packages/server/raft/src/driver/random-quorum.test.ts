/**
 * Complete nodes under random faults: crashes that lose unsynced writes, lost messages, network partitions and
 * snapshot transfers, while voters are added and removed among five nodes and leadership is transferred. No
 * acknowledged entry may be lost, and all state machines must apply the same entries.
 */
import { SeededRandom } from '@barnabas/common';
import { runs } from '../../../../../test/support/run-count.js';
import { TestQuorum } from '../test-kit/test-quorum.js';

const SEEDS = Number(process.env.RAFT_SEEDS ?? runs(50));
const FIRST_SEED = Number(process.env.RAFT_FIRST_SEED ?? 1);
const ROUNDS = 120;

interface Tally {
  acknowledged: number;
  restores: number;
  crashes: number;
  changes: number;
  transfers: number;
}

/** Three nodes start as voters, and the others join later. */
const NODES = 5;
const TIMEOUT = { timeoutMs: 5_000 };

/** Counts a successful call. Failures are expected in this test. */
const count = (call: Promise<unknown>, success: () => void): Promise<void> => call.then(success, () => undefined);

async function runWithFaults(seed: number, tally: Tally): Promise<void> {
  const random = new SeededRandom(seed);
  const config = { snapshotAfterBytes: 1_500, keepBehindSnapshotBytes: random.below(2) * 500, snapshotChunkBytes: 100 };
  const quorum = await TestQuorum.started(3, config, seed);
  quorum.network.lossOneIn = random.below(2) * (5 + random.below(50));
  const start = (id: number): Promise<unknown> => (id <= 3 ? quorum.start(id) : quorum.join(id, [1, 2, 3]));
  for (const id of [4, 5]) await start(id);
  const acknowledged: string[] = [];
  /** For each proposal, the number of proposals acknowledged before it was made. */
  const acknowledgedBefore = new Map<string, number>();
  const uncertain: Promise<unknown>[] = [];
  let proposals = 0;
  let restores = 0;

  for (let round = 0; round < ROUNDS; round++) {
    const event = random.below(100);
    const id = 1 + random.below(NODES);
    const running = quorum.nodes.get(id);
    if (event < 50) {
      const leader = quorum.leader;
      for (let remaining = 1 + random.below(5); leader !== undefined && remaining > 0; remaining--) {
        const text = `p${++proposals}`;
        acknowledgedBefore.set(text, acknowledged.length);
        const done = leader.node.propose([Buffer.from(text)]).then(
          () => acknowledged.push(text),
          () => undefined,
        );
        uncertain.push(done);
      }
    } else if (event < 58 && running !== undefined) {
      restores += running.stateMachine.restores;
      tally.crashes++;
      await quorum.crash(id);
    } else if (event < 75 && running === undefined) {
      await start(id);
    } else if (event < 80) {
      quorum.network.cut(id);
    } else if (event < 88) {
      quorum.network.join();
    } else if (event < 97) {
      const node = quorum.leader?.node;
      const votes = node?.status.voters.some((voter) => voter.id === id) === true;
      const change = votes ? node?.removeVoter({ id }, TIMEOUT) : node?.addVoter({ id }, TIMEOUT);
      if (change !== undefined) uncertain.push(count(change, () => tally.changes++));
    } else {
      const transfer = quorum.leader?.node.transferLeadership(random.below(2) === 0 ? id : undefined, TIMEOUT);
      if (transfer !== undefined) uncertain.push(count(transfer, () => tally.transfers++));
    }
    await quorum.run(5 * random.below(60));
  }

  quorum.network.join();
  quorum.network.lossOneIn = 0;
  for (let id = 1; id <= NODES; id++) if (!quorum.nodes.has(id)) await start(id);
  const nodes = [...quorum.nodes.values()];
  // The leader may be about to transfer leadership or to be removed. If so, retry with the next leader.
  let last: string | undefined;
  for (let attempt = 1; last === undefined; attempt++) {
    const leader = await quorum.until('a leader after healing', () => quorum.leader);
    const text = `last ${attempt}`;
    const done = leader.node.propose([Buffer.from(text)]);
    last = await quorum.settled(
      done.then(
        () => text,
        () => undefined,
      ),
    );
    if (last === undefined) await quorum.run(100);
  }
  const lastText = last;
  await quorum.until('all have caught up', () =>
    nodes.every(({ stateMachine }) => stateMachine.commands.includes(lastText)),
  );
  await quorum.settled(Promise.all(uncertain));

  const [first, ...others] = nodes.map(({ stateMachine }) => stateMachine.commands);
  for (const other of others) expect(other).toEqual(first);
  // Each acknowledged proposal appears once, after all those that were acknowledged before it was made.
  const indexByText = new Map(first?.map((text, index) => [text, index]));
  let furthest = -1;
  const furthestOf = [
    furthest,
    ...acknowledged.map((text) => (furthest = Math.max(furthest, indexByText.get(text) ?? Infinity))),
  ];
  for (const text of acknowledged) {
    expect(indexByText.get(text)).toBeGreaterThan(furthestOf[acknowledgedBefore.get(text) ?? 0] ?? Infinity);
  }
  expect(new Set(first).size).toBe(first?.length);
  tally.acknowledged += acknowledged.length;
  tally.restores += restores + nodes.reduce((sum, { stateMachine }) => sum + stateMachine.restores, 0);
  for (const { node } of nodes) await expectNoFault(node.failed);
  await quorum.stop();
}

async function expectNoFault(failed: Promise<never>): Promise<void> {
  expect(await Promise.race([failed.catch((fault: unknown) => fault), Promise.resolve('none')])).toBe('none');
}

describe('a quorum of complete nodes under random faults', () => {
  it(`a Raft quorum under random faults never loses or reorders an acknowledged entry (${SEEDS} seeds)`, async () => {
    const tally: Tally = { acknowledged: 0, restores: 0, crashes: 0, changes: 0, transfers: 0 };
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      try {
        await runWithFaults(seed, tally);
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
    expect(tally.acknowledged).toBeGreaterThan(20 * SEEDS);
    expect(tally.restores).toBeGreaterThan(SEEDS);
    expect(tally.crashes).toBeGreaterThan(SEEDS);
    expect(tally.changes).toBeGreaterThan(SEEDS);
    expect(tally.transfers).toBeGreaterThan(SEEDS / 5);
    if (process.env.RAFT_SEEDS !== undefined) console.log(tally);
  }, 120_000);
});
