/**
 * SASL for connection-oriented protocols: a client authenticates once through a message exchange, and that identity
 * applies to the whole connection. gRPC calls carry credentials in their headers instead
 * (credentials-authenticator.ts).
 */
import type { Identity } from '../admission.js';
import { notAuthenticated } from './errors.js';

export interface SaslResponse {
  readonly message: Buffer;
  /** The client has authenticated, or is allowed in without authentication. */
  readonly isDone: boolean;
  /** Undefined for a client that needs no authentication. */
  readonly identity?: Identity | undefined;
}

export interface SaslExchange {
  /** Rejects with SASL_AUTHENTICATION_FAILED, which ends the exchange. */
  evaluate(message: Buffer): Promise<SaslResponse>;
}

/** A SASL authentication mechanism. */
export interface SaslMechanism {
  /** The registered name, such as `SCRAM-SHA-256`. */
  readonly name: string;
  /**
   * Pass `user` if the protocol has already named the user, so that SCRAM messages need not. `address` is the client's,
   * for reporting failures.
   */
  begin(user?: string, address?: string): SaslExchange;
}

const EMPTY = Buffer.alloc(0);

/** `[authorization id] NUL user NUL password` (RFC 4616). `authenticate` takes the value of `authorization: Basic`. */
export function plainLogin(
  authenticate: (value: string) => Identity | Promise<Identity> | undefined | Promise<undefined>,
): SaslMechanism {
  const evaluate = async (message: Buffer): Promise<SaslResponse> => {
    const [authorizationId = '', user = '', password, ...rest] = message.toString('utf8').split('\0');
    const isForOther = authorizationId !== '' && authorizationId !== user;
    // A colon in the user name would be read as the separator in the Basic value.
    if (password === undefined || rest.length > 0 || isForOther || user.includes(':')) throw notAuthenticated();
    const identity = await authenticate(Buffer.from(`${user}:${password}`).toString('base64'));
    return { message: EMPTY, isDone: true, identity };
  };
  return { name: 'PLAIN', begin: () => ({ evaluate }) };
}

const BEARER = /^n,(?:a=([^,]*))?,\x01(?:[^\x01]*\x01)*?auth=Bearer +([^\x01]+)\x01/i;

/** `n,,^Aauth=Bearer TOKEN^A^A` (RFC 7628). `authenticate` takes the token. */
export function bearerLogin(authenticate: (token: string) => Promise<Identity>): SaslMechanism {
  const evaluate = async (message: Buffer): Promise<SaslResponse> => {
    const [, user = '', token] = BEARER.exec(message.toString('utf8')) ?? [];
    if (token === undefined) throw notAuthenticated();
    const identity = await authenticate(token);
    if (user !== '' && identity.principal !== `User:${user}`) throw notAuthenticated();
    return { message: EMPTY, isDone: true, identity };
  };
  return { name: 'OAUTHBEARER', begin: () => ({ evaluate }) };
}
