/** Resolves command-line names to topics. A name with a character that is illegal in topic names is a pattern. */
import type { Admin, TopicDescription } from '@barnabas/client';
import { describeExistingTopics, listTopicSummaries, withoutSupportTopics } from '@barnabas/client/internals';
import type { TopicSummary } from '@barnabas/client/internals';
import { TopicSummarizer } from '@barnabas/common';
import { MAX_PAGE_SIZE } from '@barnabas/protocol';
import { CliError, UsageError } from '../terminal/errors.js';

const IS_PATTERN = /[^\w.-]/;

/** Returns distinct topics. Without names, returns all topics, including internal ones if `internal` is set. */
export async function chosenSummaries(
  admin: Admin,
  names: readonly string[],
  internal: boolean,
): Promise<readonly TopicSummary[]> {
  if (names.length === 0) {
    const topics = await listTopicSummaries(admin, { internal });
    return internal ? topics : withoutSupportTopics(admin, topics);
  }
  const patterns = names.filter((name) => IS_PATTERN.test(name)).map(toPattern);
  const literalNames = names.filter((name) => !IS_PATTERN.test(name));
  const summarizer = new TopicSummarizer([]);
  const namedTopics = (await admin.describeTopics(literalNames)).map(({ partitions, ...topic }) => ({
    ...topic,
    ...summarizer.summarize(partitions),
  }));
  if (patterns.length === 0) return namedTopics;
  const known = new Set(literalNames);
  const matching = (await listTopicSummaries(admin, { internal })).filter(
    ({ name }) => !known.has(name) && patterns.some((pattern) => pattern.test(name)),
  );
  if (namedTopics.length + matching.length === 0)
    throw new CliError(`No topic matches ${names.join(' or ')}. See "barnabas topics list".`);
  return [...namedTopics, ...matching];
}

/** Like `chosenSummaries`, with the topics' partitions. */
export async function chosenTopics(
  admin: Admin,
  names: readonly string[],
  internal: boolean,
): Promise<readonly TopicDescription[]> {
  if (names.length > 0 && !names.some((name) => IS_PATTERN.test(name))) return admin.describeTopics(names);
  return describeListed(admin, await chosenSummaries(admin, names, internal));
}

/** Like `describeInBatches`, but returns all topics at once. */
export async function describeListed(
  admin: Admin,
  topics: readonly TopicSummary[],
): Promise<readonly TopicDescription[]> {
  const batches: (readonly TopicDescription[])[] = [];
  for await (const batch of describeInBatches(admin, topics)) batches.push(batch);
  return batches.flat();
}

/** Describes listed topics, about a page of partitions at a time. Omits those that were deleted since they were listed. */
export async function* describeInBatches(
  admin: Admin,
  topics: readonly TopicSummary[],
): AsyncGenerator<readonly TopicDescription[], void, undefined> {
  let [names, partitions] = [[] as string[], 0];
  for (const [index, topic] of topics.entries()) {
    names.push(topic.name);
    partitions += topic.partitionCount;
    if (partitions < MAX_PAGE_SIZE && index < topics.length - 1) continue;
    yield await describeExistingTopics(admin, names);
    [names, partitions] = [[], 0];
  }
}

/** Whether an argument is a pattern. An argument that names partitions, such as clicks:0,2, is not. */
export const isPattern = (argument: string): boolean => !argument.includes(':') && IS_PATTERN.test(argument);

/** Replaces each pattern in the arguments with the topics that currently match it. */
export async function withoutPatterns(
  admin: Admin,
  args: readonly string[],
  internal: boolean,
): Promise<readonly string[]> {
  const patterns = args.filter(isPattern);
  if (patterns.length === 0) return args;
  const matching = await chosenSummaries(admin, patterns, internal);
  return [...new Set([...args.filter((arg) => !isPattern(arg)), ...matching.map(({ name }) => name)])];
}

/** As in Kafka's tools, a comma separates alternatives. */
export const patternText = (argument: string): string => argument.replaceAll(',', '|');

/** The pattern must match the whole name. */
function toPattern(text: string): RegExp {
  try {
    return new RegExp(`^(?:${patternText(text)})$`, 'u');
  } catch {
    throw new UsageError(`${text} is neither a topic name nor a valid regular expression, such as 'orders.*'`);
  }
}
