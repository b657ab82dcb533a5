/**
 * Quota entities: a user, a client id, both combined, or an IP address. Each is either named or the default for those
 * without their own quota. As in Kafka, requests and the metadata log identify an entity by a path such as
 * `users/ann/clients/web`, with percent-encoded names and `<default>` for the default.
 */

/**
 * The entity that a quota applies to. A null component means the default, and an omitted one is not part of the entity.
 */
export interface QuotaEntity {
  /** The principal's name, without `User:`. */
  readonly user?: string | null | undefined;
  /** The client's `client.id`. */
  readonly clientId?: string | null | undefined;
  /** The client's IP address. It cannot be combined with `user` or `clientId`. */
  readonly ip?: string | null | undefined;
}

/** The name of the default entity in a quota path. */
export const QUOTA_DEFAULT = '<default>';

const encodeName = (name: string | null): string => (name === null ? QUOTA_DEFAULT : encodeURIComponent(name));

/** Returns an entity's path, or undefined if the entity is empty or combines an IP address with another component. */
export function quotaPath({ user, clientId, ip }: QuotaEntity): string | undefined {
  const parts: string[] = [];
  if (user !== undefined) parts.push(`users/${encodeName(user)}`);
  if (clientId !== undefined) parts.push(`clients/${encodeName(clientId)}`);
  if (ip === undefined) return parts.length === 0 ? undefined : parts.join('/');
  return parts.length === 0 ? `ips/${encodeName(ip)}` : undefined;
}
