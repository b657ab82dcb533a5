/**
 * Authenticates a client with SCRAM-SHA-256, or with a password over TLS if the cluster has no other way to verify the
 * user. If authentication is not required, the client is identified by its certificate, if it has one.
 *
 * Invariant: a password is never requested on a connection without TLS.
 */
import { sleep } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { toBarnabasError } from '@barnabas/protocol';
import { ANONYMOUS_PRINCIPAL } from '@barnabas/rpc';
import type { Identity, PeerFacts, SaslExchange } from '@barnabas/rpc';
import type { PortAccess } from '@barnabas/edge/local-server';
import { PostgresError, SQLSTATE } from './errors.js';
import { Fields, malformed } from './frames.js';
import type { Inbox } from './message-queue.js';
import { authenticationCleartextPassword, authenticationSasl, saslContinue, saslFinal } from './messages.js';
import type { Output } from './output.js';

export interface LoginOptions {
  readonly access: PortAccess;
  readonly peer: PeerFacts;
  readonly isSecure: boolean;
  readonly inbox: Inbox;
  readonly out: Output;
  readonly timers: Timers;
}

export interface AuthenticatedUser {
  readonly principal: string;
  readonly identity: Identity | undefined;
  /** The groups of a client that its certificate identifies. */
  readonly groups?: readonly string[] | undefined;
}

const MECHANISM = 'SCRAM-SHA-256';
const MAX_MESSAGE_BYTES = 64 * 1024;
/** As for Kafka clients, the delay slows down password guessing. */
const AUTH_FAILURE_DELAY_MS = 100;

/** Throws a fatal error if the client is rejected. */
export async function login(user: string, parts: LoginOptions): Promise<AuthenticatedUser> {
  const { access, peer, isSecure, timers } = parts;
  let rejection: unknown;
  try {
    return { principal: access.principalOf(peer), groups: access.groupsOf?.(peer), identity: undefined };
  } catch (error) {
    rejection = error;
  }
  const scram = access.mechanisms.find(({ name }) => name === MECHANISM);
  const plainMechanism = isSecure ? access.mechanisms.find(({ name }) => name === 'PLAIN') : undefined;
  if (scram === undefined && plainMechanism === undefined) {
    const isForTls = access.mechanisms.some(({ name }) => name === 'PLAIN');
    const reason = isForTls
      ? 'password authentication requires TLS; connect with sslmode=require'
      : toBarnabasError(rejection).message;
    throw new PostgresError(SQLSTATE.invalidAuthorization, reason, { isFatal: true });
  }
  try {
    const useScram = scram !== undefined && (plainMechanism === undefined || (access.usesScram?.(user) ?? true));
    const identity = useScram
      ? await authenticateScram(scram.begin(user, peer.address), parts)
      : await authenticatePlain(user, plainMechanism?.begin(user, peer.address) as SaslExchange, parts);
    return { principal: identity?.principal ?? ANONYMOUS_PRINCIPAL, identity };
  } catch (error) {
    if (error instanceof PostgresError) throw error;
    await sleep(timers, AUTH_FAILURE_DELAY_MS);
    const { errorName, message } = toBarnabasError(error);
    const isBadCredentials = errorName === 'SASL_AUTHENTICATION_FAILED';
    const text = isBadCredentials ? `authentication failed for user ${JSON.stringify(user)}` : message;
    throw new PostgresError(isBadCredentials ? SQLSTATE.invalidPassword : SQLSTATE.cannotConnect, text, {
      isFatal: true,
    });
  }
}

async function authenticatePlain(
  user: string,
  exchange: SaslExchange,
  parts: LoginOptions,
): Promise<Identity | undefined> {
  parts.out.write(authenticationCleartextPassword());
  const password = (await readAuthResponse(parts)).text();
  return (await exchange.evaluate(Buffer.from(`\0${user}\0${password}`))).identity;
}

async function authenticateScram(exchange: SaslExchange, parts: LoginOptions): Promise<Identity | undefined> {
  const { out } = parts;
  out.write(authenticationSasl([MECHANISM]));
  const first = await readAuthResponse(parts);
  if (first.text() !== MECHANISM) throw malformed(`the SASL mechanism must be ${MECHANISM}`);
  const started = await exchange.evaluate(first.value() ?? Buffer.alloc(0));
  out.write(saslContinue(started.message));
  const { message, identity } = await exchange.evaluate((await readAuthResponse(parts)).rest());
  out.write(saslFinal(message));
  return identity;
}

async function readAuthResponse({ inbox }: LoginOptions): Promise<Fields> {
  const message = await inbox.next(false, MAX_MESSAGE_BYTES);
  if (message === undefined)
    throw new PostgresError(SQLSTATE.connectionFailure, 'the client disconnected', { isFatal: true });
  if (message.type !== 'p') throw malformed('expected an authentication response');
  return new Fields(message.body);
}
