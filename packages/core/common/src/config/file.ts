/**
 * Reads a configuration file. Keys may be dotted or nested. Scalars remain strings, so that file values are parsed by
 * the same rules as environment variables, and values such as 007 or 1.10 are preserved.
 */
import type * as Yaml from 'yaml';
import { withoutStackTraces } from '../assert.js';
import { TextFileError, readTextFile } from '../text/text-file.js';
import { ConfigError } from './error.js';
import { flattenKeys } from './layers.js';
import type { ConfigLayer } from './layers.js';
import { looksLikeProperties, parseProperties } from './properties.js';
import { yamlLimitProblem } from './yaml-limits.js';

/** Loaded lazily, because it takes longer to load than everything else that a client uses from this package. */
function yaml(): typeof Yaml {
  return require('yaml') as typeof Yaml;
}

/**
 * Loads a configuration file in YAML, JSON or Java properties format, such as Kafka's server.properties. Throws a
 * ConfigError that names the file.
 */
export function loadYaml(file: string): ConfigLayer {
  let text: string;
  try {
    text = readTextFile(file).replaceAll(/\r\n?/g, '\n');
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error;
    throw fileError(file, error.code === 'ENOENT' ? 'does not exist' : `cannot be read: ${error.problem}`);
  }
  return looksLikeProperties(text, file) ? propertiesLayer(text, file) : parseYaml(text, file);
}

/** Parses the text of a properties file. `name` is used in messages. */
export function propertiesLayer(text: string, name: string): ConfigLayer {
  const lines = new Map<string, number>();
  const values: Record<string, string> = {};
  for (const { key, value, line } of parseProperties(text)) {
    const first = lines.get(key);
    if (first !== undefined) throw fileError(name, `has a duplicate key ${key}, on lines ${first} and ${line}`);
    lines.set(key, line);
    values[key] = value;
  }
  return { source: 'file', values, where: (key) => `file ${name} line ${lines.get(key) ?? 0}` };
}

/** Parses the text of a YAML file. `name` is used in messages. */
export function parseYaml(text: string, name: string): ConfigLayer {
  const excess = yamlLimitProblem(text);
  if (excess !== undefined) throw fileError(name, excess);
  const lineCounter = new (yaml().LineCounter)();
  // `prettyErrors` would copy the line of each error, which is quadratic for a long line.
  const document = withoutStackTraces(() =>
    yaml().parseDocument(text, { schema: 'failsafe', prettyErrors: false, lineCounter }),
  );
  const [problem] = document.errors;
  if (problem !== undefined) {
    const { line, col } = lineCounter.linePos(problem.pos[0]);
    throw fileError(name, `is not valid YAML: ${problem.message.split('\n')[0] ?? ''} at line ${line}, column ${col}`);
  }
  const where = `file ${name}`;
  let tree: unknown;
  try {
    tree = document.toJS({ maxAliasCount: 100 });
  } catch (error) {
    throw fileError(name, `cannot be loaded as YAML: ${String(error)}`);
  }
  if (tree === null || tree === undefined || tree === '') return { source: 'file', values: {}, where: () => where };
  if (typeof tree !== 'object' || Array.isArray(tree))
    throw fileError(name, 'must contain a mapping of keys to values');
  const values = flattenKeys(tree as Record<string, unknown>, where);
  for (const [key, value] of Object.entries(values)) if (value === 'null' || value === '~') values[key] = null;
  return { source: 'file', values, where: () => where };
}

function fileError(file: string, problem: string): ConfigError {
  return new ConfigError({
    key: 'file',
    value: file,
    allowed: 'a YAML or properties file of configuration keys',
    text: `Configuration file ${file} ${problem}`,
  });
}
