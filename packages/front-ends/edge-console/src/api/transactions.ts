/** Console API for transactions: lists them, finds hanging ones, and lets an operator end them. */
import { z } from 'zod';
import { change } from '../pages.js';
import type { Change, Page } from '../pages.js';

const HANGING_MS = 15 * 60_000;

export const pages: Readonly<Record<string, Page>> = {
  transactions: ({ client }) => client.admin().transactions().list({}),
  transaction: ({ client }, parameters) => client.admin().transactions().describe(parameters.text('id')),
  /** Finds the hanging transactions of one topic by querying the leader of each partition. */
  hanging: async ({ client }, parameters) => {
    const admin = client.admin();
    const [topic] = await admin.describeTopics([parameters.text('topic')]);
    const partitions = (topic?.partitions ?? []).map(({ partition }) => ({ topic: topic?.name ?? '', partition }));
    return admin.transactions().findHanging(partitions, HANGING_MS);
  },
};

export const changes: Readonly<Record<string, Change>> = {
  'abort-transaction': change(z.strictObject({ id: z.string().min(1) }), ({ client }, { id }) =>
    client.admin().transactions().abort(id),
  ),
  'abort-hanging': change(
    z.strictObject({ topic: z.string().min(1), partition: z.int().min(0), producerId: z.int().min(0) }),
    ({ client }, { producerId, ...location }) => client.admin().transactions().abortHanging(location, producerId),
  ),
};
