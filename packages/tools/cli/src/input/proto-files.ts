/** Reads the .proto file that defines a service, and finds the files that it imports. */
import { statSync } from 'node:fs';
import path from 'node:path';
import { outlineProtoFile } from '@barnabas/schemas/services';
import type { CommandContext } from '../context/command-context.js';
import { CliError } from '../terminal/errors.js';
import { readText } from './read-file.js';

export interface ProtoSearch {
  /** The files that may define the service. */
  readonly files: readonly string[];
  /** The directories that imports are relative to. Default: those of the files, their parents, and the current one. */
  readonly protoPaths: readonly string[] | undefined;
  /** The name of the option or field that sets `protoPaths`, for messages. */
  readonly pathOption: string;
  /** The service's name, with or without its package. Default: the only service. */
  readonly service: string | undefined;
}

interface ProtoText {
  readonly path: string;
  readonly text: string;
}

/** Returns the service's full name, and its file followed by all that it imports. */
export async function readServiceFiles(
  context: CommandContext,
  { files, protoPaths, pathOption, service }: ProtoSearch,
): Promise<{ readonly name: string; readonly files: readonly ProtoText[] }> {
  const read = async (file: string) => {
    const { text, where } = await readText(context, file, { what: 'the file', make: 'Specify a .proto file.' });
    return { where, text, ...outlineProtoFile(where, text) };
  };
  const missingRoot = protoPaths?.find((root) => statOf(root)?.isDirectory() !== true);
  if (missingRoot !== undefined) throw new CliError(`${missingRoot} is not a directory. Correct ${pathOption}.`);
  // Like protoc, accept a file name that is relative to an include path.
  const located = files.map((file) => (statOf(file) === undefined && locate(file, protoPaths ?? [])) || file);
  const given: Awaited<ReturnType<typeof read>>[] = [];
  for (const file of new Set(located)) given.push(await read(file));
  const defined = given.flatMap((file) => file.services.map((name) => ({ name, file })));
  const { name, file: first } = chooseService(defined, service, files);
  const homes = [first, ...given].flatMap(({ where }) => withParents(path.dirname(path.resolve(where))));
  const roots = protoPaths ?? [...new Set([...homes, process.cwd()])];
  const imported = new Map<string, string>();
  const visit = async ({ where, imports }: typeof first): Promise<void> => {
    for (const { path: wanted, isOptional } of imports) {
      if (imported.has(wanted)) continue;
      if (path.isAbsolute(wanted) || wanted.split(/[/\\]/).includes('..'))
        throw new CliError(`${where} imports ${wanted}. An import must be a relative path without "..".`);
      const found = locate(wanted, roots);
      if (found === undefined && isOptional) continue;
      if (found === undefined) {
        throw new CliError(
          `${where} imports ${wanted}, which is in none of these directories: ${roots.join(', ')}. Name its directory with ${pathOption}.`,
        );
      }
      const file = await read(found);
      imported.set(wanted, file.text);
      await visit(file);
    }
  };
  await visit(first);
  return { name, files: [[first.where, first.text] as const, ...imported].map(([path, text]) => ({ path, text })) };
}

function chooseService<T extends { readonly name: string }>(
  defined: readonly T[],
  wanted: string | undefined,
  files: readonly string[],
): T {
  const exact = defined.filter(({ name }) => name === wanted);
  const matches =
    exact.length > 0 ? exact : defined.filter(({ name }) => wanted === undefined || name.endsWith(`.${wanted}`));
  const [only] = matches;
  if (only !== undefined && matches.length === 1) return only;
  const [where, names] = [files.join(', '), defined.map(({ name }) => name).join(', ')];
  if (defined.length === 0) throw new CliError(`No service is defined in ${where}. Specify the file that defines it.`);
  if (only === undefined) throw new CliError(`Service ${wanted} is not defined in ${where}. Name one of ${names}.`);
  throw new CliError(`Several services are defined in ${where}: ${names}. Choose one with --service.`);
}

const locate = (file: string, roots: readonly string[]): string | undefined =>
  roots.map((root) => path.join(root, file)).find((candidate) => statOf(candidate)?.isFile() === true);

/** A parent directory may be unreadable, or have a file where the import has a directory. */
function statOf(file: string): ReturnType<typeof statSync> {
  try {
    return statSync(file);
  } catch {
    return undefined;
  }
}

function withParents(directory: string): readonly string[] {
  const parent = path.dirname(directory);
  return parent === directory ? [directory] : [directory, ...withParents(parent)];
}
