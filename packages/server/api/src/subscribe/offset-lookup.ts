/**
 * Looks up log start and end offsets, for seeks and for partitions without a committed offset. Queries all leaders
 * concurrently, and retries for as long as the caller wants the result. Each leader's response is delivered as it
 * arrives, so an unavailable leader delays only its own partitions.
 */
import { callLeaders } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import { sleep } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { IdentifiedPartition, Located } from './core/index.js';

export interface OffsetLookupEntry extends IdentifiedPartition {
  readonly generation: number;
  readonly end: 'earliest' | 'latest';
}

export interface OffsetLookupPorts {
  isWanted(generation: number): boolean;
  /** Called once for each lookup that is still wanted. The results from one leader are delivered together. */
  onFound(found: readonly Located[]): void;
}

/** The timeout of one attempt, which includes waiting for a leader election. */
const ATTEMPT_MS = 30_000;
const RETRY_MS = 1_000;

export async function lookUp(
  router: ClusterRouter,
  entries: readonly OffsetLookupEntry[],
  isolationLevel: v1.IsolationLevel,
  ports: OffsetLookupPorts,
): Promise<void> {
  const notify = (found: readonly Located[]): void => {
    const wanted = found.filter(({ generation }) => ports.isWanted(generation));
    if (wanted.length > 0) ports.onFound(wanted);
  };
  let open = entries;
  while (open.length > 0) {
    const outcomes = await callLeaders(router, {
      entries: open,
      timeoutMs: ATTEMPT_MS,
      send: async (channel, part, options) => {
        const request = { entries: part.map(toEntry), isolationLevel };
        const { results } = await channel.client(v1.LogServiceDefinition).listOffsets(request, options);
        notify(part.flatMap(({ generation }, index) => foundIn(generation, results[index])));
        return results;
      },
    });
    const failed: OffsetLookupEntry[] = [];
    const rejected: Located[] = [];
    open.forEach((entry, index) => {
      const outcome = outcomes[index];
      if (!(outcome instanceof BarnabasError)) return;
      if (outcome.retriable) failed.push(entry);
      else rejected.push({ generation: entry.generation, offset: outcome });
    });
    notify(rejected);
    open = failed;
    if (open.length > 0) await sleep(router.environment.timers, RETRY_MS);
    open = open.filter(({ generation }) => ports.isWanted(generation));
  }
}

function foundIn(generation: number, result: v1.ListOffsetsResult | undefined): Located[] {
  return result === undefined || result.error !== undefined ? [] : [{ generation, offset: result.offset }];
}

function toEntry({ topic, topicId, partition, end }: OffsetLookupEntry): v1.ListOffsetsEntry {
  return {
    topic,
    topicId,
    partition,
    spec: end === 'earliest' ? { $case: 'earliest', earliest: true } : { $case: 'latest', latest: true },
  };
}
