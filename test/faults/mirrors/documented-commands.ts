/** Extracts the commands from docs/datacenters.md, so that the drill runs exactly what operators are told to run. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';

const GUIDE = path.join('docs', 'datacenters.md');

/** Maps names in the guide, such as `west-1:7600`, to their values in this run. */
export type Names = Readonly<Record<string, string>>;

/** The arguments after `barnabas` of the guide's only command with this prefix. */
export function documentedCommand(beginning: string, names: Names = {}): readonly string[] {
  const text = readFileSync(path.join(repository, GUIDE), 'utf8');
  const commands = [...text.matchAll(/(?:^ *|`)barnabas ([^`#\n]+)/gm)].map(([, words = '']) => words.trim());
  const matches = [...new Set(commands)].filter((item) => item.startsWith(beginning));
  const [only] = matches;
  if (only === undefined || matches.length > 1) {
    throw new Error(
      `${GUIDE} has ${matches.length} commands that begin with "barnabas ${beginning}": the drill needs one`,
    );
  }
  return [...only.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => {
    const word = quoted ?? plain ?? '';
    return names[word] ?? word;
  });
}
