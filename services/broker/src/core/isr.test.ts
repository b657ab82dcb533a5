import { InSyncSet } from './isr.js';
import type { IsrProposal } from './isr.js';

const member = (brokerId: number) => ({ brokerId, brokerEpoch: 1 });
const proposal = (partitionEpoch: number, ...isr: number[]): IsrProposal => ({
  leaderEpoch: 0,
  partitionEpoch,
  isr: isr.map(member),
});

describe('a pending ISR change', () => {
  it('the maximal ISR includes added replicas once proposed, and removed replicas until committed', () => {
    const isr = new InSyncSet([1, 2], 4);
    isr.propose(proposal(4, 1, 3));
    expect(isr.committed).toEqual([1, 2]);
    expect(isr.maximal).toEqual([1, 2, 3]);
    expect(isr.commit([1, 3], 5)).toBe(true);
    expect([isr.committed, isr.maximal, isr.pending]).toEqual([[1, 3], [1, 3], undefined]);
  });

  it('the leader drops an ISR change that the controller has definitely rejected', () => {
    const isr = new InSyncSet([1], 4);
    isr.propose(proposal(4, 1, 2));
    expect(isr.onResponse({ kind: 'refused' }, member)).toBeUndefined();
    expect([isr.maximal, isr.pending]).toEqual([[1], undefined]);
  });

  it('the leader keeps the replicas of a superseded ISR change in the maximal ISR until the newer state arrives', () => {
    const isr = new InSyncSet([1], 4);
    isr.propose(proposal(4, 1, 2));
    expect(isr.onResponse({ kind: 'superseded' }, member)).toBeUndefined();
    expect(isr.maximal).toEqual([1, 2]);
    expect(isr.commit([1], 5)).toBe(true);
    expect(isr.maximal).toEqual([1]);
  });

  it('the leader keeps the replicas of an ISR change with an unknown outcome in the maximal ISR until the partition epoch changes', () => {
    const isr = new InSyncSet([1, 2], 4);
    const first = proposal(4, 1, 2, 3);
    isr.propose(first);
    expect(isr.onResponse({ kind: 'unknown' }, member)).toBe(first);
    const cancellation = isr.onResponse({ kind: 'refused' }, member);
    expect(cancellation).toEqual(proposal(4, 1, 2));
    expect(isr.maximal).toEqual([1, 2, 3]);
    // The response to the cancelling proposal may be lost too.
    expect(isr.onResponse({ kind: 'unknown' }, member)).toBe(cancellation);
    expect(isr.maximal).toEqual([1, 2, 3]);
    expect(isr.commit([1, 2], 5)).toBe(true);
    expect(isr.maximal).toEqual([1, 2]);
    isr.propose(proposal(5, 1, 2, 3));
  });

  it('the leader allows only one pending ISR change, based on the committed partition epoch', () => {
    const isr = new InSyncSet([1], 4);
    expect(() => isr.propose(proposal(3, 1, 2))).toThrow('P9');
    isr.propose(proposal(4, 1, 2));
    expect(() => isr.propose(proposal(4, 1, 3))).toThrow('P9');
  });
});
