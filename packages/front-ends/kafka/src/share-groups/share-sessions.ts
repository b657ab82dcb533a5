/**
 * ShareFetch and ShareAcknowledge, with which Kafka share consumers acquire and acknowledge the records of a queue. A
 * session lists its partitions once, and each request increments its epoch. It ends with the connection that opened it,
 * but clients may acknowledge over another connection.
 *
 *   epoch 0    opens a new session: records acquired in the previous one are released to other consumers
 *   epoch -1   the final request: records that it does not acknowledge are released to other consumers
 *
 * One coordinator distributes the records of all partitions. A consumer has a session with each broker for the
 * partitions that the broker leads. A session may return records of those partitions only, because clients discard
 * records of partitions that another broker leads.
 */
import { sleep } from '@barnabas/common';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { KAFKA_ONLY } from '../errors/error-codes.js';
import { codeAndMessageOf, errorFields, groupByTopic, partitionsByTopic } from '../requests/request-handler.js';
import type { MessageInput } from '../messages/codec.js';
import type { KEYS } from '../schema/gen/table.js';
import type { Requests, Responses } from '../schema/gen/types.js';
import type { ShareMembers } from './share-members.js';
import { CLOSING, OPENING, parseAcknowledgements, parseShareFetch } from './share-requests.js';
import type { AcknowledgedPartition } from './share-requests.js';
import { ShareStream } from './share-stream.js';
import type { HeldRecord, SharePorts, ShareSession as Session } from './share-stream.js';
import { unknownTopicIdError } from '../cluster/cluster-view.js';
import { encodeAcquiredRecords } from './acquired-records.js';
import { topicHeaders } from '../requests/topic-pages.js';

export interface ShareSessionPorts extends Omit<SharePorts, 'shares'> {
  readonly channel: Channel;
  readonly principal: string;
  readonly members: ShareMembers;
  /** Undefined if this node does not know the topic. */
  readonly topicName: (topicId: string) => string | undefined;
}

type SessionRequest = Pick<Requests[typeof KEYS.shareAcknowledge], 'groupId' | 'memberId' | 'shareSessionEpoch'>;

interface Failure {
  readonly code: number;
  readonly message: string | null;
}

interface Settled extends Failure {
  readonly topicId: string;
  readonly partition: number;
}

const MAX_EPOCH = 2 ** 31 - 1;
/** The leader fields of a partition whose leader has not changed. */
const SAME_LEADER = { leaderId: -1, leaderEpoch: -1 };
/** The maximum number of unacknowledged records per consumer. */
const MAX_RECORDS = 10_000;
/** Long enough for a coordinator to move. */
const SETTLE_MS = 15_000;
const RETRY_MS = 200;
const NO_FAILURE: Failure = { code: 0, message: null };
const SHARE_SESSION_NOT_FOUND = {
  code: KAFKA_ONLY.SHARE_SESSION_NOT_FOUND,
  message: 'The share session was not found. Start a new session.',
};
const INVALID_SHARE_SESSION_EPOCH = {
  code: KAFKA_ONLY.INVALID_SHARE_SESSION_EPOCH,
  message: 'The share session epoch does not match. Start a new session.',
};
const INVALID_BATCHES = {
  code: v1.ErrorCode.INVALID_REQUEST,
  message:
    'Acknowledgement batches must be in offset order, and have one valid type or one per record. A renewal requires IsRenewAck.',
};

export class ShareSessions {
  /** The sessions that this connection opened. Other connections may acknowledge in them. */
  readonly #ownSessions = new Set<Session>();

  constructor(private readonly ports: ShareSessionPorts) {}

  /** Called when the connection closes. */
  close(): void {
    const { sessions } = this.ports.members;
    for (const session of this.#ownSessions) {
      session.stream?.cancel();
      const id = this.#idOf(session);
      if (sessions.get(id) === session) sessions.delete(id);
    }
    this.#ownSessions.clear();
  }

  async fetch(request: Requests[typeof KEYS.shareFetch]): Promise<MessageInput<Responses[typeof KEYS.shareFetch]>> {
    const { maxWaitMs, maxBytes, maxRecords, isRenewAck, topics, forgottenTopicsData } = request;
    const requested = parsed(() => parseShareFetch(request));
    if ('code' in requested) return errorFields(requested);
    let [settled, records]: [readonly Settled[], readonly HeldRecord[]] = [[], []];
    const session = this.#sessionOf(request);
    const failure = await this.#attempt(session, async (open) => {
      settled = await this.#settle(open, requested);
      if (request.shareSessionEpoch === CLOSING) return;
      await this.#change(open, topics, forgottenTopicsData);
      if (isRenewAck || maxRecords <= 0) return;
      const stream = this.#streamOf(open);
      records = (await stream?.take(Math.min(maxRecords, MAX_RECORDS), maxBytes, maxWaitMs)) ?? [];
      // Wait, because a client that gets an immediate response polls again immediately.
      if (stream === undefined) await this.#pause(maxWaitMs);
      else if (stream.failure !== undefined) throw stream.failure;
    });
    this.#finish(request);
    const ids = new Map('topics' in session ? [...session.topics].map(([id, { name }]) => [name, id]) : []);
    const fetched = records.map((record) => {
      return { ...record, partition: record.record.partition, topicId: ids.get(record.record.topic) ?? '' };
    });
    const topicPartitions = new Map<string, { topic: string; partition: number }>();
    // The client then refreshes its metadata.
    const unknown =
      failure.code === 0 ? requested.filter(({ topicId }) => this.ports.topicName(topicId) === undefined) : [];
    const unknownIds = new Set(unknown.map(({ topicId }) => topicId));
    for (const { topicId, partition } of [...settled, ...fetched, ...unknown]) {
      topicPartitions.set(`${topicId}/${partition}`, { topic: topicId, partition });
    }
    const responses = partitionsByTopic([...topicPartitions.values()]).map(({ topic: topicId, partitions }) => ({
      topicId,
      partitions: partitions.map((partitionIndex) => {
        const isHere = (one: { readonly topicId: string; readonly partition: number }): boolean =>
          one.topicId === topicId && one.partition === partitionIndex;
        const { code, message } = settled.find(isHere) ?? NO_FAILURE;
        const acknowledged = { acknowledgeErrorCode: code, acknowledgeErrorMessage: message };
        return {
          partitionIndex,
          errorCode: unknownIds.has(topicId) && !fetched.some(isHere) ? v1.ErrorCode.UNKNOWN_TOPIC_ID : 0,
          ...acknowledged,
          currentLeader: SAME_LEADER,
          ...encodeAcquiredRecords(fetched.filter(isHere)),
        };
      }),
    }));
    return { ...this.#stateOf(session, failure), responses };
  }

  async acknowledge(
    request: Requests[typeof KEYS.shareAcknowledge],
  ): Promise<MessageInput<Responses[typeof KEYS.shareAcknowledge]>> {
    const requested = parsed(() => parseAcknowledgements(request));
    if ('code' in requested) return errorFields(requested);
    if (request.shareSessionEpoch === OPENING) return errorFields(INVALID_SHARE_SESSION_EPOCH);
    let settled: readonly Settled[] = [];
    const session = this.#sessionOf(request);
    const failure = await this.#attempt(session, async (open) => {
      settled = await this.#settle(open, requested);
    });
    this.#finish(request);
    const responses = groupByTopic(settled.map((item) => ({ ...item, topic: item.topicId }))).map(
      ({ topic, partitions }) => ({
        topicId: topic,
        partitions: partitions.map(({ partition, code, message }) => {
          return { partitionIndex: partition, errorCode: code, errorMessage: message, currentLeader: SAME_LEADER };
        }),
      }),
    );
    return { ...this.#stateOf(session, failure), responses };
  }

  #stateOf(session: Session | Failure, { code, message }: Failure) {
    const acquisitionLockTimeoutMs = 'topics' in session ? session.stream?.lockMs : 0;
    return { errorCode: code, errorMessage: message, acquisitionLockTimeoutMs };
  }

  #sessionOf(request: SessionRequest): Session | Failure {
    const [identity, epoch] = [memberOf(request), request.shareSessionEpoch];
    const { sessions } = this.ports.members;
    const id = this.#idOf(identity);
    const existingSession = sessions.get(id);
    if (epoch === OPENING) {
      existingSession?.stream?.end();
      const session = { ...identity, channel: this.ports.channel, epoch: 1, topics: new Map(), stream: undefined };
      sessions.set(id, session);
      if (existingSession !== undefined) this.#ownSessions.delete(existingSession);
      this.#ownSessions.add(session);
      return session;
    }
    if (existingSession === undefined) return SHARE_SESSION_NOT_FOUND;
    if (epoch !== CLOSING && epoch !== existingSession.epoch) return INVALID_SHARE_SESSION_EPOCH;
    existingSession.epoch = existingSession.epoch === MAX_EPOCH ? 1 : existingSession.epoch + 1;
    return existingSession;
  }

  #finish(request: SessionRequest): void {
    if (request.shareSessionEpoch !== CLOSING) return;
    const { sessions } = this.ports.members;
    const id = this.#idOf(memberOf(request));
    const session = sessions.get(id);
    sessions.delete(id);
    if (session === undefined) return;
    session.stream?.end();
    session.stream = undefined;
    this.#ownSessions.delete(session);
  }

  /** Keeps users from accessing each other's sessions. */
  #idOf({ groupId, memberId }: Pick<Session, 'groupId' | 'memberId'>): string {
    return `${this.ports.principal}\n${groupId}\n${memberId}`;
  }

  /** Reports a failure of the whole request. */
  async #attempt(session: Session | Failure, work: (session: Session) => Promise<void>): Promise<Failure> {
    if (!('topics' in session)) return session;
    try {
      await work(session);
      return NO_FAILURE;
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      // Clients retry immediately after any response.
      await this.#pause(RETRY_MS);
      if (error.retriable) return NO_FAILURE;
      this.ports.members.fail(session.groupId, session.memberId, error);
      return codeAndMessageOf(error);
    }
  }

  /** Adds partitions to the session, and removes others. */
  async #change(
    session: Session,
    added: Requests[typeof KEYS.shareFetch]['topics'],
    forgotten: Requests[typeof KEYS.shareFetch]['forgottenTopicsData'],
  ): Promise<void> {
    const { topics } = session;
    const unknown = new Set(added.map(({ topicId }) => topicId).filter((topicId) => !topics.has(topicId)));
    if (unknown.size > 0) {
      for (const { topicId, name } of await topicHeaders(this.ports.channel)) {
        if (unknown.has(topicId)) topics.set(topicId, { name, partitions: new Set(), isKnown: false });
      }
    }
    for (const { topicId, partitions } of forgotten) {
      for (const partition of partitions) topics.get(topicId)?.partitions.delete(partition);
    }
    for (const { topicId, partitions } of added) {
      for (const { partitionIndex } of partitions) topics.get(topicId)?.partitions.add(partitionIndex);
    }
    for (const [topicId, { partitions }] of topics) if (partitions.size === 0) topics.delete(topicId);
    if (added.length > 0 || forgotten.length > 0) session.stream?.want(wantedIn(session));
  }

  #forgetDeleted({ topics }: Session): void {
    for (const [topicId, topic] of topics) {
      if (this.ports.topicName(topicId) !== undefined) topic.isKnown = true;
      else if (topic.isKnown) topics.delete(topicId);
    }
  }

  /** Undefined if the session has no topics. */
  #streamOf(session: Session): ShareStream | undefined {
    const { clock, timers } = this.ports;
    this.#forgetDeleted(session);
    const names = Array.from(session.topics.values(), ({ name }) => name).sort();
    const { stream } = session;
    if (stream !== undefined && stream.failure === undefined && stream.topics.join() === names.join()) return stream;
    stream?.end();
    const shares = session.channel.client(v1.ShareServiceDefinition);
    session.stream =
      names.length === 0
        ? undefined
        : new ShareStream({ shares, clock, timers, memory: this.ports.memory }, session.groupId, names, MAX_RECORDS);
    session.stream?.want(wantedIn(session));
    return session.stream;
  }

  /** Partitions without acknowledgements are omitted from the response. */
  #settle(session: Session, request: readonly AcknowledgedPartition[]): Promise<Settled[]> {
    this.#forgetDeleted(session);
    const nonEmpty = request.filter(({ offsets }) => offsets?.size !== 0);
    return Promise.all(
      nonEmpty.map(async ({ topicId, partition, offsets }) => {
        if (offsets === undefined) return { topicId, partition, ...INVALID_BATCHES };
        const topic = session.topics.get(topicId)?.name;
        const isDeleted = topic === undefined && this.ports.topicName(topicId) === undefined;
        if (topic === undefined)
          return { topicId, partition, ...codeAndMessageOf(isDeleted ? unknownTopicIdError(topicId) : notHeld()) };
        const outcomes = await Promise.all(
          Array.from(offsets, ([type, of]) => this.#acknowledge(session, { topic, partition, offsets: of, type })),
        );
        return { topicId, partition, ...(outcomes.find(({ code }) => code !== 0) ?? NO_FAILURE) };
      }),
    );
  }

  /** A coordinator that has moved accepts completed records, and has released all others to other consumers. */
  async #acknowledge(session: Session, request: Parameters<ShareStream['acknowledge']>[0]): Promise<Failure> {
    const { clock } = this.ports;
    const endMs = clock.monotonic() + SETTLE_MS;
    for (;;) {
      try {
        // Acknowledge records on the stream that delivered them, even if the session has since lost a topic.
        const stream =
          session.stream?.failure === undefined ? (session.stream ?? this.#streamOf(session)) : this.#streamOf(session);
        await stream?.started();
        const rejected = (await stream?.acknowledge(request)) ?? request.offsets;
        return rejected.length === 0 ? NO_FAILURE : codeAndMessageOf(notHeld());
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        const isDeleted = Array.from(session.topics.values()).every(({ name }) => name !== request.topic);
        if (!error.retriable || isDeleted || clock.monotonic() > endMs) return codeAndMessageOf(error);
        await this.#pause(RETRY_MS);
      }
    }
  }

  #pause(ms: number): Promise<void> {
    return sleep(this.ports.timers, Math.max(0, ms));
  }
}

function parsed(parse: () => AcknowledgedPartition[]): AcknowledgedPartition[] | ReturnType<typeof codeAndMessageOf> {
  try {
    return parse();
  } catch (error) {
    return codeAndMessageOf(error);
  }
}

const wantedIn = ({ topics }: Session): v1.TopicPartitions[] =>
  Array.from(topics.values(), ({ name, partitions }) => ({ topic: name, partitions: [...partitions] }));

function notHeld(): BarnabasError {
  return new BarnabasError(
    'INVALID_RECORD_STATE',
    'This consumer no longer holds the records. They may have been delivered to another consumer.',
  );
}

const memberOf = ({ groupId, memberId }: SessionRequest) => ({ groupId: groupId ?? '', memberId: memberId ?? '' });
