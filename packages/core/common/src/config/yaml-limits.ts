/**
 * Limits for YAML and JSON documents, checked before they are parsed. The parser recurses for each level, keeps objects for
 * each token, and compares every key of a mapping with every other.
 */
import type * as Yaml from 'yaml';
import { MAX_NESTING } from '../text/limits.js';

const MAX_TOKENS = 1_000_000;
const MAX_KEYS = 10_000;

/** Returns the limit that the text exceeds, as the end of a sentence about the file. */
export function yamlLimitProblem(text: string): string | undefined {
  // Loaded on first use: it takes longer to load than everything else that a client needs from this package.
  const { Lexer, Parser } = require('yaml') as typeof Yaml;
  let [tokens, depth] = [0, 0];
  const tooDeep = `is nested deeper than the limit of ${MAX_NESTING} levels`;
  for (const token of new Lexer().lex(text)) {
    if (++tokens > MAX_TOKENS) return `exceeds the limit of ${MAX_TOKENS} tokens. Split it into several files.`;
    if (token === '[' || token === '{') depth += 1;
    else if (token === ']' || token === '}') depth -= 1;
    if (depth > MAX_NESTING) return tooDeep;
  }
  const parser = new Parser();
  for (const token of new Lexer().lex(text)) {
    Array.from(parser.next(token));
    // The document and the current scalar are on the stack too.
    if (parser.stack.length > MAX_NESTING + 2) return tooDeep;
    if (parser.stack.some(hasTooManyKeys)) return `has a mapping that exceeds the limit of ${MAX_KEYS} keys`;
  }
  return undefined;
}

function hasTooManyKeys(node: Yaml.CST.Token): boolean {
  const isMapping = node.type === 'block-map' || (node.type === 'flow-collection' && node.start.source === '{');
  return isMapping && node.items.length > MAX_KEYS;
}
