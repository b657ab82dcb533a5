/**
 * A stream processing instance that behaves like one of Kafka Streams: it releases revoked tasks, then reports the
 * tasks that it owns. Its stateful topology reads `in` through a repartition topic.
 */
import { STREAMS_VERSION } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import { DEFAULT_STREAMS_SETTINGS } from '../settings.js';
import type { StreamsSettings } from '../settings.js';
import type { StreamsResponse, StreamsHeartbeat } from '../streams/streams-request.js';
import { fromTasks } from '../state/tasks.js';
import { TestCoordinator } from './coordinator.js';

export const GROUP = 'words';

const internalTopic = (name: string): v1.StreamsInternalTopic => v1.StreamsInternalTopic.create({ name });

export const TOPOLOGY: v1.StreamsTopology = {
  epoch: 0,
  subtopologies: [
    v1.Subtopology.create({ subtopologyId: '0', sourceTopics: ['in'], repartitionSinkTopics: ['words-repartition'] }),
    v1.Subtopology.create({
      subtopologyId: '1',
      repartitionSourceTopics: [internalTopic('words-repartition')],
      stateChangelogTopics: [internalTopic('words-changelog')],
    }),
  ],
};

/** Creates a coordinator with all topics of the topology, each with `partitions` partitions. */
export function streamsCoordinator(
  partitions = 4,
  settings: Partial<StreamsSettings> = {},
  maxSmallGroupSize?: number,
): TestCoordinator {
  const streamsSettings = { ...DEFAULT_STREAMS_SETTINGS, initialRebalanceDelayMs: 0, ...settings };
  const coordinator = new TestCoordinator({ settings: { streamsOf: () => streamsSettings, maxSmallGroupSize } });
  coordinator.metadata.setFeature(STREAMS_VERSION, 1);
  for (const name of partitions > 0 ? ['in', 'words-repartition', 'words-changelog'] : []) {
    coordinator.metadata.addTopic(name, partitions);
  }
  return coordinator;
}

export class TestInstance {
  epoch = 0;
  /** The owned tasks, as keys from tasks.ts. */
  tasks: ReadonlySet<string> = new Set();
  statuses: readonly v1.StreamsStatusCode[] = [];

  constructor(
    readonly coordinator: TestCoordinator,
    readonly memberId: string,
    readonly facts: Partial<StreamsHeartbeat> = {},
  ) {}

  get active(): readonly string[] {
    return [...this.tasks].filter((key) => key.startsWith('active/')).sort();
  }

  join(change: Partial<StreamsHeartbeat> = {}): StreamsResponse {
    const description = {
      topology: TOPOLOGY,
      rebalanceTimeoutMs: 60_000,
      processId: `p-${this.memberId}`,
      ...this.facts,
    };
    this.tasks = new Set();
    return this.send({ memberEpoch: 0, ...description, ...change });
  }

  /** Reports the owned tasks, and applies the assignment in the response. */
  heartbeat(change: Partial<StreamsHeartbeat> = {}): StreamsResponse {
    const lists = { active: 'active/', standby: 'standby/', warmup: 'warmup/' } as const;
    const owned = v1.StreamsTasks.create();
    for (const [role, prefix] of Object.entries(lists)) {
      for (const key of this.tasks) {
        const [, subtopologyId = '', partition] = key.split('/');
        if (!key.startsWith(prefix)) continue;
        owned[role as keyof typeof lists].push({
          subtopologyId,
          partitions: [Number(partition)],
          assignmentEpochs: [],
        });
      }
    }
    return this.send({ memberEpoch: this.epoch, owned, ...change });
  }

  send(change: Partial<StreamsHeartbeat>): StreamsResponse {
    const request = v1.StreamsGroupHeartbeatRequest.create({ groupId: GROUP, memberId: this.memberId, ...change });
    const response = this.coordinator.take(
      this.coordinator.shard.streamsHeartbeat(request, this.coordinator.now, this.coordinator.metadata.image),
    );
    this.epoch = response.memberEpoch;
    this.statuses = response.statuses.map(({ code }) => code);
    if (response.assignment !== undefined) this.tasks = new Set(fromTasks(response.assignment).keys());
    return response;
  }
}

/** Sends heartbeats until no assignment changes. */
export function settle(instances: readonly TestInstance[]): void {
  for (let round = 0; round < 20; round++) {
    const before = instances.map(({ epoch, tasks }) => `${epoch} ${[...tasks].sort().join(' ')}`).join('\n');
    for (const instance of instances) instance.heartbeat();
    if (before === instances.map(({ epoch, tasks }) => `${epoch} ${[...tasks].sort().join(' ')}`).join('\n')) return;
  }
  throw new Error('the group does not settle');
}
