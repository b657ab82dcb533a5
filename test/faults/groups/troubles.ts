/**
 * Tracks when faults affected the nodes and members of a run, and for how long they excuse otherwise invalid behaviour.
 */

/** A fault can affect groups after the node has recovered, through elections, sessions and retried commits. */
const AFTERMATH_MS = 15_000;
/** An unaffected member learns of any change within this time: ten heartbeats. */
const NOTICE_MS = 10_000;

interface Trouble {
  readonly who: string;
  readonly fromMs: number;
  untilMs: number;
}

export class Troubles {
  readonly #ofNodes: Trouble[] = [];
  readonly #ofMembers: Trouble[] = [];

  nodeBegins(node: string, atMs: number): void {
    this.#ofNodes.push({ who: node, fromMs: atMs, untilMs: Infinity });
  }

  nodeEnds(node: string, atMs: number): void {
    end(this.#ofNodes, node, atMs + AFTERMATH_MS);
  }

  memberBegins(member: string, atMs: number): void {
    this.#ofMembers.push({ who: member, fromMs: atMs, untilMs: Infinity });
  }

  memberEnds(member: string, atMs: number): void {
    end(this.#ofMembers, member, atMs);
  }

  /** Whether a node was down or unreachable at this time or shortly before. */
  isDisturbed(atMs: number): boolean {
    return this.#ofNodes.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs < untilMs);
  }

  /** Whether the member was paused or isolated in this period, and not only long before its end. */
  wasHindered(member: string, fromMs: number, untilMs: number): boolean {
    return this.#ofMembers.some(
      (one) => one.who === member && one.fromMs <= untilMs && one.untilMs > fromMs && one.untilMs + NOTICE_MS > untilMs,
    );
  }

  /** The time by which the member must know of an event at `atMs`. Unbounded while a fault blocks it. */
  heardBy(member: string, atMs: number): number {
    const inTheWay = [...this.#ofNodes, ...this.#ofMembers.filter(({ who }) => who === member)];
    return Math.max(atMs, ...inTheWay.map(({ untilMs }) => untilMs)) + NOTICE_MS;
  }
}

function end(troubles: readonly Trouble[], whose: string, untilMs: number): void {
  const one = troubles.find(({ who, untilMs: until }) => who === whose && until === Infinity);
  if (one !== undefined) one.untilMs = untilMs;
}
