/**
 * PLAIN over gRPC: `authorization: Basic base64(user:password)`. Passwords are checked against the configuration, or
 * against SCRAM credentials, which do not contain the password.
 *
 * Invariant: neither the response nor its timing reveals whether a user exists.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { Identity } from '../admission.js';
import type { ClientInterceptor } from '../types.js';
import { notAuthenticated } from './errors.js';
import { passwordMatches } from './scram-credential.js';
import type { ScramCredential } from './scram-credential.js';

/** The users stored in the metadata log. */
export interface ScramUsers {
  /** Returns a user's credentials. There are none for an unknown user or an expired delegation token. */
  credentialsOf(user: string): readonly ScramCredential[];
  /** Returns the owner if `user` is a delegation token, and otherwise undefined. */
  ownerOf?(user: string): string | undefined;
  /** Returns the groups that a delegation token carries. */
  groupsOfToken?(user: string): readonly string[];
}

/** Returns the principal that a user's credentials in the metadata log authenticate. */
export function authenticatedBy(users: ScramUsers, user: string): Pick<Identity, 'principal' | 'isByToken' | 'groups'> {
  const owner = users.ownerOf?.(user);
  if (owner === undefined) return { principal: `User:${user}` };
  const groups = users.groupsOfToken?.(user) ?? [];
  return { principal: owner, isByToken: true, ...(groups.length > 0 && { groups }) };
}

export class PlainMechanism {
  readonly scheme = 'basic';

  /** The passwords may change, which ends the validity of the identities that used the old ones. */
  constructor(
    private readonly passwords: Pick<ReadonlyMap<string, string>, 'get'>,
    private readonly users?: ScramUsers,
  ) {}

  async authenticate(value: string): Promise<Identity> {
    const pair = Buffer.from(value, 'base64').toString('utf8');
    const colon = pair.indexOf(':');
    if (colon < 1) throw notAuthenticated();
    const [user, password] = [pair.slice(0, colon), pair.slice(colon + 1)];
    const own = this.passwords.get(user);
    const isPasswordValid = timingSafeEqual(digest(password), digest(own ?? NO_PASSWORD)) && own !== undefined;
    // Always run this check, whatever the first result and even for an unknown user, to keep the timing constant.
    const stored = this.users === undefined ? undefined : await this.#storedCredential(user, password);
    if (isPasswordValid) return { principal: `User:${user}`, isValid: () => this.passwords.get(user) === own };
    const { users } = this;
    if (stored === undefined || users === undefined) throw notAuthenticated();
    return {
      ...authenticatedBy(users, user),
      isValid: () => users.credentialsOf(user).some((candidate) => candidate.storedKey.equals(stored.storedKey)),
    };
  }

  async #storedCredential(user: string, password: string): Promise<ScramCredential | undefined> {
    const credential = this.users?.credentialsOf(user)[0];
    const checked = credential ?? UNKNOWN_USER;
    return (await passwordMatches(checked, password)) && credential !== undefined ? credential : undefined;
  }
}

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
const NO_PASSWORD = randomBytes(16).toString('hex');
const UNKNOWN_USER: ScramCredential = {
  mechanism: 'SCRAM-SHA-256',
  salt: randomBytes(16),
  iterations: 4096,
  storedKey: randomBytes(32),
  serverKey: randomBytes(32),
};

/** The client side, which sends the credentials with every call. */
export function basicCredentials(login: { readonly username: string; readonly password: string }): ClientInterceptor {
  const value = Buffer.from(`${login.username}:${login.password}`, 'utf8').toString('base64');
  const headers = { authorization: `Basic ${value}` };
  return { headers: () => headers };
}
