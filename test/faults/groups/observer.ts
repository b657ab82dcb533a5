/**
 * Polls the group's committed offsets and assignment from outside. An unreachable node is not an anomaly, and the
 * request is retried.
 */
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import type { Admin, GroupDescription } from '@barnabas/client';
import { loadClock } from '../../support/load-clock.js';
import type { GroupEvent } from './history.js';

export interface ObserverOptions {
  readonly admin: Admin;
  readonly group: string;
  readonly topic: string;
  readonly onEvent: (event: GroupEvent) => void;
}

const EVERY_MS = 250;
const TIMEOUT_MS = 10_000;
/** The event loop turns after which all member output from before a response has been read. */
const EVENT_LOOP_TURNS = 5;

export class Observer {
  readonly #options: ObserverOptions;
  #isStopped = false;
  asked = 0;
  /** The latest description of the group. */
  description: GroupDescription | undefined;

  constructor(options: ObserverOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.poll();
      } catch {
        // The next poll retries.
      }
      await sleep(EVERY_MS);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Polls once. Polls never overlap, because a late response would look like a commit that moved backwards. */
  async poll(): Promise<GroupDescription> {
    const { admin, group, topic, onEvent } = this.#options;
    const offsets = await admin.listGroupOffsets(group, { timeoutMs: TIMEOUT_MS });
    for (let remaining = EVENT_LOOP_TURNS; remaining > 0; remaining--) await turn();
    const atMs = loadClock.now();
    for (const { topic: name, partition, offset } of offsets) {
      if (name === topic && offset >= 0) onEvent({ kind: 'committed', atMs, partition, offset });
    }
    const askedMs = loadClock.now();
    const [description] = await admin.describeGroups([group], { timeoutMs: TIMEOUT_MS });
    if (description === undefined) throw new Error('the group is not described');
    for (let remaining = EVENT_LOOP_TURNS; remaining > 0; remaining--) await turn();
    this.#reportOwners(description, askedMs);
    this.description = description;
    this.asked++;
    return description;
  }

  #reportOwners({ members }: GroupDescription, askedMs: number): void {
    const owners = new Map<number, string[]>();
    for (const { memberId, assignment } of members) {
      for (const { partition } of assignment) owners.set(partition, [...(owners.get(partition) ?? []), memberId]);
    }
    this.#options.onEvent({ kind: 'owners', askedMs, atMs: loadClock.now(), owners: [...owners] });
  }
}
