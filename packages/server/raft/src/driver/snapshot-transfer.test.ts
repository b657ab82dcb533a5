/** A snapshot transfer between a real sender and a real receiver, with the test acting as the network. */
import { present, silentLogger, SeededRandom, VirtualTime } from '@barnabas/common';
import { MemoryStoreFactory } from '@barnabas/store';
import type { InstallSnapshot } from '../core/index.js';
import type { SnapshotChunk, SnapshotChunkResponse } from '../peer-message.js';
import { formatStore } from '../storage/format.js';
import { RaftStorage } from '../storage/raft-storage.js';
import { SnapshotReceiver } from './snapshot-receiver.js';
import { SnapshotSender } from './snapshot-sender.js';

const MARK = { index: 50, term: 3 };
const CONFIGURATION = { voters: [{ id: 1, directoryId: 'one', endpoint: 'one:1' }], learners: [] };
const RECORDS = Array.from({ length: 20 }, (_, index) => `record ${index}`);
const SILENCE_MS = 1000;
const WINDOW = 4;
const INSTALL: InstallSnapshot = {
  type: 'installSnapshot',
  from: 1,
  fromDirectory: 'one',
  to: 2,
  toDirectory: 'two',
  term: 3,
  snapshot: MARK,
  configuration: CONFIGURATION,
};

const flushEvents = async (): Promise<void> => {
  for (let round = 0; round < 20; round++) await new Promise((resolve) => setImmediate(resolve));
};

async function open(disks: MemoryStoreFactory, nodeId: number): Promise<RaftStorage> {
  const store = await disks.open(`node-${nodeId}`);
  await formatStore(store, { clusterId: 'castle', nodeId, initialVoters: [], random: new SeededRandom(nodeId) });
  return (await RaftStorage.open(store, { clusterId: 'castle', nodeId }, silentLogger)).storage;
}

class Transfer {
  readonly time = new VirtualTime();
  readonly chunks: SnapshotChunk[] = [];
  readonly responses: SnapshotChunkResponse[] = [];
  readonly installed: InstallSnapshot[] = [];
  ended = 0;

  private constructor(
    readonly receiverStorage: RaftStorage,
    readonly sender: SnapshotSender,
    readonly receiver: SnapshotReceiver,
  ) {}

  static async begin(): Promise<Transfer> {
    const disks = new MemoryStoreFactory();
    const [senderStorage, receiverStorage] = [await open(disks, 1), await open(disks, 2)];
    const writer = senderStorage.stage(MARK, CONFIGURATION, 9);
    for (const record of RECORDS) await writer.add(Buffer.from(record));
    await senderStorage.adopt(await writer.finish());
    const onFault = (error: unknown): never => {
      throw error;
    };
    const parts: { transfer?: Transfer } = {};
    const transfer = (): Transfer => present(parts.transfer, 'transfer');
    const sender = new SnapshotSender({
      storage: senderStorage,
      silenceMs: SILENCE_MS,
      windowChunks: WINDOW,
      awaitedBy: () => MARK.index,
      onFault,
      timers: { after: (delayMs, callback) => transfer().time.after(delayMs, callback) },
      send: (chunk) => transfer().chunks.push(chunk),
      onEnd: () => transfer().ended++,
    });
    const receiver = new SnapshotReceiver({
      storage: receiverStorage,
      chunkBytes: 9,
      windowChunks: WINDOW,
      onFault,
      send: (response) => transfer().responses.push(response),
      onComplete: (install) => transfer().installed.push(install),
    });
    parts.transfer = new Transfer(receiverStorage, sender, receiver);
    transfer().sender.begin(INSTALL);
    await flushEvents();
    return transfer();
  }

  /** Delivers the in-flight chunks that `passes` accepts, and then all responses. */
  async exchange(passes: (chunk: SnapshotChunk) => boolean = () => true): Promise<void> {
    for (const chunk of this.chunks.splice(0)) if (passes(chunk)) this.receiver.onChunk(chunk);
    await flushEvents();
    for (const response of this.responses.splice(0)) this.sender.onResponse(response);
    await flushEvents();
  }

  async finish(): Promise<void> {
    for (let round = 0; round < 50 && this.installed.length === 0; round++) await this.exchange();
    expect(this.installed).toEqual([INSTALL]);
    const pointer = present(this.receiver.take(MARK), 'content');
    expect(pointer.configuration).toEqual(CONFIGURATION);
    await this.receiverStorage.adopt(pointer);
    const records: string[] = [];
    for await (const piece of this.receiverStorage.readSnapshot().records) records.push(...piece.map(String));
    expect(records).toEqual(RECORDS);
  }
}

const sequences = (chunks: readonly SnapshotChunk[]): number[] => chunks.map(({ sequence }) => sequence);

describe('a snapshot transfer', () => {
  it('a snapshot transfer sends a window of snapshot chunks, and one more for each response', async () => {
    const transfer = await Transfer.begin();
    expect(sequences(transfer.chunks)).toEqual([0, 1, 2, 3]);
    transfer.receiver.onChunk(present(transfer.chunks.shift(), 'chunk'));
    await flushEvents();
    transfer.sender.onResponse(present(transfer.responses.shift(), 'response'));
    await flushEvents();
    expect(sequences(transfer.chunks)).toEqual([1, 2, 3, 4]);
    await transfer.finish();
  });

  it('a snapshot transfer completes when chunks arrive out of order', async () => {
    const transfer = await Transfer.begin();
    for (let round = 0; round < 50 && transfer.installed.length === 0; round++) {
      transfer.chunks.reverse();
      await transfer.exchange();
    }
    await transfer.finish();
  });

  it('a snapshot transfer resends a lost chunk immediately when a response reports it as missing', async () => {
    const transfer = await Transfer.begin();
    await transfer.exchange(({ sequence }) => sequence !== 1);
    expect(sequences(transfer.chunks)).toEqual([4]);
    // The response to chunk 4 names the missing chunk.
    await transfer.exchange();
    expect(sequences(transfer.chunks)).toEqual([1]);
    await transfer.finish();
    expect(transfer.time.monotonic()).toBe(0);
  });

  it('a snapshot transfer resends the oldest chunk after a timeout without responses', async () => {
    const transfer = await Transfer.begin();
    await transfer.exchange(() => false);
    expect(transfer.chunks).toEqual([]);
    transfer.time.advance(SILENCE_MS / 4);
    expect(sequences(transfer.chunks)).toEqual([0]);
    await transfer.finish();
  });

  it('a snapshot transfer to a silent follower is abandoned, and later resumes from the chunks it has', async () => {
    const transfer = await Transfer.begin();
    await transfer.exchange();
    await transfer.exchange();
    await transfer.exchange(() => false);
    transfer.time.advance(SILENCE_MS);
    expect(transfer.ended).toBe(1);
    transfer.chunks.length = 0;
    transfer.sender.begin(INSTALL);
    await flushEvents();
    expect(sequences(transfer.chunks)).toEqual([0, 1, 2, 3]);
    await transfer.exchange();
    const next = Math.min(...sequences(transfer.chunks));
    expect(next).toBeGreaterThan(4);
    await transfer.finish();
  });

  it('a newer snapshot supersedes a transfer, and late chunks of the old one do not revive it', async () => {
    const transfer = await Transfer.begin();
    const old = transfer.chunks.slice();
    await transfer.exchange(({ sequence }) => sequence < 2);
    const newer: SnapshotChunk = {
      ...present(old[0], 'chunk'),
      snapshot: { index: 60, term: 3 },
      sequence: 0,
      last: true,
      records: [Buffer.from('newer')],
    };
    transfer.receiver.onChunk(newer);
    await flushEvents();
    expect(transfer.installed.map(({ snapshot }) => snapshot.index)).toEqual([60]);
    transfer.responses.length = 0;
    transfer.receiver.onChunk({ ...newer, snapshot: { index: 70, term: 3 }, last: false });
    await flushEvents();
    transfer.receiver.onChunk(present(old[0], 'chunk'));
    await flushEvents();
    expect(transfer.responses.map(({ snapshot, nextSequence }) => [snapshot.index, nextSequence])).toEqual([
      [70, 1],
      [50, 0],
    ]);
  });
});
