/**
 * Configuration sources and their precedence, from highest to lowest: flags, environment, file, defaults. This module
 * converts each source to strings by key, and definition.ts parses them.
 *
 * An unknown key is rejected from any source, and the error suggests the closest known key.
 */
import { closest, distance } from 'fastest-levenshtein';
import { isObject } from '../values.js';
import { shown, throwProblems } from './error.js';
import type { ConfigProblem } from './error.js';
import { otherNameOf, unsupportedReasonOf } from './kafka-keys.js';

/** The sources of values, lowest precedence first. */
export const CONFIG_SOURCES = ['default', 'file', 'environment', 'flag'] as const;
export type ConfigSource = (typeof CONFIG_SOURCES)[number];

/** One source of values. A `default` layer holds values that the program chooses, which override the keys' defaults. */
export interface ConfigLayer {
  readonly source: ConfigSource;
  readonly values: Readonly<Record<string, unknown>>;
  /** Describes where a key was set, for messages: `file /etc/barnabas.yaml`. */
  readonly where?: (key: string) => string;
}

/** An unparsed value from a layer. */
export interface Assignment {
  readonly value: unknown;
  readonly source: ConfigSource;
  readonly where: string | undefined;
}

export type Assignments = ReadonlyMap<string, Assignment>;

/** The maximum edit distance that counts as a typo. */
const MISTYPED = 2;

/**
 * Guesses the intended name: one within a small edit distance, or one with `name` as its prefix. Otherwise undefined.
 */
export function meantName(name: string, names: readonly string[]): string | undefined {
  if (names.length === 0) return undefined;
  const nearest = closest(name, names);
  return distance(name, nearest) <= MISTYPED ? nearest : names.find((candidate) => candidate.startsWith(name));
}

/** Returns the names that are similar to a mistyped one, closest first. The result may be empty. */
export function nearNames(name: string, names: Iterable<string>, maxCount: number): readonly string[] {
  const lowerName = name.toLowerCase();
  const maxDistance = Math.ceil(name.length / 3);
  return [...new Set(names)]
    .map((one) => ({ one, distance: distance(lowerName, one.toLowerCase()) }))
    .filter(({ distance }) => distance <= maxDistance)
    .sort((a, b) => a.distance - b.distance)
    .slice(0, maxCount)
    .map(({ one }) => one);
}

/** Describes an unknown key, with the closest known key or, for a Kafka key, advice on replacing it. */
export function unknownKey(key: string, known: Iterable<string>, where?: string): ConfigProblem {
  const names = [...known];
  const nearest = names.length === 0 ? undefined : closest(key, names);
  const isMistyped = nearest !== undefined && distance(key, nearest) <= MISTYPED;
  const ofKafka = otherNameOf(key) ?? (isMistyped ? undefined : unsupportedReasonOf(key));
  const allowed = nearest === undefined ? 'no keys are accepted' : (ofKafka ?? `the nearest known key is ${nearest}`);
  return {
    key,
    allowed,
    ...(where === undefined ? {} : { where }),
    text: `Unknown configuration key ${shown(key)}${where === undefined ? '' : ` in ${where}`}: ${allowed}`,
  };
}

/** Merges layers by precedence and rejects unknown keys. */
export function assignLayers(layers: readonly ConfigLayer[], known: ReadonlySet<string>): Assignments {
  const problems: ConfigProblem[] = [];
  const assignments = new Map<string, Assignment>();
  const byPrecedence = [...layers].sort((a, b) => CONFIG_SOURCES.indexOf(a.source) - CONFIG_SOURCES.indexOf(b.source));
  for (const { source, values, where } of byPrecedence) {
    for (const [key, value] of Object.entries(values)) {
      if (value === undefined) continue;
      if (known.has(key)) assignments.set(key, { value, source, where: where?.(key) });
      else problems.push(unknownKey(key, known, where?.(key)));
    }
  }
  throwProblems(problems);
  return assignments;
}

const PREFIX = 'BARNABAS_';

/** The environment variable of a key: `log.retention.ms` → `BARNABAS_LOG_RETENTION_MS`. */
export function environmentName(key: string): string {
  return PREFIX + key.replaceAll(/[.-]/g, '_').toUpperCase();
}

/**
 * Detects the variables that Kubernetes injects into every container for a Service whose name starts with "barnabas",
 * such as `BARNABAS_GATEWAY_SERVICE_HOST` and `BARNABAS_GATEWAY_PORT_7600_TCP_ADDR`. They are not configuration.
 */
function isServiceLink(name: string, value: string): boolean {
  if (/_SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?$/.test(name)) return true;
  if (/_PORT_\d+_(TCP|UDP|SCTP)(_(ADDR|PORT|PROTO))?$/.test(name)) return true;
  return /_PORT$/.test(name) && /^(tcp|udp|sctp):\/\//.test(value);
}

/**
 * Builds the layer of `BARNABAS_…` variables. Each variable is matched against the known keys, because an underscore
 * may represent a dot. `reserved` lists variables that are not keys, such as BARNABAS_BOOTSTRAP.
 */
export function fromEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  known: Iterable<string>,
  reserved: readonly string[] = [],
): ConfigLayer {
  const keys = new Map([...known].map((key) => [environmentName(key), key]));
  const values: Record<string, string> = {};
  const problems: ConfigProblem[] = [];
  for (const [name, value] of Object.entries(environment)) {
    if (!name.startsWith(PREFIX) || value === undefined || reserved.includes(name)) continue;
    if (isServiceLink(name, value)) continue;
    const key = keys.get(name);
    if (key !== undefined) values[key] = value;
    else problems.push(unknownVariable(name, keys.keys()));
  }
  throwProblems(problems);
  return { source: 'environment', values, where: (key) => `environment variable ${environmentName(key)}` };
}

function unknownVariable(name: string, known: Iterable<string>): ConfigProblem {
  const names = [...known];
  const allowed =
    names.length === 0 ? 'no variables are accepted' : `the nearest known variable is ${closest(name, names)}`;
  return { key: name, allowed, where: 'environment', text: `Unknown environment variable ${name}: ${allowed}` };
}

/** Builds the layer of `key=value` flags (`--set log.retention.ms=1000`). If a key is repeated, the last value wins. */
export function fromAssignments(assignments: readonly string[], flag = '--set'): ConfigLayer {
  const values: Record<string, string> = {};
  const problems: ConfigProblem[] = [];
  for (const assignment of assignments) {
    const index = assignment.indexOf('=');
    if (index > 0) values[assignment.slice(0, index).trim()] = assignment.slice(index + 1);
    else {
      const allowed = 'key=value';
      problems.push({ key: flag, value: assignment, allowed, text: `${flag} ${shown(assignment)} must be ${allowed}` });
    }
  }
  throwProblems(problems);
  return { source: 'flag', values, where: () => flag };
}

/** Flattens a tree to dotted keys: `{log: {retention: {ms: 1}}, 'log.dir': 'x'}` gives log.retention.ms and log.dir. */
export function flattenKeys(tree: Readonly<Record<string, unknown>>, where: string): Record<string, unknown> {
  const values: Record<string, unknown> = {};
  const problems: ConfigProblem[] = [];
  const visit = (node: Readonly<Record<string, unknown>>, prefix: string) => {
    for (const [name, value] of Object.entries(node)) {
      const key = prefix + name;
      if (isObject(value)) visit(value, `${key}.`);
      else if (Object.hasOwn(values, key)) {
        const allowed = 'each key once';
        problems.push({ key, allowed, where, text: `Configuration key ${key} is set twice in ${where}` });
      } else values[key] = value;
    }
  };
  visit(tree, '');
  throwProblems(problems);
  return values;
}
