/**
 * Parses the credentials in Kafka's JAAS configuration: one or more entries of the form `module required name="value"
 * …;`.
 */
import { BarnabasError } from '@barnabas/protocol';

export interface JaasLogin {
  /** The class that Kafka would load: `org.apache.kafka.common.security.plain.PlainLoginModule`. */
  readonly module: string;
  readonly options: ReadonlyMap<string, string>;
}

/**
 * Accepts what Kafka's JaasConfig accepts, and also unquoted values that contain `=` or `/`. Throws INVALID_CONFIG,
 * whose message omits the text because it contains passwords.
 */
export function parseJaas(text: string): readonly JaasLogin[] {
  const reader = new JaasReader(text);
  const logins: JaasLogin[] = [];
  while (!reader.isAtEnd()) {
    const module = reader.word();
    if (!/^(?:required|requisite|sufficient|optional)$/i.test(reader.word())) throw malformedError();
    const options = new Map<string, string>();
    while (!reader.consume(';')) {
      const name = reader.word();
      if (!reader.consume('=')) throw malformedError();
      options.set(name, reader.value());
    }
    logins.push({ module, options });
  }
  return logins;
}

const BLANKS = /(?:[\0- ]|\/\/[^\r\n]*|\/\*[\s\S]*?(?:\*\/|$)|\/[^\r\n]*)*/y;
const WORD = /[^\0- ;="'/]+/y;
const PLAIN_VALUE = /[^\0- ;"'][^\0- ;"]*/y;
/** A quoted string ends at the closing quote or the end of the line. */
const QUOTED = /"((?:\\[^\r\n]|[^\\"\r\n])*)(?:"|(?=[\r\n])|$)|'((?:\\[^\r\n]|[^\\'\r\n])*)(?:'|(?=[\r\n])|$)/y;
const ESCAPE = /\\(?:([0-3][0-7]{0,2}|[4-7][0-7]?)|(.))/g;
const ESCAPES: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };

class JaasReader {
  #position = 0;

  constructor(private readonly text: string) {}

  isAtEnd(): boolean {
    this.#match(BLANKS);
    return this.#position === this.text.length;
  }

  consume(sign: string): boolean {
    if (this.isAtEnd() || this.text[this.#position] !== sign) return false;
    this.#position += 1;
    return true;
  }

  word(): string {
    return this.#readText(WORD);
  }

  value(): string {
    return this.#readText(PLAIN_VALUE);
  }

  /** Reads a quoted string, or an unquoted one that matches `plain`. */
  #readText(plain: RegExp): string {
    this.#match(BLANKS);
    const quoted = this.#match(QUOTED);
    if (quoted === undefined) return this.#match(plain)?.[0] ?? fail();
    const unescape = (_: string, octal: string | undefined, letter = ''): string =>
      octal === undefined ? (ESCAPES[letter] ?? letter) : String.fromCharCode(Number.parseInt(octal, 8));
    return (quoted[1] ?? quoted[2] ?? '').replaceAll(ESCAPE, unescape);
  }

  #match(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.#position;
    const match = pattern.exec(this.text);
    if (match === null) return undefined;
    this.#position = pattern.lastIndex;
    return match;
  }
}

function fail(): never {
  throw malformedError();
}

function malformedError(): BarnabasError {
  return new BarnabasError(
    'INVALID_CONFIG',
    'sasl.jaas.config must be a JAAS line of the form: LoginModule required name="value" …; (the configured value is hidden)',
  );
}

/** Returns the users that may authenticate, from options such as `user_alice="secret"`. */
export function usersOf(logins: readonly JaasLogin[]): ReadonlyMap<string, string> {
  const options = logins.flatMap((login) => [...login.options]);
  const users = options.filter(([name]) => name.startsWith('user_'));
  return new Map(users.map(([name, password]) => [name.slice('user_'.length), password]));
}

/** Returns the credentials that a node uses to call others. */
export function loginOf(
  logins: readonly JaasLogin[],
): { readonly username: string; readonly password: string } | undefined {
  for (const { options } of logins) {
    const [username, password] = [options.get('username'), options.get('password')];
    if (username !== undefined && password !== undefined) return { username, password };
  }
  return undefined;
}
