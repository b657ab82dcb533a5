import { present, silentLogger } from '@barnabas/common';
import { systemClock, systemRandom, systemTimers } from '@barnabas/common/node';
import { internal } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { createConnector, serve } from '@barnabas/rpc';
import type { Connector, RunningServer } from '@barnabas/rpc';
import { MemoryStoreFactory } from '@barnabas/store';
import { until } from '../../../../../test/support/until.js';
import { startRaft } from '../start-raft.js';
import { directoryIdOf } from '../storage/format.js';
import { RecordingStateMachine } from '../test-kit/recording-state-machine.js';
import type { RaftNode, RaftOptions, Voter } from '../types.js';
import { createGrpcTransport } from './grpc-transport.js';

/** These tests use real time. The timeouts are short, but long enough for a busy machine. */
const CONFIG = { electionTimeoutMs: 400, heartbeatIntervalMs: 40 };
const HOST = '127.0.0.1';

interface Running {
  readonly id: number;
  readonly node: RaftNode;
  readonly stateMachine: RecordingStateMachine;
  stop(): Promise<void>;
}

class GrpcQuorum {
  readonly disks = new MemoryStoreFactory();
  readonly running = new Map<number, Running>();

  private constructor(readonly voters: readonly Voter[]) {}

  /** Starts voters on ports chosen by the operating system. */
  static async started(size: number): Promise<GrpcQuorum> {
    const holders: RunningServer[] = [];
    for (let id = 1; id <= size; id++) {
      holders.push(await serve({ listen: { host: HOST, port: 0 }, services: [], logger: silentLogger }));
    }
    const quorum = new GrpcQuorum(holders.map(({ port }, index) => ({ id: index + 1, endpoint: `${HOST}:${port}` })));
    for (const holder of holders) await holder.stop(0);
    for (const { id } of quorum.voters) await quorum.start(id);
    return quorum;
  }

  /** Starts a non-voter that knows the address of one voter. */
  join(id: number, endpoint: string, bootstrapServer: string): Promise<Running> {
    return this.#start(id, 'castle', { endpoint, bootstrapServers: [bootstrapServer] });
  }

  start(id: number, clusterId = 'castle'): Promise<Running> {
    const { endpoint } = present(this.voters[id - 1], 'voter');
    const initialVoters = this.voters.map((voter) => ({ ...voter, directoryId: directoryIdOf(clusterId, voter.id) }));
    return this.#start(id, clusterId, { endpoint, initialVoters });
  }

  async #start(
    id: number,
    clusterId: string,
    place: Pick<RaftOptions, 'endpoint' | 'initialVoters' | 'bootstrapServers'>,
  ): Promise<Running> {
    const environment = { clock: systemClock, timers: systemTimers, random: systemRandom, logger: silentLogger };
    const connector: Connector = createConnector();
    const { transport, service } = createGrpcTransport({ ...environment, connector });
    const port = Number(place.endpoint.split(':')[1]);
    const server = await serve({ listen: { host: HOST, port }, services: [service], logger: silentLogger });
    const store = await this.disks.open(`${clusterId}-${id}`);
    const stateMachine = new RecordingStateMachine();
    const quorum = { nodeId: id, clusterId, ...place };
    const options = { ...environment, ...quorum, store, transport, stateMachine, config: CONFIG };
    const node = await startRaft(options);
    const stop = async () => {
      this.running.delete(id);
      await node.stop();
      connector.close();
      await server.stop(0);
      await store.close();
    };
    const running = { id, node, stateMachine, stop };
    this.running.set(id, running);
    return running;
  }

  leader(): Promise<Running> {
    return until(() => [...this.running.values()].find(({ stateMachine }) => stateMachine.leaderTerm !== undefined));
  }

  async agree(commands: readonly string[]): Promise<void> {
    await until(() =>
      [...this.running.values()].every(({ stateMachine }) => stateMachine.commands.length === commands.length),
    );
    for (const { stateMachine } of this.running.values()) expect(stateMachine.commands).toEqual(commands);
  }

  async stop(): Promise<void> {
    for (const instance of [...this.running.values()]) await instance.stop();
  }
}

describe('a quorum over gRPC', () => {
  let quorum: GrpcQuorum;
  afterEach(() => quorum.stop());

  it('a quorum over gRPC elects a leader, commits, fails over, and catches up the restarted old leader', async () => {
    quorum = await GrpcQuorum.started(3);
    const first = await quorum.leader();
    await first.node.propose([Buffer.from('a'), Buffer.from('b')]);
    expect(await first.node.readBarrier()).toBeGreaterThanOrEqual(3);
    await quorum.agree(['a', 'b']);

    await first.stop();
    const second = await quorum.leader();
    expect(second.id).not.toBe(first.id);
    await second.node.propose([Buffer.from('c')]);
    await quorum.agree(['a', 'b', 'c']);

    await quorum.start(first.id);
    await quorum.agree(['a', 'b', 'c']);
    const { voters } = (await quorum.leader()).node.status;
    expect(voters.every(({ lastContactMs }) => lastContactMs >= 0 && lastContactMs < 10_000)).toBe(true);
  });

  it('a quorum over gRPC adds a voter that knows only one bootstrap address, and removes the leader', async () => {
    quorum = await GrpcQuorum.started(3);
    const leader = await quorum.leader();
    await leader.node.propose([Buffer.from('a')]);
    const holder = await serve({ listen: { host: HOST, port: 0 }, services: [], logger: silentLogger });
    const endpoint = `${HOST}:${holder.port}`;
    await holder.stop(0);
    // The joining node gets the address of a follower, which returns the list of voters.
    const known = present(
      quorum.voters.find(({ id }) => id !== leader.id),
      'voter',
    );
    const joiner = await quorum.join(9, endpoint, known.endpoint);
    await quorum.agree(['a']);
    const { directoryId } = joiner.node.status;
    await leader.node.addVoter({ id: 9, directoryId }, { timeoutMs: 20_000 });
    const member = leader.node.status.voters.find(({ id }) => id === 9);
    expect(member).toMatchObject({ directoryId, endpoint });
    await leader.node.removeVoter({ id: leader.id }, { timeoutMs: 20_000 });
    const next = await until(() => {
      const running = present(quorum.running.get(9), 'joiner');
      const { leaderId } = running.node.status;
      return leaderId !== undefined && leaderId !== leader.id && quorum.running.get(leaderId);
    });
    await until(() => next.stateMachine.leaderTerm !== undefined);
    await next.node.propose([Buffer.from('b')]);
    // The removed node keeps replicating as an observer.
    await quorum.agree(['a', 'b']);
    expect(next.node.status.voters.map(({ id }) => id)).not.toContain(leader.id);
  });

  it('the Raft transport exchanges nothing with a node of another cluster at a voter’s address', async () => {
    quorum = await GrpcQuorum.started(3);
    const leader = await quorum.leader();
    const unknownNode = leader.id === 3 ? 2 : 3;
    await present(quorum.running.get(unknownNode), 'node').stop();
    const { node, stateMachine } = await quorum.start(unknownNode, 'village');
    await leader.node.propose([Buffer.from('a')]);
    await until(() => node.status.role === 'preCandidate');
    expect(stateMachine.commands).toEqual([]);
    expect(node.status.voters.filter(({ id }) => id !== unknownNode).map(({ lastContactMs }) => lastContactMs)).toEqual(
      [-1, -1],
    );
    expect((await quorum.leader()).id).toBe(leader.id);
  });

  it('the Raft transport rejects a stream meant for another cluster or node, with the reason', async () => {
    quorum = await GrpcQuorum.started(3);
    await quorum.leader();
    const connector = createConnector();
    const endpoint = present(quorum.voters[1], 'voter').endpoint;
    const responseTo = (hello: Partial<internal.RaftHello>): Promise<BarnabasError | undefined> =>
      new Promise((resolve) => {
        const stream = connector.channel(endpoint).client(internal.RaftServiceDefinition).connect();
        stream.handle({ onMessage: () => stream.end(), onClose: resolve });
        const complete = { clusterId: 'castle', from: 1, to: 2, fromDirectory: 'a-disk', ...hello };
        stream.write({ part: { $case: 'hello', hello: complete } });
      });
    expect(await responseTo({ clusterId: 'village' })).toMatchObject({ errorName: 'INCONSISTENT_CLUSTER_ID' });
    expect(await responseTo({ to: 3 })).toMatchObject({ errorName: 'INVALID_REQUEST' });
    const itself = { from: 2, fromDirectory: directoryIdOf('castle', 2) };
    expect(await responseTo(itself)).toMatchObject({ errorName: 'INVALID_REQUEST' });
    // A node that connects to a bootstrap address does not know the ID of the node there, and sends -1.
    expect(await responseTo({ from: 9, to: -1 })).toBeUndefined();
    connector.close();
  });

  it('the Raft transport ignores messages on a stream that has not begun with a handshake', async () => {
    quorum = await GrpcQuorum.started(3);
    const leader = await quorum.leader();
    const { term } = leader.node.status;
    const connector = createConnector();
    const endpoint = present(quorum.voters[2], 'voter').endpoint;
    const stream = connector.channel(endpoint).client(internal.RaftServiceDefinition).connect();
    const closed = new Promise((resolve) => stream.handle({ onMessage: () => undefined, onClose: resolve }));
    const vote = { $case: 'vote', vote: { lastIndex: 1000, lastTerm: 1000, force: true } } as const;
    stream.write({ part: { $case: 'message', message: { term: term + 1000, body: vote } } });
    stream.end();
    await closed;
    await leader.node.propose([Buffer.from('a')]);
    await quorum.agree(['a']);
    expect([...quorum.running.values()].every(({ node }) => node.status.term < term + 1000)).toBe(true);
    connector.close();
  });
});
