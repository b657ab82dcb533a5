/** The Secret that holds a user's credentials. They are generated here and stored only in the Secret. */
import { randomBytes } from 'node:crypto';
import type { Resource } from './core/index.js';
import { isStatus } from './kubernetes-api.js';
import type { KubernetesApi } from './kubernetes-api.js';

/** The settings with which clients connect to the cluster, under Kafka's client keys, without credentials. */
export type ClientSettings = Readonly<Record<string, string>>;

export interface SecretResource {
  readonly metadata: {
    readonly name: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly ownerReferences?: readonly { readonly uid: string }[];
  };
  /** In base64. */
  readonly data?: Readonly<Record<string, string>>;
}

export const secretNameOf = ({ metadata }: Resource): string => `${metadata.name}-barnabas`;

/** 32 letters and digits, which need no escaping in properties files, JAAS configuration or URLs. */
export const makePassword = (): string => randomBytes(24).toString('base64url').replaceAll(/[-_]/g, 'x');

export interface ManagedSecretOptions {
  readonly api: KubernetesApi;
  readonly namespace: string;
  /** Returns the current settings, which change when a CA is renewed. */
  readonly settings: () => ClientSettings;
}

export type SecretValues = Readonly<Record<string, string | Buffer>>;

export const MANAGED = { 'app.kubernetes.io/managed-by': 'barnabas' } as const;

/**
 * Replaces the contents of the user's Secret with the values that `make` derives from the current ones. Rejects if a
 * Secret with that name has another owner.
 */
export async function ensureSecret<Values extends SecretValues>(
  resource: Resource,
  { api, namespace }: Pick<ManagedSecretOptions, 'api' | 'namespace'>,
  make: (has: (key: string) => Buffer) => Values | Promise<Values>,
): Promise<Values> {
  const path = `/api/v1/namespaces/${namespace}/secrets`;
  const name = secretNameOf(resource);
  const { uid = '' } = resource.metadata;
  const secretData = await findSecret(api, `${path}/${name}`);
  if (secretData !== undefined && secretData.metadata.ownerReferences?.some((owner) => owner.uid === uid) !== true) {
    throw new Error(`Secret ${name} already exists and was not created for this user; delete it, or set spec.password`);
  }
  const before = secretData?.data ?? {};
  const wanted = await make((key) => Buffer.from(before[key] ?? '', 'base64'));
  const data = Object.fromEntries(
    Object.entries(wanted).map(([key, value]) => [key, Buffer.from(value).toString('base64')]),
  );
  const removedKeys = Object.keys(before).filter((key) => data[key] === undefined);
  if (
    secretData !== undefined &&
    removedKeys.length === 0 &&
    Object.entries(data).every(([key, value]) => before[key] === value)
  ) {
    return wanted;
  }
  const owner = {
    apiVersion: resource.apiVersion,
    kind: resource.kind,
    name: resource.metadata.name,
    uid,
    controller: true,
  };
  // Copy the user's labels, such as its cluster, so that the same selectors match the Secret.
  const labels = { ...resource.metadata.labels, ...MANAGED, 'barnabas.internal/kind': 'User' };
  const metadata = { name, labels, ownerReferences: [owner] };
  if (secretData === undefined) {
    await api.send('POST', path, { body: { apiVersion: 'v1', kind: 'Secret', metadata, data } });
  } else {
    const changed = { ...data, ...Object.fromEntries(removedKeys.map((key) => [key, null])) };
    await api.send('PATCH', `${path}/${name}`, { body: { metadata: { labels }, data: changed } });
  }
  return wanted;
}

export function findSecret(api: KubernetesApi, path: string): Promise<SecretResource | undefined> {
  return api.send<SecretResource>('GET', path).catch((error: unknown) => {
    if (isStatus(error, 404)) return undefined;
    throw error;
  });
}

/** Returns the generated password of a user that declares none. */
export async function generatedPassword(
  user: string,
  resource: Resource,
  options: ManagedSecretOptions,
): Promise<string> {
  const settings = options.settings();
  const { password } = await ensureSecret(resource, options, (has) => {
    const known = has('password').toString('utf8');
    const own = known === '' ? makePassword() : known;
    const login = saslSettingsOf(user, own, settings);
    const { 'sasl.jaas.config': jaas } = login;
    return {
      username: user,
      password: own,
      ...(jaas === undefined ? {} : { 'sasl.jaas.config': jaas }),
      'client.properties': propertiesOf({ ...settings, ...login }),
    };
  });
  return password;
}

/**
 * Uses the operator's own mechanism, which the listener is known to accept. For SCRAM, the user's credential is
 * SHA-512.
 */
function saslSettingsOf(user: string, password: string, settings: ClientSettings): ClientSettings {
  if (settings['security.protocol']?.startsWith('SASL_') !== true) return {};
  const isPlain = settings['sasl.mechanism'] === 'PLAIN';
  const login = isPlain ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule';
  const quoteText = (text: string) => `"${text.replaceAll(/["\\]/g, '\\$&')}"`;
  return {
    'sasl.mechanism': isPlain ? 'PLAIN' : 'SCRAM-SHA-512',
    'sasl.jaas.config': `org.apache.kafka.common.security.${login} required username=${quoteText(user)} password=${quoteText(password)};`,
  };
}

/** Formats the settings as a Java properties file. */
export function propertiesOf(settings: ClientSettings): string {
  const escapeText = (text: string) => text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
  return Object.entries(settings)
    .map(([key, value]) => `${key}=${escapeText(value)}\n`)
    .join('');
}
