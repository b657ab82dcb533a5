/**
 * Deliveries that have failed, as the coordinator has written them down in __share_group_state: of each record the
 * highest number that stands there. Read from the whole log, since what is done with leaves no trace in its last page.
 */
import { decodeShareRecord } from '@barnabas/broker/parts';
import type { BarnabasClient } from '@barnabas/client';
import { SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import type { RecordPlace } from './judge.js';
import { readAll } from './read-all.js';

const PAGE_RECORDS = 256;

/** Of a group that consumes one topic. */
export async function readFailures(client: BarnabasClient, groupId: string): Promise<(place: RecordPlace) => number> {
  const failures = new Map<string, number>();
  for await (const { key, value } of readAll(client, SHARE_GROUP_STATE_TOPIC)) {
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
