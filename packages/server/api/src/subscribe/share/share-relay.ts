/**
 * Relays one Consume stream of ShareService: finds the group's coordinator and forwards messages in both directions.
 * Transient failures are retried here until the coordinator has accepted the consumer.
 */
import { callCoordinator } from '@barnabas/client/internals';
import type { ClusterRouter, LeaderEndpoint } from '@barnabas/client/internals';
import { sleep } from '@barnabas/common';
import { FORWARDED_HEADERS } from '../../forwarding.js';
import { BarnabasError, SHARE_GROUP_STATE_TOPIC, coordinatorPartition, v1 } from '@barnabas/protocol';
import type { CallContext, MessageStream } from '@barnabas/rpc';

type Client = MessageStream<v1.ShareConsumeRequest, v1.ShareConsumeResponse>;
type Coordinator = MessageStream<v1.ShareConsumeResponse, v1.ShareConsumeRequest>;

/** The timeout for finding the coordinator and for it to accept the consumer. */
const START_MS = 15_000;
const RETRY_MS = 100;
/** A paused stream from the coordinator may still receive its flow control window, and the rest of a message. */
const UPSTREAM_BYTES = 5 * 1024 * 1024;
/** The default of ShareStart.max_records. */
const DEFAULT_MAX_RECORDS = 100;

export class ShareRelay {
  #start: v1.ShareConsumeRequest | undefined;
  #coordinator: Coordinator | undefined;
  #isStarted = false;
  #isEnded = false;
  #hasClientEnded = false;
  #deadlineMs = 0;
  #maxRecords = 0;
  /** Charged while the coordinator's stream is paused. */
  #upstreamBytes = 0;

  constructor(
    private readonly client: Client,
    private readonly context: CallContext,
    private readonly router: ClusterRouter,
    private readonly onOver: () => void,
  ) {
    client.handle({
      onMessage: (message) => this.#fromClient(message),
      onEnd: () => this.#clientEnded(),
      onDrain: () => {
        context.memory.release(this.#upstreamBytes);
        this.#upstreamBytes = 0;
        this.#coordinator?.resume();
      },
      onClose: () => {
        if (context.memory.isAborted) this.#leaveCleanly();
        this.#close();
      },
    });
  }

  /** Called on node shutdown, which must not count against the records that the consumer holds. */
  stop(error: BarnabasError): void {
    this.#leaveCleanly();
    this.#end(error);
  }

  #leaveCleanly(): void {
    this.#coordinator?.end();
    this.#coordinator?.resume();
    this.#coordinator = undefined;
  }

  /** Pauses the coordinator's stream, and charges the records that may still arrive on it. */
  #pauseUpstream(stream: Coordinator, { response }: v1.ShareConsumeResponse): void {
    stream.pause();
    if (this.#upstreamBytes > 0) return;
    const records = response?.$case === 'records' ? Math.max(1, response.records.records.length) : 1;
    const expectedBytes = (this.client.bufferedBytes / records) * Math.max(0, this.#maxRecords - records);
    this.#upstreamBytes = Math.min(UPSTREAM_BYTES, Math.ceil(expectedBytes));
    this.context.memory.hold(this.#upstreamBytes);
  }

  #fromClient(message: v1.ShareConsumeRequest): void {
    if (this.#start !== undefined) {
      if (!this.#isStarted)
        throw new BarnabasError('INVALID_REQUEST', 'Wait for `started` before sending further messages');
      if (this.#coordinator?.write(message) === false) this.client.pause();
      return;
    }
    if (message.request?.$case !== 'start') {
      throw new BarnabasError('INVALID_REQUEST', 'The first message of a consumer must be `start`');
    }
    if (message.request.start.groupId === '')
      throw new BarnabasError('INVALID_GROUP_ID', 'The share group id must not be empty');
    this.#start = message;
    this.#maxRecords = message.request.start.maxRecords || DEFAULT_MAX_RECORDS;
    this.#deadlineMs = this.#now() + START_MS;
    this.#connect(message, message.request.start.groupId).catch((error: BarnabasError) => this.#end(error));
  }

  #clientEnded(): void {
    this.#hasClientEnded = true;
    if (this.#coordinator === undefined) this.#end(undefined);
    else this.#coordinator.end();
  }

  async #connect(start: v1.ShareConsumeRequest, groupId: string): Promise<void> {
    const endpoint = await this.#find(groupId);
    if (this.#isEnded) return;
    const options = { headers: FORWARDED_HEADERS, onBehalfOf: this.context.caller };
    const stream = this.router.channel(endpoint.address).client(v1.ShareServiceDefinition).shareConsume(options);
    this.#coordinator = stream;
    stream.handle({
      onMessage: (message) => {
        this.#isStarted = true;
        if (!this.client.write(message)) this.#pauseUpstream(stream, message);
      },
      onDrain: () => this.client.resume(),
      onClose: (error) => this.#coordinatorClosed(stream, endpoint, groupId, error),
    });
    stream.write(start);
    if (this.#hasClientEnded) stream.end();
  }

  /** Finds the leader of the group's partition, and creates the topic if it is missing. */
  async #find(groupId: string): Promise<LeaderEndpoint> {
    const { router } = this;
    for (;;) {
      const topic = router.view.topic(SHARE_GROUP_STATE_TOPIC);
      const partition = topic === undefined ? -1 : coordinatorPartition(groupId, topic.partitions.length);
      const endpoint = topic === undefined ? undefined : router.leader(SHARE_GROUP_STATE_TOPIC, partition);
      if (endpoint !== undefined) return endpoint;
      const leftMs = this.#deadlineMs - this.#now();
      if (leftMs <= 0 || this.#isEnded) {
        throw new BarnabasError(
          'COORDINATOR_NOT_AVAILABLE',
          `Cannot find the coordinator of share group ${groupId}. Retry the call.`,
        );
      }
      if (topic === undefined) await this.#makeTopic(groupId, leftMs);
      else await this.#pause();
    }
  }

  /** Creates the topic that stores share groups. A broker does so when it is asked about a group. */
  async #makeTopic(groupId: string, timeoutMs: number): Promise<void> {
    const place = { topic: SHARE_GROUP_STATE_TOPIC, id: groupId };
    await callCoordinator(this.router, place, timeoutMs, async (channel, options) => {
      const forwarded = { ...options, headers: FORWARDED_HEADERS };
      const { groups } = await channel
        .client(v1.ShareServiceDefinition)
        .describeShareGroups({ groupIds: [groupId] }, forwarded);
      return { error: groups[0]?.error };
    }).catch((error: BarnabasError) => {
      if (error.retriable) return this.#pause();
      if (error.errorName !== 'GROUP_ID_NOT_FOUND') throw error;
      return undefined;
    });
  }

  #coordinatorClosed(
    stream: Coordinator,
    endpoint: LeaderEndpoint,
    groupId: string,
    error: BarnabasError | undefined,
  ): void {
    if (this.#isEnded || this.#coordinator !== stream) return;
    const start = this.#start;
    if (error !== undefined) {
      const topic = this.router.view.topic(SHARE_GROUP_STATE_TOPIC);
      const partition = coordinatorPartition(groupId, topic?.partitions.length ?? 1);
      if (error.errorName === 'NETWORK_EXCEPTION') this.router.reportUnreachable(endpoint);
      else this.router.reportRefusal(endpoint, { topic: SHARE_GROUP_STATE_TOPIC, partition }, error);
    }
    const isWorthATry =
      error?.retriable === true && (error.errorName !== 'UNKNOWN_TOPIC_OR_PARTITION' || this.#hasTopics());
    if (this.#isStarted || !isWorthATry || start === undefined || this.#now() >= this.#deadlineMs) {
      this.#end(error);
      return;
    }
    this.#coordinator = undefined;
    this.#pause()
      .then(() => (this.#isEnded ? undefined : this.#connect(start, groupId)))
      .catch((failure: BarnabasError) => this.#end(failure));
  }

  /** A topic that was just created may be known here before the coordinator knows it. */
  #hasTopics(): boolean {
    const request = this.#start?.request;
    return (
      request?.$case === 'start' && request.start.topics.every((topic) => this.router.view.topic(topic) !== undefined)
    );
  }

  #end(error: BarnabasError | undefined): void {
    if (this.#isEnded) return;
    this.#close();
    this.client.end(error);
  }

  #close(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#coordinator?.cancel();
    this.onOver();
  }

  #pause(): Promise<void> {
    return sleep(this.router.environment.timers, RETRY_MS);
  }

  #now(): number {
    return this.router.environment.clock.monotonic();
  }
}
