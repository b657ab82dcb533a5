/** Console API for queues, which are share groups: queue depth, consumers, and redriving dead letters. */
import type { Admin, ShareGroupDescription } from '@barnabas/client';
import { totalRecords } from '@barnabas/client/internals';
import { BarnabasError } from '@barnabas/protocol';
import { z } from 'zod';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { forbiddenOnQueue } from '../permissions.js';

/** The maximum number of groups described in one call. */
const MAX_DESCRIBED = 1_000;

export const pages: Readonly<Record<string, Page>> = {
  queues: async ({ client }) => {
    const admin = client.admin().shareGroups();
    const listed = await admin.list();
    const ids = listed.slice(0, MAX_DESCRIBED).map(({ groupId }) => groupId);
    const described = await part(ids.length === 0 ? Promise.resolve([]) : admin.describe(ids));
    const groupsById = new Map(
      'value' in described ? described.value.map((item) => [item.groupId, item] as const) : [],
    );
    return listed.map((item) => ({ ...item, ...depthOf(groupsById.get(item.groupId)) }));
  },
  queue: async (view, parameters) => {
    const found = await queue(view.client.admin(), parameters.text('group'));
    return { ...found, forbidden: forbiddenOnQueue(view, found) };
  },
};

const group = z.string().min(1);

export const changes: Readonly<Record<string, Change>> = {
  redrive: change(z.strictObject({ group }), async ({ client }, input) => ({
    sent: await client.admin().shareGroups().redrive(input.group),
  })),
  'reset-queue': change(
    z.strictObject({ group, to: z.enum(['earliest', 'latest']) }),
    async ({ client }, { group: id, to }) => {
      const admin = client.admin();
      const [found] = await admin.shareGroups().describe([id]);
      const partitions = (found?.partitions ?? []).map(({ topic, partition }) => ({ topic, partition }));
      const positions = await admin.listOffsets(partitions.map((partition) => ({ ...partition, spec: to })));
      const starts = partitions.map((partition, index) => ({
        ...partition,
        startOffset: positions[index]?.offset ?? 0,
      }));
      await admin.shareGroups().alterOffsets(id, starts);
    },
  ),
  'delete-queue': change(z.strictObject({ group }), ({ client }, input) =>
    client.admin().shareGroups().delete([input.group]),
  ),
};

function depthOf(described: ShareGroupDescription | undefined) {
  if (described === undefined) return {};
  const { partitions, deadLetterTopic } = described;
  const sum = (field: 'depth' | 'inFlight') =>
    partitions.reduce((total, partition) => total + Math.max(0, partition[field]), 0);
  return { depth: sum('depth'), inFlight: sum('inFlight'), deadLetterTopic };
}

async function queue(admin: Admin, groupId: string) {
  const [found] = await admin.shareGroups().describe([groupId]);
  if (found === undefined) throw new BarnabasError('GROUP_ID_NOT_FOUND', `Share group ${groupId} does not exist`);
  const { deadLetterTopic } = found;
  const deadLetters = deadLetterTopic === '' ? undefined : await part(deadLetterStats(admin, groupId, deadLetterTopic));
  return { ...found, deadLetters };
}

/** Counts the records in the dead letter topic that have not been redriven yet. Other groups may share the topic. */
async function deadLetterStats(admin: Admin, groupId: string, topic: string) {
  const [described] = await admin.describeTopics([topic]);
  const starts = await admin.listOffsets(
    (described?.partitions ?? []).map(({ partition }) => ({ topic, partition, spec: 'earliest' })),
  );
  const redriven = await part(admin.shareGroups().describe([`${groupId}.redrive`]));
  const done = 'value' in redriven ? (redriven.value[0]?.partitions ?? []) : [];
  const remaining = starts.map(({ partition, offset }) => {
    const from = done.find((item) => item.topic === topic && item.partition === partition)?.startOffset ?? 0;
    return { topic, partition, offset: Math.max(from, offset) };
  });
  return totalRecords(admin, remaining);
}
