/**
 * Replaces a declaration's references to passwords, schemas and statements with their contents. The caller supplies the
 * lookup of files, variables and Secrets, which differs between `apply` and the operator.
 */
import { linesOf } from '@barnabas/common/text';
import { isCertified } from './core/index.js';
import type { Declaration, Mechanism, SchemaSpec, UserSpec } from './core/index.js';

/** Each rejects with a message that says what is missing. */
export interface Sources {
  file(name: string): Promise<string>;
  variable(name: string): Promise<string>;
  secret(name: string, key: string): Promise<string>;
  /** The password of a user that declares none, or undefined to leave the password unchanged. */
  generatedPassword(user: string): Promise<string | undefined>;
}

interface PasswordSource {
  readonly mechanism?: Mechanism;
  readonly secretKeyRef?: { readonly name: string; readonly key?: string };
  readonly file?: string;
  readonly env?: string;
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
  return declaration;
}

async function passwordFrom(
  user: string,
  place: PasswordSource | undefined,
  sources: Sources,
): Promise<string | undefined> {
  if (place === undefined) return sources.generatedPassword(user);
  const { secretKeyRef, file, env } = place;
  if (secretKeyRef !== undefined) {
    const { name, key = 'password' } = secretKeyRef;
    return firstLine(await sources.secret(name, key), `key ${key} of Secret ${name}`);
  }
  if (file !== undefined) return firstLine(await sources.file(file), file);
  return env === undefined ? undefined : firstLine(await sources.variable(env), `variable ${env}`);
}

function firstLine(text: string, where: string): string {
  const [line = ''] = linesOf(text);
  // Decoders substitute U+FFFD for invalid UTF-8.
  if (line.includes('\uFFFD')) throw new Error(`the password in ${where} is not valid UTF-8; save it as UTF-8`);
  if (line === '') throw new Error(`the password is empty: it is read from the first line of ${where}`);
  return line;
}
