/**
 * Finds the secrets inside configuration values that are not passwords as a whole. Pure.
 *
 *   user information   scheme://user:SECRET@host, and the whole of it in http://SECRET@host
 *   parameters         ?password=SECRET&…, ;password=SECRET;… as in JDBC URLs, and password=SECRET as in libpq and JAAS
 *   headers            Authorization: SECRET, in a key whose name contains "header"
 *   webhook URLs       the path of the services that use it as the credential
 */

/** Replaces a secret. */
export type Mask = (secret: string) => string;

const SECRET_WORDS =
  'pass(?:word|wd|phrase)|secret|token|credentials?|signature|authorization|(?:api|access|private|account|subscription)[._-]?key';
const SECRET_KEY = new RegExp(`(?:${SECRET_WORDS}|jaas\\.config|user\\.info|keystore\\.key|secret[._-]?key)$`, 'i');
const SECRET_PARAMETER = new RegExp(
  `(?:${SECRET_WORDS})\\d?$|secret[._-]?key$|^(?:pass|pwd|pw|key|sig|auth|code|jwt|appid)$`,
  'i',
);
const SECRET_HEADER = /auth|key|token|secret|pass|pwd|cookie|cred|sign|session|jwt|licen[cs]e|hmac|access|api/i;

/** A password may contain an unescaped `@`: as in URL parsers, the last one before the path ends it. */
const USER_PASSWORD = /(:\/\/[^/:@\s]*:)((?:(?!,[a-z]+:\/\/)[^/\s])+)(?=@)/gi;
const USER_TOKEN = /(\bhttps?:\/\/)([^/:@\s]+)(?=@)/gi;
const ORACLE_PASSWORD = /(\bjdbc:oracle:\w+:[^/@\s]+\/)([^@\s]+)(?=@)/gi;
const WEBHOOK_PATH = /(\/\/(?:hooks\.slack\.com\/\w+|discord(?:app)?\.com\/api\/webhooks)\/)([^\s?]+)/gi;
/** The separator before a parameter determines the one that ends its value. */
const PARAMETERS: readonly RegExp[] = [
  /([?&]([\w.%-]{1,100})=)([^&\s]+)/g,
  /(;\s?([\w.-]{1,100})=)(\{(?:[^}]|\}\})*\}|[^;]+)/g,
  /((?:^|\s)([\w.-]{1,100})\s?=\s?)('(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|\S+)/g,
];
const HEADER = /((?:^|[,|\n])\s?\s?([\w-]{1,100})\s?:\s?)([^,\n]+)/g;

const isSecretHeader = (name: string, value: string): boolean =>
  SECRET_HEADER.test(name) || /^\s*(?:Bearer|Basic|Token) /i.test(value);

/** Whether a key is named like a secret. It applies to keys that no connector defines, such as client overrides. */
export const isSecretName = (name: string): boolean => SECRET_KEY.test(name);

/** Returns the value of the key `name` with each embedded secret replaced. */
export function maskEmbedded(name: string, text: string, mask: Mask): string {
  const replaceSecrets = (given: string, pattern: RegExp, isSecret: (part: string, value: string) => boolean): string =>
    given.replace(pattern, (all, before: string, part: string, value: string) =>
      isSecret(part, value) ? before + mask(value) : all,
    );
  let displayed = /header/i.test(name) ? replaceSecrets(text, HEADER, isSecretHeader) : text;
  for (const pattern of [USER_PASSWORD, USER_TOKEN, ORACLE_PASSWORD, WEBHOOK_PATH]) {
    displayed = displayed.replace(pattern, (_, before: string, secret: string) => before + mask(secret));
  }
  // In a query, `token = 'x'` is a comparison.
  const patterns = /query|sql|statement/i.test(name) ? PARAMETERS.slice(0, 1) : PARAMETERS;
  return patterns.reduce(
    (given, pattern) => replaceSecrets(given, pattern, (part) => SECRET_PARAMETER.test(part)),
    displayed,
  );
}
