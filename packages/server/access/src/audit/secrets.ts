/** Removes secrets from the free-form values of audited requests. A value is hidden unless it is known to be safe. */
import { isSecretConfig } from '@barnabas/metadata';
import type { ConfigResource } from '@barnabas/metadata';
import type { v1 } from '@barnabas/protocol';

export const HIDDEN = '[hidden]';

export function redactedConfigValue(kind: ConfigResource['type'] | undefined, key: string, value: string): string {
  if (kind === undefined || isSecretConfig(kind, key)) return HIDDEN;
  if (!/\.(url|servers)$/.test(key)) return value;
  // An address may carry credentials before its host, or in its query.
  const scheme = /^\w+:\/\//.exec(value)?.[0] ?? '';
  const [address = '', query] = value.slice(scheme.length).split(/[?#]/);
  if (value.includes('@', scheme.length + address.length)) return HIDDEN;
  return scheme + address.replace(/^.*@/s, `${HIDDEN}@`) + (query === undefined ? '' : `?${HIDDEN}`);
}

/** Also hides the path of an HTTP URL, in which many webhooks have their token. */
export function redactedTarget(target: v1.PushTarget | undefined): v1.PushTarget | undefined {
  if (target === undefined) return undefined;
  const url = redactedConfigValue('topic', 'target.url', target.url);
  return { ...target, url: /^grpcs?:/.test(url) ? url : url.replace(/^(\w+:\/\/[^/]*\/).+/s, `$1${HIDDEN}`) };
}

const SAFE_OPTION = /^\/(compatibilityGroup|(default|override)RuleSet\/\w+Rules\/(name|kind|type|mode))$/;
const MAX_DEPTH = 6;

/** Keeps the structure of the registry's options, without rule parameters, expressions and metadata values. */
export function redactedSchemaOptions(json: string): string {
  const redact = (value: unknown, path: string, depth: number): unknown => {
    if (value === null || typeof value === 'boolean') return value;
    if (typeof value !== 'object') return SAFE_OPTION.test(path) ? value : HIDDEN;
    if (depth === MAX_DEPTH) return HIDDEN;
    if (Array.isArray(value)) return value.map((item: unknown) => redact(item, path, depth + 1));
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [key, redact(item, `${path}/${key}`, depth + 1)]),
    );
  };
  try {
    return JSON.stringify(redact(JSON.parse(json), '', 0));
  } catch {
    return HIDDEN;
  }
}
