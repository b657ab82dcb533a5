/** Formats the log of a long-running command as readable lines for interactive use. Programs receive JSON instead. */
import { createPinoLogger } from '@barnabas/common/node';
import type { PinoLoggerOptions } from '@barnabas/common/node';
import type { Logger } from '@barnabas/common';
import { painter } from './colours.js';
import type { Colour } from './colours.js';
import type { Terminal } from './terminal.js';

type Line = Readonly<Record<string, unknown>> & { readonly level?: string; readonly msg?: string };

const COLOURS: Readonly<Record<string, Colour>> = { warn: 'yellow', error: 'red' };
const NAMES: Readonly<Record<string, string>> = { warn: 'warning: ', error: 'error: ' };
/** Fields that are printed elsewhere in the line, or are of no use on a terminal. */
const OMITTED_FIELDS = new Set(['level', 'time', 'msg', 'action', 'error', 'role', 'nodeId', 'clusterId']);

export function commandLogger(terminal: Terminal, level: PinoLoggerOptions['level']): Logger {
  if (!terminal.stderrIsTerminal) return createPinoLogger({ level });
  const paint = painter(true, terminal.environment);
  const write = (json: string): void => {
    const line = JSON.parse(json) as Line;
    const { level: severity = 'info' } = line;
    const colour = COLOURS[severity];
    const name = NAMES[severity] ?? '';
    terminal.stderr.write(`${colour === undefined ? name : paint(colour, name)}${textOf(line)}\n`);
  };
  return createPinoLogger({ level, destination: { write } });
}

function textOf({ msg = '', action, error, ...facts }: Line): string {
  const reason = typeof error === 'object' && error !== null && 'message' in error ? error.message : error;
  const others = Object.entries(facts).filter(([name]) => !OMITTED_FIELDS.has(name));
  const known = others.map(([name, value]) => `${name} ${typeof value === 'string' ? value : JSON.stringify(value)}`);
  const brackets = [...(reason === undefined ? [] : [String(reason)]), ...known].join(', ');
  return `${msg}${brackets === '' ? '' : ` (${brackets})`}${action === undefined ? '' : `: ${String(action)}`}`;
}
