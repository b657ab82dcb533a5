/** Founding, and voters that return with another disk while the list of initial voters is still configured. */
import { TestQuorum } from '../test-kit/test-quorum.js';

let quorum: TestQuorum;
afterEach(() => quorum.stop());

const disk = (id: number) => `node-${id}`;
const status = (id: number) => quorum.get(id).node.status;
const votes = (id: number) =>
  quorum.leader?.node.status.voters.some(({ directoryId }) => directoryId === status(id).directoryId) === true;
const othersThan = (id: number) => quorum.ids.filter((other) => other !== id) as [number, number];

async function commit(): Promise<number> {
  const { node } = await quorum.untilLeader();
  return (await quorum.settled(node.propose([Buffer.from('kept')]))).lastIndex;
}

async function wipe(...ids: number[]): Promise<void> {
  for (const id of ids) {
    await quorum.crash(id);
    await quorum.disks.destroy(disk(id));
  }
  for (const id of ids) await quorum.start(id);
}

/** Returns the leader and the two followers. */
async function founded(): Promise<[number, number, number]> {
  quorum = await TestQuorum.started(3);
  await commit();
  await quorum.run(300);
  const { id } = await quorum.untilLeader();
  return [id, ...othersThan(id)];
}

test('a quorum is founded only once all initial voters are running', async () => {
  quorum = new TestQuorum(3);
  for (const id of [1, 2]) await quorum.start(id);
  await quorum.run(10_000);
  expect([status(1).term, status(2).term]).toEqual([0, 0]);
  await quorum.start(3);
  await commit();
  expect(quorum.ids.map(votes)).toEqual([true, true, true]);
});

test('each voter in turn replaces its lost disk without a membership call', async () => {
  await founded();
  for (const id of quorum.ids) {
    const former = status(id).directoryId;
    const index = await commit();
    await wipe(id);
    await quorum.until('the replacement votes', () => votes(id));
    expect(status(id).directoryId).not.toBe(former);
    expect(status(id).lastIndex).toBeGreaterThan(index);
  }
});

test('an empty disk does not elect a voter that lacks a committed entry', async () => {
  const [leader, wiped, lagging] = await founded();
  await quorum.crash(lagging);
  await commit();
  await quorum.crash(leader);
  await wipe(wiped);
  await quorum.start(lagging);
  await quorum.run(10_000);
  expect(quorum.leader?.id).toBeUndefined();
  await quorum.start(leader);
  await quorum.until('the replacement votes', () => votes(wiped));
  expect(quorum.leader?.id).toBe(leader);
});

test.each(['unreachable', 'reachable'])('two empty disks found no quorum while the third is %s', async (state) => {
  const [leader, survivor, other] = await founded();
  if (state === 'unreachable') quorum.network.cut(survivor);
  await wipe(leader, other);
  await quorum.run(20_000);
  expect([status(leader).lastIndex, status(other).lastIndex]).toEqual([0, 0]);
});

test('a replacement is completed after the leader that began it has crashed', async () => {
  const [leader, wiped] = await founded();
  await wipe(wiped);
  await quorum.until('the former voter is removed', () => status(leader).voters.length === 2);
  quorum.network.cut(wiped);
  await quorum.run(100);
  await quorum.crash(leader);
  await quorum.start(leader);
  quorum.network.join();
  await quorum.until('the replacement votes', () => votes(wiped));
  expect(quorum.leader?.node.status.voters).toHaveLength(3);
});

test.each([
  ['of the same quorum rejoins', [1], true],
  ['of an earlier quorum is left unchanged', [1, 2, 3], false],
])('a former disk %s', async (_title, wiped, rejoins) => {
  await founded();
  const { lastIndex } = status(1);
  await quorum.crash(1);
  await quorum.disks.copy(disk(1), 'former');
  await quorum.start(1);
  await wipe(...wiped);
  await quorum.until('the replacement votes', () => votes(1));
  for (let count = 0; count < 3; count++) await commit();
  await quorum.crash(1);
  await quorum.disks.destroy(disk(1));
  await quorum.disks.rename('former', disk(1));
  await quorum.start(1);
  await quorum.run(20_000);
  expect([votes(1), status(1).lastIndex > lastIndex]).toEqual([rejoins, rejoins]);
});

test('a voter cannot be removed if the remaining ones have no responding majority', async () => {
  const [leader, healthy, failed] = await founded();
  await quorum.crash(failed);
  await quorum.run(20);
  const remove = (id: number) => quorum.settled(quorum.get(leader).node.removeVoter({ id }, { timeoutMs: 10_000 }));
  await expect(remove(healthy)).rejects.toThrow('would lose its majority');
  await remove(failed);
});
