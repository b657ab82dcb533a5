/**
 * What must become true of every replica once the faults and the writes have ended.
 *
 *   same-keys    it has the latest committed value of every key, and no other; tiered records can all be read
 *   compaction   a compacted log has one record for each live key, and no tombstone
 *   retention    a log with a finite retention is empty
 *   tiering      a tiered log has nothing left on the disk
 *   disk-use     the log takes little more disk space than its live records
 *   stall        no broker reports stalled cleanup
 */
import type { PartitionLog } from '@barnabas/log';
import { decodeRecords } from '@barnabas/protocol';
import type { StoredRecord } from '@barnabas/protocol';
import { Violation } from '../kernel/violation.js';
import { ARCHIVE, EVENTS, TABLE } from './plan.js';
import { applyRecord } from './world.js';
import type { CleanupWorld, Replica } from './world.js';

/** For segment ends and batch headers. A tiered log keeps the end of every segment. */
const SLACK_BYTES = { [TABLE]: 15_000, [EVENTS]: 15_000, [ARCHIVE]: 250_000 } as Readonly<Record<string, number>>;

/** Returns the first condition that does not hold yet. */
export async function findUnfinished(world: CleanupWorld): Promise<Violation | undefined> {
  for (const replica of world.replicas()) {
    const result = await checkReplica(replica, world.committed(replica.topic));
    if (result !== undefined) return result;
  }
  const [stall] = world.brokers.flatMap(({ node }) => node?.cleanup.stalls() ?? []);
  return stall && new Violation('stall', 'a broker still reports stalled cleanup', { ...stall });
}

async function checkReplica(replica: Replica, committed: ReadonlyMap<string, string>): Promise<Violation | undefined> {
  const { topic, brokerId, log } = replica;
  const { logStartOffset, logEndOffset, tier } = log;
  const violation = (check: string, what: string, facts: Readonly<Record<string, string | number | undefined>> = {}) =>
    new Violation(check, what, { topic, brokerId, logStartOffset, logEndOffset, ...facts });
  if (topic === EVENTS && logStartOffset < logEndOffset) return violation('retention', 'expired records remain');
  const records = await readRecords(log);
  const state = new Map<string, string>();
  for (const record of records) applyRecord(state, topic, record);
  for (const key of topic === EVENTS ? [] : new Set([...committed.keys(), ...state.keys()])) {
    const [expected, found] = [committed.get(key), state.get(key)];
    if (expected !== found)
      return violation('same-keys', 'a replica’s keys differ from the committed state', { key, expected, found });
  }
  if (topic === TABLE && records.length > state.size) {
    return violation('compaction', 'obsolete records remain', { records: records.length, keys: state.size });
  }
  if (topic === ARCHIVE && tier?.localStartOffset !== logEndOffset) {
    return violation('tiering', 'records remain on the disk', { localStartOffset: tier?.localStartOffset });
  }
  const liveBytes = topic === TABLE ? records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) : 0;
  const diskBytes = await replica.diskBytes();
  if (diskBytes <= liveBytes + (SLACK_BYTES[topic] ?? 0)) return undefined;
  return violation('disk-use', 'disk space was not freed', { liveBytes, diskBytes });
}

async function readRecords(log: PartitionLog): Promise<StoredRecord[]> {
  const records: StoredRecord[] = [];
  const request = { maxBytes: 4_000_000, maxOffset: log.logEndOffset, minOneBatch: true };
  for (let offset = log.logStartOffset; offset < request.maxOffset; ) {
    const { batches, nextOffset } = await log.read({ ...request, offset });
    if (nextOffset === offset) throw new Violation('same-keys', 'a log cannot be read to its end', { offset });
    for (const batch of batches) records.push(...decodeRecords(batch));
    offset = nextOffset;
  }
  return records;
}
