/**
 * Authenticates a client with SCRAM, Kerberos or an authorization server, and adds the resulting token to its calls.
 * One token is valid at all nodes. It is renewed after half of its lifetime, while calls continue to use the old one.
 */
import { messageOf } from '@barnabas/common';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { Channel, ClientInterceptor, ServiceClient } from '../types.js';
import { hostBased, loadKerberos } from './kerberos-library.js';
import type { KerberosLibrary } from './kerberos-library.js';
import { ScramClient } from './scram-exchange.js';
import { normalized } from './scram-credential.js';
import type { ScramMechanism } from './scram-credential.js';

const AUTHENTICATE = `${v1.AuthenticationServiceDefinition.fullName}/Authenticate`;
const EMPTY = {};

interface Token {
  readonly headers: Readonly<Record<string, string>>;
  readonly renewAt: number;
  readonly endsAt: number;
}

/** Resolves with the token and its lifetime. */
type LogIn = (
  service: ServiceClient<v1.AuthenticationServiceDefinition>,
) => Promise<Pick<v1.AuthenticateResponse, 'token' | 'lifetimeMs'>>;

export class TokenLogin implements ClientInterceptor {
  #token: Token | undefined;
  #running: Promise<void> | undefined;

  constructor(private readonly logIn: LogIn) {}

  headers(method: string): Readonly<Record<string, string>> {
    return method === AUTHENTICATE ? EMPTY : (this.#token?.headers ?? EMPTY);
  }

  ready(method: string, channel: Channel): Promise<void> | undefined {
    if (method === AUTHENTICATE) return undefined;
    const now = performance.now();
    const token = this.#token;
    if (token !== undefined && now < token.renewAt) return undefined;
    this.#running ??= this.#renew(channel).finally(() => (this.#running = undefined));
    if (token === undefined || now >= token.endsAt) return this.#running;
    this.#running.catch(() => {});
    return undefined;
  }

  async #renew(channel: Channel): Promise<void> {
    const { token, lifetimeMs } = await this.logIn(channel.client(v1.AuthenticationServiceDefinition));
    const now = performance.now();
    this.#token = {
      headers: { authorization: `Bearer ${token}` },
      renewAt: now + lifetimeMs / 2,
      endsAt: now + lifetimeMs,
    };
  }
}

export function scramLogin(
  mechanism: ScramMechanism,
  login: { readonly username: string; readonly password: string },
): TokenLogin {
  const { username, password } = login;
  const logInWith = async (service: ServiceClient<v1.AuthenticationServiceDefinition>, text: string) => {
    const exchange = new ScramClient(mechanism, username, text);
    const { message: challenge, state } = await service.authenticate({ mechanism, message: exchange.first, state: '' });
    const last = await service.authenticate({ mechanism, message: await exchange.final(challenge), state });
    exchange.check(last.message);
    return last;
  };
  const other = normalized(password);
  return new TokenLogin(async (service) => {
    try {
      return await logInWith(service, password);
    } catch (error) {
      // Credentials from earlier releases match only the normalized password.
      if (other === password || toBarnabasError(error).errorName !== 'SASL_AUTHENTICATION_FAILED') throw error;
      return await logInWith(service, other);
    }
  });
}

/** Authenticates with the ticket that `kinit` obtained for this process. `service` is sasl.kerberos.service.name. */
export function kerberosLogin(service: string, library: KerberosLibrary = loadKerberos()): TokenLogin {
  const name = hostBased(service);
  return new TokenLogin(async (authentication) => {
    const context = await library.initializeClient(name);
    const message = await context.step('').catch((error: unknown) => {
      const reason = messageOf(error);
      throw new BarnabasError(
        'SASL_AUTHENTICATION_FAILED',
        `Cannot get a Kerberos ticket for ${service} (run kinit): ${reason}`,
      );
    });
    const response = await authentication.authenticate({ mechanism: 'GSSAPI', message: message ?? '', state: '' });
    // The server proves that it has the keytab.
    if (!context.contextComplete) await context.step(response.message);
    return response;
  });
}
