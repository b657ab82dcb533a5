/**
 * The controllers' addresses: those from the configuration, and those that the quorum has reported since. Each node has
 * one directory, shared by all components that call controllers.
 *
 * Invariants:
 *   CD1  there is always a controller to try: configured addresses are never dropped, because all the
 *        discovered voters may be gone
 *   CD2  an id maps to at most one address, the most recently reported
 */
import { assert } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import type { Address, QuorumVoter } from '@barnabas/common/config';

/** The address of a controller. */
export interface ControllerAddress extends Address {
  /** node.id, or undefined for a bootstrap server whose id is unknown. */
  readonly id: number | undefined;
}

/** The configuration keys that locate the controllers. Either one is enough. */
export interface ControllerSeeds {
  readonly 'controller.quorum.voters': readonly QuorumVoter[] | null;
  readonly 'controller.quorum.bootstrap.servers': readonly Address[] | null;
}

export class ControllerDirectory {
  /** Set by the metadata follower while no controller has reported a leader for longer than an election takes. */
  isLeaderless = false;
  /** The latest active controller that the metadata stream has named. */
  activeId: number | undefined;
  #recoveryEpoch = 0;
  readonly #seeds: readonly ControllerAddress[];
  #voters: readonly QuorumVoter[];
  #addresses: readonly ControllerAddress[];

  constructor(seeds: readonly ControllerAddress[]) {
    assert(seeds.length > 0, 'at least one controller must be known');
    this.#seeds = seeds;
    this.#voters = seeds.filter((seed): seed is QuorumVoter => seed.id !== undefined);
    this.#addresses = distinct(seeds);
  }

  static of(config: ControllerSeeds): ControllerDirectory {
    const voters = config['controller.quorum.voters'] ?? [];
    const servers = config['controller.quorum.bootstrap.servers'] ?? [];
    return new ControllerDirectory([...voters, ...servers.map((server) => ({ ...server, id: undefined }))]);
  }

  /** All addresses to try, starting with those that the quorum reported. */
  get addresses(): readonly ControllerAddress[] {
    return this.#addresses;
  }

  /** The voters that the quorum last reported, initially the configured ones. */
  get voters(): readonly QuorumVoter[] {
    return this.#voters;
  }

  /** The request field that makes the controllers of a superseded quorum stop instead of responding. */
  get recovery(): { readonly recoveryEpoch?: number } {
    return this.#recoveryEpoch === 0 ? {} : { recoveryEpoch: this.#recoveryEpoch };
  }

  learnRecoveryEpoch(epoch: number): void {
    this.#recoveryEpoch = Math.max(this.#recoveryEpoch, epoch);
  }

  withId(id: number | undefined): ControllerAddress | undefined {
    return id === undefined ? undefined : this.#addresses.find((controller) => controller.id === id);
  }

  /** Selects an address round-robin. `turn` can start at any number. */
  at(turn: number): ControllerAddress {
    const controller = this.#addresses[turn % this.#addresses.length];
    assert(controller !== undefined, 'at least one controller must be known');
    return controller;
  }

  /** Records the voters that the quorum reported. An empty list means that the controller does not know them yet. */
  updateVoters(voters: readonly QuorumVoter[]): void {
    const reachable = voters.filter(({ host, port }) => host !== '' && port > 0);
    if (reachable.length === 0) return;
    this.#voters = reachable.map(({ id, host, port }) => ({ id, host, port }));
    const ids = new Set(reachable.map(({ id }) => id));
    // CD2: a voter that has moved is no longer associated with its configured address.
    this.#addresses = distinct([...this.#voters, ...this.#seeds.map((seed) => anonymous(seed, ids))]);
  }
}

/** Strips a seed's id if the quorum reports an address for that id. The seed remains an address to try. */
function anonymous(seed: ControllerAddress, ids: ReadonlySet<number>): ControllerAddress {
  return seed.id !== undefined && ids.has(seed.id) ? { ...seed, id: undefined } : seed;
}

/** Removes duplicate addresses, keeping the first. */
function distinct(addresses: readonly ControllerAddress[]): readonly ControllerAddress[] {
  const byAddress = new Map<string, ControllerAddress>();
  for (const controller of addresses) {
    const address = formatAddress(controller);
    if (!byAddress.has(address)) byAddress.set(address, controller);
  }
  return [...byAddress.values()];
}
