/**
 * The two steps of SCRAM (RFC 5802, RFC 7677) for client and server, without channel binding. Pure except for random
 * numbers.
 *
 *   client  n,,n=USER,r=NONCE                 server  r=NONCE+MORE,s=SALT,i=ITERATIONS
 *   client  c=biws,r=NONCE+MORE,p=PROOF       server  v=SIGNATURE
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { notAuthenticated } from './errors.js';
import { hash, hmac, MAX_ITERATIONS, MIN_ITERATIONS, saltedPassword } from './scram-credential.js';
import type { ScramCredential, ScramKeys, ScramMechanism } from './scram-credential.js';

const NONCE = '[\\x21-\\x2b\\x2d-\\x7e]+';
/** A message may end with extensions, which are ignored but covered by the signature. */
const EXTENSIONS = '(?:,[A-Za-z]+=[^,\\0]+)*';
/**
 * `n` means that the client does not support channel binding, and `y` that it does but knows that the server does not.
 * `a=` is the authorization identity. Extensions are ignored; Kafka's clients use one to mark delegation tokens.
 */
const CLIENT_FIRST = new RegExp(`^([ny],(?:a=([^,]+))?,)(n=([^,]*),r=(${NONCE})(?:,[^\\0]*)?)$`);
const SERVER_FIRST = new RegExp(`^r=(${NONCE}),s=([A-Za-z0-9+/=]+),i=(\\d+)${EXTENSIONS}$`);
const CLIENT_FINAL = new RegExp(`^(c=([A-Za-z0-9+/=]+),r=(${NONCE})${EXTENSIONS}),p=([A-Za-z0-9+/=]+)$`);
const PLAIN_HEADERS = ['n,,', 'y,,'];

const makeNonce = (): string => randomBytes(18).toString('base64');

export interface ClientFirst {
  readonly user: string;
  /** The GS2 header, such as `n,,`. The second message repeats it to detect tampering. */
  readonly header: string;
  /** The message without the header, which is part of the signed data. */
  readonly bare: string;
  readonly nonce: string;
}

/**
 * If the protocol has already named the user, `knownUser` overrides the name in the message. Like the other functions
 * here, it throws SASL_AUTHENTICATION_FAILED.
 */
export function readClientFirst(message: string, knownUser?: string): ClientFirst {
  const [, header, authorizationId, bare, name = '', nonce] = CLIENT_FIRST.exec(message) ?? [];
  if (header === undefined || bare === undefined || nonce === undefined) throw notAuthenticated();
  const user = knownUser ?? nameFrom(name);
  // Authenticating as another user is not supported.
  if (authorizationId !== undefined && nameFrom(authorizationId) !== user) throw notAuthenticated();
  return { user, header, bare, nonce };
}

/** In a name, `=2C` is a comma and `=3D` an equals sign. The RFC requires rejecting any other use of `=`. */
function nameFrom(text: string): string {
  if (text === '' || /=(?!2C|3D)/.test(text)) throw notAuthenticated();
  return text.replaceAll('=2C', ',').replaceAll('=3D', '=');
}

export function serverFirst(
  { nonce }: ClientFirst,
  { salt, iterations }: Pick<ScramCredential, 'salt' | 'iterations'>,
  more = makeNonce(),
): string {
  return `r=${nonce}${more},s=${salt.toString('base64')},i=${iterations}`;
}

/** Verifies the proof and returns the server's final message. Without `header`, it expects `n,,` or `y,,`. */
export function serverFinal(
  credential: ScramCredential,
  exchange: { readonly header?: string; readonly clientFirstBare: string; readonly serverFirst: string },
  message: string,
): string {
  const [, withoutProof, header = '', nonce, proofText] = CLIENT_FINAL.exec(message) ?? [];
  const [, expected] = SERVER_FIRST.exec(exchange.serverFirst) ?? [];
  if (withoutProof === undefined || proofText === undefined || nonce !== expected) throw notAuthenticated();
  const headers = exchange.header === undefined ? PLAIN_HEADERS : [exchange.header];
  if (!headers.includes(Buffer.from(header, 'base64').toString())) throw notAuthenticated();
  const { mechanism } = credential;
  const signed = `${exchange.clientFirstBare},${exchange.serverFirst},${withoutProof}`;
  const proof = Buffer.from(proofText, 'base64');
  const isProof = ({ storedKey }: ScramKeys): boolean => {
    const signature = hmac(mechanism, storedKey, signed);
    return proof.length === signature.length && timingSafeEqual(hash(mechanism, xor(proof, signature)), storedKey);
  };
  const matchedCredential = [credential, credential.normalized ?? credential].filter(isProof)[0];
  if (matchedCredential === undefined) throw notAuthenticated();
  return `v=${hmac(mechanism, matchedCredential.serverKey, signed).toString('base64')}`;
}

/** The client's side of one exchange. */
export class ScramClient {
  readonly first: string;
  readonly #bare: string;
  #serverSignature: string | undefined;

  constructor(
    private readonly mechanism: ScramMechanism,
    user: string,
    private readonly password: string,
    private readonly nonce = makeNonce(),
  ) {
    this.#bare = `n=${user.replaceAll('=', '=3D').replaceAll(',', '=2C')},r=${nonce}`;
    this.first = `n,,${this.#bare}`;
  }

  async final(response: string): Promise<string> {
    const [, nonce, salt, iterationsText] = SERVER_FIRST.exec(response) ?? [];
    const iterations = Number(iterationsText);
    // A rogue server must not choose the whole nonce, or an iteration count that weakens the password or stalls the
    // client.
    const isInRange = iterations >= MIN_ITERATIONS && iterations <= MAX_ITERATIONS;
    if (nonce === undefined || salt === undefined || !nonce.startsWith(this.nonce) || !isInRange)
      throw notAuthenticated();
    const { mechanism } = this;
    const salted = await saltedPassword({ mechanism, salt: Buffer.from(salt, 'base64'), iterations }, this.password);
    const clientKey = hmac(mechanism, salted, 'Client Key');
    const withoutProof = `c=biws,r=${nonce}`;
    const signed = `${this.#bare},${response},${withoutProof}`;
    const proof = xor(clientKey, hmac(mechanism, hash(mechanism, clientKey), signed));
    this.#serverSignature = hmac(mechanism, hmac(mechanism, salted, 'Server Key'), signed).toString('base64');
    return `${withoutProof},p=${proof.toString('base64')}`;
  }

  /** Throws unless the server has proved that it also knows the credential. */
  check(response: string): void {
    const [signature] = response.split(',', 1);
    if (this.#serverSignature === undefined || signature !== `v=${this.#serverSignature}`) throw notAuthenticated();
  }
}

function xor(one: Buffer, other: Buffer): Buffer {
  return Buffer.from(one.map((byte, index) => byte ^ (other[index] ?? 0)));
}
