// Parses a command that find.mjs has found with the program's real command tree, without running it.
import { createRequire } from 'node:module';
import { FILLED_IN } from './find.mjs';

const require = createRequire(import.meta.url);
const { createProgram } = require('../../packages/tools/cli/dist/program.js');
const { parseServiceArguments } = require('../../packages/assembly/node/dist/service/arguments.js');

/** NAME, <name>, $NAME and an ellipsis stand for a value that the reader supplies. */
const isPlaceholder = (word) => new RegExp(`[$<…${FILLED_IN}]|(^|[=:,])[A-Z][A-Z_]*\\d?($|[=:,])`).test(word);
/** These may also stand for options, or for nothing. */
const isElision = (word) => ['…', '...', '$@', FILLED_IN].includes(word);
const ignore = () => {};

function commandTree(isComplete) {
  const program = createProgram({ version: '0', run: () => ignore, writeOut: ignore, writeError: ignore, json: false });
  const relax = (command) => {
    for (const item of [...command.options, ...command.registeredArguments]) {
      const { parseArg } = item;
      if (parseArg)
        item.parseArg = (text, before) => (isPlaceholder(text) ? before : parseArg.call(item, text, before));
    }
    if (!isComplete) {
      for (const option of command.options) option.mandatory = false;
      for (const argument of command.registeredArguments) argument.required = false;
    }
    command.commands.forEach(relax);
  };
  relax(program);
  return program;
}

function errorOf(words, isComplete) {
  try {
    commandTree(isComplete).parse(words, { from: 'user' });
  } catch (error) {
    if (error.exitCode === 0 || (error.code === 'commander.help' && !isComplete)) return undefined;
    if (error.code === 'commander.optionMissingArgument' && !isComplete) return errorOf([...words, '$VALUE'], false);
    if (error.code === 'commander.unknownCommand' && isPlaceholder(/'(.*?)'/.exec(error.message)[1])) return undefined;
    if (error.code === 'commander.excessArguments' && words.some(isElision)) {
      return errorOf(words.toSpliced(words.findLastIndex(isElision), 1), false);
    }
    return error;
  }
  return undefined;
}

/** `topics create|delete` is two commands. */
function alternativesOf(words) {
  const index = words.findIndex((word) => /^[a-z-]+(\|[a-z-]+)+$/.test(word));
  return index === -1 ? [words] : words[index].split('|').flatMap((item) => alternativesOf(words.with(index, item)));
}

const commandNames = new Set(commandTree(true).commands.map((command) => command.name()));

/** Returns the parser's message, or undefined if the command is valid. */
export function problemOf({ kind, role, words }) {
  const isUnquoted = kind === 'prose' || kind === 'advice';
  if (role !== undefined) {
    if (isUnquoted || words.some(isElision)) return undefined;
    try {
      parseServiceArguments(role, words);
      return undefined;
    } catch (error) {
      return error.message;
    }
  }
  // Optional parts are in brackets, and a sentence may end after the command.
  const plain = words.map((word) => word.replace(/^\[(?=[-A-Z])|(?<=^[^[]*|^\[[^[]*)\]$/g, ''));
  if (isUnquoted) {
    const end = plain.findIndex((word) => /[.,:]$/.test(word));
    if (end !== -1) plain.splice(end, Infinity, plain[end].slice(0, -1));
    if (kind === 'prose' && !commandNames.has(plain[0])) return undefined;
  }
  for (const alternative of alternativesOf(plain)) {
    const error = errorOf(alternative, kind === 'complete' && !plain.some(isElision));
    if (error === undefined || (isUnquoted && error.code === 'commander.excessArguments')) continue;
    return error.code === 'commander.help'
      ? 'a subcommand is missing'
      : error.message.replace(/^error: /, '').replaceAll('\n', ' ');
  }
  return undefined;
}
