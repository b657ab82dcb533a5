/** Network faults, each of which ends after a set duration. */
import type { RoleNode } from './nodes/role-node.js';
import type { ClusterEnvironment } from './environment.js';

type Direction = readonly [from: string, to: string];

export class Outages {
  constructor(private readonly env: ClusterEnvironment) {}

  /** Cuts the network between the nodes of `side` and the others, both ways. Clients still reach all nodes. */
  separate(side: readonly RoleNode[], others: readonly RoleNode[], ms: number): void {
    const beyond = others.filter((node) => !side.includes(node));
    this.#cut(
      side.flatMap((here) =>
        beyond.flatMap((target): Direction[] => [
          [here.name, target.name],
          [target.name, here.name],
        ]),
      ),
      ms,
    );
  }

  /** Blocks messages from `sender` to `listeners`. */
  blockOutbound(sender: RoleNode, listeners: readonly RoleNode[], ms: number): void {
    this.#cut(directionsFrom(sender, listeners), ms);
  }

  /** Blocks messages from `senders` to `listener`. */
  blockInbound(listener: RoleNode, senders: readonly RoleNode[], ms: number): void {
    this.#cut(
      directionsFrom(listener, senders).map(([from, to]): Direction => [to, from]),
      ms,
    );
  }

  /** Delays messages between `node` and `others` by up to `extraMs`, in both directions. */
  slow(node: RoleNode, others: readonly RoleNode[], extraMs: number, ms: number): void {
    const { links } = this.env.network;
    const directions = directionsFrom(node, others).flatMap(([from, to]): Direction[] => [
      [from, to],
      [to, from],
    ]);
    for (const [from, to] of directions) links.slow(from, to, extraMs);
    this.env.scheduler.after(ms, 'link latency is restored', () => {
      for (const [from, to] of directions) links.slow(from, to, 0);
    });
  }

  #cut(directions: readonly Direction[], ms: number): void {
    const { network, scheduler } = this.env;
    for (const [from, to] of directions) network.cut(from, to);
    scheduler.after(ms, 'links are restored', () => {
      for (const [from, to] of directions) network.links.restoreLink(from, to);
    });
  }
}

function directionsFrom(node: RoleNode, others: readonly RoleNode[]): Direction[] {
  return others.filter((other) => other !== node).map((other): Direction => [node.name, other.name]);
}
