/**
 * The keys of a JWK set (RFC 7517) that may have signed a token, and the algorithms of RFC 7518 that are taken. Pure.
 *
 * A key that is of no use here is left out, as section 5 says, and does not keep the others from being read: one of an
 * unknown type, for encryption, or broken.
 */
import { createPublicKey } from 'node:crypto';
import type { JsonWebKey, KeyObject } from 'node:crypto';

export interface Algorithm {
  /** Of the key, as Node names it. */
  readonly keyType: string;
  readonly curve?: string;
  readonly hash: string | null;
  readonly padding?: number;
  readonly saltLength?: number;
  readonly dsaEncoding?: 'ieee-p1363';
}

const RSA_PSS = 6;
const CURVES: Readonly<Record<number, string>> = { 256: 'prime256v1', 384: 'secp384r1', 512: 'secp521r1' };

const ED25519: Algorithm = { keyType: 'ed25519', hash: null };
const ED448: Algorithm = { keyType: 'ed448', hash: null };

/** Signatures by private keys alone: any other kind could be forged with the keys of a JWK set, which are public. */
export const ALGORITHMS: ReadonlyMap<unknown, readonly Algorithm[]> = new Map<unknown, readonly Algorithm[]>([
  ...[256, 384, 512].flatMap((bits): [string, readonly Algorithm[]][] => [
    [`RS${bits}`, [{ keyType: 'rsa', hash: `sha${bits}` }]],
    [`PS${bits}`, [{ keyType: 'rsa', hash: `sha${bits}`, padding: RSA_PSS, saltLength: bits / 8 }]],
    [`ES${bits}`, [{ keyType: 'ec', curve: CURVES[bits] ?? '', hash: `sha${bits}`, dsaEncoding: 'ieee-p1363' }]],
  ]),
  // The name for both, and those that RFC 9864 has in its place.
  ['EdDSA', [ED25519, ED448]],
  ['Ed25519', [ED25519]],
  ['Ed448', [ED448]],
]);

interface VerificationKey {
  /** Undefined: the set does not name it. */
  readonly id: string | undefined;
  /** The only algorithm that it is for, if the set says so. */
  readonly algorithm: string | undefined;
  readonly key: KeyObject;
}

export class JwkSet {
  readonly #keys: readonly VerificationKey[];
  /** Why keys were left out: for the message where none is left. */
  readonly problems: readonly string[];

  /** Throws an Error for what is no JWK set. */
  constructor(text: string) {
    const set: unknown = JSON.parse(text);
    const { keys } = (typeof set === 'object' && set !== null ? set : {}) as { readonly keys?: unknown };
    if (!Array.isArray(keys)) throw new Error('it is no JWK set, which has a list "keys"');
    const read = keys.map((jwk: unknown) => readKey(jwk));
    this.#keys = read.filter((one) => typeof one !== 'string');
    this.problems = read.filter((one) => typeof one === 'string');
  }

  get isEmpty(): boolean {
    return this.#keys.length === 0;
  }

  has(id: string): boolean {
    return this.#keys.some((key) => key.id === id);
  }

  /** The keys that may have made a signature by `name`; `id` is that of the token, if it has one. */
  candidates(name: string, id: string | undefined): readonly (readonly [KeyObject, Algorithm])[] {
    return this.#keys
      .filter((one) => id === undefined || one.id === undefined || one.id === id)
      .flatMap(({ key, algorithm: own = name }) => {
        const algorithm = algorithmOf(key, name);
        return algorithm === undefined || algorithm !== algorithmOf(key, own) ? [] : [[key, algorithm] as const];
      });
  }
}

function algorithmOf(key: KeyObject, name: string): Algorithm | undefined {
  return ALGORITHMS.get(name)?.find((one) => fits(key, one));
}

/** ES256 is for keys of P-256 alone (RFC 7518, section 3.4). */
function fits(key: KeyObject, { keyType, curve }: Algorithm): boolean {
  if (key.asymmetricKeyType !== keyType) return false;
  return curve === undefined || key.asymmetricKeyDetails?.namedCurve === curve;
}

/** Or why it is left out. */
function readKey(value: unknown): VerificationKey | string {
  const jwk = (typeof value === 'object' && value !== null ? value : {}) as Readonly<Record<string, unknown>>;
  const { kty, kid, use, key_ops: operations, alg } = jwk;
  const name = `key ${typeof kid === 'string' ? JSON.stringify(kid) : 'without a kid'}`;
  if (kty === 'oct') return `${name} is a shared secret`;
  if ((use ?? 'sig') !== 'sig') return `${name} is not for signatures`;
  if (Array.isArray(operations) && !operations.includes('verify')) return `${name} is not for verifying`;
  try {
    const key = createPublicKey({ key: jwk as JsonWebKey, format: 'jwk' });
    return {
      id: typeof kid === 'string' ? kid : undefined,
      algorithm: typeof alg === 'string' ? alg : undefined,
      key,
    };
  } catch (error) {
    return `${name} of type ${JSON.stringify(kty)} is not understood (${error instanceof Error ? error.message : String(error)})`;
  }
}
