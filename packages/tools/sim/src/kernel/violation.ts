/** A violated guarantee of the system under test. `check` is the name of the checker that found it. */
import type { Facts } from '@barnabas/common';

export class Violation extends Error {
  override readonly name = 'Violation';
  constructor(
    readonly check: string,
    what: string,
    facts: Facts = {},
  ) {
    super(`${check}: ${what} ${JSON.stringify(facts)}`);
  }
}
