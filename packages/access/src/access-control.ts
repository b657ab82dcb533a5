/**
 * Enforces ACLs on the services of a listener. Each message is authorized before its handler sees it, and list
 * responses omit resources that the caller may not see.
 *
 * An unauthorized call or stream fails as a whole with the error for that resource type: TOPIC_, GROUP_, CLUSTER_ or
 * TRANSACTIONAL_ID_AUTHORIZATION_FAILED. GetMetadata reports the error per topic instead. A caller cannot distinguish a
 * forbidden topic from an unknown one.
 *
 * If an ACL change revokes access to data that a stream is pushing, the stream ends with NETWORK_EXCEPTION before the
 * next record. The client then reopens it and gets the authorization error.
 */
import type { Clock, Logger } from '@barnabas/common';
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallContext, Caller, MessageStream, MethodDefinition, ServiceRegistration } from '@barnabas/rpc';
import { isInternalTopic, Tenants, TopicsImage } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { AclAuthorizer, CLUSTER_NAME, OPERATIONS, RESOURCE_TYPES } from '@barnabas/metadata/acls';
import type { Access, AccessDecision, AccessSettings, ResourceType } from '@barnabas/metadata/acls';
import { visibleAnswer } from './answers.js';
import type { Sees } from './answers.js';
import { GuardedStream } from './guarded-stream.js';
import type { StreamGuard } from './guarded-stream.js';
import { needsOf, PUSHING_STREAMS } from './needs.js';

export interface AccessControlOptions extends AccessSettings {
  /** Returns the latest metadata, or undefined until the node has loaded it. */
  readonly image: () => MetadataImage | undefined;
  /** Log denials without enforcing them, to test ACLs. */
  readonly reportsOnly: boolean;
  /** The audit log. */
  readonly logger: Logger;
  readonly clock: Clock;
}

type Handler = (...args: unknown[]) => unknown;
type Method = MethodDefinition<unknown, unknown>;
/** Throws if the caller is not authorized for the message. Otherwise returns the permissions that it required. */
type Check = (message: unknown, context: CallContext) => readonly Access[];

const REFUSALS: Readonly<Record<Access['resourceType'], ErrorName>> = {
  TOPIC: 'TOPIC_AUTHORIZATION_FAILED',
  GROUP: 'GROUP_AUTHORIZATION_FAILED',
  CLUSTER: 'CLUSTER_AUTHORIZATION_FAILED',
  TRANSACTIONAL_ID: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
};

/** The audit log gets at most one line per principal and action in this interval. */
const QUIET_MS = 60_000;
const MAX_REMEMBERED = 10_000;
const NO_RULES: ReadonlyMap<string, string> = new Map();

export class AccessControl {
  /** Parsed once per version of the ACLs, because every stream message needs them. */
  #parsed:
    | { readonly entries: ReadonlyMap<string, string>; readonly tenants: Tenants; readonly rules: AclAuthorizer }
    | undefined;
  /** Decisions cached per caller until the ACLs change, because streams repeat the same checks. */
  #decided: { readonly rules: AclAuthorizer; readonly byCaller: WeakMap<Caller, Map<string, boolean>> } | undefined;
  readonly #told = new Map<string, number>();

  constructor(private readonly options: AccessControlOptions) {}

  /** The service that describes ACLs and explains authorization decisions. */
  get registration(): ServiceRegistration {
    return service(v1.AuthorizationServiceDefinition, {
      describeAcls: async () => ({ rules: [...this.#rules().all] }),
      explainAccess: async (request) => {
        const { allowed, rule, reason } = this.decide(request.principal, request.host, accessOf(request));
        return { allowed, rule: rule === undefined ? undefined : { ...rule }, reason };
      },
    });
  }

  decide(principal: string, host: string, access: Access): AccessDecision {
    return this.#rules().decide(principal, host, access, this.options);
  }

  /** Authorizes work that a node does on the caller's behalf. Throws for the first permission that is missing. */
  require(caller: Caller, needs: readonly Access[], method: string): void {
    this.#check(caller, needs, method);
  }

  /** Whether the caller has the permission. Use it to inform clients, not for enforcement. */
  permits(caller: Caller, access: Access): boolean {
    return this.options.reportsOnly || this.#allows(caller, access);
  }

  guard(registration: ServiceRegistration): ServiceRegistration {
    const { definition, handlers } = registration;
    const guarded = Object.entries(definition.methods).map(([name, method]) => {
      const handler = handlers[name] as Handler;
      const needs = needsOf(definition.fullName, name) as (message: unknown, topics: TopicsImage) => readonly Access[];
      const check: Check = (message, { caller }) => {
        const topics = this.options.image()?.topics ?? TopicsImage.empty;
        return this.#check(caller, needs(message, topics), method.name);
      };
      if (method.requestStream) {
        const stream = (given: MessageStream<unknown, unknown>, context: CallContext) =>
          handler(new GuardedStream(given, this.#streamGuard(method, check, context)), context);
        return [name, stream];
      }
      if (method.responseStream) {
        const serverStream = (request: unknown, given: MessageStream<unknown, unknown>, context: CallContext) => {
          const guard = this.#streamGuard(method, check, context);
          guard.received(request);
          return handler(request, new GuardedStream(given, guard), context);
        };
        return [name, serverStream];
      }
      const unary = async (request: unknown, context: CallContext) => {
        check(request, context);
        if (name === 'getMetadata') return this.#metadata(request as v1.GetMetadataRequest, handler, context);
        return this.#filtered(name, await handler(request, context), context.caller);
      };
      return [name, unary];
    });
    return { ...registration, handlers: Object.fromEntries(guarded) as ServiceRegistration['handlers'] };
  }

  #streamGuard(method: Method, check: Check, context: CallContext): StreamGuard {
    const received = (message: unknown) => void check(message, context);
    if (method === v1.MetadataServiceDefinition.methods.watchMetadata) {
      return { received, sent: (message) => this.#visible(message, context.caller) };
    }
    if (!PUSHING_STREAMS.has(method)) return { received, sent: (message) => message };
    const granted = new Map<string, Access>();
    let rules: AclAuthorizer | undefined;
    return {
      received: (message) => {
        for (const access of check(message, context)) granted.set(keyOf(access), access);
      },
      sent: (message) => {
        const newest = this.#rules();
        if (rules !== newest) this.#review(context.caller, [...granted.values()], method.name);
        rules = newest;
        return message;
      },
    };
  }

  #review(caller: Caller, granted: readonly Access[], method: string): void {
    try {
      this.#check(caller, granted, method);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      throw new BarnabasError('NETWORK_EXCEPTION', `ACLs have changed; reopen the stream: ${error.message}`);
    }
  }

  /** Throws for the first permission that is denied. Otherwise returns `needs`. */
  #check(caller: Caller, needs: readonly Access[], method: string): readonly Access[] {
    for (const access of needs) {
      if (this.#allows(caller, access)) continue;
      this.#tell(caller, access, method);
      if (this.options.reportsOnly) continue;
      const { operation, resourceType, resourceName } = access;
      throw new BarnabasError(
        REFUSALS[resourceType],
        `${caller.principal} is not authorized to ${operation} ${resourceType} ${resourceName}. An administrator can grant access with "barnabas acls add".`,
      );
    }
    return needs;
  }

  #allows(caller: Caller, access: Access): boolean {
    const rules = this.#rules();
    if (this.#decided?.rules !== rules) this.#decided = { rules, byCaller: new WeakMap() };
    const { byCaller } = this.#decided;
    let known = byCaller.get(caller);
    if (known === undefined) byCaller.set(caller, (known = new Map()));
    const key = keyOf(access);
    const before = known.get(key);
    if (before !== undefined) return before;
    const { allowed } = rules.decide(caller.principal, caller.address, access, this.options);
    if (known.size >= MAX_REMEMBERED) known.clear();
    known.set(key, allowed);
    return allowed;
  }

  /** Returns errors directly for topics that the caller may not see, or may not auto-create. */
  async #metadata(request: v1.GetMetadataRequest, handler: Handler, context: CallContext): Promise<unknown> {
    const { caller } = context;
    const names = [...new Set(request.topics)];
    const refused = new Map<string, v1.Topic>();
    if (!request.brokersOnly) {
      for (const name of names) {
        const error = this.#seesTopic(caller, name) ? this.#uncreatable(caller, name, request) : hidden(name);
        if (error !== undefined) refused.set(name, v1.Topic.create({ name, error: errorToProto(error) }));
      }
    }
    const topics = names.filter((name) => !refused.has(name));
    // An empty list would request all topics.
    const brokersOnly = request.brokersOnly || (names.length > 0 && topics.length === 0);
    const response = (await handler({ ...request, topics, brokersOnly }, context)) as v1.GetMetadataResponse;
    if (names.length === 0) {
      return { ...response, topics: response.topics.filter(({ name }) => this.#seesTopic(caller, name)) };
    }
    const told = new Map([...response.topics.map((topic) => [topic.name, topic] as const), ...refused]);
    return { ...response, topics: names.flatMap((name) => told.get(name) ?? []) };
  }

  #uncreatable(caller: Caller, topic: string, request: v1.GetMetadataRequest): BarnabasError | undefined {
    if (!request.allowAutoTopicCreation || this.options.image()?.topics.named(topic) !== undefined) return undefined;
    if (this.#may(caller, { operation: 'CREATE', resourceType: 'TOPIC', resourceName: topic })) return undefined;
    return new BarnabasError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `Topic ${topic} does not exist, and ${caller.principal} is not authorized to create it`,
    );
  }

  /** Returns the response without the resources that the caller may not see. */
  #filtered(method: string, answer: unknown, caller: Caller): unknown {
    const sees: Sees = (type, name) => this.#sees(caller, type, name);
    return visibleAnswer(method, answer, sees, (type, name) => sees('CLUSTER', CLUSTER_NAME) || sees(type, name));
  }

  #visible(message: unknown, caller: Caller): unknown {
    const { topics, removedTopics, ...rest } = message as v1.WatchMetadataResponse;
    return {
      ...rest,
      topics: topics.filter(({ name }) => this.#seesTopic(caller, name)),
      removedTopics: removedTopics.filter((name) => this.#seesTopic(caller, name)),
    };
  }

  /**
   * Internal topics are always visible: clients locate coordinators by their leaders, which FindCoordinator also
   * reveals.
   */
  #seesTopic(caller: Caller, name: string): boolean {
    return isInternalTopic(name) || this.#sees(caller, 'TOPIC', name);
  }

  #sees(caller: Caller, resourceType: ResourceType, resourceName: string): boolean {
    return this.#may(caller, { operation: 'DESCRIBE', resourceType, resourceName });
  }

  /** Used to filter responses rather than to reject requests. */
  #may(caller: Caller, access: Access): boolean {
    return this.options.reportsOnly || this.#allows(caller, access);
  }

  #rules(): AclAuthorizer {
    const image = this.options.image();
    if (image === undefined || image.clusterId === '') {
      throw new BarnabasError('BROKER_NOT_AVAILABLE', "This node has not loaded the cluster's ACLs yet. Retry.");
    }
    const entries = image.configs.acls.get('') ?? NO_RULES;
    const tenants = Tenants.of(image.configs);
    if (this.#parsed?.entries !== entries || this.#parsed.tenants !== tenants) {
      this.#parsed = { entries, tenants, rules: new AclAuthorizer(entries, tenants) };
    }
    return this.#parsed.rules;
  }

  #tell(caller: Caller, access: Access, method: string): void {
    const { operation, resourceType, resourceName } = access;
    const { clock, logger, reportsOnly } = this.options;
    const key = `${caller.principal} ${keyOf(access)}`;
    const now = clock.monotonic();
    if (now - (this.#told.get(key) ?? Number.NEGATIVE_INFINITY) < QUIET_MS) return;
    if (this.#told.size >= MAX_REMEMBERED) this.#told.clear();
    this.#told.set(key, now);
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
    OPERATIONS.some((one) => one === operation) &&
    RESOURCE_TYPES.some((one) => one === resourceType);
  if (isKnown) return { operation, resourceType, resourceName } as Access;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `The operation must be one of ${OPERATIONS.slice(0, -1).join(', ')}, and the resource type one of ${RESOURCE_TYPES.join(', ')}`,
  );
}
