/** The methods of CallService that manage push subscriptions. */
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { Caller, Handlers } from '@barnabas/rpc';
import type { CallParts } from '../definitions/call-parts.js';
import { ownerOf, subscriptionRecord } from '../definitions/definitions.js';
import type { Definitions } from '../definitions/definitions.js';
import type { Access } from './owner-rights.js';
import { createMissingTopics, deadLetterTopicFor, raisedLimitOf } from './queue-topics.js';
import { checkTarget, subscriptionValue, withDefaults } from './subscription-settings.js';

export type PushStatus = Pick<v1.DescribedPushSubscription, 'state' | 'problem'>;

type PushHandlers = Pick<
  Handlers<typeof v1.CallServiceDefinition>,
  'putPushSubscription' | 'listPushSubscriptions' | 'deletePushSubscription'
>;

const onGroup = (operation: Access['operation'], resourceName: string): Access => ({
  operation,
  resourceType: 'GROUP',
  resourceName,
});

export function subscriptionHandlers(
  parts: CallParts,
  statusOf: (value: internal.PushSubscriptionValue) => PushStatus,
): PushHandlers {
  const { store, callers } = parts;
  return {
    async putPushSubscription({ subscription, signingSecret, validateOnly }, { caller }) {
      const { name, topic, target } = withDefaults(subscription, '');
      await checkTarget(target, parts);
      const decide = ({ subscriptions }: Definitions) => {
        const current = subscriptions.get(name);
        const value = subscriptionValue({ subscription, signingSecret, current, owner: ownerOf(caller) }, parts);
        const changed = value !== current;
        const isGenerated = signingSecret === undefined && current === undefined && !validateOnly;
        return {
          records: changed && !validateOnly ? [subscriptionRecord(name, value)] : [],
          answer: { changed, signingSecret: isGenerated ? value.signingSecret : undefined },
        };
      };
      if (!validateOnly) {
        await store.read(decide);
        await createTopics(topic, caller, parts);
      }
      return store.change(decide);
    },

    listPushSubscriptions: (_request, { caller }) =>
      store.ensure(({ subscriptions: all }) => {
        const may = (access: Access): boolean => callers?.permits?.(caller, access) ?? true;
        const subscriptions = [...all]
          .toSorted(([one], [other]) => (one < other ? -1 : 1))
          .flatMap(([name, value]) => {
            const subscription = v1.PushSubscription.create(value.subscription);
            const { topic, target } = subscription;
            if (!may(onGroup('DESCRIBE', name))) return [];
            if (!may({ operation: 'DESCRIBE', resourceType: 'TOPIC', resourceName: topic })) return [];
            const owner = value.owner?.principal ?? '';
            // The path and query of a webhook often hold a token.
            if (target !== undefined && owner !== caller.principal && !may(onGroup('DESCRIBE_CONFIGS', name)))
              target.url = target.url.replace(/^(https?:\/\/[^/?]+)[/?].+/i, '$1/[hidden]');
            return [{ subscription, owner, service: value.service, ...statusOf(value) }];
          });
        return { records: [], answer: { subscriptions } };
      }),

    deletePushSubscription: ({ name }, { caller }) =>
      store.change(({ subscriptions }) => {
        const current = subscriptions.get(name);
        if (current === undefined)
          throw new BarnabasError('RESOURCE_NOT_FOUND', `Push subscription ${JSON.stringify(name)} does not exist.`);
        if (current.owner?.principal !== caller.principal)
          callers?.require?.(caller, [onGroup('DELETE', name)], 'DeletePushSubscription');
        if (current.service !== '') {
          throw new BarnabasError(
            'INVALID_REQUEST',
            `Push subscription ${name} belongs to service ${current.service}. Unregister that service, or register it without a target.`,
          );
        }
        return { records: [subscriptionRecord(name)], answer: {} };
      }),
  };
}

/** Creates missing topics with the caller's rights: the queue's own only if the cluster creates topics automatically. */
async function createTopics(topic: string, caller: Caller, parts: CallParts): Promise<void> {
  const { image, localServer } = parts;
  const admitted = localServer()?.open({ ...caller, identity: undefined });
  if (admitted === undefined) return;
  try {
    if (image().topics.named(topic) === undefined) {
      const request = v1.GetMetadataRequest.create({ topics: [topic], allowAutoTopicCreation: true });
      const { topics } = await admitted.channel.client(v1.MetadataServiceDefinition).getMetadata(request);
      const error = topics[0]?.error;
      if (error !== undefined && error.code !== v1.ErrorCode.LEADER_NOT_AVAILABLE)
        throw new BarnabasError('INVALID_REQUEST', `Topic ${topic} does not exist. Create it first.`);
    }
    await createMissingTopics(admitted.channel, image(), [deadLetterTopicFor(topic, raisedLimitOf(topic, parts))]);
  } finally {
    admitted.connector.close();
  }
}
