/**
 * AuthenticationService: a two-call SCRAM exchange that issues a token for `authorization: Bearer`, and the list of
 * users. This module also provides the mechanism that accepts those tokens, and SCRAM for connections, which need no
 * token.
 *
 * A token is signed with a key derived from its user's credential, which every node has from the metadata log. It is
 * therefore valid at every node, until the password changes or the user is deleted.
 *
 * The two calls may reach different nodes, so the client carries the first two messages as `state`. The state needs no
 * signature, because the client's proof covers both messages, and the server's nonce includes the time of the first
 * step. It must not be signed with a key derived from the credential: anyone could then guess the password offline.
 *
 * Replays: the server's nonce also names an arbiter, which records for the whole cluster whether the exchange has been
 * completed. The nonce of a connection's exchange has no time, so that exchange cannot be replayed as a call.
 */
import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { Identity } from '../admission.js';
import { service } from '../role.js';
import type { ServiceRegistration } from '../role.js';
import type { SaslResponse, SaslExchange, SaslMechanism } from './connection-login.js';
import type { Mechanism } from './credentials-authenticator.js';
import { notAuthenticated } from './errors.js';
import { authenticatedBy } from './plain.js';
import type { ScramUsers } from './plain.js';
import { MIN_ITERATIONS, SCRAM_MECHANISMS } from './scram-credential.js';
import type { ScramCredential, ScramMechanism } from './scram-credential.js';
import { readClientFirst, serverFinal, serverFirst } from './scram-exchange.js';
import { ScramReplayCache } from './scram-replay-cache.js';

/** Adds enumeration of all users in the metadata log. */
export interface ScramDirectory extends ScramUsers {
  users(): Iterable<string>;
  /** The groups assigned to a user. */
  groupsOf?(user: string): readonly string[];
  /** A key for made-up facts about unknown users. All listeners and nodes must agree on them, as they do on real ones. */
  decoyKey?(): string;
}

/** The processes that record completed exchanges. */
export interface ScramArbiters {
  /** Names the arbiter of a new exchange, in letters, digits and hyphens. */
  choose(): string;
  /** Resolves with false if another process has completed the exchange. Rejects with BROKER_NOT_AVAILABLE. */
  redeem(arbiter: string, digest: string, issuedAtMs: number): Promise<boolean>;
}

export interface ScramServiceOptions {
  /** If absent, only this process rejects a replay. */
  readonly arbiters?: ScramArbiters;
  readonly users: ScramDirectory;
  readonly mechanisms: readonly ScramMechanism[];
  /** Accepts Kerberos tickets, if GSSAPI is enabled. */
  readonly kerberos?:
    | { accept(ticket: string): Promise<{ message: string; token: string; lifetimeMs: number }> }
    | undefined;
  /** Epoch milliseconds. */
  readonly now?: () => number;
  /** Called when an authentication call fails. `user` is the claimed user name, if the exchange got that far. */
  readonly onRefused?: (user?: string, address?: string) => void;
}

const STEP_TIMEOUT_MS = 30_000;
const TOKEN_LIFETIME_MS = 3_600_000;
const PREFIX = 'scram.';

/** The time of the first step, at the end of the nonce in the server-first-message. */
const ISSUED_AT = /^r=[^,]*~(\d+),/;
/** It precedes the time, unless a node of an earlier release has served the first step. */
const ARBITER = /^r=[^,]*~@([\w-]+)@~\d+,/;

const REPLAY_CACHE = new ScramReplayCache();
const PROCESS_DECOY_KEY = randomBytes(32);

interface Step {
  readonly mechanism: ScramMechanism;
  readonly user: string;
  readonly header: string;
  readonly clientFirstBare: string;
  readonly serverFirst: string;
  /** The time of the first step, in epoch milliseconds. */
  readonly issuedAtMs: number;
}

/** The state that the client carries between the two calls. It is untrusted until the client's proof is verified. */
interface State {
  readonly clientFirst: unknown;
  readonly serverFirst: unknown;
}

interface Token {
  readonly user: string;
  readonly mechanism: ScramMechanism;
  readonly until: number;
}

export class ScramService implements Mechanism {
  readonly scheme = 'bearer';
  readonly registration: ServiceRegistration;

  constructor(private readonly options: ScramServiceOptions) {
    const registration = service(v1.AuthenticationServiceDefinition, {
      authenticate: (request, context) =>
        this.#authenticate(request).catch((error: unknown) => {
          const isUnavailable = error instanceof BarnabasError && error.errorName === 'BROKER_NOT_AVAILABLE';
          if (!isUnavailable) options.onRefused?.(this.#claimedUser(request), context.caller.address);
          throw error;
        }),
      describeUsers: async ({ names }) => ({ users: this.#describe(names) }),
    });
    this.registration = { ...registration, openMethods: ['Authenticate'] };
  }

  readonly takes = (value: string): boolean => value.startsWith(PREFIX);

  /** Verifies a token that this or another node issued after the second step. */
  async authenticate(value: string): Promise<Identity> {
    const [, body = '', signature = ''] = value.split('.');
    const { user, mechanism, until } = read<Token>(body);
    const credential = this.#credential(user, mechanism);
    if (credential === undefined || !isSigned(body, signature, tokenKey(credential))) throw notAuthenticated();
    const isValid = () =>
      this.#now() < until && this.#credential(user, mechanism)?.storedKey.equals(credential.storedKey) === true;
    if (!isValid()) throw notAuthenticated();
    return { ...authenticatedBy(this.options.users, user), isValid };
  }

  /** SCRAM for a connection, which keeps the exchange's state on the server. */
  login(mechanism: ScramMechanism): SaslMechanism {
    const { users } = this.options;
    const begin = (knownUser?: string): SaslExchange => {
      let step: Step | undefined;
      const evaluate = async (bytes: Buffer): Promise<SaslResponse> => {
        const message = bytes.toString('utf8');
        if (step === undefined) {
          step = this.#begin(mechanism, message, 'connection', knownUser);
          return { message: Buffer.from(step.serverFirst), isDone: false };
        }
        const { text, credential } = this.#finish(step, message);
        const { user } = step;
        const isValid = () => this.#credential(user, mechanism)?.storedKey.equals(credential.storedKey) === true;
        return { message: Buffer.from(text), isDone: true, identity: { ...authenticatedBy(users, user), isValid } };
      };
      return { evaluate };
    };
    return { name: mechanism, begin };
  }

  async #authenticate({ mechanism: name, message, state }: v1.AuthenticateRequest): Promise<v1.AuthenticateResponse> {
    const { kerberos, mechanisms } = this.options;
    if (name === 'GSSAPI' && kerberos !== undefined) return { ...(await kerberos.accept(message)), state: '' };
    const mechanism = mechanisms.find((candidate) => candidate === name);
    if (mechanism === undefined) {
      const acceptedMechanisms = kerberos === undefined ? mechanisms : [...mechanisms, 'GSSAPI'];
      throw new BarnabasError(
        'UNSUPPORTED_SASL_MECHANISM',
        `Unsupported SASL mechanism: this listener accepts ${acceptedMechanisms.join(' and ') || 'no SCRAM mechanism'}`,
      );
    }
    return state === '' ? this.#handleFirstMessage(mechanism, message) : this.#second(mechanism, message, state);
  }

  #claimedUser({ state }: v1.AuthenticateRequest): string | undefined {
    try {
      return readState(state).user;
    } catch {
      return undefined;
    }
  }

  #begin(mechanism: ScramMechanism, message: string, over: 'calls' | 'connection', knownUser?: string): Step {
    const client = readClientFirst(message, knownUser);
    const issuedAtMs = Math.floor(this.#now());
    const nonce =
      randomBytes(18).toString('base64') +
      (over === 'calls' ? `~@${this.options.arbiters?.choose() ?? ''}@~${issuedAtMs}` : '');
    const response = serverFirst(
      client,
      this.#credential(client.user, mechanism) ?? this.#fakeCredential(client.user, mechanism),
      nonce,
    );
    const { user, header, bare } = client;
    return { mechanism, user, header, clientFirstBare: bare, serverFirst: response, issuedAtMs };
  }

  #finish(step: Step, message: string): { readonly text: string; readonly credential: ScramCredential } {
    const credential = this.#credential(step.user, step.mechanism);
    const ageMs = this.#now() - step.issuedAtMs;
    if (Number.isNaN(ageMs)) throw notAuthenticated();
    if (Math.abs(ageMs) > STEP_TIMEOUT_MS) {
      throw new BarnabasError(
        'SASL_AUTHENTICATION_FAILED',
        `The SCRAM exchange has expired: its first step was ${ageMs} ms ago, and the limit is ${STEP_TIMEOUT_MS} ms. Start again, and check that the clocks of the nodes agree.`,
      );
    }
    // Check the proof even for an unknown user, to keep the timing constant.
    const text = serverFinal(credential ?? unknown(step.mechanism), step, message);
    if (credential === undefined) throw notAuthenticated();
    return { text, credential };
  }

  #handleFirstMessage(mechanism: ScramMechanism, message: string): v1.AuthenticateResponse {
    const step = this.#begin(mechanism, message, 'calls');
    const state: State = { clientFirst: message, serverFirst: step.serverFirst };
    return { message: step.serverFirst, state: write(state), token: '', lifetimeMs: 0 };
  }

  async #second(mechanism: ScramMechanism, message: string, state: string): Promise<v1.AuthenticateResponse> {
    const step = { ...readState(state), mechanism };
    const { text: response, credential } = this.#finish(step, message);
    await this.#redeem(step);
    const token: Token = { user: step.user, mechanism, until: step.issuedAtMs + TOKEN_LIFETIME_MS };
    const text = write(token);
    return {
      message: response,
      state: '',
      token: `${PREFIX}${text}.${sign(text, tokenKey(credential))}`,
      lifetimeMs: TOKEN_LIFETIME_MS,
    };
  }

  /** Rejects unless this is the first time that the exchange is completed. */
  async #redeem(step: Step): Promise<void> {
    const digest = createHash('sha256').update(`${step.clientFirstBare},${step.serverFirst}`).digest('base64');
    const [, arbiter] = ARBITER.exec(step.serverFirst) ?? [];
    const message = 'This SCRAM exchange has already been completed. Start a new exchange with a new nonce.';
    if (arbiter !== undefined && !REPLAY_CACHE.has(digest)) {
      const isFirst = (await this.options.arbiters?.redeem(arbiter, digest, step.issuedAtMs)) ?? true;
      // Retriable, because a client that has lost one node's response repeats the call at another.
      if (!isFirst) throw new BarnabasError('NETWORK_EXCEPTION', message);
    }
    if (!REPLAY_CACHE.use(digest, step.issuedAtMs + STEP_TIMEOUT_MS, this.#now())) {
      throw new BarnabasError('SASL_AUTHENTICATION_FAILED', message);
    }
  }

  #describe(names: readonly string[]): v1.User[] {
    const { users } = this.options;
    const requested = names.length > 0 ? [...new Set(names)] : [...users.users()];
    return requested
      .filter((name) => users.ownerOf?.(name) === undefined)
      .map((name) => ({
        name,
        credentials: users
          .credentialsOf(name)
          .map(({ mechanism, iterations }) => ({ mechanism, iterations }))
          .sort((one, other) => (one.mechanism < other.mechanism ? -1 : 1)),
      }))
      .map((user): v1.User => {
        const groups = [...(users.groupsOf?.(user.name) ?? [])];
        return groups.length === 0 ? user : { ...user, groups: { names: groups } };
      })
      .filter(({ credentials, groups }) => credentials.length > 0 || groups !== undefined)
      .sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  #credential(user: string, mechanism: ScramMechanism): ScramCredential | undefined {
    return this.options.users.credentialsOf(user).find((candidate) => candidate.mechanism === mechanism);
  }

  /** Gives an unknown user a stable salt for each mechanism, just as a real user has. */
  #fakeCredential(user: string, mechanism: ScramMechanism): Pick<ScramCredential, 'salt' | 'iterations'> {
    const key = this.options.users.decoyKey?.() ?? PROCESS_DECOY_KEY;
    return {
      salt: createHmac('sha256', key).update(`${mechanism} ${user}`).digest().subarray(0, 16),
      iterations: MIN_ITERATIONS,
    };
  }

  #now(): number {
    return this.options.now?.() ?? Date.now();
  }
}

/** The user is taken from the message that the proof covers. Throws SASL_AUTHENTICATION_FAILED. */
function readState(text: string): Omit<Step, 'mechanism'> {
  const state = read<State>(text);
  if (typeof state.clientFirst !== 'string' || typeof state.serverFirst !== 'string') throw notAuthenticated();
  const { user, header, bare } = readClientFirst(state.clientFirst);
  return {
    user,
    header,
    clientFirstBare: bare,
    serverFirst: state.serverFirst,
    issuedAtMs: Number(ISSUED_AT.exec(state.serverFirst)?.[1]),
  };
}

function unknown(mechanism: ScramMechanism): ScramCredential {
  const length = mechanism === 'SCRAM-SHA-256' ? 32 : 64;
  const [storedKey, serverKey] = [randomBytes(length), randomBytes(length)];
  return { mechanism, salt: NO_SALT, iterations: MIN_ITERATIONS, storedKey, serverKey };
}

const NO_SALT = Buffer.alloc(0);

const tokenKey = ({ serverKey }: ScramCredential): Buffer =>
  createHmac('sha256', serverKey).update('barnabas token').digest();

const sign = (body: string, key: Buffer): string => createHmac('sha256', key).update(body).digest('base64url');

function isSigned(body: string, signature: string, key: Buffer): boolean {
  const [expected, actual] = [Buffer.from(sign(body, key)), Buffer.from(signature)];
  return expected.length === actual.length && timingSafeEqual(expected, actual);
}

const write = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');

function read<T extends object>(body: string): T {
  try {
    const value: unknown = JSON.parse(Buffer.from(body, 'base64url').toString('utf8'));
    if (typeof value === 'object' && value !== null) return value as T;
  } catch {
    // Not valid JSON.
  }
  throw notAuthenticated();
}

export const isScramMechanism = (name: string): name is ScramMechanism =>
  SCRAM_MECHANISMS.some((mechanism) => mechanism === name);
