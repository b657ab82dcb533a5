/**
 * Replaces a declaration's references to secrets, schemas, statements and .proto files with their contents. The caller
 * supplies the lookup of files, variables and Secrets, which differs between `apply` and the operator.
 */
import { linesOf } from '@barnabas/common/text';
import { isCertified } from './core/index.js';
import type { Declaration, Mechanism, SchemaSpec, ServiceSpec, UserSpec } from './core/index.js';

/** Each rejects with a message that says what is missing. */
export interface Sources {
  file(name: string): Promise<string>;
  /** The file that defines a service, followed by all that it imports. */
  protoFiles(service: string, file: string, protoPaths: readonly string[] | undefined): Promise<ServiceSpec['files']>;
  variable(name: string): Promise<string>;
  secret(name: string, key: string): Promise<string>;
  /** The password of a user that declares none, or undefined to leave the password unchanged. */
  generatedPassword(user: string): Promise<string | undefined>;
}

interface SecretSource {
  readonly secretKeyRef?: { readonly name: string; readonly key?: string };
  readonly file?: string;
  readonly env?: string;
}

interface PasswordSource extends SecretSource {
  readonly mechanism?: Mechanism;
  readonly none?: boolean;
}

export async function resolveSources<D extends Declaration>(declaration: D, sources: Sources): Promise<D> {
  const { kind, name, spec } = declaration;
  if (kind === 'User') {
    const { password, ...rest } = spec as { readonly password?: PasswordSource };
    // A user with a certificate has no password.
    const value = isCertified(spec) ? undefined : await passwordFrom(name, password, sources);
    const { mechanism = 'SCRAM-SHA-512' } = password ?? {};
    const found: UserSpec = { ...rest, ...(value === undefined ? {} : { password: { mechanism, value } }) };
    return { ...declaration, spec: { ...found } };
  }
  if (kind === 'Schema') {
    const { file, type = 'AVRO', ...rest } = spec as Partial<SchemaSpec> & { readonly file?: string };
    const schema = file === undefined ? (rest.schema ?? '') : await sources.file(file);
    return { ...declaration, spec: { ...rest, type, schema } };
  }
  if (kind === 'SqlStatement') {
    const { file, ...rest } = spec as { readonly file?: string };
    return file === undefined
      ? declaration
      : { ...declaration, spec: { ...rest, statement: await sources.file(file) } };
  }
  if (kind === 'RegisteredService' || kind === 'PushSubscription') {
    const { file, protoPaths, signingSecret, ...rest } = spec as CallSources;
    const files = file === undefined ? {} : { files: await sources.protoFiles(name, file, protoPaths) };
    const secret = signingSecret && (await secretFrom(signingSecret, SIGNING_SECRET, sources));
    return { ...declaration, spec: { ...rest, ...files, signingSecret: secret?.trim() } };
  }
  return declaration;
}

interface CallSources {
  readonly file?: string;
  readonly protoPaths?: readonly string[];
  readonly signingSecret?: SecretSource;
}

const PASSWORD = { noun: 'password', defaultKey: 'password' };
const SIGNING_SECRET = { noun: 'signing secret', defaultKey: 'signingSecret' };

function passwordFrom(user: string, place: PasswordSource | undefined, sources: Sources): Promise<string | undefined> {
  return place === undefined ? sources.generatedPassword(user) : secretFrom(place, PASSWORD, sources);
}

async function secretFrom(
  { secretKeyRef, file, env }: SecretSource,
  { noun, defaultKey }: typeof PASSWORD,
  sources: Sources,
): Promise<string | undefined> {
  if (secretKeyRef !== undefined) {
    const { name, key = defaultKey } = secretKeyRef;
    return firstLine(await sources.secret(name, key), noun, `key ${key} of Secret ${name}`);
  }
  if (file !== undefined) return firstLine(await sources.file(file), noun, file);
  return env === undefined ? undefined : firstLine(await sources.variable(env), noun, `variable ${env}`);
}

function firstLine(text: string, noun: string, where: string): string {
  const [line = ''] = linesOf(text);
  // Decoders substitute U+FFFD for invalid UTF-8.
  if (line.includes('\uFFFD')) throw new Error(`the ${noun} in ${where} is not valid UTF-8; save it as UTF-8`);
  if (line === '') throw new Error(`the ${noun} is empty: it is read from the first line of ${where}`);
  return line;
}
