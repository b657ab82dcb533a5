// The pages of the TypeScript libraries: each export with its signature and doc comment, read from the sources.
import fs from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { folderOf } from '../workspaces.cjs';
import { code, page, prose, table } from './markdown.mjs';

/** The source file behind a relative or `@barnabas/` import; undefined for other packages. */
function resolve(root, from, specifier) {
  const asSource = (file) => file.replace('/dist/', '/src/').replace(/\.js$/, '.ts');
  if (specifier.startsWith('.')) return path.resolve(path.dirname(from), specifier).replace(/\.js$/, '.ts');
  const [, name, subpath = ''] = /^@barnabas\/([^/]+)(\/.*)?$/.exec(specifier) ?? [];
  if (name === undefined) return undefined;
  const directory = path.join(root, folderOf(root, name));
  const { exports } = JSON.parse(fs.readFileSync(path.join(directory, 'package.json'), 'utf8'));
  return path.join(directory, asSource(exports[`.${subpath}`]));
}

const hasModifier = (node, kind) => node.modifiers?.some((modifier) => modifier.kind === kind) === true;
const declarationsOf = (statement) =>
  ts.isVariableStatement(statement) ? statement.declarationList.declarations : [statement];
const parsed = new Map();

/** The declaration of a name that a file imports, or declares without exporting it. */
function localDeclaration(root, source, name) {
  for (const statement of source.statements) {
    const imported = statement.importClause?.namedBindings?.elements?.find((element) => element.name.text === name);
    if (imported !== undefined) {
      const target = resolve(root, source.fileName, statement.moduleSpecifier.text);
      return target && exportsOf(root, target).get((imported.propertyName ?? imported.name).text);
    }
    const declared = declarationsOf(statement).find((node) => node.name?.getText() === name);
    if (declared !== undefined) return declared;
  }
  return undefined;
}

/** The declaration of each name that a file exports. That of a namespace is its `export * as` statement. */
function exportsOf(root, file) {
  if (parsed.has(file)) return parsed.get(file);
  const found = new Map();
  parsed.set(file, found);
  const source = ts.createSourceFile(file, fs.readFileSync(file, 'utf8'), ts.ScriptTarget.Latest, true);
  for (const statement of source.statements) {
    if (ts.isExportDeclaration(statement)) {
      const { exportClause, moduleSpecifier } = statement;
      const target = moduleSpecifier && resolve(root, file, moduleSpecifier.text);
      if (exportClause !== undefined && ts.isNamespaceExport(exportClause))
        found.set(exportClause.name.text, statement);
      else if (exportClause === undefined)
        for (const entry of target ? exportsOf(root, target) : []) found.set(...entry);
      else {
        for (const { name, propertyName = name } of exportClause.elements) {
          const node =
            moduleSpecifier === undefined
              ? localDeclaration(root, source, propertyName.text)
              : target && exportsOf(root, target).get(propertyName.text);
          found.set(name.text, node);
        }
      }
    } else if (hasModifier(statement, ts.SyntaxKind.ExportKeyword)) {
      for (const node of declarationsOf(statement)) {
        if (!found.has(node.name.getText())) found.set(node.name.getText(), node);
      }
    }
  }
  return found;
}

const docOf = (node) => ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc);

/** The description of a declaration, and its @example blocks. */
function textOf(node) {
  const doc = docOf(node);
  const tags = (name) =>
    (doc?.tags ?? [])
      .filter((tag) => tag.tagName.text === name)
      .map((tag) => ts.getTextOfJSDocComment(tag.comment) ?? '');
  const deprecated = tags('deprecated').map((text) => `Deprecated. ${text}`);
  const codeBlock = (text) => (text.trim().startsWith('```') ? text.trim() : `\`\`\`ts\n${text.trim()}\n\`\`\``);
  return {
    description: prose([ts.getTextOfJSDocComment(doc?.comment) ?? '', ...deprecated].join(' ')),
    examples: tags('example').map(codeBlock),
  };
}

/** A declaration on one line, without its body, members, initializer and inner comments. */
function signatureOf(node) {
  const hasMembers = ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node);
  const end = hasMembers
    ? node.members.pos - 1
    : (node.body?.pos ?? (node.initializer ? node.initializer.pos - 1 : node.end));
  return node
    .getSourceFile()
    .text.slice(node.getStart(), end)
    .replaceAll(/\/\*[\s\S]*?\*\/|\s\/\/.*/g, '')
    .replaceAll(/\b(export|readonly|private|async) /g, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/(?<=[(<]) |,? (?=[)])/g, '')
    .replace(/[ ;]+$/, '');
}

/** Callers see only the overload signatures, not that of their implementation. */
const implementsOverloads = (member) =>
  member.body !== undefined &&
  member.parent.members.some(
    (other) =>
      other.kind === member.kind && other.body === undefined && other.name?.getText() === member.name?.getText(),
  );

const isPublic = (member) =>
  !implementsOverloads(member) &&
  !docOf(member)?.tags?.some((tag) => tag.tagName.text === 'internal') &&
  !(member.name !== undefined && ts.isPrivateIdentifier(member.name)) &&
  !ts.isClassStaticBlockDeclaration(member) &&
  ![ts.SyntaxKind.PrivateKeyword, ts.SyntaxKind.ProtectedKeyword].some((kind) => hasModifier(member, kind));

function sectionOf(name, node) {
  if (node === undefined) throw new Error(`Cannot find the declaration of the export "${name}" in the workspaces.`);
  const { description, examples } = textOf(node);
  if (ts.isExportDeclaration(node)) return [`## ${name}`, code(`namespace ${name}`), description, examples];
  const members = (node.members ?? [])
    .filter(isPublic)
    .map((member) => [code(signatureOf(member)), textOf(member).description]);
  return [`## ${name}`, code(signatureOf(node)), description, examples, table(['Member', 'Description'], members)];
}

/** Throws if an export or one of its public members has no description. */
function checkDescriptions(root, exported) {
  const missing = exported.flatMap(([name, node]) =>
    [node, ...(node.members ?? []).filter(isPublic)]
      .filter((declaration) => textOf(declaration).description === '')
      .map((declaration) => {
        const source = declaration.getSourceFile();
        const { line } = source.getLineAndCharacterOfPosition(declaration.getStart());
        const member = declaration === node ? '' : `.${declaration.name?.getText() ?? signatureOf(declaration)}`;
        return `  ${path.relative(root, source.fileName)}:${line + 1} ${name}${member}`;
      }),
  );
  if (missing.length > 0)
    throw new Error(`These public declarations have no description. Add a doc comment to each:\n${missing.join('\n')}`);
}

export function libraryPage(root, name) {
  const exported = [...exportsOf(root, path.join(root, folderOf(root, name), 'src/index.ts'))];
  exported.sort(([one], [other]) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1));
  const sections = exported.map(([exportedName, node]) => sectionOf(exportedName, node));
  checkDescriptions(root, exported);
  return page(`@barnabas/${name}`, sections);
}
