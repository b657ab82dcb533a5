/** Validates a document against the definitions of its fields. */
import { isObject } from '@barnabas/common';
import { ConfigError, meantName, unknownKey } from '@barnabas/common/config';
import type { ConfigDefinition, ConfigKeys } from '@barnabas/common/config';
import { typedValue, typedValues } from '@barnabas/common/text';
import type { FieldCountLimit, Field, ObjectField, SettingsField, TextField, TextsField } from './fields.js';

export type Path = readonly (string | number)[];

export interface FieldProblem {
  /** Location in the document. */
  readonly path: Path;
  readonly text: string;
}

export type Values = Readonly<Record<string, unknown>>;

/** Returns all problems. If there are none, the value has the type that the field describes. */
export function checkField(field: Field, value: unknown, path: Path): readonly FieldProblem[] {
  const invalid = (allowed: string) => [
    { path, text: `${nameOf(path)} must be ${allowed}, not ${formatValue(value)}` },
  ];
  switch (field.type) {
    case 'text':
      return checkText(field, value, invalid);
    case 'whole': {
      const number =
        field.isSize === true && typeof value === 'string' ? Number(typedValue('.bytes', value) || Number.NaN) : value;
      const isValid = Number.isSafeInteger(number) && Number(number) >= field.min && Number(number) <= field.max;
      return isValid ? [] : invalid(`a whole number from ${field.min} to ${field.max}`);
    }
    case 'boolean':
      return typeof value === 'boolean' ? [] : invalid('true or false');
    case 'list':
      if (!Array.isArray(value)) return invalid('a list');
      if (value.length > field.maxItems) return invalid(`a list of at most ${field.maxItems}`);
      return value.flatMap((item, index) => checkField(field.items, item, [...path, index]));
    case 'object':
      return isObject(value) ? checkObject(field, value, path) : invalid('an object');
    case 'texts':
      return isObject(value) ? checkTexts(field, value, path) : invalid('a map of names to values');
    case 'settings':
      return isObject(value) ? checkSettings(field, value, path) : invalid('a map of configuration keys to values');
  }
}

function checkText(
  { choices, words, maxLength = 65_536 }: TextField,
  value: unknown,
  invalid: (allowed: string) => readonly FieldProblem[],
): readonly FieldProblem[] {
  if (choices !== undefined)
    return choices.some((candidate) => candidate === value) ? [] : invalid(choices.join(' or '));
  if (typeof value === 'number' || typeof value === 'boolean') return invalid(`a string (write it as "${value}")`);
  if (typeof value !== 'string' || value === '') return invalid('a non-empty string');
  if (words !== undefined && !value.split(',').every((word) => words.includes(normalizeName(word)))) {
    return invalid(`a comma-separated list of ${words.join(', ').toLowerCase()}`);
  }
  return value.length <= maxLength ? [] : invalid(`a string of at most ${maxLength} characters`);
}

/** Normalizes a word: `describeConfigs`, `describe-configs` and `DESCRIBE_CONFIGS` are equivalent. */
export function normalizeName(text: string): string {
  return text
    .trim()
    .replace(/([a-z])([A-Z])/g, '$1_$2')
    .replaceAll('-', '_')
    .toUpperCase();
}

function checkObject(field: ObjectField, value: Values, path: Path): readonly FieldProblem[] {
  const names = Object.keys(field.fields);
  const problems: FieldProblem[] = [];
  for (const [name, inner] of Object.entries(value)) {
    const known = Object.hasOwn(field.fields, name) ? field.fields[name] : undefined;
    const childPath = [...path, name];
    if (known !== undefined) problems.push(...checkField(known, inner, childPath));
    else problems.push({ path: childPath, text: `unknown field ${nameOf(childPath)}; ${nearest(name, names)}` });
  }
  for (const name of field.required ?? []) {
    if (value[name] === undefined) problems.push({ path, text: `${nameOf([...path, name])} is missing` });
  }
  return [...problems, ...checkFieldCount(field.fieldCount, value, path)];
}

function checkTexts({ required = [] }: TextsField, values: Values, path: Path): readonly FieldProblem[] {
  const missing = required.filter((key) => values[key] === undefined);
  const wrong = Object.entries(values).filter(([, value]) => !isScalar(value));
  return [
    ...missing.map((key) => ({ path, text: `${nameOf([...path, key])} is missing` })),
    ...wrong.map(([key, value]) => ({
      path: [...path, key],
      text: `${key} must be a string, not ${formatValue(value)}`,
    })),
  ];
}

function nearest(name: string, names: readonly string[]): string {
  const suggestion = meantName(name, names);
  return suggestion === undefined ? `valid fields are ${names.join(', ')}` : `did you mean ${suggestion}?`;
}

function checkFieldCount(fieldCount: FieldCountLimit | undefined, value: Values, path: Path): readonly FieldProblem[] {
  if (fieldCount === undefined) return [];
  const specifiedFields = fieldCount.names.filter((name) => value[name] !== undefined);
  if (specifiedFields.length >= fieldCount.min && specifiedFields.length <= (fieldCount.max ?? specifiedFields.length))
    return [];
  const expectedCount = fieldCount.max === undefined ? 'at least one' : fieldCount.min === 1 ? 'one' : 'at most one';
  return [{ path, text: `${nameOf(path)} must have ${expectedCount} of ${fieldCount.names.join(', ')}` }];
}

function checkSettings({ definitions }: SettingsField, values: Values, path: Path): readonly FieldProblem[] {
  return Object.entries(values).flatMap(([key, value]) => {
    const childPath = [...path, key];
    const definition = definitions.find(({ names }) => names.has(key));
    if (definition === undefined) {
      return [
        {
          path: childPath,
          text: unknownKey(
            key,
            definitions.flatMap(({ names }) => [...names]),
          ).text,
        },
      ];
    }
    if (value === null) return [{ path: childPath, text: `${key} has no value; omit it to use the default` }];
    if (Array.isArray(value)) {
      return [{ path: childPath, text: `${key} must be a comma-separated string: "${value.join(',')}"` }];
    }
    try {
      definition.parsePartial(typedValues({ [key]: value }));
      return [];
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return [{ path: childPath, text: error.message }];
    }
  });
}

/** Converts validated settings to the strings that the cluster stores and returns. */
export function settingsAsTexts(definition: unknown, values: Values = {}): Readonly<Record<string, string>> {
  const keys = definition as ConfigDefinition<ConfigKeys>;
  const read = keys.parsePartial(typedValues(values)) as Values;
  return Object.fromEntries(Object.entries(read).map(([key, value]) => [key, keys.format(key, value) ?? '']));
}

export function nameOf(path: Path): string {
  return path.reduce<string>(
    (name, part) => (typeof part === 'number' ? `${name}[${part}]` : name === '' ? part : `${name}.${part}`),
    '',
  );
}

const isScalar = (value: unknown): boolean => ['string', 'number', 'boolean'].includes(typeof value);

const MAX_SHOWN_CHARACTERS = 60;

function formatValue(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length > MAX_SHOWN_CHARACTERS ? `${text.slice(0, MAX_SHOWN_CHARACTERS)}…` : text;
}
