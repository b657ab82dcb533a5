/** Resolves command-line names to topics. A name with a character that is illegal in topic names is a pattern. */
import type { Admin, TopicDescription } from '@barnabas/client';
import { listUserTopics } from '@barnabas/client/internals';
import { CliError, UsageError } from '../errors.js';

const IS_PATTERN = /[^\w.-]/;

/** Without names all topics; `internal` says whether the internal ones are among them. Each topic comes once. */
export async function chosenTopics(
  admin: Admin,
  names: readonly string[],
  internal: boolean,
): Promise<readonly TopicDescription[]> {
  if (names.length === 0) return internal ? admin.listTopics({ internal }) : listUserTopics(admin);
  const patterns = names.filter((name) => IS_PATTERN.test(name)).map(toPattern);
  const plain = names.filter((name) => !IS_PATTERN.test(name));
  const named = plain.length === 0 ? [] : await admin.describeTopics(plain);
  if (patterns.length === 0) return named;
  const known = new Set(plain);
  const matching = (await admin.listTopics({ internal })).filter(
    ({ name }) => !known.has(name) && patterns.some((pattern) => pattern.test(name)),
  );
  if (named.length + matching.length === 0)
    throw new CliError(`No topic matches ${names.join(' or ')}. See "barnabas topics list".`);
  return [...named, ...matching];
}

/** Whether an argument is a pattern; one that names partitions, as clicks:0,2 does, is none. */
export const isPattern = (argument: string): boolean => !argument.includes(':') && IS_PATTERN.test(argument);

/** The arguments, with the topics that match now in the place of patterns. */
export async function withoutPatterns(
  admin: Admin,
  args: readonly string[],
  internal: boolean,
): Promise<readonly string[]> {
  const patterns = args.filter(isPattern);
  if (patterns.length === 0) return args;
  const matching = await chosenTopics(admin, patterns, internal);
  return [...new Set([...args.filter((arg) => !isPattern(arg)), ...matching.map(({ name }) => name)])];
}

/** As in Kafka's tools a comma stands for or. */
export const patternText = (argument: string): string => argument.replaceAll(',', '|');

/** Of whole names. */
function toPattern(text: string): RegExp {
  try {
    return new RegExp(`^(?:${patternText(text)})$`, 'u');
  } catch {
    throw new UsageError(`${text} is neither a topic name nor a valid regular expression, such as 'orders.*'`);
  }
}
