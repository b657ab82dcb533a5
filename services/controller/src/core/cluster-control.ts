/**
 * Broker lifecycle: registration, heartbeats, fencing and controlled shutdown. Methods return decisions and modify only
 * state that is not replicated: the sessions (broker-sessions.ts), and the elections that a decision has left for later
 * slices (pending-elections.ts).
 * Protocol: docs/protocols/metadata.md, section 2.
 *
 * Broker states and all legal transitions:
 *   absent     → fenced      the broker registers
 *   any        → fenced      it registers with a new incarnation and gets a new broker epoch
 *   fenced     → unfenced    heartbeat: it has applied its own registration and is ready to serve. After a rollback
 *                            of the metadata, it may have to wait for other brokers (rollback-reports.ts)
 *   unfenced   → fenced      heartbeat: it asks to be fenced; or no heartbeat for broker.session.timeout.ms
 *   unfenced   → leaving     heartbeat: it asks to shut down; its leaderships move
 *   leaving    → fenced      heartbeat, once the other brokers have applied those moves; or its session expires
 * On each heartbeat, an unfenced broker with a full disk hands its leaderships to replicas that have free space, and
 * its replicas on a hung disk leave the ISR.
 *
 * Errors: INVALID_REGISTRATION, INVALID_REQUEST, INCONSISTENT_CLUSTER_ID,
 * DUPLICATE_BROKER_REGISTRATION, BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH.
 */
import { partitionDataId, present } from '@barnabas/common';
import { completeReplicasOf, outdatedReplica } from '@barnabas/metadata';
import type { BrokerImage, EndpointImage, MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { BrokerSessions } from './broker-sessions.js';
import { serves } from './broker-states.js';
import { checkRegistration } from './broker-registration.js';
import { Plan, reply } from './decision.js';
import type { Decision, Unit } from './decision.js';
import { DiskGenerations } from './disk-generations.js';
import { isFirstActivationAfter, isRolledBack, skippedLeaderEpochs, skippedProducerIds } from './metadata-rollback.js';
import { PartitionElections, reportedPartitions } from './leader-election.js';
import { PendingElections } from './pending-elections.js';
import type { FullReplicas } from './full-disk-replicas.js';
import type { ControllerSettings } from './settings.js';
import { StalledDisks } from './stalled-disks.js';
import { configuredAsRegistered } from './topic-rules.js';

export class ClusterControl {
  readonly stalledDisks = new StalledDisks();
  readonly #generations = new DiskGenerations();
  #pending = new PendingElections();
  /** The incarnations whose unfinished registrations have revealed a rollback, which their own slices could hide. */
  readonly #reportingRollback = new Map<number, string>();

  constructor(
    private readonly settings: ControllerSettings,
    private readonly sessions: BrokerSessions,
    private readonly full: FullReplicas,
    /** The most partitions that one decision changes. With a limit, the caller must run `continueElections`. */
    public sliceSize = Infinity,
  ) {}

  /** Whether earlier decisions have left partitions for `continueElections`. */
  get hasPendingElections(): boolean {
    return !this.#pending.isEmpty;
  }

  /** Decides the next slice of the pending elections. */
  continueElections(image: MetadataImage): Decision<void> {
    const plan = new Plan(image);
    plan.addAll(this.#pending.takeSlice(this.#electionsIn(image), this.sliceSize));
    return plan.decide(undefined);
  }

  /** Called when this controller becomes active, because its first record must be the activation. */
  forgetElections(): void {
    this.#pending = new PendingElections();
  }

  /** Makes every partition pending. Call it when slices that were decided may not have been committed. */
  restartElections(image: MetadataImage): void {
    this.#pending.add(image.topics.values(), 'all');
  }

  register(
    image: MetadataImage,
    request: internal.RegisterBrokerRequest,
    nowMs: number,
  ): Decision<internal.RegisterBrokerResponse> {
    checkRegistration(image, request);
    const existing = image.brokers.get(request.brokerId);
    // Disk generations are counted per log directory.
    const isSameDisk = existing !== undefined && existing.logDirectoryId === request.logDirectoryId;
    const diskGeneration = isSameDisk ? this.#generations.of(existing) : undefined;
    const known = { clusterId: image.clusterId, ...(diskGeneration === undefined ? {} : { diskGeneration }) };
    if (existing !== undefined) {
      // A retry: the response to an earlier attempt was lost.
      if (isSameDisk && isSame(existing, request)) return reply({ brokerEpoch: existing.epoch, ...known });
      this.#rejectDuplicate(existing, request, nowMs);
    }
    const plan = new Plan(image);
    const { brokerId, incarnationId, rack, endpoints, features, flushIntervalMessages } = request;
    const { logDirectoryId, machine, seen, forgotten } = request;
    const isCertain = forgotten?.isCertain === true || this.#reportingRollback.get(brokerId) === incarnationId;
    const isForgotten = seen !== undefined && (isCertain || isRolledBack(image, brokerId, seen));
    this.sessions.rollback.recordRegistration(brokerId, isForgotten ? seen.metadataOffset : 0);
    if (isForgotten) this.sessions.rollback.recordRollback();
    if (isForgotten && forgotten !== undefined && (isSameDisk || existing === undefined))
      this.#dropIncompletePeers(plan, brokerId, forgotten);
    const brokerEpoch = plan.nextOffset;
    const registration = { endpoints, rack, features, flushIntervalMessages, logDirectoryId, diskGeneration, machine };
    const registerBroker = { brokerId, incarnationId, brokerEpoch, fenced: true, ...registration };
    const registered = new Plan(plan.image);
    const record: internal.MetadataRecord = { record: { $case: 'registerBroker', registerBroker } };
    registered.add([record]);
    const incomplete = new Set(isForgotten ? forgotten?.incompleteReplicas : []);
    let changes = existing === undefined ? [] : this.#restartChanges(registered.image, existing, request, incomplete);
    if (isForgotten) {
      registered.addAll(changes);
      changes = [...changes, ...skippedLeaderEpochs(registered.image, seen, this.sliceSize + 1 - changes.length)];
    }
    const response = { brokerEpoch, ...known, ...(isForgotten && { isMetadataOlder: true }) };
    // Only the request tells what the broker has lost, and a retry changes nothing once the broker is registered. The
    // registration is therefore committed together with the last of its changes, and earlier slices only fence it.
    if (changes.length > this.sliceSize) {
      if (existing?.fenced === false) plan.add([this.#change(existing, { fenced: true })]);
      plan.addAll(changes.slice(0, this.sliceSize));
      // The broker may never complete its registration.
      if (existing?.fenced === false) this.#pending.add(image.topics.values(), [brokerId]);
      if (isForgotten) this.#reportingRollback.set(brokerId, incarnationId);
      this.sessions.rollback.recordUnfinished(brokerId);
      return plan.decideSlice(response, true);
    }
    this.#reportingRollback.delete(brokerId);
    const producerIds = isForgotten ? [skippedProducerIds(image, { brokerId, brokerEpoch }, seen)] : [];
    plan.add([record, ...changes.flat(), ...producerIds]);
    return plan.decide(response);
  }

  /** Returns the broker's registration, or throws if it is missing or the epoch is stale. */
  registered(image: MetadataImage, brokerId: number, brokerEpoch: number): BrokerImage {
    const broker = image.brokers.get(brokerId);
    if (broker === undefined) {
      throw new BarnabasError('BROKER_ID_NOT_REGISTERED', `Broker ${brokerId} is not registered. Register it first.`);
    }
    if (broker.epoch !== brokerEpoch) {
      throw new BarnabasError(
        'STALE_BROKER_EPOCH',
        `Stale epoch ${brokerEpoch} for broker ${brokerId}; the current epoch is ${broker.epoch}`,
        { brokerId, brokerEpoch, current: broker.epoch },
      );
    }
    return broker;
  }

  heartbeat(
    image: MetadataImage,
    request: internal.BrokerHeartbeatRequest,
    nowMs: number,
  ): Decision<internal.BrokerHeartbeatResponse> {
    const broker = this.registered(image, request.brokerId, request.brokerEpoch);
    const { rollback } = this.sessions;
    const caughtUp = request.metadataOffset > broker.epoch;
    this.#generations.recordHeartbeat(broker, request.diskGeneration);
    if (request.diskGeneration !== undefined && request.metadataOffset > image.offset) {
      rollback.recordRollback();
      // A deposed controller may also lag behind a broker, but it cannot commit this record.
      const response = { caughtUp, fenced: broker.fenced, shouldShutDown: false, isMetadataOlder: true };
      return this.#recordGeneration(image, broker, response);
    }
    if (!broker.fenced) rollback.recordServing(broker.id);
    if (broker.inControlledShutdown && !broker.fenced) return this.#leaving(image, broker, caughtUp, nowMs);
    if (broker.fenced) {
      const shouldShutDown = request.wantShutDown;
      if (request.wantFence || shouldShutDown || !caughtUp || rollback.mustWait(image, broker.id, nowMs))
        return reply({ caughtUp, fenced: true, shouldShutDown });
      rollback.recordServing(broker.id);
      return this.#unfence(image, broker);
    }
    if (request.wantShutDown) return this.#beginShutdown(image, broker, caughtUp);
    if (request.wantFence) {
      const plan = new Plan(image);
      this.#fence(plan, broker);
      return plan.decide({ caughtUp, fenced: true, shouldShutDown: false });
    }
    const response = { caughtUp, fenced: false, shouldShutDown: false };
    if (this.#generations.isDueForRecord(broker)) return this.#recordGeneration(image, broker, response);
    const hasUnusableDisk = this.full.isAnyOf(broker.id) || this.stalledDisks.hungDisksOf(broker.id).length > 0;
    return hasUnusableDisk ? this.#handOver(image, broker, response) : reply(response);
  }

  /** Fences the brokers whose sessions have expired and starts to update their partitions. */
  expireSessions(image: MetadataImage, nowMs: number): Decision<readonly number[]> {
    const plan = new Plan(image);
    const expired = this.sessions.expired(image, nowMs);
    this.#fence(plan, ...expired);
    return plan.decide(expired.map(({ id }) => id));
  }

  /**
   * Runs first on a new active controller. Its predecessor may have fenced a broker and crashed before moving all of
   * that broker's leaderships.
   */
  repair(image: MetadataImage): Decision<void> {
    this.restartElections(image);
    return this.continueElections(image);
  }

  #rejectDuplicate(existing: BrokerImage, request: internal.RegisterBrokerRequest, nowMs: number): void {
    // Two processes cannot bind the same address. A new incarnation with the same endpoints therefore proves that the
    // previous one is dead, and need not wait for its session to expire.
    const hasOtherEndpoints = !sameEndpoints(existing.endpoints, request.endpoints);
    if (hasOtherEndpoints && !existing.inControlledShutdown && this.sessions.isAlive(existing, nowMs)) {
      const where = existing.machine === undefined ? '' : ` on machine ${existing.machine}`;
      throw new BarnabasError(
        'DUPLICATE_BROKER_REGISTRATION',
        `Broker ${existing.id} is already running at ${describe(existing.endpoints)}${where}. Give this broker a different node.id, or stop the other one and wait ${this.settings.sessionTimeoutMs} ms.`,
        { brokerId: existing.id },
      );
    }
  }

  #unfence(image: MetadataImage, broker: BrokerImage): Decision<internal.BrokerHeartbeatResponse> {
    const plan = new Plan(image);
    plan.add([this.#change(broker, { fenced: false })]);
    const { topics, brokers } = plan.image;
    const hasAbsentLeader = [...brokers.values()].some(
      (one) => !serves(one) && topics.index.ofBroker(one.id).leaders > 0,
    );
    this.#reelect(plan, hasAbsentLeader ? topics.values() : topics.index.topicsWith('leaderless'), [broker.id]);
    return plan.decide({ caughtUp: true, fenced: false, shouldShutDown: false });
  }

  /** Runs on every heartbeat, since another replica may have caught up or freed space in the meantime. */
  #handOver(
    image: MetadataImage,
    { id }: BrokerImage,
    response: internal.BrokerHeartbeatResponse,
  ): Decision<internal.BrokerHeartbeatResponse> {
    const plan = new Plan(image);
    const { full, stalledDisks, sliceSize } = this;
    const elections = this.#electionsIn(image);
    const hung = elections.changeAll(
      reportedPartitions(
        image,
        stalledDisks.hungDisksOf(id).flatMap(({ topics }) => topics),
      ),
      (partitionRef) =>
        stalledDisks.mustLeaveIsr(id, partitionRef, elections.brokerStates) ? { hung: id } : undefined,
      sliceSize,
    );
    plan.addAll(hung);
    const handedOver = this.#electionsIn(plan.image).changeAll(
      reportedPartitions(plan.image, full.of(id)),
      ({ topic, number, partition: { leader, isr } }) =>
        leader === id && !isr.every((broker) => full.has(broker, topic.id, number)) ? {} : undefined,
      sliceSize - hung.length,
    );
    plan.addAll(handedOver);
    return plan.decideSlice(response, hung.length + handedOver.length >= sliceSize);
  }

  #beginShutdown(
    image: MetadataImage,
    broker: BrokerImage,
    caughtUp: boolean,
  ): Decision<internal.BrokerHeartbeatResponse> {
    const plan = new Plan(image);
    plan.add([this.#change(broker, { inControlledShutdown: true })]);
    this.#moveAwayFrom(plan, broker.id);
    const isLast = [...plan.image.brokers.values()].every(({ id, fenced }) => fenced || id === broker.id);
    // If no other broker can take over, there is nothing to wait for.
    if (isLast) this.#fence(plan, present(plan.image.brokers.get(broker.id), 'the leaving broker'));
    return plan.decide({ caughtUp, fenced: isLast, shouldShutDown: isLast });
  }

  #leaving(
    image: MetadataImage,
    broker: BrokerImage,
    caughtUp: boolean,
    nowMs: number,
  ): Decision<internal.BrokerHeartbeatResponse> {
    if (!this.sessions.hasHandedOverLeadership(image, broker, nowMs)) {
      return reply({ caughtUp, fenced: false, shouldShutDown: false });
    }
    const plan = new Plan(image);
    this.#fence(plan, broker);
    return plan.decide({ caughtUp, fenced: true, shouldShutDown: true });
  }

  /**
   * Runs before the registration, which takes the broker out of every ISR that has another member. Otherwise:
   *   1. The ISR shrinks from {1, 2} to {1}, and the controllers forget that.
   *   2. Broker 1 restarts, and leaves the ISR to broker 2, which lacks committed records.
   *
   * If the broker is not in the ISR, as after a forgotten reassignment, the peers count as lost, so that they do not
   * assign offsets again. That is too late for a peer that may have served since.
   */
  #dropIncompletePeers(plan: Plan, brokerId: number, forgotten: internal.ForgottenMetadata): void {
    const peers = new Set(forgotten.incompletePeers);
    if (peers.size === 0) return;
    const isRecent = isFirstActivationAfter(plan.image, forgotten.sharedActivationId);
    const reported = reportsByPeer(peers);
    for (const peer of plan.image.brokers.keys()) {
      const partitions = reportedPartitions(plan.image, reported.get(peer) ?? []);
      const units = this.#electionsIn(plan.image).changeAll(partitions, ({ partition }) => {
        if (partition.isr.includes(brokerId)) return { mayMissRecords: peer };
        const isLost =
          isRecent && this.sessions.rollback.isCurrent(brokerId, peer) && completeReplicasOf(partition).includes(peer);
        return isLost ? { lost: outdatedReplica(peer) } : undefined;
      });
      plan.addAll(units);
    }
  }

  /**
   * Returns the changes for a new incarnation, since the previous one may still lead partitions. After an unclean
   * shutdown the broker may have lost unsynced writes. With a different log directory it has lost everything. Its
   * `incomplete` replicas fell out of sync, or were removed, in changes that this log has forgotten.
   * It stops at one change more than a slice.
   */
  #restartChanges(
    image: MetadataImage,
    earlier: BrokerImage,
    request: internal.RegisterBrokerRequest,
    incomplete: ReadonlySet<string>,
  ): Unit[] {
    const { id } = earlier;
    const { previousBrokerEpoch, logDirectoryId = earlier.logDirectoryId } = request;
    // Registrations from earlier versions have no directory id. Assume that the disk is the same.
    const hasLostDisk = logDirectoryId !== (earlier.logDirectoryId ?? logDirectoryId);
    // A running broker changes the id if it finds that its directory is an older copy. Only the tail is lost then.
    const fromOffset = request.incarnationId === earlier.incarnationId ? undefined : 0;
    const lost = hasLostDisk ? { lost: { brokerId: id, fromOffset, toOffset: undefined } } : {};
    const asRegistered = configuredAsRegistered(earlier);
    const wasUnclean = previousBrokerEpoch !== earlier.epoch;
    const elections = this.#electionsIn(image);
    return elections.changeAll(
      image.topics.index.partitionsOn(id),
      ({ topic, number, partition }) => {
        const { leader, isr, eligibleLeaderReplicas, offlineReplicas } = partition;
        const counts = leader === id || isr.includes(id) || eligibleLeaderReplicas.includes(id);
        if (!counts && !offlineReplicas.includes(id)) return undefined;
        if (counts && !hasLostDisk && incomplete.has(partitionDataId({ topicId: topic.id, partition: number })))
          return { restarted: id, lost: outdatedReplica(id) };
        const mayMissRecords = wasUnclean && counts && elections.rulesOf(topic).mayLoseWrites(asRegistered);
        return { restarted: id, ...(mayMissRecords ? { mayMissRecords: id } : {}), ...lost };
      },
      this.sliceSize + 1,
    );
  }

  /**
   * Fences all the brokers before running any election. Otherwise a partition could move, even uncleanly, to the next
   * broker to be fenced, although its last in-sync replica will come back.
   */
  #fence(plan: Plan, ...brokers: readonly BrokerImage[]): void {
    for (const broker of brokers) plan.add([this.#change(broker, { fenced: true })]);
    this.#moveAwayFrom(plan, ...brokers.map(({ id }) => id));
  }

  #moveAwayFrom(plan: Plan, ...ids: readonly number[]): void {
    const { topics } = plan.image;
    if (ids.some((id) => topics.index.ofBroker(id).replicas > 0)) this.#reelect(plan, topics.values(), ids);
  }

  /** Plans the first slice, unless earlier elections are pending. Many brokers may change in one turn. */
  #reelect(plan: Plan, topics: Iterable<TopicImage>, brokerIds: readonly number[]): void {
    const isFirst = this.#pending.isEmpty;
    this.#pending.add(topics, brokerIds);
    if (isFirst) plan.addAll(this.#pending.takeSlice(this.#electionsIn(plan.image), this.sliceSize));
  }

  #electionsIn(image: MetadataImage): PartitionElections {
    return new PartitionElections(image, this.settings.defaults, this.full);
  }

  #recordGeneration<T>(image: MetadataImage, broker: BrokerImage, response: T): Decision<T> {
    const plan = new Plan(image);
    plan.add([this.#change(broker, {})]);
    return plan.decide(response);
  }

  #change(
    broker: BrokerImage,
    change: { readonly fenced?: boolean; readonly inControlledShutdown?: boolean },
  ): internal.MetadataRecord {
    const diskGeneration = this.#generations.of(broker);
    const brokerRegistrationChange = {
      brokerId: broker.id,
      brokerEpoch: broker.epoch,
      ...change,
      ...(diskGeneration === undefined ? {} : { diskGeneration }),
    };
    return { record: { $case: 'brokerRegistrationChange', brokerRegistrationChange } };
  }
}

/** Groups entries of the form TOPIC_ID/PARTITION/PEER by peer. Ignores any other entry. */
function reportsByPeer(entries: Iterable<string>): ReadonlyMap<number, { topicId: string; partitions: number[] }[]> {
  const reports = new Map<number, { topicId: string; partitions: number[] }[]>();
  for (const entry of entries) {
    const [, topicId, partition, peer] = /^(.*)\/(\d+)\/(\d+)$/.exec(entry) ?? [];
    if (topicId === undefined) continue;
    const report = reports.get(Number(peer)) ?? [];
    reports.set(Number(peer), report);
    report.push({ topicId, partitions: [Number(partition)] });
  }
  return reports;
}

function isSame(existing: BrokerImage, request: internal.RegisterBrokerRequest): boolean {
  return (
    existing.incarnationId === request.incarnationId &&
    existing.rack === request.rack &&
    sameEndpoints(existing.endpoints, request.endpoints)
  );
}

function sameEndpoints(one: readonly EndpointImage[], other: readonly EndpointImage[]): boolean {
  return describe(one) === describe(other);
}

function describe(endpoints: readonly EndpointImage[]): string {
  return endpoints
    .map(({ name, host, port }) => `${name}://${host}:${port}`)
    .sort()
    .join(',');
}
