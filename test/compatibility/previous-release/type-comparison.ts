/**
 * Compares the exports of the old release's TypeScript libraries with the current ones. An export fails if it is
 * removed, or if its type breaks an old program (type-relation.ts). Additions are allowed.
 *
 * A program may read any type that it can name, so a union must not grow. Types whose names end in Options or Config
 * are only written, and may accept more.
 */
import fs from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { repository } from '../../support/node-process.js';
import type { Failure, Part } from './part.js';
import type { SourceTree } from './source-tree.js';
import { TypeRelation, isHidden } from './type-relation.js';
import { relativeImport } from './typescript-program.js';

const LIBRARIES = ['client', 'client/testing', 'streams', 'connect', 'connectors', 'schemas', 'protocol'];
const WRITTEN = /(?:Options|Config)$/;

export const compareTypes: Part = async ({ old, current }) => {
  const specifiers = LIBRARIES.map((name) => `@barnabas/${name}`).filter((name) => entryPointsOf(old).has(name));
  if (specifiers.length === 0) throw new Error('Found no library in the old release.');
  const { compared, failures } = typeChanges(old, current, specifiers);
  console.log(`  ${compared} exports of ${specifiers.length} entry points`);
  return failures;
};

export function typeChanges(
  old: SourceTree,
  current: SourceTree,
  specifiers: readonly string[],
): { readonly compared: number; readonly failures: Failure[] } {
  const { program, fileOf } = programOf({ old, new: current }, specifiers);
  const checker = program.getTypeChecker();
  const relation = new TypeRelation(checker);
  const resolve = (symbol: ts.Symbol): ts.Symbol =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const exportsOf = (side: Side, specifier: string): Map<string, ts.Symbol> => {
    const source = program.getSourceFile(fileOf(side, specifier) ?? '');
    const module = source && checker.getSymbolAtLocation(source);
    return new Map((module ? checker.getExportsOfModule(module) : []).map((symbol) => [symbol.name, resolve(symbol)]));
  };
  const problemOf = (name: string, before: ts.Symbol, after: ts.Symbol | undefined): string | undefined => {
    if (after === undefined) return ' is no longer exported';
    const asValue =
      before.flags & ts.SymbolFlags.Value
        ? relation.problem(checker.getTypeOfSymbol(before), checker.getTypeOfSymbol(after), 'read')
        : undefined;
    if (asValue !== undefined || !(before.flags & ts.SymbolFlags.Type)) return asValue;
    const use = WRITTEN.test(name) ? 'written' : 'read';
    return relation.problem(checker.getDeclaredTypeOfSymbol(before), checker.getDeclaredTypeOfSymbol(after), use, true);
  };
  let compared = 0;
  const failures: Failure[] = [];
  for (const specifier of specifiers) {
    const after = exportsOf('new', specifier);
    for (const [name, before] of exportsOf('old', specifier)) {
      if (isHidden(before)) continue;
      compared += 1;
      const problem = problemOf(name, before, after.get(name));
      if (problem !== undefined) failures.push({ test: `${specifier}: ${name}`, detail: `${name}${problem}` });
    }
  }
  return { compared, failures };
}

type Side = 'old' | 'new';

const entryPointsOf = ({ packages }: SourceTree): Map<string, string> =>
  new Map(packages.flatMap(({ entryPoints }) => [...entryPoints]));

/** Loads the sources of both trees, below /old and /new. The types of dependencies other than Node.js are `any`. */
function programOf(
  trees: Readonly<Record<Side, SourceTree>>,
  specifiers: readonly string[],
): { readonly program: ts.Program; readonly fileOf: (side: Side, specifier: string) => string | undefined } {
  const sides = ['old', 'new'] as const;
  const entryPoints = { old: entryPointsOf(trees.old), new: entryPointsOf(trees.new) };
  const readers = new Map<string, () => string>(
    sides.flatMap((side) =>
      trees[side].files.map((file) => [`/${side}/${file}`, () => trees[side].read(file)] as const),
    ),
  );
  const fileOf = (side: Side, specifier: string): string | undefined =>
    entryPoints[side].has(specifier) ? `/${side}/${entryPoints[side].get(specifier)}` : undefined;
  const options: ts.CompilerOptions = {
    strict: true,
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.ESNext,
    lib: ['lib.esnext.d.ts'],
    types: ['node'],
    typeRoots: [path.join(repository, 'node_modules/@types')],
  };
  const host: ts.CompilerHost = {
    ...ts.createCompilerHost(options),
    jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
    getSourceFile: (name, version) =>
      ts.createSourceFile(name, readers.get(name)?.() ?? fs.readFileSync(name, 'utf8'), version),
    resolveModuleNameLiterals: (literals, importer) =>
      literals.map(({ text }) => {
        const file = relativeImport(importer, text) ?? fileOf(importer.startsWith('/old/') ? 'old' : 'new', text);
        if (file === undefined || !readers.has(file)) return { resolvedModule: undefined };
        return { resolvedModule: { resolvedFileName: file, extension: ts.Extension.Ts } };
      }),
  };
  const rootNames = sides.flatMap((side) => specifiers.flatMap((specifier) => fileOf(side, specifier) ?? []));
  return { program: ts.createProgram({ rootNames, options, host }), fileOf };
}
