/** Reads the files passed to `barnabas apply`, and resolves the references in their documents. */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import type { LocatedDeclaration, NamedText, ReadDocuments, Sources } from '@barnabas/state';
import type { CommandContext } from '../command-context.js';
import { CliError } from '../errors.js';
import { readText } from '../text/read-file.js';

const DOCUMENTS = /\.(ya?ml|json)$/i;
const USAGE_HINT = 'Specify a file, a directory, or - for standard input.';

export async function readFiles(context: CommandContext, names: readonly string[]): Promise<readonly NamedText[]> {
  const texts: NamedText[] = [];
  for (const name of names.flatMap((one) => (one === '-' ? [one] : filesOf(one)))) {
    const { text, where } = await readText(context, name, { what: 'the documents in', make: USAGE_HINT });
    texts.push({ file: where, text });
  }
  return texts;
}

/** Lists a directory recursively in name order, excluding hidden files. */
function filesOf(name: string): readonly string[] {
  let isDirectory: boolean;
  try {
    isDirectory = statSync(name).isDirectory();
  } catch (error) {
    throw new CliError(`Cannot read ${name} (${(error as NodeJS.ErrnoException).code ?? 'failed'}). ${USAGE_HINT}`);
  }
  if (!isDirectory) return [name];
  return readdirSync(name, { withFileTypes: true })
    .filter((entry) => !entry.name.startsWith('.') && (entry.isDirectory() || DOCUMENTS.test(entry.name)))
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .flatMap((entry) => filesOf(path.join(name, entry.name)));
}

/** Files are resolved relative to the document, and Secrets among the documents. */
export function sourcesOf(
  context: CommandContext,
  { secrets }: ReadDocuments,
): (declared: Pick<LocatedDeclaration, 'file'>) => Sources {
  return ({ file: document }) => ({
    async file(name) {
      const file = path.resolve(path.dirname(document), name);
      return (await readText(context, file, { what: 'the file', make: 'Paths are relative to the document.' })).text;
    },
    variable(name) {
      const value = context.terminal.environment[name];
      return value === undefined ? rejectWith(`environment variable ${name} is not set`) : Promise.resolve(value);
    },
    secret(name, key) {
      const value = secrets.get(name)?.get(key);
      const problem = secrets.has(name) ? `Secret ${name} has no key ${key}` : `there is no Secret ${name}`;
      return value === undefined
        ? rejectWith(`${problem} among the documents; add it with another -f, or use password.env or password.file`)
        : Promise.resolve(value);
    },
    generatedPassword: () => Promise.resolve(undefined),
  });
}

const rejectWith = (problem: string): Promise<never> => Promise.reject(new CliError(problem));
