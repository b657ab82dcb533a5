/**
 * Self-healing: decides which reassignments the controller starts by itself. One step ends the moves that have finished
 * and starts a few new ones, for these reasons in this order: a broker is gone or a replica stays offline, a disk is
 * filling up, an internal topic lacks replicas, replicas could be spread across more machines or racks, a broker is
 * nearly empty. After the last three kinds, it reorders replicas to even out the preferred leaders (healing-leaders.ts).
 * A step reads the image's index, and searches only a part of a large cluster (healing-scan.ts).
 * Manual: docs/self-healing.md.
 *
 * Invariants (checked by the simulator's `healing` scenario; healing-rules.ts has the rules):
 *   HE1  nothing starts while a broker has started or stopped recently, or has been down for less than the delay
 *   HE2  nothing starts while too many brokers are gone
 *   HE3  a partition that was placed by hand never moves
 *   HE4  at most `maxMoves` partitions with a leader move at a time, and all moves are throttled
 *   HE5  a repair spreads replicas as well as the serving brokers allow, and no other move makes the spread worse
 *   HE6  no move reduces the number of in-sync replicas
 *   HE7  except to reach the replication factor, a replica does not return to a broker that it has recently left
 *
 * It converges: a repair removes a replica from a gone broker, a disk move ends well below the limit, a spread move uses
 * one more domain, and a fill reduces the sum of the squared replica counts. None undoes a move that precedes it in that
 * order.
 */
import { effectiveTopicValue, HEALING_MOVES_KEY, healingMovesOf, NO_LEADER, stateRecord } from '@barnabas/metadata';
import type { ConfiguredBroker, HealingMoveImage, MetadataImage, TopicImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { serves } from './broker-states.js';
import { Plan } from './decision.js';
import type { Decision } from './decision.js';
import { hasUsableLeader } from './election-control.js';
import { healingModeOf, ManualPlacements } from './healing-control.js';
import { FillMoves } from './healing-fill.js';
import { moveKey } from './healing-history.js';
import type { HealingHistory } from './healing-history.js';
import { departureKey, HealingLayout, keyOf, usageOf } from './healing-layout.js';
import { LeaderChanges } from './healing-leaders.js';
import type { HealingRules } from './healing-rules.js';
import { lacksReplicas } from './internal-topic-goals.js';
import type { TopicGoal } from './internal-topic-goals.js';
import { PartitionElections } from './leader-election.js';
import type { HealingScans } from './healing-scan.js';
import type { PartitionAt } from './leader-election.js';
import { isReassigning, targetOf } from './partition-change.js';
import { cancellation, originalOf } from './reassignment-control.js';

export interface HealingInput {
  readonly history: HealingHistory;
  readonly rules: HealingRules;
  readonly defaults: ConfiguredBroker;
  /** The brokers without a working disk, which receive nothing. */
  readonly withFailedDisks: ReadonlySet<number>;
  readonly nowMs: number;
  /** The decision is only described, so the next step must search the same partitions. */
  readonly isPreview?: boolean;
}

export interface HealingStep {
  /** Why nothing can start, if so. */
  readonly hold: string | undefined;
  readonly started: readonly HealingMoveImage[];
  /** What needs an operator. */
  readonly problems: readonly string[];
}

/** A broker with less than this share of the mean replica count is filled, until it is within the tolerance. */
const NEARLY_EMPTY = 0.5;
const FILL_TOLERANCE = 0.05;
/** How long the disk reports may not reflect a completed move: the old log is deleted after a delay. */
const DISK_LAG_MS = 120_000;
/** With a short delay, a move can start before the size of its log is known. */
const MIN_SLOW_MOVE_MS = 60_000;
const MIN_ISR_KEY = 'min.insync.replicas';
const MAX_PROBLEMS = 20;
/** A search for a destination takes about as long as looking at this many partitions. */
const SEARCH_COST = 20;
const MAX_EXPIRED_DEPARTURES = 1_000;

export function heal(image: MetadataImage, input: HealingInput): Decision<HealingStep> {
  return new Step(image, input).decide();
}

class Step {
  readonly #layout: HealingLayout;
  readonly #manual: ManualPlacements;
  readonly #scans: HealingScans;
  readonly #elections: PartitionElections;
  readonly #moves = new Map<string, HealingMoveImage>();
  readonly #filling: Set<number>;
  readonly #growing: Set<string>;
  readonly #dead = new Set<number>();
  readonly #records: internal.MetadataRecord[] = [];
  readonly #started: HealingMoveImage[] = [];
  readonly #problems: string[] = [];
  /** The targets that this step has set, by partition. */
  readonly #targets = new Map<string, readonly number[]>();
  #isBalancingLeaders: boolean;

  constructor(
    private readonly image: MetadataImage,
    private readonly input: HealingInput,
  ) {
    const { history, rules, defaults } = input;
    this.#layout = new HealingLayout(image, history, rules, input.withFailedDisks);
    this.#manual = new ManualPlacements(image);
    this.#scans = input.isPreview === true ? history.scans.copy() : history.scans;
    this.#elections = new PartitionElections(image, defaults);
    const { moves, filling, growing = [], isBalancingLeaders = false } = healingMovesOf(image);
    this.#isBalancingLeaders = isBalancingLeaders;
    this.#growing = new Set(growing.filter((id) => image.topics.withId(id) !== undefined));
    this.#filling = new Set(filling);
    for (const move of moves) {
      const partition = image.topics.partition(move.topicId, move.partition);
      if (partition !== undefined && isReassigning(partition)) this.#moves.set(moveKey(move), move);
    }
    for (const move of this.#unreportedMoves()) this.#layout.reserve(move);
  }

  decide(): Decision<HealingStep> {
    const hold = this.#hold();
    this.#scans.isRepairUnfinished = false;
    if (hold === undefined) {
      this.#repair();
      // The other moves are optional, so they give way to repairs and to an operator's reassignments.
      const isVoluntary = (partitionRef: PartitionAt): boolean =>
        (this.#moves.get(keyOf(partitionRef))?.reason ?? 'gone') !== 'gone';
      const isBusy = (partitionRef: PartitionAt): boolean =>
        isReassigning(partitionRef.partition) &&
        partitionRef.partition.leader !== NO_LEADER &&
        !isVoluntary(partitionRef);
      if (this.#started.length === 0 && !hasAny(this.image.topics.index.partitionsWith('reassigning'), isBusy)) {
        this.#drainFullDisks();
        for (const goal of this.input.history.internalTopics.of(this.image, this.input.withFailedDisks)) {
          if (lacksReplicas(goal)) this.#grow(goal);
          else this.#finishGrowth(goal);
        }
        this.#spread();
        this.#fill();
        if (this.#isBalancingLeaders && this.#moves.size === 0) this.#balanceLeaders();
      }
    } else this.#reportLongHold(hold);
    this.#reportSlowMoves();
    const plan = new Plan(this.image);
    // One unit, so that a broker learns of the throttle together with the move.
    plan.add([...this.#stateRecords(), ...this.#records]);
    return plan.decide({ hold, started: this.#started, problems: this.#problems });
  }

  /** Enforces HE1 and HE2, and finds the brokers that are gone. */
  #hold(): string | undefined {
    const { history, rules, nowMs } = this.input;
    const mode = healingModeOf(this.image);
    if (mode === 'off') return 'Self-healing is off. Run "barnabas features upgrade", then "barnabas healing resume".';
    if (mode === 'paused') return 'Self-healing is paused. Run "barnabas healing resume" to continue.';
    const downBrokers = [...this.image.brokers.values()]
      .filter((broker) => !serves(broker))
      .sort((one, other) => one.id - other.id);
    for (const broker of downBrokers.filter(({ id }) => this.image.topics.index.ofBroker(id).replicas > 0)) {
      const remainingMs = rules.deadAfterMs() - history.unchangedMs(broker, nowMs);
      if (remainingMs > 0)
        return `Broker ${broker.id} is down. Its replicas move in ${duration(remainingMs)}, unless it returns.`;
      this.#dead.add(broker.id);
    }
    // A broker that has only replicas which can never move must not block all later repairs.
    const missed = this.#deadWithMovableReplicas();
    const brokers = this.image.brokers.size - downBrokers.length + missed.length;
    if (rules.isMassFailure(missed.length, brokers)) {
      const hold = `Too many brokers are gone at once (${missed.join(', ')} of ${brokers}). Start them, or run "barnabas brokers decommission" for those that are lost.`;
      this.#report(hold);
      return hold;
    }
    const leftMs = rules.settleMs() - history.quietMs(this.image, nowMs);
    if (leftMs <= 0) return undefined;
    return `A node has started or stopped, which may be a rolling restart. Moves can start in ${duration(leftMs)}.`;
  }

  #deadWithMovableReplicas(): readonly number[] {
    const remaining = new Set(this.#dead);
    for (const topic of this.image.topics.values()) {
      if (remaining.size === 0) break;
      if (!this.#mayMoveAny(topic)) continue;
      topic.partitions.forEach((partition, number) => {
        const { replicas } = partition;
        if (replicas.length > 1 && includesAny(replicas, remaining) && this.#mayMove({ topic, number, partition }))
          for (const id of replicas) remaining.delete(id);
      });
    }
    return [...this.#dead].filter((id) => !remaining.has(id));
  }

  /** A pause that was forgotten, or a broker that keeps restarting, can hold up a repair indefinitely. */
  #reportLongHold(hold: string): void {
    const { history, rules, nowMs } = this.input;
    if (this.#problems.length > 0 || healingModeOf(this.image) === 'off') return;
    for (const broker of this.image.brokers.values()) {
      const downMs = serves(broker) ? 0 : history.unchangedMs(broker, nowMs);
      if (downMs > rules.stuckAfterMs(0) && this.#layout.countOf(broker.id) > 0)
        this.#report(`Broker ${broker.id} has been down for ${duration(downMs)}, and no repair can start. ${hold}`);
    }
  }

  #reportSlowMoves(): void {
    const { history, rules, nowMs } = this.input;
    for (const move of this.#moves.values()) {
      const ageMs = history.ageOf(move, nowMs);
      if (ageMs <= Math.max(MIN_SLOW_MOVE_MS, rules.stuckAfterMs(move.bytes)) || this.#started.includes(move)) continue;
      const name = `${this.image.topics.withId(move.topicId)?.name}-${move.partition}`;
      this.#report(
        `${name} has been moving for ${duration(ageMs)}. Check its brokers, and that barnabas.healing.throttled.rate exceeds its write rate.`,
      );
    }
  }

  #repair(): void {
    const scans = this.#scans;
    const { index } = this.image.topics;
    const topics =
      this.#dead.size === 0
        ? [...index.topicsWith('withOfflineReplicas')]
        : [...index.topicsWith('withOfflineReplicas', 'underReplicated', 'leaderless')];
    const damaged = new Map<string, PartitionAt>();
    const consider = (partitionRef: PartitionAt): void => {
      if (!this.#isDamaged(partitionRef)) return;
      damaged.set(keyOf(partitionRef), partitionRef);
      scans.repair.charge(SEARCH_COST);
    };
    for (const partitionRef of scans.repair.partitions(topics)) consider(partitionRef);
    scans.isRepairUnfinished = scans.repair.isExhausted;
    // These must not wait for the scan to come by.
    const known = this.#partitionsOf([...this.#moves.values(), ...scans.unrepairable]);
    for (const partitionRef of [...known, ...this.#mostEndangered(topics)]) consider(partitionRef);
    const byIsr = [...damaged.values()].sort((one, other) => one.partition.isr.length - other.partition.isr.length);
    const unrepairable: HealingScans['unrepairable'][number][] = [];
    for (const partitionRef of byIsr) {
      const problem = this.#repairOne(partitionRef);
      if (problem === undefined) continue;
      this.#report(`${partitionRef.topic.name}-${partitionRef.number} ${problem}`);
      unrepairable.push({ topicId: partitionRef.topic.id, partition: partitionRef.number });
    }
    scans.unrepairable = unrepairable.slice(0, MAX_PROBLEMS);
  }

  #isDamaged(partitionRef: PartitionAt): boolean {
    const { history, rules, nowMs } = this.input;
    const { offlineReplicas } = partitionRef.partition;
    const hasFailed = (id: number): boolean => {
      if (!offlineReplicas.includes(id)) return false;
      const move = this.#moves.get(keyOf(partitionRef));
      // An offline replica keeps a move from completing.
      const isStuck = move !== undefined && history.ageOf(move, nowMs) > rules.deadAfterMs();
      return isStuck || history.offlineMs(keyOf(partitionRef), id, nowMs) > rules.deadAfterMs();
    };
    return targetOf(partitionRef.partition).some((id) => this.#dead.has(id) || hasFailed(id));
  }

  *#partitionsOf(ids: HealingScans['unrepairable']): Generator<PartitionAt, void, undefined> {
    for (const { topicId, partition: number } of ids) {
      const topic = this.image.topics.withId(topicId);
      const partition = topic?.partitions[number];
      if (topic !== undefined && partition !== undefined) yield { topic, number, partition };
    }
  }

  /** Of the partitions that may be repaired, those with the smallest ISR, and enough of them to fill all slots. */
  #mostEndangered(topics: readonly TopicImage[]): readonly PartitionAt[] {
    const limit = this.input.rules.maxMoves();
    const found: PartitionAt[] = [];
    let isrLimit = Infinity;
    for (const topic of topics) {
      if (!this.#mayMoveAny(topic)) continue;
      topic.partitions.forEach((partition, number) => {
        if (partition.isr.length >= isrLimit || !hasUsableLeader(partition) || isReassigning(partition)) return;
        if (partition.offlineReplicas.length === 0 && !includesAny(partition.replicas, this.#dead)) return;
        const partitionRef = { topic, number, partition };
        if (!this.#isDamaged(partitionRef) || !this.#mayMove(partitionRef)) return;
        found.push(partitionRef);
        if (found.length < limit) return;
        found.sort((one, other) => one.partition.isr.length - other.partition.isr.length).length = limit;
        isrLimit = found.at(-1)?.partition.isr.length ?? 0;
      });
    }
    return found;
  }

  /** Returns the reason if the partition cannot be repaired. */
  #repairOne(partitionRef: PartitionAt): string | undefined {
    const { partition } = partitionRef;
    const { isr, offlineReplicas, addingReplicas } = partition;
    const isVoluntary = this.#moves.has(keyOf(partitionRef));
    if (!this.#mayMove(partitionRef))
      return `was placed by hand. Reassign it, or run "barnabas healing release ${partitionRef.topic.name}".`;
    if (!hasUsableLeader(partition))
      return 'has no leader to copy from. Start one of its brokers, or see "barnabas topics describe --unavailable".';
    if (isReassigning(partition) && !isVoluntary)
      return 'is being reassigned to a broker that is gone or cannot store it. Change or cancel that reassignment.';
    const needsSlot = !isVoluntary && !this.#hasSlot();
    const displaced = needsSlot ? this.#displaceableMove() : undefined;
    if (needsSlot && displaced === undefined) return undefined;
    const target = [...targetOf(partition)];
    const isDead = (id: number): boolean => (this.#dead.has(id) || offlineReplicas.includes(id)) && !isr.includes(id);
    for (const [index, id] of target.entries()) {
      if (!isDead(id)) continue;
      const replacement = this.#layout.replacementFor(
        partitionRef,
        target.filter((other) => !isDead(other)),
      );
      if (replacement === undefined) {
        if (isVoluntary && addingReplicas.every(isDead)) this.#cancel(partitionRef);
        return 'needs another broker with free space, in a rack and on a machine that keep its replicas apart. Add a broker.';
      }
      target[index] = replacement;
    }
    if (displaced !== undefined) this.#cancel(displaced);
    if (isVoluntary || this.#hasSlot()) this.#start(partitionRef, target, 'gone');
    return undefined;
  }

  /** The latest optional move that can be cancelled without losing an in-sync replica, and needs no repair itself. */
  #displaceableMove(): PartitionAt | undefined {
    for (const { topicId, partition: number, reason } of [...this.#moves.values()].reverse()) {
      const topic = this.image.topics.withId(topicId);
      const partition = topic?.partitions[number];
      if (reason === 'gone' || topic === undefined || partition === undefined) continue;
      const { leader, replicas, isr, addingReplicas, offlineReplicas } = partition;
      if (leader === NO_LEADER || offlineReplicas.length > 0 || replicas.some((id) => this.#dead.has(id))) continue;
      if (partition.lostReplicas === undefined && !addingReplicas.some((id) => isr.includes(id)))
        return { topic, number, partition };
    }
    return undefined;
  }

  #drainFullDisks(): void {
    const { history, rules } = this.input;
    for (const [id, disks] of history.disks) {
      if (!serves(this.image.brokers.get(id))) continue;
      for (const disk of disks) {
        const isFull = (): boolean => {
          const leaving = this.#unreportedMoves().filter(({ from }) => from.includes(id));
          return usageOf(disk, -leaving.reduce((sum, { bytes }) => sum + bytes, 0)) > rules.settings.maxDiskUsage;
        };
        if (!isFull()) continue;
        for (const { topicId, partition: number, sizeBytes } of disk.replicas) {
          const topic = this.image.topics.withId(topicId);
          const partition = topic?.partitions[number];
          if (topic === undefined || partition?.replicas.includes(id) !== true || sizeBytes === 0) continue;
          const partitionRef = { topic, number, partition };
          const canMove = this.#hasSlot() && isFull() && this.#isIdle(partitionRef);
          const to = canMove ? this.#layout.destination(partitionRef, id) : undefined;
          if (to !== undefined) this.#start(partitionRef, replaceReplica(partitionRef, id, to), 'disk');
        }
        if (!isFull() || !this.#hasSlot()) continue;
        this.#report(
          `A disk of broker ${id} is ${Math.round(100 * usageOf(disk))}% full, and no other broker can take its replicas. Add a broker, or free space.`,
        );
      }
    }
  }

  /** Adds replicas to an internal topic that was created when the cluster was smaller. */
  #grow({ topic, configuredFactor, possibleFactor }: TopicGoal): void {
    const minIsr = effectiveTopicValue(this.image, topic.name, MIN_ISR_KEY, this.input.defaults);
    if (possibleFactor < configuredFactor && possibleFactor <= minIsr) {
      this.#report(
        `${topic.name} lacks replicas, but with ${possibleFactor} and ${MIN_ISR_KEY}=${minIsr}, it would reject writes whenever a broker stops. Add a broker.`,
      );
      return;
    }
    for (const [number, partition] of topic.partitions.entries()) {
      const partitionRef = { topic, number, partition };
      const target = [...targetOf(partition)];
      if (target.length >= possibleFactor) continue;
      if (!this.#mayMove(partitionRef))
        this.#report(
          `${topic.name} lacks replicas, but was placed by hand. Reassign it, or run "barnabas healing release ${topic.name}".`,
        );
      if (!this.#isIdle(partitionRef) || !this.#hasSlot()) continue;
      while (target.length < possibleFactor) {
        const id = this.#layout.replacementFor(partitionRef, target);
        if (id === undefined) break;
        target.push(id);
      }
      if (target.length < possibleFactor) {
        this.#report(`${topic.name} lacks replicas, and too few brokers have free space. Add a broker, or free space.`);
        continue;
      }
      // Controllers of earlier releases read the reason, so it must be one that they know.
      this.#start(partitionRef, target, 'spread');
      this.#growing.add(topic.id);
    }
  }

  /** Raises min.insync.replicas to the value that the topic would be created with now, which tolerates one failure. */
  #finishGrowth({ topic, minInSyncReplicas }: TopicGoal): void {
    const isInSync = topic.partitions.every(({ isr, replicas }) => isr.length === replicas.length);
    if (!isInSync || !this.#growing.delete(topic.id)) return;
    const minIsr = Math.min(minInSyncReplicas, ...topic.partitions.map((partition) => targetOf(partition).length - 1));
    if (minIsr <= effectiveTopicValue(this.image, topic.name, MIN_ISR_KEY, this.input.defaults)) return;
    const config = {
      resourceType: internal.ConfigRecordResourceType.TOPIC,
      resourceName: topic.name,
      key: MIN_ISR_KEY,
      value: String(minIsr),
    };
    this.#records.push({ record: { $case: 'config', config } });
  }

  /** Undoes the compromises of repairs once the missing rack or machine is back. */
  #spread(): void {
    const layout = this.#layout;
    const scan = this.#scans.spread;
    for (const partitionRef of scan.partitions(this.#movableTopics())) {
      const unused = layout.unusedDomains(partitionRef.partition.replicas);
      if (unused === 0 || !this.#isIdle(partitionRef)) continue;
      if (!this.#hasSlot()) return;
      scan.charge(SEARCH_COST * partitionRef.partition.replicas.length);
      const { replicas } = partitionRef.partition;
      for (const from of replicas.toSorted((one, other) => layout.countOf(other) - layout.countOf(one))) {
        // Moving a replica that is alone in its domains gains nothing, wherever it goes.
        if (!layout.sharesDomain(replicas, from)) continue;
        const helps = (to: number): boolean => layout.unusedDomains(replaceReplica(partitionRef, from, to)) < unused;
        const to = layout.destination(partitionRef, from, helps);
        if (to === undefined) continue;
        this.#start(partitionRef, replaceReplica(partitionRef, from, to), 'spread');
        break;
      }
    }
  }

  #fill(): void {
    const layout = this.#layout;
    const ids = layout.open.map(({ id }) => id);
    const meanOf = (brokers: typeof layout.open): number =>
      brokers.reduce((sum, { id }) => sum + layout.countOf(id), 0) / brokers.length;
    let scanned: readonly PartitionAt[] | undefined;
    const candidates = () => (scanned ??= [...this.#scans.fill.partitions(this.#movableTopics())]);
    const moves = new FillMoves(this.image, layout, candidates, (partitionRef) => this.#isIdle(partitionRef));
    for (;;) {
      const mean = meanOf(layout.open);
      const most = Math.max(...ids.map((id) => layout.countOf(id)));
      const isBelow = (id: number, goal: number): boolean =>
        layout.countOf(id) < goal && layout.countOf(id) + 2 <= most;
      for (const id of this.#filling) {
        // The brokers of a small rack hold more than the mean, because each partition needs a replica there.
        const rack = layout.open.filter((broker) => broker.rack === this.image.brokers.get(id)?.rack);
        if (!ids.includes(id) || !isBelow(id, (1 - FILL_TOLERANCE) * Math.max(mean, meanOf(rack))))
          this.#filling.delete(id);
      }
      const underfilled = ids.filter((id) => this.#filling.has(id) || isBelow(id, NEARLY_EMPTY * mean));
      const move = this.#hasSlot() ? moves.next(underfilled) : undefined;
      if (move === undefined) return;
      if (underfilled.includes(move.to)) this.#filling.add(move.to);
      this.#start(move.partitionRef, replaceReplica(move.partitionRef, move.from, move.to), 'fill');
    }
  }

  /** Runs only after spread and fill moves, so that a settled cluster keeps the leaders that an operator has chosen. */
  #balanceLeaders(): void {
    const changes = new LeaderChanges(this.#movableTopics(), this.#layout, (one) => this.#isIdle(one));
    while (this.#hasSlot()) {
      const change = changes.next();
      if (change === undefined) break;
      const { partitionRef, to } = change;
      this.#start(partitionRef, [to, ...partitionRef.partition.replicas.filter((id) => id !== to)], 'fill');
    }
    this.#isBalancingLeaders = this.#started.length > 0;
  }

  #start(partitionRef: PartitionAt, target: readonly number[], reason: HealingMoveImage['reason']): void {
    const record = this.input.rules.start(this.#elections, partitionRef, target);
    const original = originalOf(partitionRef.partition);
    const from = original.filter((id) => !target.includes(id));
    const to = target.filter((id) => !original.includes(id));
    const move = {
      topicId: partitionRef.topic.id,
      partition: partitionRef.number,
      reason,
      from,
      to,
      bytes: this.#layout.sizeOf(partitionRef),
    };
    this.#targets.set(keyOf(partitionRef), target);
    if (record === undefined) return;
    this.#records.push(...from.map((id) => stateRecord(departureKey(partitionRef, id), '')), record);
    this.#moves.set(keyOf(partitionRef), move);
    this.#started.push(move);
    if (reason === 'spread' || reason === 'fill') this.#isBalancingLeaders = true;
    this.#layout.retarget(targetOf(partitionRef.partition), target);
    this.#layout.reserve(move);
  }

  #cancel(partitionRef: PartitionAt): void {
    const record = cancellation(this.#elections, partitionRef);
    if (record !== undefined) this.#records.push(record);
    this.#targets.set(keyOf(partitionRef), originalOf(partitionRef.partition));
    this.#moves.delete(keyOf(partitionRef));
  }

  #stateRecords(): readonly internal.MetadataRecord[] {
    const { history, rules, nowMs } = this.input;
    const { controllerState } = this.image;
    const [moves, filling, growing] = [[...this.#moves.values()], [...this.#filling], [...this.#growing]];
    const text =
      moves.length + filling.length + growing.length === 0 && !this.#isBalancingLeaders
        ? undefined
        : JSON.stringify({
            bytesPerSecond: rules.bytesPerSecond(),
            moves,
            filling,
            ...(growing.length > 0 && { growing }),
            ...(this.#isBalancingLeaders && { isBalancingLeaders: true }),
          });
    const expired = history.departuresUntil(nowMs - rules.returnAfterMs()).filter((key) => controllerState.has(key));
    return [
      ...(text === controllerState.get(HEALING_MOVES_KEY) ? [] : [stateRecord(HEALING_MOVES_KEY, text)]),
      ...expired.slice(0, MAX_EXPIRED_DEPARTURES).map((key) => stateRecord(key, undefined)),
    ];
  }

  /** The moves whose effect on the disks may be missing from the brokers' reports. */
  #unreportedMoves(): readonly HealingMoveImage[] {
    const { history, rules, nowMs } = this.input;
    const sinceMs = nowMs - Math.min(DISK_LAG_MS, rules.settings.delayMs);
    const finishing = healingMovesOf(this.image).moves.filter((move) => !this.#moves.has(moveKey(move)));
    const endedMoves = history.ended.filter(({ atMs }) => atMs > sinceMs).map(({ move }) => move);
    return [...this.#moves.values(), ...finishing, ...endedMoves];
  }

  /** A move that copies nothing must not keep others from starting. */
  #hasSlot(): boolean {
    const isCopying = ({ topicId, partition: number, from, to }: HealingMoveImage): boolean => {
      const partition = this.image.topics.partition(topicId, number);
      if (partition === undefined || partition.leader === NO_LEADER) return false;
      // A growing partition may use every broker, so one that fails cannot be replaced, and the move waits for it.
      const isCatchingUp = (id: number): boolean =>
        !partition.isr.includes(id) && !partition.offlineReplicas.includes(id) && !this.#dead.has(id);
      return from.length > 0 || to.length === 0 || to.some(isCatchingUp);
    };
    return [...this.#moves.values()].filter(isCopying).length < this.input.rules.maxMoves();
  }

  #mayMoveAny(topic: TopicImage): boolean {
    return this.input.rules.mayMove(this.#manual.hasAll(topic));
  }

  #movableTopics(): readonly TopicImage[] {
    return [...this.image.topics.values()].filter((topic) => this.#mayMoveAny(topic));
  }

  #mayMove(partitionRef: PartitionAt): boolean {
    return this.input.rules.mayMove(this.#manual.has(partitionRef.topic.id, partitionRef.number));
  }

  /** Whether the partition is healthy and free for an optional move. */
  #isIdle(partitionRef: PartitionAt): boolean {
    const { replicas, isr, leader, offlineReplicas } = partitionRef.partition;
    const isHealthy = leader !== NO_LEADER && isr.length === replicas.length && offlineReplicas.length === 0;
    return (
      isHealthy &&
      !isReassigning(partitionRef.partition) &&
      !this.#targets.has(keyOf(partitionRef)) &&
      this.#mayMove(partitionRef)
    );
  }

  #report(problem: string): void {
    if (this.#problems.length < MAX_PROBLEMS && !this.#problems.includes(problem)) this.#problems.push(problem);
  }
}

function hasAny<T>(items: Iterable<T>, matches: (item: T) => boolean): boolean {
  for (const item of items) if (matches(item)) return true;
  return false;
}

function includesAny(ids: readonly number[], wanted: ReadonlySet<number>): boolean {
  for (const id of ids) if (wanted.has(id)) return true;
  return false;
}

function replaceReplica({ partition }: PartitionAt, from: number, to: number): readonly number[] {
  return partition.replicas.map((id) => (id === from ? to : id));
}

function duration(ms: number): string {
  return ms > 90_000 ? `${Math.ceil(ms / 60_000)} min` : `${Math.ceil(ms / 1_000)} s`;
}
