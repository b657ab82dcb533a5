/**
 * Calls about one transactional id or share group to its coordinator: the leader of the id's partition of
 * __transaction_state or __share_group_state. Where the topic is not known yet, any node is asked, which makes it.
 *
 * Every call may be sent twice: the coordinator recognises what it has decided.
 */
import { BarnabasError, TRANSACTION_STATE_TOPIC, coordinatorPartition, errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { CallOptions, Channel } from '@barnabas/rpc';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { coordinatorTopic } from '../cluster/coordinator-topic.js';
import { callLeaders } from '../cluster/leader-calls.js';

interface Answer {
  readonly error?: v1.Error | undefined;
}

export function callTransactionCoordinator<T extends Answer>(
  router: ClusterRouter,
  transactionalId: string,
  timeoutMs: number,
  send: (channel: Channel, options: CallOptions) => Promise<T>,
): Promise<T> {
  return callCoordinator(router, { topic: TRANSACTION_STATE_TOPIC, id: transactionalId }, timeoutMs, send);
}

/** What a coordinator is asked for, and the internal topic in which its kind is kept. */
export interface Coordinated {
  readonly topic: string;
  readonly id: string;
}

/** Resolves with the answer; rejects with what was refused for good, or with the last failure when the time is over. */
export async function callCoordinator<T extends Answer>(
  router: ClusterRouter,
  { topic: name, id }: Coordinated,
  timeoutMs: number,
  send: (channel: Channel, options: CallOptions) => Promise<T>,
): Promise<T> {
  const { view, environment } = router;
  const deadlineMs = environment.clock.monotonic() + timeoutMs;
  if (view.topic(name) === undefined) {
    const answer = await router.callAnyNode(send, { timeoutMs });
    if (answer.error === undefined) return answer;
    const error = errorFromProto(answer.error);
    if (!error.retriable) throw error;
  }
  const leftMs = Math.max(1, deadlineMs - environment.clock.monotonic());
  const topic = await coordinatorTopic(router, name, leftMs);
  const partition = coordinatorPartition(id, topic.partitions.length);
  const [outcome] = await callLeaders<{ topic: string; partition: number }, T>(router, {
    entries: [{ topic: name, partition }],
    timeoutMs: leftMs,
    send: async (channel, _entries, options) => [await send(channel, options)],
  });
  if (outcome === undefined || outcome instanceof BarnabasError) throw outcome ?? noAnswer(id);
  if (outcome.error !== undefined) throw errorFromProto(outcome.error);
  return outcome;
}

function noAnswer(id: string): BarnabasError {
  return new BarnabasError('COORDINATOR_NOT_AVAILABLE', `the coordinator of ${id} did not answer`);
}
