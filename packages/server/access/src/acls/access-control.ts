/**
 * Enforces ACLs on the services of a listener. Each message is authorized before its handler sees it, and list
 * responses omit resources that the caller may not see.
 *
 * An unauthorized call or stream fails as a whole with the error for that resource type: TOPIC_, GROUP_, CLUSTER_ or
 * TRANSACTIONAL_ID_AUTHORIZATION_FAILED. GetMetadata reports the error per topic instead. A caller cannot distinguish a
 * forbidden topic from an unknown one.
 *
 * If a change of ACLs, tenants or groups revokes a permission that a stream has used, the stream ends with
 * NETWORK_EXCEPTION before its next message. The client then reopens it and gets the authorization error. This applies
 * to every stream, except those in AUTHORIZED_PER_MESSAGE.
 */
import type { Clock, Logger } from '@barnabas/common';
import { BarnabasError, errorToProto, toBarnabasError, UNKNOWN_GROUPS, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallContext, Caller, MessageStream, ServiceRegistration } from '@barnabas/rpc';
import {
  assertLoaded,
  isLoaded,
  AUDIT_TOPIC,
  importingTopic,
  isInternalTopic,
  requiresClusterAlter,
  Tenants,
  topicOfSubject,
  TopicsImage,
} from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import {
  AclAuthorizer,
  CLUSTER_NAME,
  groupPrincipal,
  groupsOfUser,
  OPERATIONS,
  RESOURCE_TYPES,
} from '@barnabas/metadata/acls';
import type { Access, AccessDecision, AccessSettings, ResourceType } from '@barnabas/metadata/acls';
import { each } from '@barnabas/metadata/admin';
import { filterResponse } from './response-filter.js';
import type { CanDescribe } from './response-filter.js';
import { groupsByRelevance } from './group-order.js';
import { GuardedStream } from './guarded-stream.js';
import type { StreamGuard } from './guarded-stream.js';
import {
  AUTHORIZED_PER_MESSAGE,
  requiredPermissions,
  permissionsForSubscribeResponse,
} from './required-permissions.js';
import { DEAD_LETTER_METHODS, deadLetterPermissions } from './dead-letter-access.js';
import { missingForShareChange, shareChangeOf, shareChangeRejected } from './share-settings.js';
import type { TopicPermissionCheck, ShareHandlers } from './share-settings.js';

/** A permission that a caller lacks, with all resources of the call for which it is missing. */
export interface Denial extends Omit<Access, 'resourceName'> {
  readonly caller: Caller;
  readonly resourceNames: readonly string[];
  /** The method's name, such as `CreateTopics`. */
  readonly method: string;
  /** The request, if the permission was checked for one. */
  readonly message: unknown;
  /** False if denials are only reported. */
  readonly isEnforced: boolean;
}

export interface AccessControlOptions extends AccessSettings {
  /** Returns the latest metadata, or undefined until the node has loaded it. */
  readonly image: () => MetadataImage | undefined;
  /** Log denials without enforcing them, to test ACLs. */
  readonly reportsOnly: boolean;
  /** Receives denials, once a minute per principal and action. */
  readonly logger: Logger;
  /** Called for every denial. */
  readonly onDenied?: (denial: Denial) => void;
  /** Called if the ACLs forbid a delegation token, although no permission is missing. */
  readonly onTokenRejected?: (caller: Caller, error: unknown) => void;
  readonly clock: Clock;
}

type Handler = (...args: unknown[]) => unknown;

/** The authorization of one method. */
interface Checks {
  /** The service and the method's key: `barnabas.v1.LogService/produce`. */
  readonly name: string;
  readonly method: string;
  /** Throws if the caller is not authorized for the message. Otherwise returns the permissions that it required. */
  message(message: unknown, context: CallContext): readonly Access[];
  /** Authorizes a message whose effect depends on stored state. Undefined for other messages. */
  state(message: unknown, context: CallContext): Promise<void> | undefined;
}

/** One version of everything that decisions depend on. */
interface Policy {
  readonly entries: ReadonlyMap<string, string>;
  readonly tenants: Tenants;
  readonly users: MetadataImage['configs']['users'];
  readonly rules: AclAuthorizer;
  /** Cached per caller, because streams repeat the same checks. */
  readonly decisions: WeakMap<Caller, Map<string, boolean>>;
}

const AUTHORIZATION_ERRORS: Readonly<Record<Access['resourceType'], ErrorName>> = {
  TOPIC: 'TOPIC_AUTHORIZATION_FAILED',
  GROUP: 'GROUP_AUTHORIZATION_FAILED',
  CLUSTER: 'CLUSTER_AUTHORIZATION_FAILED',
  TRANSACTIONAL_ID: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
};

/** The log gets at most one line per principal and action in this interval. */
const LOG_INTERVAL_MS = 60_000;
const UNKNOWN_GROUPS_HINT =
  ' The credentials do not list the groups of the user, so the deny ACLs of all groups apply.';
const MAX_REMEMBERED = 10_000;
const NO_RULES: ReadonlyMap<string, string> = new Map();

/** The lists with pages whose handlers filter by ACL, so that no page token names a hidden resource. */
const LISTED_RESOURCES: ReadonlyMap<string, ResourceType> = new Map([
  ['listGroups', 'GROUP'],
  ['listShareGroups', 'GROUP'],
  ['listTransactions', 'TRANSACTIONAL_ID'],
]);

export class AccessControl {
  #current: Policy | undefined;
  /** The configurations that `#current` was last compared with. */
  #configs: MetadataImage['configs'] | undefined;
  /** The policy that all open streams have been checked against. */
  #reviewed: Policy | undefined;
  /** For each open stream, a function that closes it if it has lost a permission. */
  readonly #streams = new Set<() => void>();
  readonly #lastLoggedAt = new Map<string, number>();

  constructor(private readonly options: AccessControlOptions) {}

  /** The service that describes ACLs and explains authorization decisions. */
  get registration(): ServiceRegistration {
    return service(v1.AuthorizationServiceDefinition, {
      describeAcls: async () => ({ rules: [...this.#policy().rules.all] }),
      explainAccess: async (request) => {
        const { allowed, rule, reason } = this.decide(
          request.principal,
          request.host,
          accessOf(request),
          request.groups?.names,
        );
        return { allowed, rule: rule === undefined ? undefined : { ...rule }, reason };
      },
    });
  }

  /** `claimed` are the groups in the caller's token. Those assigned to the user in the cluster apply too. */
  decide(principal: string, host: string, access: Access, claimed: readonly string[] = []): AccessDecision {
    const { rules, users } = this.#policy();
    const assigned = principal.startsWith('User:') ? groupsOfUser(users.get(principal.slice('User:'.length))) : [];
    // The audit log names everything, so it is never open by default.
    const isAudit = access.resourceType === 'TOPIC' && access.resourceName === AUDIT_TOPIC;
    const settings = isAudit ? { superUsers: this.options.superUsers, allowEveryoneIfNoAclFound: false } : this.options;
    const decide = (access: Access): AccessDecision =>
      rules.decide(principal, host, access, settings, [...claimed, ...assigned]);
    const decision = decide(access);
    const { operation, resourceType, resourceName } = access;
    if (!decision.allowed || resourceType !== 'TOPIC' || !requiresClusterAlter(resourceName, operation))
      return decision;
    if (decide({ operation: 'ALTER', resourceType: 'CLUSTER', resourceName: CLUSTER_NAME }).allowed) return decision;
    const action = operation === 'READ' ? 'reading' : 'writing to';
    return { allowed: false, rule: undefined, reason: `${action} ${resourceName} also requires ALTER on the cluster` };
  }

  /** Authorizes work that a node does on the caller's behalf. Throws for the first permission that is missing. */
  require(caller: Caller, needs: readonly Access[], method: string): void {
    this.#check(caller, needs, method);
  }

  /** Whether the caller has the permission. Pass `method` to enforce the result, so that a denial is reported. */
  permits(caller: Caller, access: Access, method?: string): boolean {
    if (method !== undefined) this.#reportMissing(caller, [access], method);
    return this.options.reportsOnly || this.#allows(caller, access);
  }

  /** Whether the caller has the permission for at least one topic name, which need not exist. */
  permitsOnSomeTopic(caller: Caller, operation: Access['operation']): boolean {
    const { rules, users } = this.#policy();
    const { principal, groups = [] } = caller;
    const names = rules.sampleTopicNames(principal, [
      ...groups,
      ...groupsOfUser(users.get(principal.replace(/^User:/, ''))),
    ]);
    return names.some((resourceName) => this.#isAllowed(caller, { operation, resourceType: 'TOPIC', resourceName }));
  }

  groupsByRelevance(groups: readonly string[]): readonly string[] {
    return groupsByRelevance(groups, this.#policy().rules.all, this.options.superUsers);
  }

  /** Closes the open streams that have lost a permission. Call it when the metadata has changed. */
  reviewStreams(): void {
    if (this.#streams.size === 0 || !isLoaded(this.options.image()) || this.#policy() === this.#reviewed) return;
    this.#reviewed = this.#policy();
    for (const review of [...this.#streams]) review();
  }

  guard(registration: ServiceRegistration): ServiceRegistration {
    const { definition, handlers } = registration;
    const isShareService = definition.fullName === v1.ShareServiceDefinition.fullName;
    const guarded = Object.entries(definition.methods).map(([name, method]) => {
      const handler = handlers[name] as Handler;
      const permissionsFor = requiredPermissions(definition.fullName, name) as (
        message: unknown,
        topics: TopicsImage,
      ) => readonly Access[];
      const checks: Checks = {
        name: `${definition.fullName}/${name}`,
        method: method.name,
        message: (message, { caller }) => {
          const topics = this.options.image()?.topics ?? TopicsImage.empty;
          return this.#check(caller, permissionsFor(message, topics), method.name, message);
        },
        state: (message, context) =>
          isShareService
            ? this.#checkShareChange(name, method.name, message, handlers as ShareHandlers, context)
            : undefined,
      };
      if (method.requestStream) {
        const stream = (inner: MessageStream<unknown, unknown>, context: CallContext) =>
          handler(new GuardedStream(inner, this.#streamGuard(checks, inner, context)), context);
        return [name, stream];
      }
      if (method.responseStream) {
        const serverStream = (request: unknown, inner: MessageStream<unknown, unknown>, context: CallContext) => {
          const guard = this.#streamGuard(checks, inner, context);
          void guard.received(request);
          return handler(request, new GuardedStream(inner, guard), context);
        };
        return [name, serverStream];
      }
      const unary = async (request: unknown, context: CallContext) => {
        if (name !== 'getSchemaVersion' || !this.#readsDeadCalls(context.caller, request))
          checks.message(request, context);
        if (isShareService) await checks.state(request, context);
        if (name === 'createDelegationToken') {
          try {
            this.#checkTokenOwner(context.caller);
          } catch (error) {
            this.options.onTokenRejected?.(context.caller, error);
            throw error;
          }
        }
        if (name === 'getMetadata') return this.#metadata(request as v1.GetMetadataRequest, handler, context);
        const listed = LISTED_RESOURCES.get(name);
        const isVisible = listed && ((id: string): boolean => this.#canList(context.caller, listed, id));
        const authorized = isVisible === undefined ? request : { ...(request as object), isVisible };
        return this.#filterResponse(name, await handler(authorized, context), context.caller);
      };
      return [name, unary];
    });
    return { ...registration, handlers: Object.fromEntries(guarded) as ServiceRegistration['handlers'] };
  }

  /** The dead letters of a registered service are decoded with the files that the service imports. */
  #readsDeadCalls(caller: Caller, request: unknown): boolean {
    const topic = importingTopic((request as v1.GetSchemaVersionRequest).subject);
    return (
      topic !== undefined &&
      this.#allows(caller, { operation: 'DESCRIBE', resourceType: 'TOPIC', resourceName: `${topic}.dead` })
    );
  }

  #streamGuard(checks: Checks, stream: MessageStream<unknown, unknown>, context: CallContext): StreamGuard {
    const { caller } = context;
    if (AUTHORIZED_PER_MESSAGE.has(checks.name)) {
      const isFiltered = checks.method === v1.MetadataServiceDefinition.methods.watchMetadata.name;
      const received = (message: unknown): undefined => {
        checks.message(message, context);
        if (isFiltered) this.#reportTopics(caller, (message as v1.WatchMetadataRequest).topics, checks.method);
      };
      return { received, sent: (message) => (isFiltered ? this.#visible(message, caller) : message) };
    }
    const isSubscribe = checks.method === v1.GroupServiceDefinition.methods.subscribe.name;
    const granted = new Map<string, Access>();
    let policy: Policy | undefined;
    const grant = (needs: readonly Access[]): void => {
      for (const access of needs) granted.set(keyOf(access), access);
    };
    const review = (): void => {
      if (granted.size === 0 || policy === this.#policy()) return;
      this.#review(caller, [...granted.values()], checks.method);
      policy = this.#policy();
    };
    const closeIfRevoked = (): void => {
      try {
        review();
      } catch (error) {
        this.#streams.delete(closeIfRevoked);
        stream.end(toBarnabasError(error));
      }
    };
    return {
      opened: () => void this.#streams.add(closeIfRevoked),
      received: (message) => {
        grant(checks.message(message, context));
        review();
        return checks.state(message, context);
      },
      sent: (message) => {
        review();
        if (isSubscribe) grant(this.#checkAssignment(caller, permissionsForSubscribeResponse(message as object)));
        return message;
      },
      closed: () => void this.#streams.delete(closeIfRevoked),
    };
  }

  /** The error does not name the topic, which the caller may not be allowed to see. */
  #checkAssignment(caller: Caller, needs: readonly Access[]): readonly Access[] {
    const missing = this.#reportMissing(caller, needs, 'Subscribe');
    if (missing === undefined || this.options.reportsOnly) return needs;
    throw new BarnabasError(
      'TOPIC_AUTHORIZATION_FAILED',
      `The member was assigned a topic that ${caller.principal} is not authorized to READ. Join the group as a new member.`,
    );
  }

  #review(caller: Caller, granted: readonly Access[], method: string): void {
    try {
      this.#check(caller, granted, method);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      throw new BarnabasError('NETWORK_EXCEPTION', `ACLs have changed; reopen the stream: ${error.message}`);
    }
  }

  /** Undefined if the message needs no check against the state of its share group (share-settings.ts). */
  #checkShareChange(
    name: string,
    method: string,
    message: unknown,
    shares: ShareHandlers,
    context: CallContext,
  ): Promise<void> | undefined {
    const { caller } = context;
    if (DEAD_LETTER_METHODS.has(name) && caller.gateway === undefined) {
      const { groupId } = message as { readonly groupId: string };
      return deadLetterPermissions(name, groupId, (access) => this.#allows(caller, access), shares, context).then(
        (needs) => void this.#check(caller, needs, method, message),
      );
    }
    const change = shareChangeOf(name, message);
    const isAllowed: TopicPermissionCheck = (operation, resourceName) =>
      this.#allows(caller, { operation, resourceType: 'TOPIC', resourceName });
    // The node that forwarded a call has made this check.
    if (change === undefined || caller.gateway !== undefined || (isAllowed('READ', '*') && isAllowed('WRITE', '*')))
      return undefined;
    return missingForShareChange(change, isAllowed, shares, context).then((missing) => {
      if (missing === undefined) return;
      const { operation, topic } = missing;
      this.#reportMissing(caller, each(operation, 'TOPIC', [topic]), method, message);
      if (!this.options.reportsOnly) throw shareChangeRejected(caller.principal, change.groupId, operation);
    });
  }

  /** Nodes of earlier releases do not apply the deny ACLs of its creator's groups to a delegation token. */
  #checkTokenOwner({ principal, groups = [] }: Caller): void {
    const claimed = new Set(groups.map(groupPrincipal));
    const denying = this.#policy().rules.all.find((rule) => !rule.allow && claimed.has(rule.principal));
    if (denying === undefined || this.options.reportsOnly) return;
    throw new BarnabasError(
      'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED',
      `${principal} cannot create a delegation token, because a deny ACL applies to ${denying.principal} of its credentials. Give the job its own OAuth token or certificate instead.`,
    );
  }

  /** Throws for the first permission that is denied. Otherwise returns `needs`. */
  #check(caller: Caller, needs: readonly Access[], method: string, message?: unknown): readonly Access[] {
    const access = this.#reportMissing(caller, needs, method, message);
    if (access !== undefined && !this.options.reportsOnly) {
      const { operation, resourceType, resourceName } = access;
      throw new BarnabasError(
        AUTHORIZATION_ERRORS[resourceType],
        `${caller.principal} is not authorized to ${operation} ${resourceType} ${resourceName}. An administrator can grant access with "barnabas acls add".${caller.groups?.includes(UNKNOWN_GROUPS) ? UNKNOWN_GROUPS_HINT : ''}`,
      );
    }
    return needs;
  }

  #allows(caller: Caller, access: Access): boolean {
    const { decisions } = this.#policy();
    let existing = decisions.get(caller);
    if (existing === undefined) decisions.set(caller, (existing = new Map()));
    const key = keyOf(access);
    const before = existing.get(key);
    if (before !== undefined) return before;
    const { allowed } = this.decide(caller.principal, caller.address, access, caller.groups);
    if (existing.size >= MAX_REMEMBERED) existing.clear();
    existing.set(key, allowed);
    return allowed;
  }

  /** Returns errors directly for topics that the caller may not see, or may not auto-create. */
  async #metadata(request: v1.GetMetadataRequest, handler: Handler, context: CallContext): Promise<unknown> {
    const { caller } = context;
    const names = [...new Set(request.topics)];
    const rejected = new Map<string, v1.Topic>();
    if (!request.brokersOnly) {
      this.#reportTopics(caller, names, 'GetMetadata', request.allowAutoTopicCreation);
      for (const name of names) {
        const error = this.#canDescribeTopic(caller, name) ? this.#uncreatable(caller, name, request) : hidden(name);
        if (error !== undefined) rejected.set(name, v1.Topic.create({ name, error: errorToProto(error) }));
      }
    }
    const topics = names.filter((name) => !rejected.has(name));
    // An empty list would request all topics.
    const brokersOnly = request.brokersOnly || (names.length > 0 && topics.length === 0);
    const isVisible = (name: string): boolean => this.#canDescribeTopic(caller, name);
    const response = (await handler({ ...request, topics, brokersOnly, isVisible }, context)) as v1.GetMetadataResponse;
    if (names.length === 0) return { ...response, topics: response.topics.filter(({ name }) => isVisible(name)) };
    const byName = new Map([...response.topics.map((topic) => [topic.name, topic] as const), ...rejected]);
    return { ...response, topics: names.flatMap((name) => byName.get(name) ?? []) };
  }

  #uncreatable(caller: Caller, topic: string, request: v1.GetMetadataRequest): BarnabasError | undefined {
    if (!request.allowAutoTopicCreation || this.options.image()?.topics.named(topic) !== undefined) return undefined;
    if (this.#isAllowed(caller, { operation: 'CREATE', resourceType: 'TOPIC', resourceName: topic })) return undefined;
    return new BarnabasError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `Topic ${topic} does not exist, and ${caller.principal} is not authorized to create it`,
    );
  }

  /** Returns the response without the resources that the caller may not see. */
  #filterResponse(method: string, response: unknown, caller: Caller): unknown {
    const canDescribe: CanDescribe = (type, name) => this.#canDescribe(caller, type, name);
    if (method === 'getSchema') {
      const topics = (response as v1.GetSchemaResponse).versions.map(({ subject }) => topicOfSubject(subject));
      const anyOf = each('DESCRIBE', 'TOPIC', topics);
      if (!anyOf.some((access) => this.#allows(caller, access))) this.#reportMissing(caller, anyOf, 'GetSchema');
    }
    return filterResponse(method, response, canDescribe, (type, name) => this.#canList(caller, type, name));
  }

  #canList(caller: Caller, type: ResourceType, name: string): boolean {
    return this.#canDescribe(caller, 'CLUSTER', CLUSTER_NAME) || this.#canDescribe(caller, type, name);
  }

  #visible(message: unknown, caller: Caller): unknown {
    const { topics, removedTopics, ...rest } = message as v1.WatchMetadataResponse;
    return {
      ...rest,
      topics: topics.filter(({ name }) => this.#canDescribeTopic(caller, name)),
      removedTopics: removedTopics.filter((name) => this.#canDescribeTopic(caller, name)),
    };
  }

  /**
   * The coordinators' topics are always visible: clients locate coordinators by their leaders, which FindCoordinator
   * also reveals.
   */
  #canDescribeTopic(caller: Caller, name: string): boolean {
    return (isInternalTopic(name) && name !== AUDIT_TOPIC) || this.#canDescribe(caller, 'TOPIC', name);
  }

  #canDescribe(caller: Caller, resourceType: ResourceType, resourceName: string): boolean {
    return this.#isAllowed(caller, { operation: 'DESCRIBE', resourceType, resourceName });
  }

  /** Used to filter responses rather than to reject requests. */
  #isAllowed(caller: Caller, access: Access): boolean {
    return this.options.reportsOnly || this.#allows(caller, access);
  }

  #policy(): Policy {
    const image = this.options.image();
    assertLoaded(image);
    const { configs } = image;
    const known = this.#current;
    if (known !== undefined && this.#configs === configs) return known;
    this.#configs = configs;
    const entries = configs.acls.get('') ?? NO_RULES;
    const tenants = Tenants.of(configs);
    const hasSameRules = known?.entries === entries && known.tenants === tenants;
    if (hasSameRules && known.users === configs.users) return known;
    const rules = known?.rules ?? new AclAuthorizer(NO_RULES);
    if (!hasSameRules) rules.update(entries, tenants);
    return (this.#current = { entries, tenants, users: configs.users, rules, decisions: new WeakMap() });
  }

  /** Reports the topics that a metadata request names in vain. A listing that omits topics is not a denial. */
  #reportTopics(caller: Caller, names: readonly string[], method: string, creates = false): void {
    const needs = names.flatMap((name): Access[] => {
      if (isInternalTopic(name) && name !== AUDIT_TOPIC) return [];
      const describe: Access = { operation: 'DESCRIBE', resourceType: 'TOPIC', resourceName: name };
      const isNew = creates && this.options.image()?.topics.named(name) === undefined;
      return [isNew && this.#allows(caller, describe) ? { ...describe, operation: 'CREATE' } : describe];
    });
    this.#reportMissing(caller, needs, method);
  }

  /** Reports every permission that the caller lacks, and returns the first. */
  #reportMissing(caller: Caller, needs: readonly Access[], method: string, message?: unknown): Access | undefined {
    const first = needs.find((access) => !this.#allows(caller, access));
    if (first === undefined) return undefined;
    const { reportsOnly, onDenied } = this.options;
    const missing = needs.filter((access) => !this.#allows(caller, access));
    // Like a listing, a console page omits the parts that its user may not see.
    if (caller.isBrowsing && missing.every(({ operation }) => operation.startsWith('DESCRIBE'))) return first;
    const permissions = new Map(missing.map((access) => [`${access.operation} ${access.resourceType}`, access]));
    for (const { operation, resourceType } of permissions.values()) {
      const alike = missing.filter((access) => access.operation === operation && access.resourceType === resourceType);
      const resourceNames = [...new Set(alike.map(({ resourceName }) => resourceName))];
      onDenied?.({ caller, operation, resourceType, resourceNames, method, message, isEnforced: !reportsOnly });
    }
    for (const access of reportsOnly ? missing : [first]) this.#logDenial(caller, access, method);
    return first;
  }

  #logDenial(caller: Caller, access: Access, method: string): void {
    const { operation, resourceType, resourceName } = access;
    const { clock, logger, reportsOnly } = this.options;
    const key = `${caller.principal} ${keyOf(access)}`;
    const now = clock.monotonic();
    if (now - (this.#lastLoggedAt.get(key) ?? Number.NEGATIVE_INFINITY) < LOG_INTERVAL_MS) return;
    if (this.#lastLoggedAt.size >= MAX_REMEMBERED) this.#lastLoggedAt.clear();
    this.#lastLoggedAt.set(key, now);
    logger.warn(reportsOnly ? 'Access would be denied' : 'Access denied', {
      action: 'none, or grant access with "barnabas acls add"',
      principal: caller.principal,
      address: caller.address,
      operation,
      resourceType,
      resourceName,
      method,
    });
  }
}

/** The error is the same whether or not the topic exists. */
const hidden = (topic: string) =>
  new BarnabasError(
    'TOPIC_AUTHORIZATION_FAILED',
    `Topic ${topic} does not exist, or the caller is not authorized to describe it`,
  );

const keyOf = ({ operation, resourceType, resourceName }: Access) => `${operation} ${resourceType} ${resourceName}`;

function accessOf({ operation, resourceType, resourceName }: v1.ExplainAccessRequest): Access {
  const isKnown =
    operation !== 'ALL' &&
    OPERATIONS.some((candidate) => candidate === operation) &&
    RESOURCE_TYPES.some((candidate) => candidate === resourceType);
  if (isKnown) return { operation, resourceType, resourceName } as Access;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `The operation must be one of ${OPERATIONS.slice(0, -1).join(', ')}, and the resource type one of ${RESOURCE_TYPES.join(', ')}`,
  );
}
