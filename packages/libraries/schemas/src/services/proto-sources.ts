/** Checks the .proto files that a user has supplied, and finds the ones that the first of them needs. */
import { readFileSync } from 'node:fs';
import { messageOf } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { common } from 'protobufjs';
import { isBuiltIn, readProtoText } from '../protobuf/proto-file.js';
import type { ProtoFile } from '../protobuf/proto-file.js';

export interface SourceFile {
  readonly path: string;
  readonly text: string;
  /** The paths of its direct imports, except those that are built in. */
  readonly imports: readonly string[];
}

/** Files are parsed on the event loop. */
const MAX_CHARACTERS = 2_000_000;
const MAX_FILES = 500;
/** The well-known types that protobufjs has only as text. */
const SHIPPED = /^google\/protobuf\/(?:api|descriptor|source_context|type)\.proto$/;

const invalid = (reason: string): BarnabasError => new BarnabasError('INVALID_SCHEMA', reason);

/** Returns the first file and its transitive imports, each after its own imports. Throws INVALID_SCHEMA. */
export function orderProtoFiles(given: readonly Pick<SourceFile, 'path' | 'text'>[]): readonly SourceFile[] {
  const [first] = given;
  if (first === undefined) throw invalid('No .proto file was given. Supply the file that defines the service.');
  if (given.length > MAX_FILES || given.reduce((sum, { text }) => sum + text.length, 0) > MAX_CHARACTERS) {
    throw invalid(`A service can have at most ${MAX_FILES} .proto files, with ${MAX_CHARACTERS} characters in total.`);
  }
  const texts = new Map<string, string>();
  for (const { path, text } of given) {
    if ((texts.get(path) ?? text) !== text) throw invalid(`Two different files have the path ${path}. Remove one.`);
    texts.set(path, text);
  }
  const ordered = new Map<string, SourceFile>();
  const visit = (path: string, source: string, importers: readonly string[]): void => {
    if (importers.includes(path)) throw invalid(`The imports form a cycle: ${[...importers, path].join(' -> ')}.`);
    if (ordered.has(path)) return;
    const text = cleanText(path, source);
    const imports = parse(path, text)
      .imports.map((one) => one.path)
      .filter((imported) => {
        if (common.get(imported) !== null) return false;
        const importedText = SHIPPED.test(imported)
          ? (texts.get(imported) ?? readFileSync(require.resolve(`protobufjs/${imported}`), 'utf8'))
          : texts.get(imported);
        // Google's other files mostly define options. One that defines a type in use is reported with that type.
        if (importedText === undefined && isBuiltIn(imported)) return false;
        if (importedText === undefined) {
          throw invalid(`${path} imports ${imported}, which is missing. Supply it with exactly that path.`);
        }
        visit(imported, importedText, [...importers, path]);
        return true;
      });
    ordered.set(path, { path, text, imports });
  };
  visit(first.path, first.text, []);
  return [...ordered.values()];
}

function cleanText(path: string, text: string): string {
  if (text.includes('\0')) throw invalid(`${path} is UTF-16 or binary. Save it as UTF-8 text.`);
  const clean = text.replace(/^\uFEFF/, '').replace(/\r\n?/g, '\n');
  if (clean.trim() === '') throw invalid(`${path} is empty.`);
  return clean;
}

function parse(path: string, text: string): ProtoFile {
  try {
    return readProtoText(text);
  } catch (error) {
    throw invalid(`Cannot parse ${path}: ${messageOf(error)}`);
  }
}

export interface ProtoOutline {
  /** The full names of its services. */
  readonly services: readonly string[];
  /** Its direct imports, except the well-known types. An optional one may be omitted from a registration. */
  readonly imports: readonly { readonly path: string; readonly isOptional: boolean }[];
}

/** Lists what a tool needs to know to collect the files of a registration. Throws INVALID_SCHEMA. */
export function outlineProtoFile(path: string, text: string): ProtoOutline {
  const { services, imports, package: scope } = parse(path, cleanText(path, text));
  return {
    services: services.map(({ name }) => (scope === '' ? name : `${scope}.${name}`)),
    imports: imports
      .filter((one) => common.get(one.path) === null && !SHIPPED.test(one.path))
      .map((one) => ({ path: one.path, isOptional: isBuiltIn(one.path) })),
  };
}
