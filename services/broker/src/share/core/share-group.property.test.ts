/**
 * Randomized runs of a share group. Consumers join, leave, accept, release, reject and stall. Coordinators crash, lose
 * uncommitted records, and reload a compacted log. A model that sees only what consumers receive checks that
 * no accepted record is redelivered, no record is lost, keys stay in order, and delivery counts are correct.
 */
import { SeededRandom } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { Now } from '../../coordinator/core/coordinator-shard.js';
import { Backlog } from './backlog.js';
import { decodeShareRecord, encodeShareRecord } from './record.js';
import type { ShareRecord } from './record.js';
import { DEFAULT_SHARE_SETTINGS } from './settings.js';
import { ShareShard } from './share-shard.js';
import type { ShareDecision } from './share-shard.js';
import type { ReadRecord, SharePartition } from './share-partition.js';

const SEEDS = 25;
const STEPS = 250;
const LIMIT = 4;
const LOCK_MS = 500;
const SHARE_PARTITION = { groupId: 'g', topicId: 't', partition: 0 };
const { ACCEPT, RELEASE, REJECT, RENEW } = v1.AcknowledgeType;

interface HeldRecord {
  readonly memberId: string;
  readonly offset: number;
  readonly deliveries: number;
}

class RandomizedRun {
  readonly #random: SeededRandom;
  /** The records in __share_group_state. */
  #log: ShareRecord[] = [];
  #committed = 0;
  #core = new ShareShard(DEFAULT_SHARE_SETTINGS);
  #now: Now = { monotonicMs: 0, wallMs: 1_000_000 };
  readonly #records: ReadRecord[] = [];
  #endOffset = 0;
  /** Callbacks to run once the log is committed up to `end`. */
  #later: { readonly end: number; readonly run: () => void }[] = [];
  #heldRecords: HeldRecord[] = [];
  /** Offsets that a consumer has accepted, although it may never get the response. */
  readonly #acceptRequested = new Set<number>();
  /** Accepted offsets whose response has arrived. */
  readonly accepted = new Set<number>();
  readonly dead = new Set<number>();
  /** Offsets being written to the dead letter topic, and those that this coordinator has written there. */
  #deadLettering = new Set<number>();
  #deadLettered = new Set<number>();
  readonly #deliveries = new Map<number, number>();
  #members = 0;

  constructor(readonly seed: number) {
    this.#random = new SeededRandom(seed);
    const settings = v1.ShareGroupSettings.create({
      deliveryCountLimit: LIMIT,
      recordLockDurationMs: LOCK_MS,
      deadLetterTopic: 'dead',
      retryBackoffMs: 40,
    });
    this.#write({
      records: [{ type: 'group', groupId: 'g', value: { settings, config: undefined } }],
      response: undefined,
    });
    this.#write(this.#core.start([{ ...SHARE_PARTITION, startOffset: 0 }]));
    this.#commit(this.#log.length);
    this.#partition.begin();
  }

  get #partition(): SharePartition {
    return this.#core.group('g')?.partition('t', 0) as SharePartition;
  }

  #write<T>({ records, response }: ShareDecision<T>): T {
    for (const record of records) {
      this.#log.push(decodeShareRecord(encodeShareRecord(record)));
      this.#core.replay(record, this.#now);
    }
    this.#core.check(records);
    return response;
  }

  #whenCommitted(run: () => void): void {
    this.#later.push({ end: this.#log.length, run });
  }

  #commit(end: number): void {
    this.#committed = Math.max(this.#committed, end);
    const due = this.#later.filter((item) => item.end <= this.#committed);
    this.#later = this.#later.filter((item) => item.end > this.#committed);
    for (const { run } of due) run();
  }

  step(): void {
    const choice = this.#random.below(100);
    if (choice < 25) this.#produce();
    else if (choice < 30) this.#join();
    else if (choice < 33) this.#leave();
    else if (choice < 70) this.#acknowledge();
    else if (choice < 85) this.#advance(this.#random.below(200));
    else if (choice < 87) this.#crash();
    else this.#commit(this.#committed + this.#random.below(this.#log.length - this.#committed + 1));
    this.#dispatch();
  }

  /** Runs without faults, and checks that every record is processed. */
  finish(): void {
    for (let round = 0; round < 2_000 && this.#partition.startOffset < this.#endOffset; round++) {
      if (this.#members === 0 || (this.#core.group('g')?.members.size ?? 0) === 0) this.#join();
      this.#dispatch();
      this.#commit(this.#log.length);
      for (const held of [...this.#heldRecords]) this.#sendAcknowledgement(held, ACCEPT);
      this.#commit(this.#log.length);
      this.#advance(100);
    }
    expect(this.#partition.startOffset).toBe(this.#endOffset);
    expect([...this.#core.deadLetters()]).toEqual([]);
    const done = this.#records.filter(({ offset }) => this.#acceptRequested.has(offset) || this.dead.has(offset));
    expect(done).toHaveLength(this.#records.length);
  }

  #produce(): void {
    for (let remaining = 1 + this.#random.below(4); remaining > 0; remaining--) {
      // Transaction markers leave gaps.
      const offset = this.#endOffset + (this.#random.below(8) === 0 ? 1 : 0);
      this.#endOffset = offset + 1;
      const isDelayed = this.#random.below(5) === 0;
      const keyHash = this.#random.below(5) - 1;
      const deliverAtMs = isDelayed ? this.#now.wallMs + this.#random.below(1_000) : 0;
      this.#records.push({ offset, timestampMs: this.#now.wallMs, keyHash, deliverAtMs, expiresAtMs: Infinity });
    }
  }

  #join(): void {
    const memberId = `m${++this.#members}`;
    const group = this.#core.group('g');
    const maxRecords = 1 + this.#random.below(6);
    group?.addMember({
      memberId,
      clientId: '',
      topicIds: ['t'],
      maxRecords,
      demand: Infinity,
      isBlocked: false,
      unsentBytes: 0,
      holdMs: Infinity,
      held: new Set(),
      backlog: new Backlog(),
    });
  }

  #leave(): void {
    const [memberId] = this.#core.group('g')?.members.keys() ?? [];
    if (memberId === undefined) return;
    this.#write(this.#core.leave('g', memberId, this.#random.below(2) === 0, this.#now));
    this.#heldRecords = this.#heldRecords.filter((held) => held.memberId !== memberId);
  }

  #acknowledge(): void {
    const held = this.#heldRecords[this.#random.below(Math.max(1, this.#heldRecords.length))];
    if (held === undefined) return;
    const choice = this.#random.below(20);
    this.#sendAcknowledgement(held, choice < 12 ? ACCEPT : choice < 17 ? RELEASE : choice < 18 ? REJECT : RENEW);
  }

  #sendAcknowledgement(held: HeldRecord, type: v1.AcknowledgeType): void {
    const { offset, memberId } = held;
    const request = { topicId: 't', partition: 0, offsets: [offset], type, reason: '' };
    const rejected = this.#write(this.#core.acknowledge('g', memberId, request, this.#now));
    if (type !== RENEW) this.#heldRecords = this.#heldRecords.filter((item) => item !== held);
    if (rejected.length > 0 || type !== ACCEPT) return;
    this.#acceptRequested.add(offset);
    this.#whenCommitted(() => void this.accepted.add(offset));
  }

  #advance(ms: number): void {
    this.#now = { monotonicMs: this.#now.monotonicMs + ms, wallMs: this.#now.wallMs + ms };
  }

  /** The next coordinator loads the committed records that compaction has kept. */
  #crash(): void {
    const latest = new Map<string, ShareRecord>();
    const clean = this.#random.below(this.#committed + 1);
    for (const record of this.#log.slice(0, clean))
      latest.set(Buffer.from(encodeShareRecord(record).key).toString('hex'), record);
    const left = new Set(latest.values());
    const kept = this.#log.slice(0, clean).filter((record) => left.has(record));
    this.#log = [...kept, ...this.#log.slice(clean, this.#committed)];
    this.#committed = this.#log.length;
    this.#later = [];
    this.#heldRecords = [];
    this.#deadLettering = new Set();
    this.#deadLettered = new Set();
    this.#core = new ShareShard(DEFAULT_SHARE_SETTINGS);
    for (const record of this.#log) this.#core.replay(record, this.#now);
    this.#partition.begin();
  }

  #dispatch(): void {
    const partition = this.#partition;
    const now = this.#now;
    this.#write(this.#core.expire(now));
    if (this.#random.below(3) === 0) partition.prepare(now.wallMs + 300);
    const due = partition.takeDue(now.wallMs, 10);
    const again = due.flatMap((offset) => this.#records[this.#indexOf(offset)] ?? []);
    partition.offerDue(again, due, now.wallMs);
    partition.offer(this.#records.slice(this.#indexOf(partition.readOffset)), this.#endOffset, now.wallMs);
    for (const { member, entries } of this.#write(this.#core.dispatch('g', now))) {
      for (const entry of entries) {
        const { offset, deliveries, keyHash } = entry;
        this.#deliveries.set(offset, (this.#deliveries.get(offset) ?? 0) + 1);
        // The consumer gets the record once all earlier state is committed.
        this.#whenCommitted(() => {
          if (!member.held.has(entry) || entry.deliveries !== deliveries) return;
          entry.partition.sent(entry, this.#now.monotonicMs + LOCK_MS);
          this.#onDelivered({ memberId: member.memberId, offset, deliveries }, keyHash);
        });
      }
    }
    const core = this.#core;
    for (const { offset } of [...core.deadLetters()]) {
      if (this.#deadLettering.has(offset)) continue;
      this.#deadLettering.add(offset);
      this.#whenCommitted(() => {
        this.#deadLettering.delete(offset);
        // After a crash, the dead letter topic may get a duplicate.
        this.dead.add(offset);
        if (this.#core !== core) return;
        if (this.#deadLettered.has(offset)) throw new Error(`${offset} is buried twice`);
        this.#deadLettered.add(offset);
        this.#write(core.markDeadLettered(SHARE_PARTITION, [offset]));
      });
    }
  }

  #indexOf(offset: number): number {
    let low = 0;
    for (let high = this.#records.length; low < high; ) {
      const middle = (low + high) >> 1;
      if ((this.#records[middle] as ReadRecord).offset < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #onDelivered(held: HeldRecord, keyHash: number): void {
    const { offset, deliveries } = held;
    const record = this.#records[this.#indexOf(offset)] as ReadRecord;
    if (this.accepted.has(offset)) throw new Error(`${offset} was accepted, and is delivered again`);
    if (record.deliverAtMs > this.#now.wallMs) throw new Error(`${offset} is delivered before its time`);
    if (deliveries > Math.min(LIMIT, this.#deliveries.get(offset) ?? 0))
      throw new Error(`${offset}: ${deliveries} times`);
    if (keyHash >= 0 && record.deliverAtMs === 0) {
      // All earlier records with this key must be finished, except for delayed ones.
      const { progress, startOffset } = this.#partition;
      const before = this.#records.slice(this.#indexOf(startOffset), this.#indexOf(offset));
      const open = before.filter(
        (item) => item.keyHash === keyHash && item.deliverAtMs === 0 && !progress.isFinished(item.offset),
      );
      const waiting = open.filter((item) => (progress.tried(item.offset)?.deadReason ?? '') === '');
      if (waiting.length > 0) throw new Error(`${offset} is delivered before ${waiting[0]?.offset}, which has its key`);
    }
    this.#heldRecords.push(held);
  }
}

test('under random faults, every record is processed and none is delivered after it was accepted', () => {
  let accepted = 0;
  let dead = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const run = new RandomizedRun(seed);
    try {
      for (let step = 0; step < STEPS; step++) run.step();
      run.finish();
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
    accepted += run.accepted.size;
    dead += run.dead.size;
  }
  expect(accepted).toBeGreaterThan(SEEDS * 50);
  expect(dead).toBeGreaterThan(SEEDS);
});
