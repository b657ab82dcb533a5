/**
 * The cluster of the careless operator. Its metadata and its logs can branch, so the checks of other scenarios, which
 * assume one history, are replaced by a ledger of acknowledgements that is compared with the disks.
 */
import type { ElectionLoss, TopicPartition } from '@barnabas/client';
import { partitionDataId } from '@barnabas/common';
import type { DestructionPermit, LogFacts } from '@barnabas/common';
import { isInternalTopic } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { Cluster } from '../cluster/cluster.js';
import type { ClusterObserver } from '../cluster/cluster.js';
import type { ControllerNode } from '../cluster/nodes/controller-node.js';
import type { ClusterFault } from '../cluster/plan.js';
import { scheduleRemoteOutages } from '../cluster/remote-outages.js';
import { Violation } from '../kernel/violation.js';
import { Bucket } from './bucket.js';
import { BUCKET, holdersOf, readDisk } from './census.js';
import type { Census } from './census.js';
import { checkLastCopies, checkLeastLoss, checkReason, isCoveredBy } from './checks.js';
import type { CarelessBug } from './injected-bugs.js';
import { describeRecord, Ledger } from './ledger.js';
import type { LedgerRecord } from './ledger.js';
import { ProductionBroker, ProductionController } from './nodes.js';
import { drawFeatures, planCareless } from './plan.js';
import type { Feature } from './plan.js';
import { shrinkDisks } from './small-disks.js';

const UNCLEAN_ELECTION = 'Elected a leader that may be missing committed records';

const COUNTED_MESSAGES = [
  ['Disk is full', 'disks that were full'],
  ['Refetching a corrupt replica', 'replicas refetched'],
  ['Removing a damaged log without keeping a copy', 'damaged logs removed without a copy'],
] as const;

/** These can keep a working controller from responding to a command, for at most MAX_SILENCE_MS. */
const SILENCING_FAULTS: readonly ClusterFault[] = ['freeze', 'reset', 'isolation', 'split', 'oneWay'];
const MAX_SILENCE_MS = 6000;

interface UncleanElection {
  readonly topicId: string;
  readonly partition: number;
  readonly leader: number;
  readonly loss: ElectionLoss;
}

interface DiskFault {
  readonly isRollback?: boolean;
  readonly corrupts?: (record: LedgerRecord) => boolean;
}

export class CarelessWorld extends Cluster {
  declare readonly brokers: readonly ProductionBroker[];
  declare readonly bug: CarelessBug;
  readonly features: readonly Feature[];
  readonly ledger = new Ledger();
  /** The controllers that have exited because their log belongs to another quorum, by name. */
  readonly superseded = new Set<string>();
  /** Whether a broker has asked for a recovery since the last one. */
  isRecoveryAdvised = false;
  /** Until this time, a working controller may fail to respond. */
  silencedUntilMs = -1;
  /** The topics whose deletion was requested, but which no controller has deleted yet. */
  readonly pendingDeletions = new Set<string>();
  /** The topics that the operator has created with compaction. */
  readonly compactedTopics = new Set<string>();
  readonly #deletedTopics = new Set<string>();
  /** As BROKER/KEY: corrupted records that a journal or an open value file can restore, but only until it is closed. */
  readonly #maskedDamage = new Set<string>();
  readonly #bucket: Bucket;
  #silencingFaults = 0;
  #inspections: Promise<void> = Promise.resolve();

  constructor(seed: number, bug: CarelessBug) {
    const features = bug.features ?? (bug.actions === undefined ? drawFeatures(seed) : []);
    const bucket = new Bucket();
    const tiering = features.includes('tiering') && { objects: bug.bucket?.(bucket) ?? bucket };
    const observer: { -readonly [K in keyof ClusterObserver]: ClusterObserver[K] } = {};
    super(seed, { ...bug, ...tiering }, (rng) => planCareless(rng, features), observer);
    observer.onReceive = ({ method, isRequest, message }) => {
      if (method !== 'CommitOffsets' || isRequest) return;
      const { results } = message as v1.CommitOffsetsResponse;
      this.counters.count('offsets committed', results.filter(({ error }) => error === undefined).length);
    };
    this.features = features;
    this.#bucket = bucket;
    bucket.watch(this);
    if (features.includes('tiering')) scheduleRemoteOutages(this, bucket);
    if (features.includes('smallDisks')) shrinkDisks(this, this.brokers);
    this.destructionChecks.push((decision, name) => {
      if (decision.verdict === 'destroy') this.#onDestruction(name, decision);
      else this.counters.count(`set aside: ${decision.target.kind}`);
    });
  }

  /** Of several that consider themselves active, the one with the highest term. */
  override get activeController(): ControllerNode | undefined {
    const active = this.controllers.filter(({ isActive }) => isActive);
    return active.sort((a, b) => (b.image?.term ?? 0) - (a.image?.term ?? 0))[0];
  }

  /** Until a controller's log has been replaced, no controller may need an operator. */
  get mayHaveLostQuorum(): boolean {
    const causes = ['controllers wiped', 'controllers rolled back', 'recoveries begun'];
    return causes.some((cause) => this.counters.of(cause) > 0);
  }

  /** The deleted topics that a recovery or a rollback has brought back, although their tiered objects are gone. */
  get revivedTopics(): string[] {
    if (!this.features.includes('tiering')) return [];
    return [...this.#deletedTopics].filter((topic) => this.image?.topics.named(topic) !== undefined);
  }

  override unmetConditions(): string[] {
    return [
      ...this.revivedTopics.map((topic) => `${topic} must be deleted again`),
      ...(this.#bucket.failure === undefined ? [] : [this.#bucket.failure]),
      ...super.unmetConditions(),
    ];
  }

  override runChecks(): void {
    const faults = SILENCING_FAULTS.reduce((sum, fault) => sum + this.counters.of(fault), 0);
    if (faults > this.#silencingFaults) this.silencedUntilMs = this.scheduler.elapsedMs + MAX_SILENCE_MS;
    this.#silencingFaults = faults;
    this.#excuseDeletedTopics();
    const image = this.activeController?.image;
    if (image === undefined || image === this.image) return;
    this.image = image;
    this.#excuseUndetectableRollbacks(image);
  }

  /** Those that clients write to. */
  override partitions(): readonly TopicPartition[] {
    return this.allPartitions().filter(({ topic }) => !isInternalTopic(topic));
  }

  allPartitions(): readonly TopicPartition[] {
    const topics = [...(this.image?.topics.values() ?? [])];
    return topics.flatMap(({ name, partitions }) => partitions.map((_, partition) => ({ topic: name, partition })));
  }

  /** Traces and counts an event. */
  note(what: string, detail = ''): void {
    this.trace.note(`  operator: ${what} ${detail}`);
    this.counters.count(what);
  }

  onLog(name: string, message: string, facts: LogFacts | undefined): void {
    if (message === UNCLEAN_ELECTION) this.#onUncleanElection(name, facts as unknown as UncleanElection);
    const broker = this.brokers.find((one) => one.name === name);
    for (const [start, counter] of COUNTED_MESSAGES) if (message.startsWith(start)) this.counters.count(counter);
    if (message.startsWith('Log directory is an outdated copy')) broker?.rollbacks.onDetected();
    if (message === 'Registered with the controller')
      broker?.rollbacks.onRegistered(this.image, broker.initialGeneration);
    if (typeof facts?.['action'] === 'string') this.#onAdvice(name, facts['action']);
  }

  /** Voters that were rolled back can elect a leader without entries that another controller has applied. */
  isExpectedError(error: unknown): boolean {
    return String(error).includes('to set its log aside') && this.controllers.some(({ disk }) => disk.wasRestored);
  }

  onExit(name: string, error: unknown): boolean {
    if (!(error instanceof BarnabasError)) return this.isExpectedError(error);
    this.#onAdvice(name, error.message);
    if (name.startsWith('broker')) return error.errorName === 'INVALID_REGISTRATION';
    if (error.errorName !== 'INVALID_CONFIG' || !this.mayHaveLostQuorum) return false;
    this.superseded.add(name);
    return true;
  }

  checkLastCopies(): Promise<void> {
    const kept = this.ledger.kept();
    // A disk fault in the same event is still being inspected.
    return this.#inspect((census) =>
      checkLastCopies(
        census,
        kept.filter(({ isDestroyed, isCompacted }) => !isDestroyed && !isCompacted),
      ),
    );
  }

  /** Applies a disk fault, and excuses exactly the records whose last copy it removes. */
  damage(broker: ProductionBroker, apply: () => void, { isRollback = false, corrupts }: DiskFault): void {
    void this.#inspect(async (before) => {
      checkLastCopies(before, this.ledger.kept());
      const { all } = await after;
      const removed = [...this.ledger.appended.values()].filter(
        (record) =>
          holdersOf(before, record.key).includes(broker.id) && (!all.has(record.key) || corrupts?.(record) === true),
      );
      for (const record of removed) {
        const isLasting = (id: number): boolean => id !== broker.id && !this.#maskedDamage.has(`${id}/${record.key}`);
        record.isDestroyed ||= !holdersOf(before, record.key).some(isLasting);
        if (all.has(record.key)) this.#maskedDamage.add(`${broker.id}/${record.key}`);
      }
      const { damagedOn } = this.ledger;
      for (const { key } of removed) damagedOn.set(key, [...(damagedOn.get(key) ?? []), broker.id]);
      // A rollback can also hide an earlier wipe.
      const lacking = [...this.ledger.appended.values()].filter(({ key }) => !all.has(key));
      if (isRollback) broker.rollbacks.onRolledBack(lacking);
    });
    apply();
    const after = readDisk(broker.disk.files);
  }

  protected override createController(id: number): ProductionController {
    return new ProductionController(id, this);
  }

  protected override createBroker(id: number): ProductionBroker {
    return new ProductionBroker(id, this, (...append) => this.runCheck(() => this.ledger.onAppended(...append)));
  }

  /** A deletion that never takes effect excuses nothing. */
  #excuseDeletedTopics(): void {
    for (const topic of this.pendingDeletions) {
      if (!this.controllers.some(({ image }) => image !== undefined && image.topics.named(topic) === undefined))
        continue;
      this.pendingDeletions.delete(topic);
      this.#deletedTopics.add(topic);
      this.ledger.onDeletionRequested((record) => record.topic === topic);
    }
  }

  #excuseUndetectableRollbacks(image: MetadataImage): void {
    for (const { id, rollbacks } of this.brokers) {
      const records = rollbacks.takeLed(image);
      if (records.length === 0) continue;
      void this.#inspect((census) => {
        for (const record of records.filter(({ key }) => !holdersOf(census, key).includes(id))) {
          this.counters.count('records lost in undetectable rollbacks');
          this.ledger.onUndetectableRollback(record);
        }
      });
    }
  }

  #onAdvice(name: string, advice: string): void {
    if (name.startsWith('broker') && advice.includes('recover-quorum')) this.isRecoveryAdvised = true;
  }

  #onDestruction(name: string, permit: DestructionPermit): void {
    this.trace.note(`  ${name} destroys ${JSON.stringify(permit)}`);
    this.counters.count(`destroyed: ${permit.reason.kind}`);
    const broker = this.brokers.find((one) => one.name === name);
    if (broker !== undefined && permit.reason.kind === 'compacted') return this.#onCompaction(broker, permit);
    if (permit.reason.kind === 'held-elsewhere' && permit.reason.copies[0]?.holder === 'tiered storage')
      this.counters.count('tiered segments removed from disks');
    const covered = this.ledger.kept().filter((record) => isCoveredBy(permit, record));
    if (broker === undefined || covered.length === 0) return;
    void this.#inspect((census) => checkReason(census, broker.id, permit, covered, this.ledger.damagedOn));
  }

  #onCompaction({ id }: ProductionBroker, permit: DestructionPermit): void {
    const covered = [...this.ledger.appended.values()].filter((record) => isCoveredBy(permit, record));
    if (covered.every(({ topic }) => isInternalTopic(topic))) return;
    const uncompacted = covered.find(({ topic }) => !this.compactedTopics.has(topic));
    if (uncompacted !== undefined) {
      const facts = describeRecord(uncompacted);
      return this.fail(
        new Violation('destruction-reason', 'a topic is compacted although no user asked for it', facts),
      );
    }
    this.counters.count('logs compacted');
    void this.#inspect((census) => {
      const held = covered.filter(({ key }) => census.get(id)?.live.has(key) === true);
      this.ledger.onCompaction(held.sort((a, b) => a.offset - b.offset));
    });
  }

  #onUncleanElection(controller: string, election: UncleanElection): void {
    const { topicId, partition, leader, loss } = election;
    const {
      replicas = [],
      isr = [],
      leaderEpoch = 0,
    } = this.imageAt(controller)?.topics.partition(topicId, partition) ?? {};
    const dataId = partitionDataId(election);
    const records = this.ledger.readable().filter((record) => partitionDataId(record) === dataId);
    const destroyed = this.ledger.destroyed().filter((record) => partitionDataId(record) === dataId);
    const inspected = replicas.filter((id) => !loss.unaskedBrokers.includes(id));
    this.counters.count('unclean elections');
    this.ledger.onUncleanElection(dataId, !isr.includes(leader), leaderEpoch, loss);
    void this.#inspect((census) => checkLeastLoss(census, records, leader, inspected, destroyed));
  }

  /** A disk fault excuses a broker's missing record only until the broker has that record again. */
  #forgetRepairedDamage(census: Census): void {
    const { damagedOn } = this.ledger;
    for (const [key, ids] of damagedOn) {
      const holders = holdersOf(census, key, 'live');
      for (const id of ids) if (census.get(id)?.all.has(key) !== true) this.#maskedDamage.delete(`${id}/${key}`);
      damagedOn.set(
        key,
        ids.filter((id) => !holders.includes(id) || this.#maskedDamage.has(`${id}/${key}`)),
      );
    }
  }

  /** Reads all disks as they are now. Checks run in order, before the next event. Never rejects. */
  #inspect(check: (census: Census) => void | Promise<void>): Promise<void> {
    const disks = Promise.all(this.brokers.map(async ({ id, disk }) => [id, await readDisk(disk.files)] as const));
    const tiered = this.#bucket.contents();
    this.#inspections = this.#inspections
      .then(async () => {
        const census = new Map(await disks).set(BUCKET, tiered);
        this.#forgetRepairedDamage(census);
        return check(census);
      })
      .catch((error: unknown) => this.fail(error));
    return this.#inspections;
  }
}
