/**
 * Implements the logging interface with pino, writing one JSON object per line to the given stream.
 *
 * Writes are asynchronous, because a full pipe would otherwise block the whole process, including its heartbeats.
 * Buffered lines are flushed when the process exits, even after a fatal error, but SIGKILL may lose the last ones.
 * Lines are dropped if the reader stalls for a long time.
 */
import { pino } from 'pino';
import type { DestinationStream, Logger as Pino } from 'pino';
import type { LogFacts, Logger } from '../logger.js';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent';

/** The limit for lines that are buffered because standard error has not accepted them. */
const MAX_WAITING_BYTES = 16 * 1024 * 1024;

const SEVERITY = { debug: 0, info: 1, warn: 2, error: 3, silent: 4 } as const satisfies Record<LogLevel, number>;

export interface PinoLoggerOptions {
  /** If a function, it is called for each line, so that the level can change at runtime. */
  readonly level: LogLevel | (() => LogLevel);
  /** The destination. Defaults to standard error, because standard output is reserved for a command's results. */
  readonly destination?: DestinationStream;
}

export function createPinoLogger(options: PinoLoggerOptions): Logger {
  const { level } = options;
  const settings = {
    level: typeof level === 'function' ? 'debug' : level,
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
    serializers: { error: pino.stdSerializers.err },
  };
  const standardError = () => pino.destination({ dest: 2, sync: false, maxLength: MAX_WAITING_BYTES });
  const isOn = typeof level === 'function' ? (line: LogLevel) => SEVERITY[line] >= SEVERITY[level()] : () => true;
  return wrap(pino(settings, options.destination ?? standardError()), isOn);
}

function wrap(target: Pino, isOn: (level: LogLevel) => boolean): Logger {
  const write = (level: 'debug' | 'info' | 'warn' | 'error') => (message: string, facts?: LogFacts) => {
    if (isOn(level)) target[level](facts ?? {}, message);
  };
  return {
    debug: write('debug'),
    info: write('info'),
    warn: write('warn'),
    error: write('error'),
    child: (facts: LogFacts) => wrap(target.child(facts), isOn),
  };
}
