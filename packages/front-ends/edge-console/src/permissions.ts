/**
 * The permissions that the console's actions require. Responses list the forbidden actions, and the page hides them.
 * Nothing here enforces a permission: the node authorizes every call.
 */
import type { ShareGroupDescription } from '@barnabas/client';
import type { Parameters } from '@barnabas/edge/http';
import { AUDIT_TOPIC, isInternalTopic, topicOfSubject } from '@barnabas/metadata';
import type { Access } from '@barnabas/metadata/acls';
import { CLUSTER_NAME } from '@barnabas/protocol';
import type { CallerView } from './gateway-access.js';

type Operation = Access['operation'];

/** The most names that any query accepts. */
const MAX_NAMES = 200;

const onCluster = (view: CallerView, operation: Operation): boolean =>
  view.permits({ operation, resourceType: 'CLUSTER', resourceName: CLUSTER_NAME });
const onTopic = (view: CallerView, operation: Operation, resourceName: string): boolean =>
  view.permits({ operation, resourceType: 'TOPIC', resourceName });
const onGroup = (view: CallerView, operation: Operation, resourceName: string): boolean =>
  view.permits({ operation, resourceType: 'GROUP', resourceName });

const forbiddenAmong = (actions: Readonly<Record<string, boolean>>): readonly string[] =>
  Object.keys(actions).filter((action) => !actions[action]);

/** `view-NAME` also hides the page of that name from the navigation. */
export function forbiddenOnCluster(view: CallerView): readonly string[] {
  const [mayDescribe, mayViewConfigs] = [onCluster(view, 'DESCRIBE'), onCluster(view, 'DESCRIBE_CONFIGS')];
  return forbiddenAmong({
    'view-access': mayDescribe || mayViewConfigs,
    'view-audit': onTopic(view, 'READ', AUDIT_TOPIC),
    'view-configs': mayViewConfigs,
    'view-connect': mayDescribe,
    'view-mirrors': mayDescribe,
    'alter-cluster': onCluster(view, 'ALTER'),
    'alter-configs': onCluster(view, 'ALTER_CONFIGS'),
    'create-topic': view.permitsOnSomeTopic('CREATE'),
    'find-hanging': view.permitsOnSomeTopic('READ'),
  });
}

export const forbiddenInTopicList = (view: CallerView, topic: string): readonly string[] =>
  forbiddenAmong({ read: onTopic(view, 'READ', topic) });

export function forbiddenOnTopic(view: CallerView, topic: string): readonly string[] {
  const mayChange = (operation: Operation): boolean => !isInternalTopic(topic) && onTopic(view, operation, topic);
  return forbiddenAmong({
    read: onTopic(view, 'READ', topic),
    produce: mayChange('WRITE'),
    'add-partitions': mayChange('ALTER'),
    delete: mayChange('DELETE'),
    'alter-configs': onTopic(view, 'ALTER_CONFIGS', topic),
  });
}

export const forbiddenOnGroup = (view: CallerView, group: string): readonly string[] =>
  forbiddenAmong({
    reset: onGroup(view, 'READ', group) && view.permitsOnSomeTopic('READ'),
    delete: onGroup(view, 'DELETE', group),
  });

export const forbiddenOnOffsets = (view: CallerView, group: string, topic: string): readonly string[] =>
  forbiddenAmong({ 'delete-offsets': onGroup(view, 'DELETE', group) && onTopic(view, 'READ', topic) });

/** `hasControls`: whether the cluster's queue.version has the operations that earlier releases lack. */
export function forbiddenOnQueue(
  view: CallerView,
  queue: ShareGroupDescription,
  hasControls: boolean,
): readonly string[] {
  const { groupId, deadLetterTopic, partitions, config } = queue;
  // A description omits the topics that the caller may not see.
  const onAllTopics = (operation: Operation): boolean =>
    partitions.length > 0 && partitions.every(({ topic }) => onTopic(view, operation, topic));
  const mayReadDeadLetters = onTopic(view, 'READ', deadLetterTopic);
  const mayClose =
    mayReadDeadLetters &&
    (onGroup(view, 'READ', `${groupId}.redrive`) || (hasControls && onGroup(view, 'READ', groupId)));
  const mayConfigure = hasControls && onGroup(view, 'ALTER_CONFIGS', groupId);
  return forbiddenAmong({
    'read-dead-letters': mayReadDeadLetters,
    redrive: mayClose && onAllTopics('WRITE'),
    discard: mayClose && hasControls,
    pause: mayConfigure,
    // The operator's other settings are sent again, including the dead letter topic.
    limit: mayConfigure && (config.deadLetterTopic === undefined || onTopic(view, 'WRITE', config.deadLetterTopic)),
    reset: onGroup(view, 'READ', groupId) && onAllTopics('READ'),
    delete: onGroup(view, 'DELETE', groupId),
  });
}

/** Whether a query names only resources that the caller's listings show. Asking for any other is an audited denial. */
export function namesOnlyVisible(view: CallerView, query: string, parameters: Parameters): boolean {
  const one = (key: string): readonly string[] =>
    parameters.optional(key) === undefined ? [] : [parameters.text(key)];
  const many = (key: string): readonly string[] => one(key).flatMap(() => parameters.names(key, MAX_NAMES));
  const topics = [...one('topic'), ...many('topics'), ...one('subject').map((subject) => topicOfSubject(subject))];
  if (query === 'audit') topics.push(AUDIT_TOPIC);
  const listsAll = onCluster(view, 'DESCRIBE');
  const transactions = query === 'transaction' ? one('id') : [];
  return (
    topics.every((topic) => (isInternalTopic(topic) && topic !== AUDIT_TOPIC) || onTopic(view, 'DESCRIBE', topic)) &&
    [...one('group'), ...many('groups')].every((id) => listsAll || onGroup(view, 'DESCRIBE', id)) &&
    transactions.every(
      (resourceName) =>
        listsAll || view.permits({ operation: 'DESCRIBE', resourceType: 'TRANSACTIONAL_ID', resourceName }),
    )
  );
}
