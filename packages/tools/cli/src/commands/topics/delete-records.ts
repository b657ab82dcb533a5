/**
 * `barnabas topics delete-records`: advances log start offsets. It first reports the records to be deleted, and stops
 * there with --dry-run.
 */
import type { Admin, BarnabasClient, TopicPartition } from '@barnabas/client';
import { totalRecords } from '@barnabas/client/internals';
import { count } from '@barnabas/common/quantities';
import { z } from 'zod';
import { parseJson } from '@barnabas/file-formats/json-document';
import { CliError, UsageError } from '../../terminal/errors.js';
import type { Action, CommandContext } from '../../context/command-context.js';
import { partitionsOf } from '../../records/start-position.js';
import { requireConfirmation } from '../../context/confirm.js';
import type { ConfirmFlags } from '../../context/confirm.js';
import { readText } from '../../input/read-file.js';
import { knownKeys } from '../../input/json-file.js';

interface DeleteRecordsFlags extends ConfirmFlags {
  readonly beforeOffset?: number;
  /** Epoch milliseconds. */
  readonly before?: number;
  readonly all?: boolean;
  readonly fromFile?: string;
  readonly dryRun?: boolean;
}

interface Deletion extends TopicPartition {
  readonly from: number;
  readonly to: number;
}

export const deleteRecords: Action<DeleteRecordsFlags> = async (context, args, flags) => {
  if (args.length > 0 === (flags.fromFile !== undefined)) {
    throw new UsageError('No topics specified. Name them, or use --from-file.');
  }
  const file = flags.fromFile === undefined ? undefined : await fromFile(context, flags.fromFile);
  await context.withClient(async (client) => {
    const cuts = await checkDeletions(client.admin(), file ?? (await fromArguments(client, args, flags)));
    const isDone = flags.dryRun !== true;
    const deleted = cuts.filter(({ from, to }) => to > from);
    if (isDone && deleted.length > 0) {
      const ranges = deleted.map((one) => ({ ...one, offset: one.from, includesAborted: true }));
      const partitionNames = deleted.map(({ topic, partition }) => `${topic}-${partition}`).join(' ');
      await requireConfirmation(context, flags, async () => {
        const records = await totalRecords(client.admin(), ranges);
        return `delete ${count(records, 'record')} of ${partitionNames}`;
      });
      const results = await client
        .admin()
        .deleteRecords(deleted.map(({ topic, partition, to }) => ({ topic, partition, beforeOffset: to })));
      for (const { topic, partition, waitingRecords = 0 } of results) {
        if (waitingRecords === 0) continue;
        const were = waitingRecords === 1 ? 'deleted record was' : 'deleted records were';
        context.note(
          `${waitingRecords} ${were} scheduled for delayed delivery from ${topic}-${partition} and will not be delivered`,
        );
      }
    }
    report(context, cuts, isDone);
  });
};

async function fromFile(context: CommandContext, file: string): Promise<readonly RecordsToDelete[]> {
  const make = 'The expected format is {"partitions":[{"topic":"t","partition":0,"offset":100}],"version":1}.';
  const { text, where } = await readText(context, file, { what: 'the file', make });
  return parseRecordsToDelete(text, where);
}

async function fromArguments(
  client: BarnabasClient,
  args: readonly string[],
  { beforeOffset, before, all = false }: DeleteRecordsFlags,
): Promise<readonly RecordsToDelete[]> {
  if (beforeOffset === undefined && before === undefined && !all) {
    throw new UsageError('Specify the records to delete with one of --before-offset, --before or --all');
  }
  const partitions = await partitionsOf(client, args, undefined);
  if (beforeOffset !== undefined && partitions.length > 1) {
    throw new UsageError(
      '--before-offset requires a single partition. Specify one, as in clicks:0, or use --before or --all.',
    );
  }
  const topicPartitions = partitions.map(({ topic, partition }) => ({ topic, partition }));
  if (before === undefined) return topicPartitions.map((place) => ({ ...place, beforeOffset: beforeOffset ?? -1 }));
  const offsets = await client
    .admin()
    .listOffsets(topicPartitions.map((place) => ({ ...place, spec: { timestamp: before } })));
  // The offset is -1 if all records are older than the timestamp.
  return offsets.map(({ topic, partition, offset }) => ({ topic, partition, beforeOffset: offset }));
}

/** Checks the offsets against the logs, so that one out of range is reported before anything is deleted. */
async function checkDeletions(admin: Admin, wanted: readonly RecordsToDelete[]): Promise<readonly Deletion[]> {
  const listOffsets = (spec: 'earliest' | 'latest') =>
    admin.listOffsets(wanted.map(({ topic, partition }) => ({ topic, partition, spec })));
  const [startOffsets, ends] = await Promise.all([listOffsets('earliest'), listOffsets('latest')]);
  return wanted.map(({ topic, partition, beforeOffset }, index) => {
    const from = startOffsets[index]?.offset ?? 0;
    const end = ends[index]?.offset ?? 0;
    if (beforeOffset > end) {
      throw new CliError(
        `Offset ${beforeOffset} is beyond the end of ${topic}-${partition} (offset ${end}), so nothing was deleted`,
        undefined,
        'OFFSET_OUT_OF_RANGE',
      );
    }
    return { topic, partition, from, to: Math.max(from, beforeOffset === -1 ? end : beforeOffset) };
  });
}

function report({ json, output, note }: CommandContext, cuts: readonly Deletion[], isDone: boolean): void {
  if (json) {
    const partitions = cuts.map(({ topic, partition, from, to }) => ({
      topic,
      partition,
      previousLogStartOffset: from,
      logStartOffset: to,
    }));
    output.json({ deleted: isDone, partitions });
    return;
  }
  const rows = cuts.map(({ topic, partition, from, to }) => [topic, String(partition), String(from), String(to)]);
  output.table(['topic', 'partition', 'first-offset', isDone ? 'now' : 'would-be'], rows);
  if (!isDone) note('dry run: nothing was deleted; omit --dry-run to delete');
}

const schema = knownKeys({
  version: z.literal(1).default(1),
  partitions: z
    .array(
      knownKeys(
        {
          topic: z.string().min(1),
          partition: z
            .int()
            .min(0)
            .max(2 ** 31 - 1),
          // -1 deletes all records.
          offset: z.int().min(-1),
        },
        // Such a key may be meant to limit the deletion.
        (name, { offset }) => offset === -1 && /^(timestamp|time|date|before|until|older|keep)/.test(name),
      ),
    )
    .min(1),
});

interface RecordsToDelete {
  readonly topic: string;
  readonly partition: number;
  readonly beforeOffset: number;
}

/** `where` identifies the file in error messages. Throws only CliError. */
function parseRecordsToDelete(text: string, where: string): readonly RecordsToDelete[] {
  const toError = (problem: string) => {
    const form = '{"partitions":[{"topic":"t","partition":0,"offset":100}],"version":1}';
    return new CliError(
      `${where} is not a valid list of records to delete: ${problem}. The expected format is ${form}.`,
    );
  };
  const { partitions } = parseJson(text, schema, toError);
  const names = partitions.map(({ topic, partition }) => `${topic}-${partition}`);
  const duplicate = names.find((name, index) => names.indexOf(name) !== index);
  if (duplicate !== undefined) throw toError(`${duplicate} appears twice`);
  return partitions.map(({ topic, partition, offset }) => ({ topic, partition, beforeOffset: offset }));
}
