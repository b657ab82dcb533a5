/**
 * Finds the old Go tests that use only public interfaces. Internal are packages in `internal` folders, and everything
 * that is declared in a test file of the library's own package, such as export_test.go.
 */
import path from 'node:path';
import { applyEdits, select, splitStatements, wordsOf } from './selection.js';
import type { Declaration, Selection } from './selection.js';
import type { SourceTree } from './source-tree.js';

export const GO_TESTS = /^clients\/go\/.*_test\.go$/;

const LITERALS = /`[^`]*`|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\/\/.*/g;
const STARTS = /^(?:func|type|var|const|import)\b/gm;
const IMPORT = /^(?:\t|import )(?:(\w+) )?"([^"]+)"$/gm;

export interface GoSelection extends Selection {
  readonly files: ReadonlyMap<string, string>;
}

/** A method counts as a part of its receiver's type. */
export function namesOf(text: string): string[] {
  if (/^\w+ \($/m.test(text.split('\n')[0] ?? '')) return (text.match(/^\t\w+(?:, \w+)*/gm) ?? []).flatMap(wordsOf);
  return wordsOf(/^func \((?:\w+ )?\*?(\w+)|^\w+ (\w+(?:, \w+)*)/.exec(text)?.slice(1).join(' ') ?? '');
}

function importsOf(source: string): { name: string; module: string; start: number; end: number }[] {
  const header = source.slice(0, source.search(/^(?:func|type|var|const)\b|$(?![\s\S])/m));
  return [...header.matchAll(IMPORT)].map(({ 0: line, 1: alias, 2: module = '', index }) => {
    const name = alias ?? path.posix.basename(module.replace(/\/v(?:[2-9]|\d\d+)$/, ''));
    return { name, module, start: index, end: index + line.length };
  });
}

/** The compiler rejects an import that is not used. */
function withoutUnusedImports(source: string): string {
  const code = source.replace(LITERALS, '');
  const unused = importsOf(source).filter(
    ({ name }) => name !== '_' && !new RegExp(`(?<![\\w.])${name}\\.`).test(code),
  );
  return applyEdits(source, unused);
}

export function selectGoTests(old: SourceTree, currentTests?: string): GoSelection {
  const libraryFolders = new Set(old.matching(/^clients\/go\/.*(?<!_test)\.go$/).map(path.posix.dirname));
  const isInLibrary = (file: string): boolean =>
    libraryFolders.has(path.posix.dirname(file)) && !/^package \w+_test$/m.test(old.read(file));
  const declarations: Declaration[] = old.matching(GO_TESTS).flatMap((file) => {
    const source = old.read(file);
    const internalImports = importsOf(source).filter(({ module }) => module.includes('/internal/'));
    const statements = splitStatements(source, LITERALS, STARTS).filter(({ text }) => !text.startsWith('import'));
    return statements.map(({ start, end, text }) => {
      const imported = internalImports.find(({ name }) => text.includes(`${name}.`))?.module;
      const internal = isInLibrary(file) ? namesOf(text).join() : imported;
      const isTest = /^func Test(?!Main\()/.test(text);
      return { file, start, end, text, isTest, isShared: file.endsWith('/main_test.go'), uses: [], internal };
    });
  });
  const byName = new Map<string, Declaration[]>();
  const keyOf = (file: string, name: string): string => `${path.posix.dirname(file)} ${name}`;
  for (const declaration of declarations) {
    for (const key of namesOf(declaration.text).map((name) => keyOf(declaration.file, name))) {
      byName.set(key, [...(byName.get(key) ?? []), declaration]);
    }
  }
  for (const { file, text, isTest, uses } of declarations) {
    const names = [...wordsOf(text.replace(LITERALS, '')), ...(isTest ? ['TestMain', 'init'] : [])];
    uses.push(...names.flatMap((name) => byName.get(keyOf(file, name)) ?? []));
  }
  const selection = select(declarations, currentTests);
  const files = old
    .matching(GO_TESTS)
    .filter((file) => !isInLibrary(file))
    .map((file) => {
      const removed = [...selection.removed].filter((declaration) => declaration.file === file);
      return [file, withoutUnusedImports(applyEdits(old.read(file), removed))] as const;
    });
  return { ...selection, files: new Map(files) };
}
