/** Converts between the JSON and the query parameters of Confluent's REST API and the messages of SchemaService. */
import type { Parameters } from '@barnabas/edge/http';
import { BarnabasError, parseJson, stringifyJson, v1 } from '@barnabas/protocol';

export type Fields = Readonly<Record<string, unknown>>;

const TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const;
const MAX_NUMBER = 2 ** 31 - 1;
const TAG_FIELDS = ['schemaTagsToAdd', 'schemaTagsToRemove', 'propagateSchemaTags'];

/** The error for a feature of Confluent's registry that is not supported here. */
export function unsupported(what: string, remedy: string, registryCode = 42205): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', `This registry does not support ${what}. ${remedy}`, { registryCode });
}

export const unsupportedTags = (): BarnabasError =>
  unsupported('editing or searching schema tags', 'Put the tags in the schema text or in its metadata.');

export const unsupportedContext = (name: string): BarnabasError =>
  unsupported(`schema contexts (${JSON.stringify(name)})`, 'Use the default context.', 42208);

/** Removes the qualifier of the default context, or of all contexts, which is the same here. Rejects any other. */
export function unqualified(subject: string): string {
  const name = subject.replace(/^:[.*]:/, '');
  if (name.startsWith(':.')) throw unsupportedContext(name);
  return name;
}

const invalidSchema = (reason: string): BarnabasError =>
  new BarnabasError('INVALID_SCHEMA', reason, { registryCode: 42201 });

/** A request without `schema` changes only the metadata or the rules of the latest version. */
export function schemaOf(fields: Fields): v1.Schema {
  const { schema, schemaType, references, metadata, ruleSet } = fields;
  const isUsed = (value: unknown): boolean => value === true || (Array.isArray(value) && value.length > 0);
  if (TAG_FIELDS.some((name) => isUsed(fields[name]))) throw unsupportedTags();
  const type = TYPES.find((type) => type === (schemaType ?? 'AVRO'));
  if (type === undefined) throw invalidSchema(`"schemaType" must be one of ${TYPES.join(', ')}.`);
  const json = (value: unknown) => (value === undefined || value === null ? undefined : stringifyJson(value));
  const contract = { metadata: json(metadata), ruleSet: json(ruleSet) };
  const text = schema ?? (contract.metadata === undefined && contract.ruleSet === undefined ? undefined : '');
  if (typeof text !== 'string') throw invalidSchema('"schema" must be a string.');
  const listed = references ?? [];
  if (!Array.isArray(listed)) throw invalidSchema('"references" must be an array.');
  return { type: v1.SchemaType[type], text, ...contract, references: listed.map(referenceOf) };
}

function referenceOf(input: unknown): v1.SchemaReference {
  const { name, subject, version } = (input ?? {}) as Fields;
  if (typeof name === 'string' && typeof subject === 'string' && isInt32(version)) {
    return { name, subject: unqualified(subject), version };
  }
  throw invalidSchema('A reference requires a name, a subject and an integer version.');
}

const isInt32 = (value: unknown): value is number => Number.isInteger(value) && Math.abs(Number(value)) <= MAX_NUMBER;

/** The id and the version that a registration asks for. Clients send 0, and -1 as the id, for none. */
export function numbersOf(fields: Fields): Pick<v1.RegisterSchemaRequest, 'id' | 'version'> {
  const [id, version] = ['id', 'version'].map((name) => {
    const value = fields[name] ?? 0;
    if (isInt32(value)) return value;
    throw invalidSchema(`"${name}" must be an integer no greater than ${MAX_NUMBER}, not ${stringifyJson(value)}.`);
  });
  return { id: id !== undefined && id > 0 ? id : undefined, version: version === 0 ? undefined : version };
}

/** Confluent's registry ignores formats that it does not know, and so does this one. */
export function formatOf(input: Parameters): { readonly serialized: boolean; readonly resolved: boolean } {
  const format = input.optional('format')?.toLowerCase();
  if (format === 'ignore_extensions' || format === 'logical') {
    throw unsupported(`format=${format}`, 'Use resolved, serialized or no format.');
  }
  return { serialized: format === 'serialized', resolved: format === 'resolved' };
}

export function content(schema: v1.Schema | undefined): object {
  if (schema === undefined) return {};
  const { type, text, references, metadata, ruleSet } = schema;
  const name = TYPES.find((item) => v1.SchemaType[item] === type);
  return {
    ...(name === 'AVRO' ? {} : { schemaType: name }),
    ...(references.length === 0 ? {} : { references }),
    ...(metadata === undefined ? {} : { metadata: parseJson(metadata) }),
    ...(ruleSet === undefined ? {} : { ruleSet: parseJson(ruleSet) }),
    schema: text,
  };
}

export function entity({ version: at, schema }: Pick<v1.GetSchemaVersionResponse, 'version' | 'schema'>): object {
  const { subject, version, id, deleted } = at ?? {};
  return { subject, version, id, ...content(schema), ...(deleted === true ? { deleted } : {}) };
}

/** Returns -1 for the latest version. */
export function versionNumber(text: string): number {
  if (text.toLowerCase() === 'latest' || text === '-1') return -1;
  if (/^\d{1,10}$/.test(text) && Number(text) > 0 && isInt32(Number(text))) return Number(text);
  const reason = `Version ${JSON.stringify(text)} is invalid. Use a positive integer or "latest".`;
  throw new BarnabasError('INVALID_REQUEST', reason, { registryCode: 42202 });
}

export function idNumber(text: string): number {
  if (/^\d{1,10}$/.test(text) && isInt32(Number(text))) return Number(text);
  throw new BarnabasError('RESOURCE_NOT_FOUND', `No schema has the id ${JSON.stringify(text)}.`, {
    registryCode: 40403,
  });
}

export const flag = (input: Parameters, name: string): boolean => input.optional(name)?.toLowerCase() === 'true';

export function page<T>(input: Parameters, all: readonly T[]): readonly T[] {
  const offset = input.optionalInteger('offset') ?? 0;
  const limit = input.optional('limit') === '-1' ? undefined : input.optionalInteger('limit');
  return all.slice(offset, limit === undefined || limit === 0 ? undefined : offset + limit);
}
