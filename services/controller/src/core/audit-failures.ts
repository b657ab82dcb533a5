/** The nodes whose audit log does not work. They repeat their reports, so nothing is replicated. */
import type { internal, v1 } from '@barnabas/protocol';

/** Nodes report every two seconds. */
const LEASE_MS = 15_000;

export class AuditFailures {
  /** By incarnation id. */
  readonly #reports = new Map<string, v1.AuditFailure & { readonly atMs: number }>();

  record({ incarnationId, node, reason }: internal.ReportAuditStatusRequest, nowMs: number): void {
    this.#expire(nowMs);
    if (reason === '') this.#reports.delete(incarnationId);
    else this.#reports.set(incarnationId, { node, reason, atMs: nowMs });
  }

  current(nowMs: number): v1.AuditFailure[] {
    this.#expire(nowMs);
    return [...this.#reports.values()].map(({ node, reason }) => ({ node, reason }));
  }

  #expire(nowMs: number): void {
    for (const [id, { atMs }] of this.#reports) if (nowMs - atMs > LEASE_MS) this.#reports.delete(id);
  }
}
