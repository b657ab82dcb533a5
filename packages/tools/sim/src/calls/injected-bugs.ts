/** Injected bugs in the entrance, the queue and push delivery. Random runs find each of them. */
import type { ShareGroupConfig } from '@barnabas/client';
import type { Target, TargetRequest, TargetResponse } from '@barnabas/edge-calls/parts';
import type { CallContext, DynamicServices, RawRequest, RawResponse } from '@barnabas/rpc';
import { withOverrides } from '../kernel/overrides.js';
import { changeAction } from '../queues/injected-bugs.js';
import type { QueueBug } from '../queues/injected-bugs.js';
import { DELIVERY_LIMIT } from './plan.js';

export interface CallBug extends QueueBug {
  /** Added to the settings of the share group. */
  readonly groupConfig?: ShareGroupConfig;
  /** A gateway's client of the target. */
  target?(target: Target): Target;
  entrance?(entrance: DynamicServices): DynamicServices;
}

export const NO_CALL_BUG: CallBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };

const isOneWay = ({ method }: CallContext): boolean => method.endsWith('/Place');

const reading =
  (from: readonly TargetResponse['outcome'][], outcome: TargetResponse['outcome']): NonNullable<CallBug['target']> =>
  (target) => ({
    ...target,
    send: async (request) => {
      const response = await target.send(request);
      return from.includes(response.outcome) ? { ...response, outcome } : response;
    },
  });

const calling =
  (call: (entrance: DynamicServices, request: RawRequest, context: CallContext) => Promise<RawResponse>) =>
  (entrance: DynamicServices): DynamicServices =>
    withOverrides(entrance, { call: (request, context) => call(entrance, request, context) });

const withAttemptInId = ({ headers, ...request }: TargetRequest): TargetRequest => ({
  ...request,
  headers: { ...headers, 'webhook-id': [headers['webhook-id'], headers['barnabas-attempt']].join('_') },
});

export const CALL_BUGS: readonly CallBug[] = [
  {
    name: 'accept-interrupted',
    description: 'a delivery whose connection breaks counts as accepted',
    caughtBy: ['lost'],
    target: reading(['interrupted'], 'ok'),
  },
  {
    name: 'acknowledge-unstored',
    description: 'a one-way call gets OK although it could not be stored',
    caughtBy: ['lost'],
    entrance: calling(async (entrance, request, context) => {
      const response = await entrance.call(request, context);
      return isOneWay(context) ? { status: 'OK' } : response;
    }),
  },
  {
    name: 'reject-pushback',
    description: 'a call that the target pushes back becomes a dead letter',
    caughtBy: ['dead-letter'],
    target: reading(['overloaded'], 'final'),
  },
  {
    name: 'count-outages',
    description: 'a delivery to a target that is down counts as an attempt',
    caughtBy: ['outage'],
    target: reading(['unreachable', 'unavailable', 'interrupted', 'stalled'], 'retry'),
  },
  {
    name: 'discard-redrives',
    description: 'every redrive is a discard',
    caughtBy: ['lost'],
    letters: (letters) => changeAction(letters, 'discard'),
  },
  {
    name: 'exhaust-on-disconnect',
    description: "the end of a gateway's stream uses up all attempts of its calls",
    caughtBy: ['dead-letter', 'outage'],
    shard: (shard) => {
      const { leave } = shard;
      shard.leave = (groupId, memberId, _isBroken, now) => {
        for (const entry of shard.group(groupId)?.members.get(memberId)?.held ?? []) entry.deliveries = DELIVERY_LIMIT;
        return leave.call(shard, groupId, memberId, true, now);
      };
    },
  },
  {
    name: 'push-unordered',
    description: 'calls with the same key are delivered concurrently',
    caughtBy: ['key-order'],
    groupConfig: { order: 'none' },
  },
  {
    name: 'cross-replies',
    description: 'a reply has the response to the previous delivery',
    caughtBy: ['response'],
    target: (target) => {
      let previous: Buffer | undefined;
      const send = async (request: TargetRequest): Promise<TargetResponse> => {
        const response = await target.send(request);
        if (response.body === undefined) return response;
        const body = previous ?? response.body;
        previous = response.body;
        return { ...response, body };
      };
      return { ...target, send };
    },
  },
  {
    name: 'miss-failure-replies',
    description: 'a caller is not woken by a reply with a final status',
    caughtBy: ['deadline'],
    entrance: calling(async (entrance, request, context) => {
      const response = await entrance.call(request, context);
      if (response.status === 'NOT_FOUND' && !context.signal.aborted)
        await new Promise((resolve) => context.signal.addEventListener('abort', resolve));
      return response;
    }),
  },
  {
    name: 'store-retries',
    description: 'the idempotency key of a one-way call is ignored',
    caughtBy: ['stored-once'],
    entrance: calling((entrance, request, context) =>
      entrance.call(isOneWay(context) ? { ...request, metadata: [] } : request, context),
    ),
  },
  {
    name: 'return-latest-reply',
    description: 'a request is delivered twice, and its retry gets the second response',
    caughtBy: ['original-response'],
    ...latestReplies(),
  },
  {
    name: 'number-delivery-ids',
    description: 'the delivery id includes the attempt',
    caughtBy: ['delivery-id'],
    target: (target) => ({ ...target, send: (request) => target.send(withAttemptInId(request)) }),
  },
  {
    name: 'ignore-deadlines',
    description: 'a request is stored without its deadline',
    caughtBy: ['expired'],
    entrance: calling((entrance, request, context) =>
      entrance.call(request, withOverrides(context, { timeoutMs: undefined })),
    ),
  },
  {
    name: 'keep-cancelled-calls',
    description: 'a request whose caller has left never ends',
    caughtBy: ['leak'],
    entrance: calling(async (entrance, request, context) => {
      const response = await entrance.call(request, context);
      return context.signal.aborted ? new Promise<never>(() => {}) : response;
    }),
  },
  {
    name: 'keep-delivery-memory',
    description: 'the memory of a delivered record is not released',
    caughtBy: ['leak'],
    memory: (budget) => {
      const account = budget.account.bind(budget);
      budget.account = (client) =>
        client.protocol === 'push' ? withOverrides(account(client), { release() {} }) : account(client);
    },
  },
];

/** The responses are forgotten whenever a gateway starts, so that no run depends on an earlier one. */
function latestReplies(): Pick<CallBug, 'target' | 'entrance'> {
  const latest = new Map<string, Buffer | undefined>();
  return {
    target: (target) => ({
      ...target,
      send: async (request) => {
        const response = await target.send(request);
        if (response.outcome === 'ok')
          void target.send(request).then(({ body }) => latest.set(String(response.body), body));
        return response;
      },
    }),
    entrance: (entrance) => {
      latest.clear();
      return calling(async (_, request, context) => {
        const response = await entrance.call(request, context);
        const message = latest.get(Buffer.from(response.message ?? []).toString());
        return message === undefined ? response : { ...response, message };
      })(entrance);
    },
  };
}
