/** Finds out whether a share group has workers. Requests that arrive close together share one call. */
import { errorFromProto, v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';

const PRESENT_MS = 1_000;
/** Short, so that a worker that has just started is soon noticed. */
const ABSENT_MS = 100;

export class ConnectedWorkers {
  readonly #answers = new Map<string, Promise<boolean>>();

  constructor(private readonly router: ClusterRouter) {}

  /** `timeoutMs` applies only if no call is in progress. */
  has(groupId: string, topic: string, timeoutMs: number): Promise<boolean> {
    const key = `${topic} ${groupId}`;
    let answer = this.#answers.get(key);
    if (answer !== undefined) return answer;
    answer = this.#describe(groupId, topic, timeoutMs);
    this.#answers.set(key, answer);
    const forgetAfter = (delayMs: number): unknown =>
      this.router.environment.timers.after(delayMs, () => this.#answers.delete(key));
    answer.then(
      (isPresent) => forgetAfter(isPresent ? PRESENT_MS : ABSENT_MS),
      () => forgetAfter(ABSENT_MS),
    );
    return answer;
  }

  #describe(groupId: string, topic: string, timeoutMs: number): Promise<boolean> {
    return this.router.callAnyNode(
      async (channel, call) => {
        const stub = channel.client(v1.ShareServiceDefinition);
        const [group] = (await stub.describeShareGroups({ groupIds: [groupId] }, call)).groups;
        const error = group?.error && errorFromProto(group.error);
        if (error !== undefined && error.errorName !== 'GROUP_ID_NOT_FOUND') throw error;
        return group?.members.some(({ topics }) => topics.includes(topic)) === true;
      },
      { timeoutMs },
    );
  }
}
