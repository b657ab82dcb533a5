/**
 * Failed deliveries as the coordinator recorded them in __share_group_state: the highest count stored for each record.
 * Reads the whole log, because finished records leave no trace in the latest page.
 */
import { decodeShareRecord } from '@barnabas/broker/parts';
import type { BarnabasClient } from '@barnabas/client';
import { SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import { readLog } from '../../support/read-log.js';
import type { RecordPlace } from './checker.js';

const PAGE_RECORDS = 256;

/** Assumes that the group consumes one topic. */
export async function readFailures(client: BarnabasClient, groupId: string): Promise<(place: RecordPlace) => number> {
  const failures = new Map<string, number>();
  for (const { key, value } of await readLog(client, SHARE_GROUP_STATE_TOPIC)) {
    const record = key === null ? undefined : decodeShareRecord({ key, value });
    if (record?.type !== 'page' || record.groupId !== groupId) continue;
    for (const { index, deliveries } of record.value?.tries ?? []) {
      const name = nameOf({ partition: record.partition, offset: record.page * PAGE_RECORDS + index });
      failures.set(name, Math.max(deliveries, failures.get(name) ?? 0));
    }
  }
  return (place) => failures.get(nameOf(place)) ?? 0;
}

function nameOf({ partition, offset }: RecordPlace): string {
  return `${partition}/${offset}`;
}
