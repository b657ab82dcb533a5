/** Parses TypeScript files of a source tree and resolves their names, without loading dependencies. */
import fs from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import type { SourceTree } from './source-tree.js';

/** Tests and their helpers, as opposed to product code. */
export const TEST_CODE = /^test\/|\/test-kit\/|\.test\.ts$/;

export class TypeScriptProgram {
  readonly checker: ts.TypeChecker;
  /** Their names are the paths in the tree, with a leading slash. */
  readonly sources: readonly ts.SourceFile[];

  /** Follows relative imports, and imports of the entry points in `followed`. */
  constructor(tree: SourceTree, roots: readonly string[], followed: readonly string[] = []) {
    const files = new Set(tree.files.map((file) => `/${file}`));
    const entryPoints = new Map(tree.packages.flatMap((item) => [...item.entryPoints]));
    // The type of `await import(…)` needs Promise.
    const options = { lib: ['lib.es5.d.ts', 'lib.es2015.promise.d.ts'], types: [], module: ts.ModuleKind.ESNext };
    const host: ts.CompilerHost = {
      ...ts.createCompilerHost(options),
      jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
      getCurrentDirectory: () => '/',
      getSourceFile: (name, version) =>
        ts.createSourceFile(name, files.has(name) ? tree.read(name.slice(1)) : fs.readFileSync(name, 'utf8'), version),
      resolveModuleNameLiterals: (literals, importer) =>
        literals.map(({ text }) => {
          const file = followed.includes(text) ? `/${entryPoints.get(text)}` : relativeImport(importer, text);
          if (file === undefined || !files.has(file)) return { resolvedModule: undefined };
          return { resolvedModule: { resolvedFileName: file, extension: ts.Extension.Ts } };
        }),
    };
    const program = ts.createProgram({ rootNames: roots.map((file) => `/${file}`), options, host });
    this.checker = program.getTypeChecker();
    this.sources = program.getSourceFiles().filter(({ fileName }) => files.has(fileName));
  }

  /** Returns the declaration of a name in its own file, which may be an import. */
  localDeclarationOf(name: ts.Node): ts.Declaration | undefined {
    return this.#symbolOf(name)?.declarations?.[0];
  }

  /** Returns the declaration of a name, following imports and exports. */
  declarationOf(name: ts.Node): ts.Declaration | undefined {
    return this.#resolve(this.#symbolOf(name));
  }

  /** Returns the declaration of a member of a module that is imported dynamically. */
  memberOf(module: ts.Node, name: string): ts.Declaration | undefined {
    return this.#resolve(this.checker.getTypeAtLocation(module).getProperty(name));
  }

  /** Returns the exported names of a file, by their declarations. */
  exportsOf(file: string): Map<ts.Declaration | undefined, string> {
    const source = this.sources.find(({ fileName }) => fileName === `/${file}`);
    const module = source && this.checker.getSymbolAtLocation(source);
    const symbols = module === undefined ? [] : this.checker.getExportsOfModule(module);
    const names = new Map(symbols.map((symbol) => [this.#resolve(symbol), symbol.name]));
    names.delete(undefined);
    return names;
  }

  #symbolOf(name: ts.Node): ts.Symbol | undefined {
    if (ts.isShorthandPropertyAssignment(name.parent)) {
      return this.checker.getShorthandAssignmentValueSymbol(name.parent);
    }
    if (ts.isBindingElement(name.parent) && isAwaited(name.parent.parent.parent)) {
      const module = this.checker.getTypeAtLocation(name.parent.parent);
      return module.getProperty((name.parent.propertyName ?? name).getText());
    }
    return this.checker.getSymbolAtLocation(name);
  }

  #resolve(symbol: ts.Symbol | undefined): ts.Declaration | undefined {
    const isAlias = symbol !== undefined && (symbol.flags & ts.SymbolFlags.Alias) !== 0;
    const target = isAlias ? this.checker.getAliasedSymbol(symbol) : symbol;
    return target?.valueDeclaration ?? target?.declarations?.[0];
  }
}

export function relativeImport(importer: string, specifier: string): string | undefined {
  if (!specifier.startsWith('.')) return undefined;
  return path.posix.join(path.posix.dirname(importer), specifier.replace(/\.js$/, '.ts'));
}

/** Whether the node is, or is initialized with, an expression such as `await import(…)` or `await load()`. */
export function isAwaited(node: ts.Node | undefined): boolean {
  if (node === undefined) return false;
  if (ts.isVariableDeclaration(node)) return isAwaited(node.initializer);
  if (ts.isParenthesizedExpression(node)) return isAwaited(node.expression);
  if (!ts.isAwaitExpression(node) || !ts.isCallExpression(node.expression)) return false;
  const { expression: callee, arguments: args } = node.expression;
  return callee.kind === ts.SyntaxKind.ImportKeyword || (ts.isIdentifier(callee) && args.length === 0);
}

/** Returns the node and its descendants, without types and without the subtrees that `isSkipped` selects. */
export function descendants(root: ts.Node, isSkipped: (node: ts.Node) => boolean = () => false): ts.Node[] {
  const found: ts.Node[] = [];
  const visit = (node: ts.Node): void => {
    if (isSkipped(node) || (ts.isTypeNode(node) && !ts.isExpressionWithTypeArguments(node))) return;
    found.push(node);
    ts.forEachChild(node, visit);
  };
  visit(root);
  return found;
}

/** Whether the node names a variable, function or class, or a member of a module that is imported dynamically. */
export function isReference(node: ts.Node): node is ts.Identifier {
  if (!ts.isIdentifier(node)) return false;
  const { parent } = node;
  if (ts.isPropertyAccessExpression(parent)) return parent.name !== node || isAwaited(parent.expression);
  if (ts.isBindingElement(parent)) return parent.initializer === node || isAwaited(parent.parent.parent);
  return ts.isShorthandPropertyAssignment(parent) || (parent as ts.NamedDeclaration).name !== node;
}
