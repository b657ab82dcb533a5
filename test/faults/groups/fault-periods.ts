/**
 * Tracks when faults affected the nodes and members of a run, and for how long they excuse otherwise invalid behaviour.
 */

/** A fault can affect groups after the node has recovered, through elections, sessions and retried commits. */
const AFTERMATH_MS = 15_000;
/** An unaffected member learns of any change within this time: ten heartbeats. */
const NOTICE_MS = 10_000;

interface FaultPeriod {
  readonly who: string;
  readonly fromMs: number;
  untilMs: number;
}

export class FaultPeriods {
  readonly #nodeFaults: FaultPeriod[] = [];
  readonly #memberFaults: FaultPeriod[] = [];

  startNodeFault(node: string, atMs: number): void {
    this.#nodeFaults.push({ who: node, fromMs: atMs, untilMs: Infinity });
  }

  endNodeFault(node: string, atMs: number): void {
    end(this.#nodeFaults, node, atMs + AFTERMATH_MS);
  }

  startMemberFault(member: string, atMs: number): void {
    this.#memberFaults.push({ who: member, fromMs: atMs, untilMs: Infinity });
  }

  endMemberFault(member: string, atMs: number): void {
    end(this.#memberFaults, member, atMs);
  }

  /** Whether a node was down or unreachable at this time or shortly before. */
  isDisturbed(atMs: number): boolean {
    return this.#nodeFaults.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs < untilMs);
  }

  /** Whether the member was paused or isolated in this period, and not only long before its end. */
  wasBlocked(member: string, fromMs: number, untilMs: number): boolean {
    return this.#memberFaults.some(
      (memberFault) =>
        memberFault.who === member &&
        memberFault.fromMs <= untilMs &&
        memberFault.untilMs > fromMs &&
        memberFault.untilMs + NOTICE_MS > untilMs,
    );
  }

  /** The time by which the member must know of an event at `atMs`. Unbounded while a fault blocks it. */
  mustKnowBy(member: string, atMs: number): number {
    const blocking = [...this.#nodeFaults, ...this.#memberFaults.filter(({ who }) => who === member)];
    return Math.max(atMs, ...blocking.map(({ untilMs }) => untilMs)) + NOTICE_MS;
  }
}

function end(faultPeriods: readonly FaultPeriod[], subject: string, untilMs: number): void {
  const period = faultPeriods.find(({ who, untilMs: until }) => who === subject && until === Infinity);
  if (period !== undefined) period.untilMs = untilMs;
}
