/**
 * The way into a node for what it serves beside gRPC: the console, records over HTTP, clients of Apache Kafka. The
 * composition root says how callers are known: it has the listeners' users and rules.
 *
 * Invariant: there is no way in but `services`, with access rules and quotas in front, and each call is made as the caller
 * that was authenticated.
 */
import {
  ANONYMOUS_PRINCIPAL,
  callingFor,
  certificateFacts,
  createConnector,
  LocalNetwork,
  principalOfPeer,
} from '@barnabas/rpc';
import type {
  Authenticator,
  Caller,
  Channel,
  Connector,
  Environment,
  Identity,
  ServiceRegistration,
} from '@barnabas/rpc';
import type { Access } from '@barnabas/metadata/acls';
import { BarnabasError } from '@barnabas/protocol';

/** How the node's gRPC listeners treat callers: all others are treated alike. */
export interface CallerAccess {
  /** Checks the header `authorization`. Undefined: callers are anonymous. */
  readonly authenticator?: Authenticator | undefined;
  /** Why no caller can be let in: a listener asks for certificates, for example, which these have not. */
  readonly refusal?: string | undefined;
  /** Of the subject of a certificate, which is a login over HTTP then. A caller's `authorization` wins. */
  readonly principalOf?: ((subject: string) => string) | undefined;
  /** The node's services as its clients reach them: behind access rules and quotas, with those about users and rules. */
  readonly secure: (services: readonly ServiceRegistration[]) => readonly ServiceRegistration[];
  /** Throws where access rules keep the caller from it. Absent: there are none. */
  readonly require?: ((caller: Caller, needs: readonly Access[], method: string) => void) | undefined;
  /** Whether access rules let the caller have it. Absent: there are none. */
  readonly permits?: ((caller: Caller, access: Access) => boolean) | undefined;
}

/** Where clients made from a caller's connector find the node. */
export const LOCAL_ADDRESS = 'gateway.invalid:1';

/** What a request over HTTP says of its caller. */
export interface HttpCaller {
  readonly headers: { readonly authorization?: string | undefined };
  readonly socket: { readonly remoteAddress?: string | undefined };
}

export interface Admitted {
  /** Undefined: the node asks for no credentials. */
  readonly identity: Identity | undefined;
  readonly principal: string;
  readonly channel: Channel;
  /** What it may do, for clients that want to know. */
  readonly permits: (access: Access) => boolean;
  /** To be closed by who was admitted. */
  readonly connector: Connector;
}

export class LocalServer {
  readonly #local: LocalNetwork;

  constructor(
    private readonly access: CallerAccess,
    services: readonly ServiceRegistration[],
    readonly environment: Environment,
    /** Callers keep nothing of the messages that they send. */
    { givesMessages = false }: { readonly givesMessages?: boolean } = {},
  ) {
    const { logger, timers } = environment;
    this.#local = new LocalNetwork(timers);
    this.#local.register(LOCAL_ADDRESS, access.secure(services), { logger, isForClients: true, givesMessages });
  }

  /** Whether callers come in without credentials. */
  get isOpen(): boolean {
    return this.access.authenticator === undefined && this.access.refusal === undefined;
  }

  /** Throws SASL_AUTHENTICATION_FAILED without valid credentials, where they are asked for. */
  async admit({ headers, socket }: HttpCaller, clientId: string): Promise<Admitted> {
    const { authenticator, refusal, principalOf } = this.access;
    const { authorization } = headers;
    const address = socket.remoteAddress?.replace(/^::ffff:/, '') ?? '';
    const { certificate } = principalOf === undefined ? {} : certificateFacts(socket);
    // Who shows one that is not trusted can still log in.
    const isLogin = authenticator === undefined || (authorization === undefined && certificate?.isTrusted === true);
    if (certificate !== undefined && isLogin) {
      const principal = principalOfPeer({ principalOf }, { address, certificate });
      return this.open({ identity: undefined, principal, address, clientId });
    }
    if (refusal !== undefined) throw new BarnabasError('CLUSTER_AUTHORIZATION_FAILED', refusal);
    const identity = await authenticator?.authenticate(authorization);
    return this.open({ identity, principal: identity?.principal ?? ANONYMOUS_PRINCIPAL, address, clientId });
  }

  /** For a caller that has been authenticated otherwise. */
  open({
    identity,
    ...who
  }: Pick<Admitted, 'identity'> & Pick<Caller, 'principal' | 'address' | 'clientId'>): Admitted {
    const { principal } = who;
    const caller: Caller = {
      ...who,
      listener: '',
      gateway: undefined,
      ...(identity?.isByToken && { isByToken: true }),
    };
    const { logger } = this.environment;
    const headers = callingFor(caller);
    const connector = createConnector({ local: this.#local, logger, interceptors: [{ headers: () => headers }] });
    const permits = (access: Access): boolean => this.access.permits?.(caller, access) ?? true;
    return { identity, principal, channel: connector.channel(LOCAL_ADDRESS), permits, connector };
  }

  close(): void {
    this.#local.unregister(LOCAL_ADDRESS);
  }
}
