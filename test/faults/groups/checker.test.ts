/** Injects each anomaly once into an otherwise correct history. */
import { GroupChecker } from './checker';
import type { AnomalyKind } from './checker';
import type { Handover } from './handovers';
import type { GroupEvent, Written } from './history';

/** By default, the value at an offset of partition p is 100 p + offset. */
class HistoryBuilder {
  readonly #checker = new GroupChecker(2);
  readonly #written = new Map<number, Written>();
  #atMs = 0;

  later(ms: number): this {
    this.#atMs += ms;
    return this;
  }

  assigned(member: string, partition: number, offset: number): this {
    const memberId = `id of ${member}`;
    return this.#report({ kind: 'assigned', atMs: this.#atMs, member, memberId, partition, offset });
  }

  gone(kind: 'revoked' | 'lost', member: string, partition: number): this {
    return this.#report({ kind, atMs: this.#atMs, member, partition });
  }

  given(member: string, partition: number, ...offsets: number[]): this {
    for (const offset of offsets) this.deliveredValue(member, partition, offset, 100 * partition + offset);
    return this;
  }

  deliveredValue(member: string, partition: number, offset: number, value: number): this {
    this.sent(partition, value, offset);
    return this.#report({ kind: 'record', atMs: this.#atMs, member, partition, offset, value });
  }

  committed(partition: number, offset: number): this {
    return this.#report({ kind: 'committed', atMs: this.#atMs, partition, offset });
  }

  killed(member: string): this {
    return this.#report({ kind: 'kill', atMs: this.#atMs, member });
  }

  fault(kind: 'fault' | 'fault-over'): this {
    return this.#report({ kind, atMs: this.#atMs, node: 'broker-1' });
  }

  owners(partition: number, ...memberIds: string[]): this {
    const owners = [[partition, memberIds.map((member) => `id of ${member}`)]] as const;
    return this.#report({ kind: 'owners', askedMs: this.#atMs - 1, atMs: this.#atMs, owners });
  }

  hindered(member: string): this {
    return this.#report({ kind: 'hindered', atMs: this.#atMs, member });
  }

  free(member: string): this {
    return this.#report({ kind: 'free', atMs: this.#atMs, member });
  }

  sent(partition: number, value: number, offset: number | undefined, isAcknowledged = true): this {
    if (!this.#written.has(value)) this.#written.set(value, { value, partition, isAcknowledged, offset });
    return this;
  }

  forget(value: number): this {
    this.#written.delete(value);
    return this;
  }

  inFlightOf(member: string): number {
    return this.#checker.inFlightOf(member);
  }

  anomalies(): readonly AnomalyKind[] {
    return this.#result().anomalies.map(({ kind }) => kind);
  }

  deliveredToFenced(): number {
    return this.#result().deliveredToFenced;
  }

  handovers(): readonly Handover[] {
    return this.#result().handovers;
  }

  #result() {
    return this.#checker.finish(this.#written.values());
  }

  #report(event: GroupEvent): this {
    this.#checker.observe(event);
    return this;
  }
}

/** A member has read 0 to 4 and committed 3. */
const reading = () => new HistoryBuilder().assigned('a', 0, 0).given('a', 0, 0, 1, 2, 3, 4).committed(0, 3);

describe('consumer group checker', () => {
  it('the checker accepts a graceful handover of a partition between members', () => {
    const builder = reading().committed(0, 5).gone('revoked', 'a', 0).later(10).assigned('b', 0, 5).given('b', 0, 5, 6);
    expect(builder.anomalies()).toEqual([]);
    expect(builder.handovers()).toEqual([
      { partition: 0, from: 'a', to: 'b', ending: 'orderly', isDisturbed: false, start: 5, repeated: 0, inFlight: 0 },
    ]);
  });

  it('the group checker counts the records redelivered after a member is killed, and the records that it had in flight', () => {
    const builder = reading();
    expect(builder.inFlightOf('a')).toBe(2);
    builder.killed('a').later(6_000).assigned('b', 0, 3).given('b', 0, 3, 4, 5);
    expect(builder.anomalies()).toEqual([]);
    expect(builder.handovers()).toEqual([
      { partition: 0, from: 'a', to: 'b', ending: 'killed', isDisturbed: false, start: 3, repeated: 2, inFlight: 2 },
    ]);
  });

  it('the group checker allows redelivery after a graceful handover only during and shortly after a node outage', () => {
    const twice = (builder: HistoryBuilder) => builder.gone('revoked', 'a', 0).assigned('b', 0, 3).given('b', 0, 3, 4);
    expect(twice(reading()).anomalies()).toEqual(['needless-repeat']);
    expect(twice(reading().fault('fault').later(1_000)).anomalies()).toEqual([]);
    expect(twice(reading().fault('fault').fault('fault-over').later(14_000)).anomalies()).toEqual([]);
    expect(twice(reading().fault('fault').fault('fault-over').later(16_000)).anomalies()).toEqual(['needless-repeat']);
  });

  it('the group checker reports redelivery even if the member is killed long after it gave up the partition', () => {
    const builder = reading().gone('revoked', 'a', 0).assigned('b', 0, 3).given('b', 0, 3).later(10).killed('a');
    expect(builder.anomalies()).toEqual(['needless-repeat']);
  });

  it('the group checker attributes redelivery to the killed owner, not to an interim owner that received no records', () => {
    const builder = reading().killed('a').later(6_000).assigned('b', 0, 3).gone('revoked', 'b', 0).later(10);
    expect(builder.assigned('c', 0, 3).given('c', 0, 3, 4, 5).anomalies()).toEqual([]);
    expect(builder.handovers()).toMatchObject([
      { from: 'a', to: 'b', ending: 'killed', repeated: 0 },
      { from: 'a', to: 'c', ending: 'killed', repeated: 2 },
    ]);
  });

  it('the group checker reports redelivery after a graceful revocation, even if an interim owner was killed', () => {
    const builder = reading().gone('revoked', 'a', 0).later(10).assigned('b', 0, 3).killed('b').later(6_000);
    expect(builder.assigned('c', 0, 3).given('c', 0, 3, 4).anomalies()).toEqual(['needless-repeat']);
  });

  it('the checker allows redelivery after a member was notified that it lost the partition', () => {
    const builder = reading().gone('lost', 'a', 0).assigned('a', 0, 3).given('a', 0, 3, 4);
    expect(builder.anomalies()).toEqual([]);
    expect(builder.handovers()).toMatchObject([{ ending: 'lost', repeated: 2 }]);
  });

  describe('with a member that was fenced while paused', () => {
    /** The member was paused from 1,000 to 9,000. Another member has owned the partition since 7,000. */
    const woken = () =>
      reading()
        .later(1_000)
        .hindered('a')
        .later(6_000)
        .assigned('b', 0, 3)
        .given('b', 0, 3)
        .later(100)
        .owners(0, 'b')
        .committed(0, 3)
        .later(1_900)
        .free('a');

    it('the group checker counts deliveries made before a member learns that it is fenced, and allows their redelivery', () => {
      const builder = woken()
        .given('a', 0, 5, 6)
        .later(50)
        .gone('lost', 'a', 0)
        .given('b', 0, 4, 5, 6, 7)
        .committed(0, 7);
      expect(builder.anomalies()).toEqual([]);
      expect(builder.deliveredToFenced()).toBe(2);
      expect(builder.handovers()).toMatchObject([{ ending: 'lost', repeated: 4, inFlight: 4 }]);
    });

    it('the group checker allows redelivery if the fenced member is killed first, or reports the revocation late', () => {
      const killed = woken().later(50).killed('a').given('b', 0, 4);
      expect(killed.anomalies()).toEqual([]);
      expect(killed.handovers()).toMatchObject([{ ending: 'hindered', repeated: 2 }]);
      const late = woken().later(50).gone('revoked', 'a', 0).given('b', 0, 4);
      expect(late.handovers()).toMatchObject([{ ending: 'hindered', repeated: 2 }]);
    });

    it('the group checker does not allow redelivery of partitions revoked before the pause or long after it', () => {
      const before = reading().hindered('a').gone('revoked', 'a', 0).later(10).assigned('b', 0, 3).given('b', 0, 3, 4);
      expect(before.anomalies()).toEqual(['needless-repeat']);
      const after = reading().hindered('a').later(10).free('a').later(11_000).assigned('b', 0, 3).given('b', 0, 3, 4);
      expect(after.anomalies()).toEqual(['needless-repeat']);
    });

    it('the group checker reports a fenced member that keeps consuming when no fault is active', () => {
      expect(woken().later(9_000).given('a', 0, 5).anomalies()).toEqual([]);
      expect(woken().later(11_000).given('a', 0, 5, 6).anomalies()).toEqual(['fenced-goes-on']);
      expect(woken().hindered('a').later(11_000).given('a', 0, 5).anomalies()).toEqual([]);
      expect(woken().fault('fault').later(11_000).given('a', 0, 5).anomalies()).toEqual([]);
    });

    it('the group checker reports an offset commit by a fenced member', () => {
      expect(woken().given('a', 0, 5, 6).given('b', 0, 4).committed(0, 5).anomalies()).toEqual([]);
      expect(woken().given('a', 0, 5, 6).given('b', 0, 4).committed(0, 7).anomalies()).toEqual(['committed-by-fenced']);
    });

    it('the group checker does not treat a new owner as fenced because of an older coordinator observation', () => {
      const builder = reading().killed('a').later(10).assigned('b', 0, 3).owners(0, 'a').given('b', 0, 3, 4, 5);
      expect(builder.deliveredToFenced()).toBe(0);
      expect(builder.committed(0, 6).committed(0, 6).anomalies()).toEqual([]);
    });

    it('the checker accepts a commit made before the owner changed, even if it is observed later', () => {
      expect(reading().later(10).assigned('b', 0, 5).later(10).owners(0, 'b').committed(0, 5).anomalies()).toEqual([]);
    });
  });

  it.each<[AnomalyKind, HistoryBuilder]>([
    ['lost', reading().sent(0, 5, 5)],
    ['lost', reading().sent(0, 7, undefined)],
    ['unsent', reading().given('a', 0, 5).forget(5)],
    ['unsent', reading().sent(1, 5, 0, false).given('a', 0, 5)],
    [
      'inconsistent',
      reading().killed('a').assigned('b', 0, 3).sent(0, 77, undefined, false).deliveredValue('b', 0, 3, 77),
    ],
    ['duplicate-write', reading().deliveredValue('a', 0, 5, 4)],
    ['not-owned', reading().given('a', 1, 0)],
    ['not-owned', reading().gone('revoked', 'a', 0).given('a', 0, 5)],
    ['not-owned', reading().gone('lost', 'a', 0).given('a', 0, 5)],
    ['skipped', reading().given('a', 0, 6)],
    ['out-of-order', reading().given('a', 0, 4)],
    ['committed-backwards', reading().committed(0, 2)],
    ['committed-unseen', reading().committed(0, 6)],
    ['begun-behind-commit', reading().killed('a').assigned('b', 0, 2)],
    ['two-owners', reading().owners(0, 'a', 'b')],
  ])('the group checker reports the anomaly %s', (kind, builder) => {
    expect(builder.anomalies()).toEqual([kind]);
  });

  it('the checker accepts a record that was sent but not acknowledged', () => {
    expect(reading().sent(0, 7, undefined, false).anomalies()).toEqual([]);
  });
});
