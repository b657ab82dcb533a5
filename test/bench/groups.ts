/**
 * Measures the cost of a group coordinator in a real all-in-one process. This process runs the members, which use unary
 * calls. A no-op call, measured in the same run, gives the upper bound.
 */
import { createConnector } from '@barnabas/rpc';
import type { Connector, ServiceClient } from '@barnabas/rpc';
import { errorFromProto, v1 } from '@barnabas/protocol';
import fs from 'node:fs';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { Server } from '../support/server.js';
import { cpuSeconds, residentBytes, timed } from './measure.js';

type Groups = ServiceClient<typeof v1.GroupServiceDefinition>;

const TOPIC = 'wide';
const SESSION_MS = 45_000;
/** Long enough that no heartbeat times out while a rebalance is measured. */
const INTERVAL_MS = 5_000;
const IN_FLIGHT = 64;

export interface RebalanceFigures {
  readonly members: number;
  readonly partitions: number;
  /** From the first join until the last member has its last partition. */
  readonly allJoinMs: number;
  /** From one more member joining until every member has its target assignment. */
  readonly oneMoreMs: number;
  /** The same, from a member's leave request. */
  readonly oneLessMs: number;
  /** Server CPU time for one more member, in milliseconds. */
  readonly oneMoreCpuMs: number;
}

export interface ManyGroupsFigures {
  readonly groups: number;
  /** Growth of the process's resident memory, compared with no groups. */
  readonly memoryBytes: number;
  /** CPU seconds per second while every member waits in a heartbeat. */
  readonly waitingCores: number;
  /** Maximum heartbeats per second, and server CPU time per heartbeat in microseconds. */
  readonly heartbeatsPerSecond: number;
  readonly heartbeatMicros: number;
  readonly commitsPerSecond: number;
  readonly commitMicros: number;
  /** The same for a no-op call. */
  readonly emptyCallsPerSecond: number;
  readonly emptyCallMicros: number;
}

export class GroupSubject {
  private constructor(
    private readonly server: Server,
    private readonly connector: Connector,
    private readonly dataDir: string,
  ) {}

  static async start(directory: string): Promise<GroupSubject> {
    const dataDir = path.join(directory, 'groups');
    const server = await Server.start({
      dataDir,
      set: {
        'group.consumer.session.timeout.ms': SESSION_MS,
        'group.consumer.heartbeat.interval.ms': INTERVAL_MS,
      },
    });
    return new GroupSubject(server, createConnector(), dataDir);
  }

  async stop(): Promise<void> {
    this.connector.close();
    await this.server.stop();
    fs.rmSync(this.dataDir, { recursive: true, force: true });
  }

  async rebalance(members: number, partitions: number): Promise<RebalanceFigures> {
    await this.#createTopic(partitions);
    await this.#ready('rebalanced');
    const group = new LiveGroup(this.#groups(), 'rebalanced', partitions);
    const ids = Array.from({ length: members }, (_, index) => `member-${index}`);
    const allJoin = await timed(async () => {
      for (const id of ids) group.join(id);
      await group.settled();
    });
    const cpuBefore = this.#cpu();
    const oneMore = await timed(async () => {
      group.join('one-more');
      await group.settled();
    });
    const oneMoreCpuMs = (this.#cpu() - cpuBefore) * 1000;
    const oneLess = await timed(async () => {
      await group.leave('member-0');
      await group.settled();
    });
    await group.end();
    const [allJoinMs, oneMoreMs, oneLessMs] = [allJoin * 1000, oneMore * 1000, oneLess * 1000];
    return { members, partitions, allJoinMs, oneMoreMs, oneLessMs, oneMoreCpuMs };
  }

  /** N groups of one member each, all coordinated by this broker. */
  async manyGroups(count: number, seconds: number): Promise<ManyGroupsFigures> {
    await this.#createTopic(1);
    await this.#ready('group-0');
    const client = this.#groups();
    await sleep(seconds * 500);
    const memoryBefore = this.#memory();
    const groups = Array.from({ length: count }, (_, index) => new LiveGroup(client, `group-${index}`, 1));
    for (let from = 0; from < count; from += IN_FLIGHT) {
      const groupBatch = groups.slice(from, from + IN_FLIGHT);
      for (const group of groupBatch) group.join('only');
      await Promise.all(groupBatch.map((group) => group.settled()));
    }
    const [start, cpuBefore] = [performance.now(), this.#cpu()];
    await sleep(Math.max(2_000, seconds * 1000));
    const waitingCores = (this.#cpu() - cpuBefore) / ((performance.now() - start) / 1000);
    const memoryBytes = this.#memory() - memoryBefore;
    await Promise.all(groups.map((group) => group.end()));

    const beats = groups.map((group) => group.heartbeat('only'));
    const empty = await this.#rate(seconds, (n) => client.findCoordinator({ groupIds: [`group-${n % count}`] }));
    const heartbeats = await this.#rate(seconds, async (n) => {
      const request = beats[n % count];
      if (request !== undefined) assertNoError(await client.consumerGroupHeartbeat(request));
    });
    const commits = await this.#rate(seconds, async (n) => {
      const request = groups[n % count]?.commit('only', n);
      if (request !== undefined) assertNoError(await client.commitOffsets(request));
    });
    return {
      groups: count,
      memoryBytes,
      waitingCores,
      heartbeatsPerSecond: heartbeats.perSecond,
      heartbeatMicros: heartbeats.micros,
      commitsPerSecond: commits.perSecond,
      commitMicros: commits.micros,
      emptyCallsPerSecond: empty.perSecond,
      emptyCallMicros: empty.micros,
    };
  }

  /** Calls per second with several in flight, and the server's CPU time per call. */
  async #rate(
    seconds: number,
    call: (n: number) => Promise<unknown>,
  ): Promise<{ readonly perSecond: number; readonly micros: number }> {
    let createdCount = 0;
    const workers = async (until: number): Promise<void> => {
      const worker = async (): Promise<void> => {
        while (performance.now() < until) await call(createdCount++);
      };
      await Promise.all(Array.from({ length: IN_FLIGHT }, worker));
    };
    // Warms up the JIT compiler.
    await workers(performance.now() + seconds * 300);
    createdCount = 0;
    const cpuBefore = this.#cpu();
    const elapsed = await timed(() => workers(performance.now() + seconds * 1000));
    return { perSecond: createdCount / elapsed, micros: ((this.#cpu() - cpuBefore) / createdCount) * 1e6 };
  }

  #groups(): Groups {
    return this.connector.channel(`127.0.0.1:${this.server.ports.broker}`).client(v1.GroupServiceDefinition);
  }

  async #createTopic(partitions: number): Promise<void> {
    const admin = this.connector.channel(this.server.bootstrap).client(v1.AdminServiceDefinition);
    const name = topicOf(partitions);
    const topics = [v1.NewTopic.create({ name, partitions, replicationFactor: 1 })];
    const { results } = await admin.createTopics(v1.CreateTopicsRequest.create({ topics }));
    const error = results[0]?.error;
    if (error !== undefined) throw errorFromProto(error);
  }

  /** Waits until the coordinators have loaded their state. */
  async #ready(groupId: string): Promise<void> {
    const client = this.#groups();
    await client.findCoordinator({ groupIds: [groupId] });
    while ((await client.listGroups(v1.ListGroupsRequest.create({}))).errors.length > 0) await sleep(10);
    while ((await client.fetchOffsets(v1.FetchOffsetsRequest.create({ groupId }))).error !== undefined) await sleep(10);
  }

  #cpu(): number {
    return cpuSeconds(this.server.pid) ?? 0;
  }

  #memory(): number {
    return residentBytes(this.server.pid) ?? 0;
  }
}

const topicOf = (partitions: number) => `${TOPIC}-${partitions}`;

interface LiveMember {
  epoch: number;
  version: number;
  owned: readonly v1.GroupPartition[];
  readonly end: AbortController;
}

/** A group whose members acknowledge assignments immediately, and long-poll their heartbeats. */
class LiveGroup {
  readonly #members = new Map<string, LiveMember>();
  readonly #running = new Set<Promise<void>>();
  #onChange: () => void = () => {};

  constructor(
    private readonly client: Groups,
    private readonly groupId: string,
    private readonly partitions: number,
  ) {}

  join(id: string): void {
    const member: LiveMember = { epoch: 0, version: 0, owned: [], end: new AbortController() };
    this.#members.set(id, member);
    const running = this.#live(id, member).finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  async leave(id: string): Promise<void> {
    this.#members.get(id)?.end.abort();
    this.#members.delete(id);
    assertNoError(await this.client.consumerGroupHeartbeat({ ...this.heartbeat(id), memberEpoch: -1 }));
  }

  /** Every partition has an owner, every member a fair share, and all are at one epoch. */
  async settled(): Promise<void> {
    while (!this.#isSettled()) await new Promise<void>((resolve) => (this.#onChange = resolve));
  }

  /** Stops the heartbeats. The members stay registered with the coordinator. */
  async end(): Promise<void> {
    for (const { end } of this.#members.values()) end.abort();
    await Promise.all(this.#running);
  }

  heartbeat(memberId: string): v1.ConsumerGroupHeartbeatRequest {
    const { epoch: memberEpoch, version: appliedVersion, owned } = this.#members.get(memberId) ?? NEW_MEMBER;
    const { groupId } = this;
    const memberIdentity = { groupId, memberId, memberEpoch, incarnation: 1 };
    const subscription = { topics: [topicOf(this.partitions)], pattern: '' };
    return v1.ConsumerGroupHeartbeatRequest.create({
      ...memberIdentity,
      ...(memberEpoch === 0
        ? { rebalanceTimeoutMs: 60_000, subscription }
        : { owned: { appliedVersion, partitions: [...owned] } }),
    });
  }

  commit(memberId: string, offset: number): v1.CommitOffsetsRequest {
    const { epoch: memberEpoch, owned } = this.#members.get(memberId) ?? NEW_MEMBER;
    const offsets = owned.map((partition) => v1.OffsetToCommit.create({ partition, offset }));
    const { groupId } = this;
    return v1.CommitOffsetsRequest.create({ groupId, memberId, memberEpoch, incarnation: 1, offsets });
  }

  async #live(id: string, member: LiveMember): Promise<void> {
    const { signal } = member.end;
    while (!signal.aborted) {
      const maxWaitMs = member.epoch === 0 ? 0 : INTERVAL_MS;
      const call = this.client.consumerGroupHeartbeat({ ...this.heartbeat(id), maxWaitMs }, { signal });
      const response = await call.catch((error: unknown) => {
        if (!signal.aborted) throw error;
      });
      if (response === undefined) return;
      // On a slow disk the coordinator may time out before it can respond, so the call is retried.
      if (response.error !== undefined && errorFromProto(response.error).retriable) continue;
      assertNoError(response);
      member.epoch = response.memberEpoch;
      member.owned = response.assignment?.partitions ?? member.owned;
      member.version = response.assignment?.version ?? member.version;
      this.#onChange();
    }
  }

  #isSettled(): boolean {
    let owned = 0;
    const epochs = new Set<number>();
    const fair = Math.ceil(this.partitions / Math.max(1, this.#members.size));
    for (const member of this.#members.values()) {
      if (member.owned.length > fair) return false;
      owned += member.owned.length;
      epochs.add(member.epoch);
    }
    return owned === this.partitions && epochs.size === 1 && !epochs.has(0);
  }
}

const NEW_MEMBER = { epoch: 0, version: 0, owned: [] } as const;

function assertNoError({ error }: { readonly error?: v1.Error | undefined }): void {
  if (error !== undefined) throw errorFromProto(error);
}
