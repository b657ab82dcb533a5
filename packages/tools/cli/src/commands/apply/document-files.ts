/** Reads the files passed to `barnabas apply`, and resolves the references in their documents. */
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import path from 'node:path';
import { nearNames } from '@barnabas/common/config';
import type { LocatedDeclaration, NamedText, ReadDocuments, Sources } from '@barnabas/state';
import type { CommandContext } from '../../context/command-context.js';
import { CliError } from '../../terminal/errors.js';
import { readText } from '../../input/read-file.js';

const DOCUMENTS = /\.(ya?ml|json)$/i;
const USAGE_HINT = 'Specify a file, a directory, or - for standard input.';

export interface InputFiles {
  readonly texts: readonly NamedText[];
  /** The reasons to suspect that documents are missing from the texts. */
  readonly omissions: readonly string[];
}

export async function readFiles(context: CommandContext, names: readonly string[]): Promise<InputFiles> {
  const texts: NamedText[] = [];
  const omissions: string[] = [];
  for (const given of names) {
    const first = texts.length;
    for (const name of given === '-' ? [given] : filesOf(given)) {
      if (name !== given && !DOCUMENTS.test(name)) {
        if (hasDeclarations(name)) omissions.push(`${name} has Barnabas documents, but is not named .yaml or .json`);
        continue;
      }
      const { text, where } = await readText(context, name, { what: 'the documents in', make: USAGE_HINT });
      texts.push({ file: where, text });
    }
    // A command that failed leaves its output empty. A directory with only a .gitkeep or a manual is empty on purpose.
    const own = texts.slice(first);
    const isEmpty = own.length === 0 ? readdirSync(given).length === 0 : own.every(({ text }) => text.trim() === '');
    if (isEmpty) omissions.push(`${given === '-' ? 'standard input' : given} has no documents`);
  }
  return { texts, omissions };
}

/** Manuals, templates and the backups of editors may quote documents, so only a misspelled extension counts. */
function hasDeclarations(file: string): boolean {
  const extension = path.extname(file).slice(1).toLowerCase();
  const isNear =
    extension === '' || (/^[a-z]{3,5}$/.test(extension) && nearNames(extension, ['yaml', 'json'], 1).length > 0);
  if (!isNear || statSync(file, { throwIfNoEntry: false })?.isFile() !== true) return false;
  return /^apiVersion: *["']?barnabas|"apiVersion": *"barnabas/m.test(readFileSync(file, 'latin1'));
}

/** Lists a directory recursively in name order, excluding hidden files. Follows links, but lists no directory twice. */
function filesOf(name: string, listed = new Set<string>()): readonly string[] {
  let isDirectory: boolean;
  try {
    isDirectory = statSync(name).isDirectory();
  } catch (error) {
    throw new CliError(`Cannot read ${name} (${(error as NodeJS.ErrnoException).code ?? 'failed'}). ${USAGE_HINT}`);
  }
  if (!isDirectory) return [name];
  if (listed.has(realpathSync(name))) return [];
  listed.add(realpathSync(name));
  return readdirSync(name)
    .filter((entry) => !entry.startsWith('.'))
    .sort()
    .map((entry) => path.join(name, entry))
    .flatMap((entry) => (existsSync(entry) ? filesOf(entry, listed) : [entry]));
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
    async protoFiles(service, file, directories) {
      const resolve = (name: string): string => path.resolve(path.dirname(document), name);
      const { readServiceFiles } = await import('../../input/proto-files.js');
      const search = { files: [resolve(file)], protoPaths: directories?.map(resolve), pathOption: 'spec.protoPaths' };
      const { name, files } = await readServiceFiles(context, { ...search, service });
      return name === service ? files : rejectWith(`the service's full name is ${name}; use it as the name`);
    },
    variable(name) {
      const value = context.terminal.environment[name];
      return value === undefined ? rejectWith(`environment variable ${name} is not set`) : Promise.resolve(value);
    },
    secret(name, key) {
      const value = secrets.get(name)?.get(key);
      const problem = secrets.has(name) ? `Secret ${name} has no key ${key}` : `there is no Secret ${name}`;
      return value === undefined
        ? rejectWith(
            `${problem} among the documents; add it with another -f, or use env or file instead of secretKeyRef`,
          )
        : Promise.resolve(value);
    },
    generatedPassword: () => Promise.resolve(undefined),
  });
}

const rejectWith = (problem: string): Promise<never> => Promise.reject(new CliError(problem));
