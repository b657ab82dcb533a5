/**
 * What callers have taken of their quotas. Pure: time comes from outside.
 *
 * A quota is a rate that holds on average over quota.window.num windows of quota.window.size.seconds: a caller that was
 * idle may take as much at once. What is taken may overdraw the account, and the caller waits until it is even again.
 * So a caller is held to its rate, however large its messages are.
 *
 * Which quota counts for a caller is Kafka's order, for each key by itself. Callers share an account where the quota
 * names neither their user nor their client id.
 */
import { quotaPath } from '@barnabas/protocol';
import type { QuotaEntity } from '@barnabas/protocol';
import type { Caller } from '@barnabas/rpc';
import type { ConfigsImage, QuotaKey } from '@barnabas/metadata';
import { quotaConfig, Tenants, userOf } from '@barnabas/metadata';

export type CallerQuotaKey = Exclude<QuotaKey, 'connection_creation_rate'>;

/** A quota that counts for a caller. */
export interface FoundQuota {
  /** Of the entity that it is set for. */
  readonly path: string;
  /** A second. */
  readonly rate: number;
  /** Callers with the same text share the quota. */
  readonly account: string;
}

/** The most specific quota that is set for a user and client id. */
export function findQuota(
  quotas: ConfigsImage['quotas'],
  key: CallerQuotaKey,
  user: string,
  clientId: string,
): FoundQuota | undefined {
  const both = quotaPath({ user, clientId });
  const order: readonly (readonly [QuotaEntity, sharedBy: string | undefined])[] = [
    [{ user, clientId }, both],
    [{ user, clientId: null }, both],
    [{ user }, quotaPath({ user })],
    [{ user: null, clientId }, both],
    [{ user: null, clientId: null }, both],
    [{ user: null }, quotaPath({ user })],
    [{ clientId }, quotaPath({ clientId })],
    [{ clientId: null }, quotaPath({ clientId })],
  ];
  for (const [entity, account] of order) {
    const path = quotaPath(entity) ?? '';
    const value = quotas.get(path)?.get(key);
    if (value !== undefined && account !== undefined) {
      return { path, rate: quotaConfig.parseValue(key, value), account };
    }
  }
  return undefined;
}

/** The quota that all users of the caller's tenant share, beside what counts for each of them. */
function findTenantQuota(tenants: Tenants, key: CallerQuotaKey, principal: string): FoundQuota | undefined {
  const tenant = tenants.ofUser(principal);
  if (tenant?.entries.has(key) !== true) return undefined;
  const path = `tenants/${tenant.name}`;
  return { path, rate: tenant.settings[key], account: path };
}

/** One caller's share of one key. */
export class QuotaAccount {
  #left: number;
  #filledAtMs: number;
  #rate: number;

  constructor(
    rate: number,
    /** For so long the rate may be saved up. */
    private readonly windowSeconds: number,
    nowMs: number,
  ) {
    this.#rate = rate;
    this.#left = rate * windowSeconds;
    this.#filledAtMs = nowMs;
  }

  /** Holds from now on. What was saved up or overdrawn stays, as far as the new rate allows. */
  setRate(rate: number, nowMs: number): void {
    if (rate === this.#rate) return;
    this.#fill(nowMs);
    const full = rate * this.windowSeconds;
    this.#left = this.#left === this.#rate * this.windowSeconds ? full : Math.min(this.#left, full);
    this.#rate = rate;
  }

  take(amount: number, nowMs: number): void {
    this.#fill(nowMs);
    this.#left -= amount;
  }

  /** Milliseconds until the account is even; 0 if it is. */
  waitMs(nowMs: number): number {
    this.#fill(nowMs);
    return this.#left >= 0 ? 0 : Math.ceil((-this.#left / this.#rate) * 1000);
  }

  /** Whether a new account would be the same. */
  isUntouched(nowMs: number): boolean {
    this.#fill(nowMs);
    return this.#left >= this.#rate * this.windowSeconds;
  }

  #fill(nowMs: number): void {
    const earned = ((nowMs - this.#filledAtMs) / 1000) * this.#rate;
    this.#left = Math.min(this.#rate * this.windowSeconds, this.#left + earned);
    this.#filledAtMs = nowMs;
  }
}

/** Unused accounts are removed each time the number of accounts has doubled, from this many on. */
const FIRST_PRUNE = 1_000;

/** Accounts by name. Those that are untouched may be forgotten: client ids and addresses may be any number. */
export class AccountTable {
  readonly #accounts = new Map<string, QuotaAccount>();
  #pruneAt = FIRST_PRUNE;

  constructor(
    private readonly windowSeconds: number,
    /** Told that accounts that were given out may have been forgotten. */
    private readonly onForgotten: () => void = () => {},
  ) {}

  get size(): number {
    return this.#accounts.size;
  }

  /** Holds to this rate from now on. */
  get(name: string, rate: number, nowMs: number): QuotaAccount {
    const known = this.#accounts.get(name);
    if (known !== undefined) {
      known.setRate(rate, nowMs);
      return known;
    }
    if (this.#accounts.size >= this.#pruneAt) this.#prune(nowMs);
    const account = new QuotaAccount(rate, this.windowSeconds, nowMs);
    this.#accounts.set(name, account);
    return account;
  }

  #prune(nowMs: number): void {
    for (const [name, account] of this.#accounts) if (account.isUntouched(nowMs)) this.#accounts.delete(name);
    this.#pruneAt = Math.max(FIRST_PRUNE, this.#accounts.size * 2);
    this.onForgotten();
  }
}

/** One of the quotas that count for a caller, as long as none changes. */
export interface CallerAccount {
  readonly found: FoundQuota;
  readonly account: QuotaAccount;
}

/** The parts of the metadata that quotas are in. */
export type QuotaSource = Pick<ConfigsImage, 'quotas' | 'tenants'>;

/** The accounts of one key. */
export class QuotaAccounts {
  readonly #table: AccountTable;
  #resolved: (QuotaSource & { readonly byCaller: WeakMap<Caller, readonly CallerAccount[]> }) | undefined;

  constructor(
    private readonly key: CallerQuotaKey,
    windowSeconds: number,
    /** How much of what is taken a rate of 1 stands for. */
    private readonly unit = 1,
  ) {
    this.#table = new AccountTable(windowSeconds, () => {
      this.#resolved = undefined;
    });
  }

  get size(): number {
    return this.#table.size;
  }

  /** The caller's own quota and that of its tenant, as far as there are any. */
  of(caller: Caller, { quotas, tenants }: QuotaSource, nowMs: number): readonly CallerAccount[] {
    if (this.#resolved?.quotas !== quotas || this.#resolved.tenants !== tenants) {
      this.#resolved = { quotas, tenants, byCaller: new WeakMap() };
    }
    const { byCaller } = this.#resolved;
    const known = byCaller.get(caller);
    if (known !== undefined) return known;
    const { principal, clientId } = caller;
    const resolved = [
      findQuota(quotas, this.key, userOf(principal), clientId),
      findTenantQuota(Tenants.of({ tenants }), this.key, principal),
    ].flatMap((found) =>
      found === undefined ? [] : [{ found, account: this.#table.get(found.account, found.rate * this.unit, nowMs) }],
    );
    byCaller.set(caller, resolved);
    return resolved;
  }
}
