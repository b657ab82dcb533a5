/**
 * Decides which of several operators is active: the one that holds the Lease. Because clocks differ between machines,
 * expiry is measured from when this process saw the Lease change, not from the timestamp in it.
 */

export interface LeaseSpec {
  /** Empty if the lease was released. */
  readonly holderIdentity?: string;
  readonly leaseDurationSeconds?: number;
  readonly acquireTime?: string;
  readonly renewTime?: string;
  readonly leaseTransitions?: number;
}

export interface ObservedLease {
  readonly spec: LeaseSpec;
  /** When this process first observed this state, in milliseconds on a monotonic clock. */
  readonly since: number;
}

/** Updates the observed state after the lease has been read again. */
export function observeLease(before: ObservedLease | undefined, spec: LeaseSpec, now: number): ObservedLease {
  const isSame = before?.spec.holderIdentity === spec.holderIdentity && before?.spec.renewTime === spec.renewTime;
  return before !== undefined && isSame ? before : { spec, since: now };
}

export function canAcquire({ spec, since }: ObservedLease, identity: string, now: number): boolean {
  const { holderIdentity = '', leaseDurationSeconds = 0 } = spec;
  return holderIdentity === '' || holderIdentity === identity || now - since > leaseDurationSeconds * 1_000;
}

/** The lease as its holder writes it. `time` is RFC 3339 with microseconds. */
export function acquiredLease(
  before: LeaseSpec,
  { identity, seconds, time }: { readonly identity: string; readonly seconds: number; readonly time: string },
): LeaseSpec {
  const isLeaseHolder = before.holderIdentity === identity;
  return {
    holderIdentity: identity,
    leaseDurationSeconds: seconds,
    renewTime: time,
    acquireTime: isLeaseHolder ? (before.acquireTime ?? time) : time,
    leaseTransitions: (before.leaseTransitions ?? 0) + (isLeaseHolder ? 0 : 1),
  };
}
