import { generateKeyPairSync, sign } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { OauthBearerMechanism } from './oauth-bearer.js';
import type { OauthBearerOptions } from './oauth-bearer.js';

const AUTHENTICATION_FAILED = { errorName: 'SASL_AUTHENTICATION_FAILED' };
const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-oauth-'));
afterAll(() => rmSync(directory, { recursive: true }));

describe('OAUTHBEARER', () => {
  const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const jwks = path.join(directory, 'jwks.json');
  const writeSet = (...keys: readonly object[]) => writeFileSync(jwks, JSON.stringify({ keys }));
  const writeKeys = (keys: Readonly<Record<string, KeyObject>>) =>
    writeSet(...Object.entries(keys).map(([kid, key]) => ({ ...key.export({ format: 'jwk' }), kid })));
  let now = Date.now();
  const claims = (more: object = {}) => ({
    sub: 'surveyor',
    iss: 'castle',
    aud: ['barnabas', 'other'],
    scope: 'read write',
    exp: now / 1000 + 60,
    ...more,
  });
  const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const token = (body: object, { alg = 'RS256', kid = 'one', key = rsa.privateKey } = {}) => {
    const text = `${encode({ alg, kid })}.${encode(body)}`;
    const signature = sign('sha256', Buffer.from(text), { key, dsaEncoding: 'ieee-p1363' });
    return `${text}.${signature.toString('base64url')}`;
  };
  const mechanism = (more: Partial<OauthBearerOptions> = {}) =>
    new OauthBearerMechanism({
      jwksUrl: jwks,
      expectedAudience: ['barnabas'],
      expectedIssuer: 'castle',
      requiredScopes: ['write'],
      now: () => now,
      ...more,
    });

  beforeEach(() => {
    now = Date.now();
    writeKeys({ one: rsa.publicKey, two: ec.publicKey });
  });

  test('a JWKS key that is replaced under the same key id is picked up at once, with one reload per interval', async () => {
    const bearer = mechanism();
    await bearer.authenticate(token(claims()));
    const rotated = token(claims(), { alg: 'ES256', key: ec.privateKey });
    writeKeys({ one: ec.publicKey });
    expect((await bearer.authenticate(rotated)).principal).toBe('User:surveyor');
    writeKeys({ one: rsa.publicKey });
    await expect(bearer.authenticate(token(claims()))).rejects.toMatchObject(AUTHENTICATION_FAILED);
    now += 10_001;
    expect((await bearer.authenticate(token(claims()))).principal).toBe('User:surveyor');
  });

  test('a token signed by a known key authenticates its principal until it expires', async () => {
    const identity = await mechanism().authenticate(token(claims()));
    expect(identity.principal).toBe('User:surveyor');
    now += 89_000;
    expect(identity.isValid()).toBe(true);
    now += 2_000;
    expect(identity.isValid()).toBe(false);
    const elliptic = token(claims(), { alg: 'ES256', kid: 'two', key: ec.privateKey });
    expect(await mechanism({ jwksUrl: pathToFileURL(jwks).href }).authenticate(elliptic)).toBeDefined();
  });

  test.each<[string, () => string]>([
    ['has expired', () => token(claims({ exp: now / 1000 - 31 }))],
    ['has no expiry', () => token(claims({ exp: undefined }))],
    ['is not valid yet', () => token(claims({ nbf: now / 1000 + 31 }))],
    ['has a non-numeric nbf claim', () => token(claims({ nbf: 'tomorrow' }))],
    ['has the wrong audience', () => token(claims({ aud: 'other' }))],
    ['has the wrong issuer', () => token(claims({ iss: 'village' }))],
    ['lacks a scope', () => token(claims({ scope: 'read' }))],
    ['has an empty subject', () => token(claims({ sub: '' }))],
    ['is signed by another key', () => token(claims(), { kid: 'two', alg: 'ES256' })],
    ['was modified', () => token(claims()).replace(/\.[^.]+\./, `.${encode(claims({ sub: 'Klamm' }))}.`)],
    ['is not signed', () => `${encode({ alg: 'none', kid: 'one' })}.${encode(claims())}.`],
    ['uses the symmetric algorithm HS256', () => token(claims(), { alg: 'HS256' })],
    ['is not a valid JWT', () => 'x.y.z'],
  ])('OAUTHBEARER rejects a token that %s', async (_, make) => {
    await expect(mechanism().authenticate(make())).rejects.toMatchObject(AUTHENTICATION_FAILED);
  });

  test('skips unusable keys in a JWKS, and still uses the others', async () => {
    const key = { ...rsa.publicKey.export({ format: 'jwk' }), kid: 'one' };
    const unknown = { kty: 'AKP', alg: 'ML-DSA-44', kid: 'pq', pub: 'AAAA' };
    writeSet(unknown, {}, { kty: 'RSA', kid: 'broken' }, { ...key, use: 'enc' }, { ...key, use: 'sig', alg: 'RS256' });
    expect(await mechanism().authenticate(token(claims()))).toBeDefined();
    writeSet(unknown);
    await expect(mechanism().authenticate(token(claims()))).rejects.toThrow(
      'key "pq" of type "AKP" cannot be imported',
    );
  });

  test('OAUTHBEARER does not use a key that is restricted to another algorithm or purpose', async () => {
    const key = { ...rsa.publicKey.export({ format: 'jwk' }), kid: 'one' };
    for (const overrides of [{ alg: 'PS256' }, { use: 'enc' }, { key_ops: ['encrypt'] }]) {
      writeSet({ ...key, ...overrides }, { ...ec.publicKey.export({ format: 'jwk' }), kid: 'two' });
      await expect(mechanism().authenticate(token(claims()))).rejects.toMatchObject(AUTHENTICATION_FAILED);
    }
  });

  test.each([
    ['ed25519', 'EdDSA', 'Ed25519', true],
    ['ed25519', 'Ed25519', 'EdDSA', true],
    ['ed25519', null, 'EdDSA', true],
    ['ed25519', 'Ed448', 'EdDSA', false],
    ['ed25519', null, 'Ed448', false],
    ['ed448', 'EdDSA', 'Ed448', true],
    ['ed448', null, 'EdDSA', true],
    ['ed448', null, 'Ed25519', false],
  ])(
    'for an %s JWKS key with alg %s, a token with alg %s is accepted: %s',
    async (curve, keyAlgorithm, alg, isAccepted) => {
      const { publicKey, privateKey } = generateKeyPairSync(curve as 'ed448');
      writeSet({ ...publicKey.export({ format: 'jwk' }), alg: keyAlgorithm, use: null, key_ops: null });
      const accepts = (body: object, signed = body) => {
        const signature = sign(null, Buffer.from(`${encode({ alg })}.${encode(signed)}`), privateKey).toString(
          'base64url',
        );
        return mechanism()
          .authenticate(`${encode({ alg })}.${encode(body)}.${signature}`)
          .then(
            () => true,
            () => false,
          );
      };
      expect(await accepts(claims())).toBe(isAccepted);
      expect(await accepts(claims({ iss: 'village' }))).toBe(false);
      expect(await accepts(claims({ sub: 'root' }), claims())).toBe(false);
    },
  );

  test('an RSA key in a JWKS that is too short is skipped, and the reason is reported', async () => {
    writeKeys({ one: generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey });
    await expect(mechanism().authenticate(token(claims()))).rejects.toThrow('has 1024 bits');
  });

  test('verifies an OAuth token against JWKS keys that have no key id, also after a key rotation', async () => {
    const [one, other] = [rsa, ec].map(({ publicKey }) => publicKey.export({ format: 'jwk' }));
    const second = generateKeyPairSync('rsa', { modulusLength: 2048 });
    writeSet(one ?? {}, other ?? {});
    const checked = mechanism();
    for (const kid of ['', 'one']) expect(await checked.authenticate(token(claims(), { kid }))).toBeDefined();
    const rotated = token(claims({ exp: now / 1000 + 600 }), { kid: '', key: second.privateKey });
    await expect(checked.authenticate(rotated)).rejects.toMatchObject(AUTHENTICATION_FAILED);
    writeSet(one ?? {}, second.publicKey.export({ format: 'jwk' }));
    now += 10_001;
    expect(await checked.authenticate(rotated)).toBeDefined();
  });

  test('rejects a JWT with a critical header extension', async () => {
    const text = `${encode({ alg: 'RS256', kid: 'one', crit: ['b64'], b64: false })}.${encode(claims())}`;
    const signature = sign('sha256', Buffer.from(text), rsa.privateKey).toString('base64url');
    await expect(mechanism().authenticate(`${text}.${signature}`)).rejects.toMatchObject(AUTHENTICATION_FAILED);
  });

  test('reloads the JWKS for an unknown key id, and keeps the old keys if the reload fails', async () => {
    const checked = mechanism();
    await checked.authenticate(token(claims()));
    writeKeys({ three: rsa.publicKey });
    const next = token(claims({ exp: now / 1000 + 600 }), { kid: 'three' });
    await expect(checked.authenticate(next)).rejects.toMatchObject(AUTHENTICATION_FAILED);
    now += 10_001;
    await checked.authenticate(next);
    writeFileSync(jwks, 'gone');
    now += 10_001;
    await checked.authenticate(next);
  });
});
