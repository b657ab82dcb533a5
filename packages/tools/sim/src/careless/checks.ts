/**
 * Compares the ledger with the contents of the disks.
 *
 *   last-copy            an acknowledged record is on some disk or in the bucket, unless a user deleted it, a later
 *                        value of its key replaced it, or a disk fault destroyed it
 *   least-loss           no replica that an unclean election has inspected has the new leader's records and more
 *   destruction-reason   the reason that a broker gives for destroying acknowledged records is true
 */
import { partitionDataId } from '@barnabas/common';
import type { DestructionPermit } from '@barnabas/common';
import { Violation } from '../kernel/violation.js';
import { BUCKET, holdersOf, isLiveLog } from './census.js';
import type { Census } from './census.js';
import { describeRecord } from './ledger.js';
import type { LedgerRecord } from './ledger.js';

export function checkLastCopies(census: Census, kept: readonly LedgerRecord[]): void {
  const lost = kept.find(({ key }) => holdersOf(census, key).length === 0);
  if (lost !== undefined)
    throw new Violation('last-copy', 'an acknowledged record is on no disk', describeRecord(lost));
}

/**
 * `records` are those of the election's partition that were readable before it. `destroyed` are its acknowledged records
 * whose last copy a disk fault has removed: a rollback may have brought them back to the leader.
 */
export function checkLeastLoss(
  census: Census,
  records: readonly LedgerRecord[],
  leader: number,
  inspected: readonly number[],
  destroyed: readonly LedgerRecord[],
): void {
  const has = (id: number, { key }: LedgerRecord): boolean =>
    [id, BUCKET].some((holder) => census.get(holder)?.live.has(key) === true);
  for (const other of inspected) {
    const lost = records.find((record) => has(other, record) && !has(leader, record));
    if (lost === undefined || [...records, ...destroyed].some((record) => has(leader, record) && !has(other, record)))
      continue;
    throw new Violation('least-loss', 'another replica would have lost fewer records', {
      leader,
      other,
      ...describeRecord(lost),
    });
  }
}

export function isCoveredBy({ target }: DestructionPermit, record: LedgerRecord): boolean {
  const { id, startOffset = 0, endOffset = Infinity } = target;
  const isSameData = id === record.topicId || id === partitionDataId(record);
  return isSameData && startOffset <= record.offset && record.offset < endOffset;
}

/**
 * `covered` are acknowledged records within the permit. No user has deleted them, and none expires during a run,
 * and the reason is not compaction, so only another copy can justify their destruction.
 */
export function checkReason(
  census: Census,
  brokerId: number,
  { target, reason }: DestructionPermit,
  covered: readonly LedgerRecord[],
  damagedOn: ReadonlyMap<string, readonly number[]>,
): void {
  const holders = reason.kind === 'held-elsewhere' ? reason.copies.map(({ holder }) => holder) : [];
  const isUnnamed = !holders.some((holder) => holder.startsWith('broker ') || holder === 'tiered storage');
  // Every replica has the tiered records.
  const isHolder = (id: number): boolean => isUnnamed || id === BUCKET || holders.includes(`broker ${id}`);
  const owner = target.kind === 'tiered-objects' ? BUCKET : brokerId;
  // The target is a copy that was set aside, and the holder is the log that has replaced it on the same broker.
  const replaced = holders.some(isLiveLog) ? census.get(owner)?.copies?.get(target.name) : undefined;
  const isNamed = (id: number): boolean => (replaced === undefined ? holders.includes(`broker ${id}`) : id === owner);
  for (const record of covered) {
    if ((replaced ?? census.get(owner)?.live)?.has(record.key) !== true) continue;
    // The holder had the record until a disk fault. `last-copy` still fails if this copy is not kept.
    if (damagedOn.get(record.key)?.some(isNamed) === true) continue;
    const needsOtherCopy = reason.kind === 'held-elsewhere' || (reason.kind === 'never-committed' && record.isRetry);
    const others =
      replaced === undefined
        ? holdersOf(census, record.key).filter((id) => id !== owner)
        : holdersOf(census, record.key, 'live').filter((id) => id === owner || id === BUCKET);
    if (needsOtherCopy && others.some(isHolder)) continue;
    throw new Violation('destruction-reason', `the reason "${reason.kind}" is not true of an acknowledged record`, {
      brokerId,
      record: record.key,
      target: JSON.stringify(target),
      reason: JSON.stringify(reason),
    });
  }
}
