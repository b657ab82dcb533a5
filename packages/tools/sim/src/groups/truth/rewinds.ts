/** Commits that may lower a committed offset at a client's request: members that seek back, and offset resets. */
export interface Commit {
  readonly rewinds: number;
  readonly offset: number;
}

export class RequestedRewinds {
  readonly #requested = new Set<string>();
  readonly #reset = new Set<string>();

  requested(groupId: string, key: string, { rewinds, offset }: Commit): void {
    this.#requested.add(`${groupId}/${key}/${rewinds}/${offset}`);
  }

  /** A commit without a member id: it has no count of rewinds. */
  reset(groupId: string, key: string, offset: number): void {
    this.#reset.add(`${groupId}/${key}/${offset}`);
  }

  allows(groupId: string, key: string, { rewinds, offset }: Commit): boolean {
    return (
      this.#requested.has(`${groupId}/${key}/${rewinds}/${offset}`) || this.#reset.has(`${groupId}/${key}/${offset}`)
    );
  }
}
