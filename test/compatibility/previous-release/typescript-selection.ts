/**
 * Finds the old Jest tests that use only public interfaces, and rewrites their imports so that they name no file of
 * the product.
 *
 * Public are the entry points of packages, except `/internals`. A name that a test imports from a product file is
 * public if the main or the `/testing` entry point of that package exports it, and `/internals` does not.
 */
import ts from 'typescript';
import { applyEdits, select } from './selection.js';
import type { Declaration, Edit, Selection } from './selection.js';
import type { Package, SourceTree } from './source-tree.js';
import { descendants, isReference, relativeImport, TEST_CODE, TypeScriptProgram } from './typescript-program.js';

const LOADS_MODULE = /^(?:import|require|require\.resolve|jest\.(?:mock|doMock|requireActual))$/;

export interface JestSelection extends Selection {
  /** The text to run for each test file and helper. */
  readonly files: ReadonlyMap<string, string>;
}

export function selectJestTests(
  old: SourceTree,
  subject: Package,
  testFiles: readonly string[],
  currentTests?: string,
): JestSelection {
  const reader = new TestReader(old, subject, testFiles);
  const selection = select(reader.declarations, currentTests);
  const files = reader.sources.map((source) => [fileOf(source), reader.render(source, selection)] as const);
  return { ...selection, files: new Map(files) };
}

const fileOf = (node: ts.Node): string => node.getSourceFile().fileName.slice(1);

function isInternalModule(importer: ts.Node, specifier: string): boolean {
  const file = relativeImport(fileOf(importer), specifier);
  return file === undefined ? /^@barnabas\/.*\/internals$/.test(specifier) : !TEST_CODE.test(file);
}

/** Returns the body of a `describe` statement. */
function describedBlock(statement: ts.Statement): ts.Block | undefined {
  if (!ts.isExpressionStatement(statement) || !ts.isCallExpression(statement.expression)) return undefined;
  if (!/^describe\b/.test(statement.getText())) return undefined;
  const body = statement.expression.arguments.find(ts.isArrowFunction)?.body;
  return body !== undefined && ts.isBlock(body) ? body : undefined;
}

const declaresName = (statement: ts.Statement): boolean =>
  ts.isVariableStatement(statement) || 'name' in statement || ts.isExportDeclaration(statement);

/** Matches `test(…)`, `it.each(…)(…)`, loops around them, and calls of aliases such as `onLinux('title', () => …)`. */
function definesTest(statement: ts.Statement): boolean {
  if (declaresName(statement) || /^(?:before|after)(?:Each|All)\(|^jest\./.test(statement.getText())) return false;
  return descendants(statement)
    .filter(ts.isCallExpression)
    .some(({ arguments: [title, body] }) => {
      const isTitle = title !== undefined && (ts.isStringLiteralLike(title) || ts.isTemplateExpression(title));
      return isTitle && body !== undefined;
    });
}

class TestReader {
  readonly sources: readonly ts.SourceFile[];
  readonly #program: TypeScriptProgram;
  readonly #subject: Package;
  readonly #declarations = new Map<ts.Node, Declaration>();
  /** The public name and entry point of each public declaration of the product. */
  readonly #publicNames = new Map<ts.Node | undefined, { readonly name: string; readonly from: string }>();

  constructor(old: SourceTree, subject: Package, testFiles: readonly string[]) {
    this.#subject = subject;
    this.#program = new TypeScriptProgram(old, [...testFiles, ...subject.entryPoints.values()]);
    const exportsOf = (specifier: string) => this.#program.exportsOf(subject.entryPoints.get(specifier) ?? '');
    for (const from of [`${subject.name}/testing`, subject.name]) {
      for (const [declaration, name] of exportsOf(from)) this.#publicNames.set(declaration, { name, from });
    }
    for (const declaration of exportsOf(`${subject.name}/internals`).keys()) this.#publicNames.delete(declaration);
    this.sources = this.#program.sources.filter((source) => TEST_CODE.test(fileOf(source)));
    for (const source of this.sources) this.#declare(source.statements, []);
    for (const [node, declaration] of this.#declarations) this.#link(node, declaration);
  }

  get declarations(): Declaration[] {
    return [...this.#declarations.values()];
  }

  render(source: ts.SourceFile, { removed, tests }: Selection): string {
    const edits: Edit[] = source.statements.filter(ts.isImportDeclaration).flatMap((node) => this.#importEdit(node));
    for (const [node, declaration] of this.#declarations) {
      if (declaration.file !== fileOf(source) || !ts.isStatement(node)) continue;
      // Jest rejects hooks in a `describe` without tests.
      const isEmpty = describedBlock(node) !== undefined && !tests.some(({ uses }) => uses.includes(declaration));
      if (removed.has(declaration) || isEmpty) edits.push(declaration);
    }
    return applyEdits(source.text, edits);
  }

  #add(node: ts.Node, text: string, isTest = false): Declaration {
    const file = fileOf(node);
    const isShared = !file.endsWith('.test.ts') && !file.startsWith(this.#subject.folder);
    const declaration = { file, start: node.getStart(), end: node.end, text, isTest, isShared, uses: [] };
    this.#declarations.set(node, declaration);
    return declaration;
  }

  /** Every test uses the hooks and the `describe` statements around it, which `outer` lists. */
  #declare(statements: readonly ts.Statement[], outer: readonly Declaration[]): void {
    const isTestFile = (node: ts.Node): boolean => fileOf(node).endsWith('.test.ts');
    const around = [...outer];
    for (const statement of statements) {
      if (ts.isImportDeclaration(statement)) {
        for (const name of importedNames(statement)) this.#add(name, '');
      } else if (declaresName(statement)) this.#add(statement, statement.getText());
      else if (!isTestFile(statement) || !definesTest(statement))
        around.push(this.#add(statement, statement.getText()));
    }
    for (const statement of statements) {
      if (ts.isImportDeclaration(statement) || this.#declarations.has(statement)) continue;
      const block = describedBlock(statement);
      if (block === undefined) this.#add(statement, statement.getText(), true).uses.push(...around);
      else {
        const heading = statement.getSourceFile().text.slice(statement.getStart(), block.getStart());
        this.#declare(block.statements, [...around, this.#add(statement, heading)]);
      }
    }
  }

  #link(node: ts.Node, declaration: Declaration): void {
    const use = (target: ts.Node | undefined): void => {
      const used = this.#declarations.get(ts.findAncestor(target, (item) => this.#declarations.has(item)) ?? node);
      if (used !== undefined) declaration.uses.push(used);
    };
    const statement = ts.findAncestor(node, ts.isImportDeclaration);
    if (statement !== undefined) {
      const { name } = node as ImportedName;
      const target = name && this.#program.declarationOf(name);
      if (!isInternalModule(node, specifierOf(statement))) use(target);
      else if (!this.#publicNames.has(target)) declaration.internal = name?.text;
      return;
    }
    for (const child of descendants(node, (item) => item !== node && this.#declarations.has(item))) {
      if (isReference(child)) use(this.#program.localDeclarationOf(child));
      if (!ts.isCallExpression(child) || !LOADS_MODULE.test(child.expression.getText())) continue;
      const [specifier] = child.arguments;
      if (specifier !== undefined && ts.isStringLiteral(specifier) && isInternalModule(node, specifier.text)) {
        declaration.internal = specifier.text;
      }
    }
  }

  #importEdit(statement: ts.ImportDeclaration): Edit[] {
    if (!isInternalModule(statement, specifierOf(statement))) return [];
    const imports = importedNames(statement).flatMap(({ name }) => {
      const found = name && this.#publicNames.get(this.#program.declarationOf(name));
      return found === undefined ? [] : [`import { ${found.name} as ${name?.text} } from '${found.from}';`];
    });
    return [{ start: statement.getStart(), end: statement.end, replacement: imports.join(' ') }];
  }
}

type ImportedName = ts.ImportSpecifier | ts.NamespaceImport | ts.ImportClause;

const specifierOf = (statement: ts.ImportDeclaration): string => (statement.moduleSpecifier as ts.StringLiteral).text;

function importedNames({ importClause: clause }: ts.ImportDeclaration): ImportedName[] {
  if (clause === undefined || clause.phaseModifier === ts.SyntaxKind.TypeKeyword) return [];
  const { name, namedBindings: bindings } = clause;
  const named = bindings === undefined ? [] : ts.isNamedImports(bindings) ? bindings.elements : [bindings];
  return [...(name === undefined ? [] : [clause]), ...named];
}
