/** Network faults, each of which ends after a set duration. */
import type { RoleNode } from './nodes/role-node.js';
import type { Surroundings } from './surroundings.js';

type Way = readonly [from: string, to: string];

export class Outages {
  constructor(private readonly around: Surroundings) {}

  /** Cuts the network between the nodes of `side` and the others, both ways. Clients still reach all nodes. */
  separate(side: readonly RoleNode[], others: readonly RoleNode[], ms: number): void {
    const beyond = others.filter((node) => !side.includes(node));
    this.#cut(
      side.flatMap((here) =>
        beyond.flatMap((there): Way[] => [
          [here.name, there.name],
          [there.name, here.name],
        ]),
      ),
      ms,
    );
  }

  /** Blocks messages from `speaker` to `listeners`. */
  mute(speaker: RoleNode, listeners: readonly RoleNode[], ms: number): void {
    this.#cut(waysFrom(speaker, listeners), ms);
  }

  /** Blocks messages from `speakers` to `listener`. */
  deafen(listener: RoleNode, speakers: readonly RoleNode[], ms: number): void {
    this.#cut(
      waysFrom(listener, speakers).map(([from, to]): Way => [to, from]),
      ms,
    );
  }

  /** Delays messages between `node` and `others` by up to `extraMs`, in both directions. */
  slow(node: RoleNode, others: readonly RoleNode[], extraMs: number, ms: number): void {
    const { links } = this.around.network;
    const ways = waysFrom(node, others).flatMap(([from, to]): Way[] => [
      [from, to],
      [to, from],
    ]);
    for (const [from, to] of ways) links.slow(from, to, extraMs);
    this.around.scheduler.after(ms, 'links are quick again', () => {
      for (const [from, to] of ways) links.slow(from, to, 0);
    });
  }

  #cut(ways: readonly Way[], ms: number): void {
    const { network, scheduler } = this.around;
    for (const [from, to] of ways) network.cut(from, to);
    scheduler.after(ms, 'links are whole again', () => {
      for (const [from, to] of ways) network.links.mend(from, to);
    });
  }
}

function waysFrom(node: RoleNode, others: readonly RoleNode[]): Way[] {
  return others.filter((other) => other !== node).map((other): Way => [node.name, other.name]);
}
