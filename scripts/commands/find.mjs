// Finds the barnabas commands in a file. A command in a code block or script is `complete`, and must run as written.
// One that is quoted in a sentence is a `mention`, and may leave out required arguments. In `prose` it is not quoted, so
// its end is unknown, and the word may not start a command at all unless it follows a cue such as "run" (`advice`).
import ts from 'typescript';

/** Stands for a value that a program or a template fills in. */
export const FILLED_IN = '§';

const PROGRAM = /(?<![\w@.:-])(?<!(?<!bin)\/)barnabas(?:-(broker|controller|gateway))? +(?=\S)/g;
/** The text before a word that a shell runs as a command. */
const COMMAND_POSITION =
  /(?:^|[|;&(]|^\s*\$ |\s-- |\b(?:exec|until|while|if|do|then|time|sudo|node|npx) |\bexec (?:-\w+ )*[\w-]+ |ExecStart=)\s*(?:[A-Z_]+=\S* +)*(?:\S*bin\/)?$/;
const WORD = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\$\([^)]*\)|<[\w:.-]+>|\\.|(?<=\w)\|(?=[\w-])|[^\s'"|;&<>()`])+/y;

/** Splits as a shell does, up to the first operator, redirection or comment. */
export function wordsOf(text) {
  const words = [];
  for (let index = 0; ; index = WORD.lastIndex) {
    while (text[index] === ' ') index += 1;
    WORD.lastIndex = index;
    const [word] = /^(#|\d>)/.test(text.slice(index)) ? [] : (WORD.exec(text) ?? []);
    if (word === undefined) return words;
    words.push(word.replaceAll(/'([^']*)'|"((?:\\.|[^"\\])*)"/g, '$1$2'));
  }
}

/** `isScript`: the lines are shell commands. Otherwise they are sentences, or the examples of a help text. */
function* commandsIn(text, firstLine, isScript) {
  const lines = text.split('\n');
  for (const [index, line] of lines.entries()) {
    for (const match of line.matchAll(PROGRAM)) {
      const before = line.slice(0, match.index);
      let rest = line.slice(match.index + match[0].length);
      for (let next = index + 1; next < lines.length; next++) {
        const isInQuotes = isScript && /^[^'"#]*('[^']*|"[^"]*)$/.test(rest);
        if (!rest.endsWith('\\') && !isInQuotes) break;
        rest = `${rest.replace(/\\$/, '')} ${lines[next]}`;
      }
      // A container or a release may be called barnabas too.
      if (/\bexec (?:-\w+ )*$/.test(before) && rest.startsWith('barnabas ')) continue;
      const unclosed = ['`', '"'].filter((mark) => before.split(mark).length % 2 === 0);
      const quote = unclosed.sort((a, b) => before.lastIndexOf(b) - before.lastIndexOf(a))[0];
      const lead = quote === undefined ? before : before.slice(before.lastIndexOf(quote) + 1);
      const isCommand = COMMAND_POSITION.test(lead);
      const isExample = !isScript && /^ {2}[^*#/]*$/.test(before);
      let kind = 'prose';
      if (isCommand && quote !== undefined) [kind, rest] = ['mention', rest.split(quote)[0]];
      else if (isCommand && (isScript || isExample))
        [kind, rest] = ['complete', isScript ? rest : rest.split(/ {2}/)[0]];
      else if (/(?: -n|--name(?:space)?|\bhelm \w+) $/.test(before)) continue;
      else if (/(?:: |\b(?:[Rr]un|[Ss]ee|with) )$/.test(before) || (before === '' && / --\w/.test(rest)))
        kind = 'advice';
      yield { line: firstLine + index, kind, role: match[1], words: wordsOf(rest) };
    }
  }
}

/** The parts of a Markdown page, each with its first line and its language, which is undefined outside code blocks. */
export function* blocksOf(page) {
  let line = 1;
  for (const [index, text] of page.split(/^ *```/m).entries()) {
    yield { text, line, language: index % 2 === 0 ? undefined : /^\w*/.exec(text)[0] };
    line += text.split('\n').length - 1;
  }
}

/** The text of a string, a template or a concatenation of them; undefined for any other expression. */
function textOf(node) {
  if (ts.isStringLiteralLike(node)) return node.text;
  if (ts.isTemplateExpression(node)) {
    return node.head.text + node.templateSpans.map(({ literal }) => FILLED_IN + literal.text).join('');
  }
  if (!ts.isBinaryExpression(node) || node.operatorToken.kind !== ts.SyntaxKind.PlusToken) return undefined;
  return (textOf(node.left) ?? FILLED_IN) + (textOf(node.right) ?? FILLED_IN);
}

function commandsInSource(file, content) {
  const source = ts.createSourceFile(file, content, ts.ScriptTarget.Latest);
  const results = [];
  const visit = (node, isPart) => {
    const text = textOf(node);
    if (text?.includes('barnabas') && !isPart) {
      results.push(...commandsIn(text, source.getLineAndCharacterOfPosition(node.getStart(source)).line + 1, false));
    }
    ts.forEachChild(node, (child) => visit(child, text !== undefined && ts.isBinaryExpression(node)));
  };
  visit(source, false);
  // Documentation comments appear in editors and in the reference.
  const comments = content.replaceAll(/^(?!\s*(?:\/\/|\/?\*)).*$/gm, '');
  return [...results, ...[...commandsIn(comments, 1, false)].filter(({ kind }) => kind === 'mention')];
}

/** Returns `{ line, kind, role, words }` for each command. `role` is set for the entry point of a single service. */
export function findCommands(file, content) {
  if (/\.(ts|[cm]?js)$/.test(file)) return commandsInSource(file, content);
  if (file.endsWith('.md')) {
    return [...blocksOf(content)].flatMap(({ text, line, language }) => [
      ...commandsIn(text, line, ['', 'sh', 'bash', 'shell', 'console', 'ini'].includes(language)),
    ]);
  }
  const text = content.replaceAll(/\{\{.*?\}\}/g, FILLED_IN).replaceAll('\\"', '"');
  return [...commandsIn(text, 1, /\.(sh|txt)$/.test(file))];
}
