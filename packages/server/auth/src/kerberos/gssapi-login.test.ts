/** GSSAPI authentication with tickets built here as a KDC would. test/compatibility/kerberos uses a real KDC. */
import type { SaslMechanism } from '@barnabas/rpc';
import { KerberosAcceptor } from './acceptor.js';
import { DerFields, readOne, TAG, write, writeInteger, writeSequence } from './der.js';
import { KerberosKey, USAGE } from './encryption.js';
import { gssapiLogin } from './gssapi-login.js';
import { KerberosNames } from './kerberos-names.js';

const [NOW, MINUTE] = [Date.parse('2026-12-22T08:00:00Z'), 60_000];
const REALM = 'CASTLE';
const serviceKey = { principal: 'kafka/gate', realm: REALM, version: 2, type: 18, key: Buffer.alloc(32, 1) };
const sessionBytes = Buffer.alloc(32, 2);
const session = new KerberosKey(18, sessionBytes);

const encodeText = (value: string) => write(TAG.text, Buffer.from(value));
const octets = (value: Buffer) => write(TAG.octets, value);
const encodeTime = (ms: number) =>
  write(TAG.time, Buffer.from(new Date(ms).toISOString().replaceAll(/[-:T]|\.\d+/g, '')));
const nameOf = (name: string) =>
  writeSequence([
    [0, writeInteger(1)],
    [1, write(TAG.sequence, ...name.split('/').map(encodeText))],
  ]);
const flags = (value: number) => write(TAG.bitString, Buffer.from([0, value >>> 24, value >>> 16, value >>> 8, value]));
const sealed = (type: number, version: number, cipher: Buffer) =>
  writeSequence([
    [0, writeInteger(type)],
    [1, writeInteger(version)],
    [2, octets(cipher)],
  ]);

interface TicketOptions {
  readonly client?: string;
  readonly claims?: string;
  readonly realm?: string;
  readonly service?: string;
  readonly key?: Buffer;
  readonly endsAt?: number;
  readonly madeAt?: number;
  readonly wantsReply?: boolean;
  readonly ticketFlags?: number;
  readonly transitedRealms?: string;
  readonly type?: number;
}

/** Builds the first GSSAPI message of a client. */
function ticket(facts: TicketOptions = {}): Buffer {
  const {
    client = 'ann',
    realm = REALM,
    service = 'kafka/gate',
    key = serviceKey.key,
    type = 18,
    transitedRealms = '',
  } = facts;
  const sessionOf = writeSequence([
    [0, writeInteger(18)],
    [1, octets(sessionBytes)],
  ]);
  const transited = writeSequence([
    [0, writeInteger(1)],
    [1, octets(Buffer.from(transitedRealms))],
  ]);
  const inner = writeSequence([
    [0, flags(facts.ticketFlags ?? 0)],
    [1, sessionOf],
    [2, encodeText(realm)],
    [3, nameOf(client)],
    [4, transited],
    [5, encodeTime(NOW - MINUTE)],
    [7, encodeTime(facts.endsAt ?? NOW + 600 * MINUTE)],
  ]);
  const encryptedTicket = new KerberosKey(18, key).encrypt(USAGE.ticket, write(0x60 + 3, inner));
  const whole = writeSequence([
    [0, writeInteger(5)],
    [1, encodeText(REALM)],
    [2, nameOf(service)],
    [3, sealed(type, 2, encryptedTicket)],
  ]);
  const gssFlags = Buffer.alloc(24);
  gssFlags.writeUInt32LE(facts.wantsReply === true ? 2 : 0, 20);
  const checksum = writeSequence([
    [0, writeInteger(0x8003)],
    [1, octets(gssFlags)],
  ]);
  const authenticator = writeSequence([
    [0, writeInteger(5)],
    [1, encodeText(realm)],
    [2, nameOf(facts.claims ?? client)],
    [3, checksum],
    [4, writeInteger(7)],
    [5, encodeTime(facts.madeAt ?? NOW)],
    [7, writeInteger(1_000)],
  ]);
  const proof = session.encrypt(USAGE.authenticator, write(0x60 + 2, authenticator));
  const request = writeSequence([
    [0, writeInteger(5)],
    [1, writeInteger(14)],
    [2, flags(0)],
    [3, write(0x60 + 1, whole)],
    [4, sealed(18, 2, proof)],
  ]);
  const start = Buffer.from('06092a864886f7120102020100', 'hex');
  return write(0x60, start, write(0x60 + 14, request));
}

/** Builds the client's last message, as specified in RFC 4121. */
function signToken(body: Buffer, key = session): Buffer {
  const header = Buffer.from('050400ff00000000000000000000000a', 'hex');
  const signature = key.checksum(USAGE.initiatorSeal, Buffer.concat([body, header]));
  header.writeUInt16BE(signature.length, 4);
  return Buffer.concat([header, body, signature]);
}

const NO_LAYER = Buffer.from([1, 0, 0, 0]);

function server(rules?: string): SaslMechanism {
  const keytab = { entries: () => [serviceKey] };
  const acceptor = new KerberosAcceptor({ keytab, serviceName: 'kafka', now: () => NOW });
  return gssapiLogin(acceptor, new KerberosNames(REALM, rules));
}

async function logIn(at: SaslMechanism, token: Buffer): Promise<string | undefined> {
  const exchange = at.begin();
  const offer = await exchange.evaluate(token);
  expect([offer.isDone, offer.message.subarray(16, 20)]).toEqual([false, NO_LAYER]);
  return (await exchange.evaluate(signToken(NO_LAYER))).identity?.principal;
}

test('authenticates the owner of a Kerberos ticket, and rejects a replay', async () => {
  const at = server();
  const token = ticket();
  expect(await logIn(at, token)).toBe('User:ann');
  expect(await logIn(at, ticket())).toBe('User:ann');
  await expect(at.begin().evaluate(token)).rejects.toThrow('was replayed');
});

test('a GSSAPI server proves its identity first if the client requests mutual authentication', async () => {
  const exchange = server().begin();
  const { message } = await exchange.evaluate(ticket({ wantsReply: true }));
  const reply = readOne(message, 0x60).subarray(13);
  const proof = session.decrypt(USAGE.reply, new DerFields(new DerFields(reply, 15).raw(2)).octets(2));
  expect(new DerFields(proof, 27).time(0)).toBe(NOW);
  const offer = await exchange.evaluate(Buffer.alloc(0));
  expect(offer.message.subarray(16, 20)).toEqual(NO_LAYER);
  // The ticket determines the principal, whatever authorization ID the client sends.
  const last = await exchange.evaluate(signToken(Buffer.concat([NO_LAYER, Buffer.from('root')])));
  expect([last.isDone, last.identity?.principal]).toEqual([true, 'User:ann']);
});

test.each([
  ['an expired ticket', { endsAt: NOW - 6 * MINUTE }, 'has expired'],
  ['a ticket from a client with a skewed clock', { madeAt: NOW - 6 * MINUTE }, 'Clock skew'],
  ['a ticket that is not valid yet', { ticketFlags: 1 << 24 }, 'is not valid yet'],
  ['a ticket for another service', { service: 'http/gate' }, 'no key for http/gate@CASTLE'],
  ['a ticket with a legacy encryption type', { type: 23 }, 'encryption type 23'],
  ['a ticket encrypted with an unknown key', { key: Buffer.alloc(32, 9) }, 'key that is not in the keytab'],
  ['a ticket of another client', { claims: 'bob' }, 'belongs to another client'],
  ['a ticket with unchecked transited realms', { realm: 'ABROAD', transitedRealms: 'BETWEEN' }, 'transited realms'],
])('GSSAPI authentication rejects %s', async (_, facts, reason) => {
  const failure = { errorName: 'SASL_AUTHENTICATION_FAILED', message: expect.stringContaining(reason) };
  await expect(server().begin().evaluate(ticket(facts))).rejects.toMatchObject(failure);
});

test('rejects a truncated Kerberos ticket, and a message that is not a ticket', async () => {
  const at = server();
  const token = ticket();
  const failure = { errorName: 'SASL_AUTHENTICATION_FAILED' };
  for (let length = 0; length < token.length; length += 7) {
    await expect(at.begin().evaluate(token.subarray(0, length))).rejects.toMatchObject(failure);
  }
  await expect(at.begin().evaluate(Buffer.from('\0ann\0secret'))).rejects.toMatchObject(failure);
});

test('rejects a GSSAPI client that does not sign its last message, or that asks for SASL encryption', async () => {
  const startedExchange = async () => {
    const exchange = server().begin();
    await exchange.evaluate(ticket());
    return exchange;
  };
  const other = new KerberosKey(18, Buffer.alloc(32, 5));
  await expect((await startedExchange()).evaluate(signToken(NO_LAYER, other))).rejects.toThrow('is not signed');
  await expect((await startedExchange()).evaluate(NO_LAYER)).rejects.toThrow('is not signed');
  await expect((await startedExchange()).evaluate(signToken(Buffer.from([4, 0, 0, 0])))).rejects.toThrow('Use TLS');
});

test('maps Kerberos principals to user names by default or with Kafka’s principal.to.local rules', async () => {
  const nameBy = (rules?: string, facts?: TicketOptions) => logIn(server(rules), ticket(facts));
  expect(await nameBy(undefined, { client: 'ann/admin' })).toBe('User:ann/admin');
  expect(await nameBy(undefined, { realm: 'ABROAD' })).toBe('User:ann@ABROAD');
  expect(await nameBy('DEFAULT', { client: 'ann/admin' })).toBe('User:ann');
  const rules = 'RULE:[2:$1-$2@$0](.*-ADMIN@CASTLE)s/-ADMIN@.*//L, RULE:[1:$1@$0](.*@ABROAD)s/@/-/g/U, DEFAULT';
  expect(await nameBy(rules, { client: 'Ann/ADMIN' })).toBe('User:ann');
  expect(await nameBy(rules, { realm: 'ABROAD' })).toBe('User:ANN-ABROAD');
  expect(await nameBy(rules)).toBe('User:ann');
  await expect(nameBy('DEFAULT', { realm: 'ABROAD' })).rejects.toThrow('No rule in sasl.kerberos.principal.to.local');
  expect(() => server('RULE:[1:$1')).toThrow('Invalid rule "RULE:[1:$1"');
});

test('an identity ends when its ticket is no longer accepted', async () => {
  let now = NOW;
  const acceptor = new KerberosAcceptor({
    keytab: { entries: () => [serviceKey] },
    serviceName: 'kafka',
    now: () => now,
  });
  const [exchange, token] = [gssapiLogin(acceptor, new KerberosNames(REALM)).begin(), ticket({ endsAt: NOW + MINUTE })];
  await exchange.evaluate(token);
  const { identity } = await exchange.evaluate(signToken(NO_LAYER));
  now += 6 * MINUTE;
  expect([identity?.isValid(), identity?.expiresAtMs, acceptor.expiryOf(token)]).toEqual([true, now, now]);
  now += 1;
  expect(identity?.isValid()).toBe(false);
});
