/**
 * Finds the old Python tests that use only public interfaces. Internal are the library's modules and members whose
 * names start with one underscore, also in strings, which hold programs for child processes and names to patch.
 */
import path from 'node:path';
import { applyEdits, select, splitStatements, wordsOf } from './selection.js';
import type { Declaration, Edit, Selection } from './selection.js';
import type { SourceTree } from './source-tree.js';

export const PYTHON_TESTS = /^clients\/python\/tests\/(?:test_\w+|conftest)\.py$/;

const LITERALS = /"""[\s\S]*?"""|'''[\s\S]*?'''|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|#.*/g;
/** A statement starts in the first column. The match extends over its decorators to the `def`. */
const STARTS = /^(?:@[\s\S]*?^(?:async def|def|class)\b|(?!else\b|elif\b|except\b|finally\b)\w)/gm;
const DEFINITION = /^(?:(?:@[\s\S]*?\n)?(?:async def|def|class) (\w+)|(\w+(?:, \w+)*)(?::[^=\n]+)? = )/;
const IMPORT = /^(from (\S+) import |import )\(?([^)#]*)/;

/** Returns a function that finds the first internal name of the library in a text. */
export function internalNameFinder(tree: SourceTree): (text: string) => string | undefined {
  const sources = tree.matching(/^clients\/python\/src\/.*\.py$/);
  const names = new Set(sources.flatMap((file) => wordsOf(`${file} ${tree.read(file)}`)));
  // A test's own class may have a member of the same name, and `os._exit` is part of the standard library.
  return (text) => text.match(/(?<!\bself\.|\bos\.)\b_[A-Za-z]\w*/g)?.find((name) => names.has(name));
}

interface Import extends Edit {
  readonly prefix: string;
  readonly module: string;
  readonly items: ReadonlyMap<string, Declaration>;
}

interface Module {
  readonly names: Map<string, Declaration>;
  readonly statements: Declaration[];
  readonly imports: Import[];
  /** The statements that affect every test without being named. */
  readonly implicit: Declaration[];
}

function readModule(file: string, source: string, findInternal: (text: string) => string | undefined): Module {
  const module: Module = { names: new Map(), statements: [], imports: [], implicit: [] };
  for (const { start, end, text } of splitStatements(source, LITERALS, STARTS)) {
    const [, prefix, from = '', list = ''] = IMPORT.exec(text) ?? [];
    if (prefix !== undefined) {
      const items = new Map<string, Declaration>();
      for (const item of list.match(/[\w.]+(?: as \w+)?/g) ?? []) {
        const internal = findInternal(`${from} ${item}`);
        const declaration = { file, start, end, text: '', isTest: false, uses: [], internal };
        items.set(item, declaration);
        module.names.set(item.replace(/.* as |\..*/g, ''), declaration);
      }
      module.imports.push({ start, end, prefix, module: from, items });
      continue;
    }
    const [, defined, assigned] = DEFINITION.exec(text) ?? [];
    const isTest = /^(?:test|Test)/.test(defined ?? '');
    const isShared = file.endsWith('/conftest.py');
    const declaration = { file, start, end, text, isTest, isShared, uses: [], internal: findInternal(text) };
    module.statements.push(declaration);
    const names = wordsOf(defined ?? assigned ?? '');
    for (const name of names) module.names.set(name, declaration);
    if (names.length === 0 || /autouse=True|^pytestmark/.test(text)) module.implicit.push(declaration);
  }
  return module;
}

export function selectPythonTests(
  old: SourceTree,
  currentTests?: string,
): Selection & { readonly files: ReadonlyMap<string, string> } {
  const findInternal = internalNameFinder(old);
  const modules = new Map(
    old.matching(PYTHON_TESTS).map((file) => [file, readModule(file, old.read(file), findInternal)]),
  );
  const named = (name: string) => [...modules].find(([file]) => path.basename(file, '.py') === name)?.[1];
  const conftest = named('conftest');
  const declarations: Declaration[] = [];
  for (const { names, statements, imports, implicit } of modules.values()) {
    for (const { module, items } of imports) {
      for (const [item, declaration] of items) {
        const imported = named(module)?.names.get(item.replace(/ as .*/, ''));
        if (imported !== undefined) declaration.uses.push(imported);
        declarations.push(declaration);
      }
    }
    for (const statement of statements) {
      statement.uses.push(
        ...wordsOf(statement.text).flatMap((word) => names.get(word) ?? conftest?.names.get(word) ?? []),
      );
      if (statement.isTest) statement.uses.push(...implicit, ...(conftest?.implicit ?? []));
      declarations.push(statement);
    }
  }
  const selection = select(declarations, currentTests);
  const files = [...modules].map(([file, { statements, imports }]) => {
    const importEdits = imports.map(({ start, end, prefix, items }) => {
      const kept = [...items].filter(([, declaration]) => !selection.removed.has(declaration)).map(([item]) => item);
      return { start, end, replacement: kept.length === 0 ? '' : prefix + kept.join(', ') };
    });
    const removed = statements.filter((statement) => selection.removed.has(statement));
    return [file, applyEdits(old.read(file), [...importEdits, ...removed])] as const;
  });
  return { ...selection, files: new Map(files) };
}

const METHOD = /^(?: {4}@.*\n)* {4}(?:async )?def (\w+)\(.*\n(?:(?: {5,}.*| {4}\).*)?\n)*/gm;
const INTERNAL_IMPORT = /^from barnabas\S* import (?:\([^)]*\)|.*)\n/gm;

/**
 * The conformance driver observes the library through internal names in a few methods. Returns the old driver with the
 * current version of those methods and their imports, so that it survives changes to the internals.
 */
export function withCurrentProbes(file: string, old: SourceTree, current: SourceTree): string {
  const [inOld, inCurrent] = [internalNameFinder(old), internalNameFinder(current)];
  const [oldText, currentText] = [old.read(file), current.read(file)];
  const imports = (currentText.match(INTERNAL_IMPORT) ?? []).filter(inCurrent).join('');
  const withMethods = oldText.replace(METHOD, (method, name: string) => {
    if (inOld(method) === undefined) return method;
    const replacement = [...currentText.matchAll(METHOD)].find(([, candidate]) => candidate === name)?.[0];
    if (replacement !== undefined) return replacement;
    throw new Error(`The old ${file} uses ${inOld(method)} in "${name}". Keep that method in the current driver.`);
  });
  return withMethods.replace(INTERNAL_IMPORT, (statement) => (inOld(statement) === undefined ? statement : imports));
}
