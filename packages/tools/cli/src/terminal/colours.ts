/** Coloured output, enabled on a terminal that supports it unless NO_COLOR is set (no-color.org). */

export type Colour = 'bold' | 'red' | 'green' | 'yellow';

const CODES: Readonly<Record<Colour, readonly [on: number, off: number]>> = {
  bold: [1, 22],
  red: [31, 39],
  green: [32, 39],
  yellow: [33, 39],
};

export type Paint = (colour: Colour, text: string) => string;

export function painter(isTerminal: boolean, environment: Readonly<Record<string, string | undefined>>): Paint {
  const { NO_COLOR: off = '', TERM: terminal } = environment;
  if (!isTerminal || off !== '' || terminal === 'dumb') return (_, text) => text;
  return (colour, text) => `\u001B[${CODES[colour][0]}m${text}\u001B[${CODES[colour][1]}m`;
}

/** The colours of the states that appear in tables: healthy, in progress or failed. */
const STATES: ReadonlyMap<string, Colour> = new Map([
  ...['Stable', 'RUNNING', 'active', 'leader', 'ready'].map((word) => [word, 'green'] as const),
  ...['Assigning', 'Reconciling', 'PAUSED', 'STOPPED', 'UNASSIGNED', 'starting'].map(
    (word) => [word, 'yellow'] as const,
  ),
  ...['Dead', 'FAILED', 'TARGET_DOWN', 'fenced', 'offline', 'failed', 'none'].map((word) => [word, 'red'] as const),
]);

/** Colours a table cell if it contains a state. */
export function paintedState(cell: string, paint: Paint): string {
  const colour = STATES.get(cell);
  return colour === undefined ? cell : paint(colour, cell);
}
