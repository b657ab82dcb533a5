/** Administration of durable calls: push subscriptions and registered services. */
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { CallOptions, Channel, ServiceClient } from '@barnabas/rpc';
import type { ClusterRouter } from '../cluster/cluster-router.js';

/** The receiver of pushed records. */
export interface PushTarget {
  /**
   * An `http://` or `https://` URL, or `grpc://HOST:PORT/package.Service/Method` (`grpcs://` with TLS). The target of a
   * registered service has no path.
   */
  readonly url: string;
  /** How long one delivery may take. ms, default 30,000. */
  readonly timeoutMs?: number | undefined;
  /** Maximum concurrent deliveries from each gateway. Default 256. */
  readonly maxConcurrency?: number | undefined;
}

/** A push subscription to create or replace. */
export interface NewPushSubscription {
  /** Its name, which is also the id of its share group. */
  readonly name: string;
  /** The topic to deliver. Default: the name. */
  readonly topic?: string | undefined;
  /** Where records are delivered. */
  readonly target: PushTarget;
}

/** A push subscription, with its status on the gateway that responded. */
export interface PushSubscriptionDescription {
  /** Its name, which is also the id of its share group. */
  readonly name: string;
  /** The topic that it delivers. */
  readonly topic: string;
  /** The target, with defaults filled in. */
  readonly target: PushTarget;
  /** The principal whose permissions it runs with. */
  readonly owner: string;
  /** The registered service whose calls it delivers; empty if there is none. */
  readonly service: string;
  /** Whether records are being delivered. */
  readonly state: 'STARTING' | 'RUNNING' | 'TARGET_DOWN' | 'STANDBY' | 'FAILED';
  /** Why records are not being delivered, and what to do; empty if they are. */
  readonly problem: string;
}

/** A gRPC service to register. */
export interface NewService {
  /** The file that defines the service, followed by all that it imports, except Google's well-known types. */
  readonly files: readonly { readonly path: string; readonly text: string }[];
  /** Its full name. Default: the only service in the first file. */
  readonly name?: string | undefined;
  /** The topic that stores its calls. Default: the name. */
  readonly topic?: string | undefined;
  /** The partitions of the topic, if it must be created. Default: the cluster's. */
  readonly partitions?: number | undefined;
  /** The server that calls are delivered to. If absent, they wait for the queue's own workers. */
  readonly target?: PushTarget | undefined;
  /** The request field that is the record's key, such as `order.id`. Default: no key. */
  readonly keyField?: string | undefined;
  /** Settings of individual methods. */
  readonly methods?: readonly ServiceMethodSettings[] | undefined;
}

/** Settings of one method of a registered service. */
export interface ServiceMethodSettings {
  /** The method's name. */
  readonly name: string;
  /** Takes precedence over the service's `keyField`. */
  readonly keyField?: string | undefined;
  /** A call is still delivered after its caller's deadline. Default false. */
  readonly outlivesCaller?: boolean | undefined;
}

/** A registered service. */
export interface ServiceDescription {
  /** Its full name. */
  readonly name: string;
  /** The topic that stores its calls. */
  readonly topic: string;
  /** The server that calls are delivered to, if there is one. */
  readonly target: PushTarget | undefined;
  /** The default key field; empty if there is none. */
  readonly keyField: string;
  /** The principal that registered it. */
  readonly owner: string;
  /** In the order of the .proto file. */
  readonly methods: readonly ServiceMethodDescription[];
}

/** A method of a registered service. */
export interface ServiceMethodDescription {
  /** The method's name. */
  readonly name: string;
  /** The full name of the request's message type. */
  readonly requestType: string;
  /** The full name of the response's message type. */
  readonly responseType: string;
  /** It returns google.protobuf.Empty, so it responds once the call is durable. */
  readonly oneWay: boolean;
  /** It streams, so gateways reject its calls. */
  readonly streaming: boolean;
  /** The request field that is the key; empty if there is none. */
  readonly keyField: string;
  /** A call is still delivered after its caller's deadline. */
  readonly outlivesCaller: boolean;
}

/** Options of `CallAdmin.putSubscription` and `CallAdmin.registerService`. */
export interface CallChangeOptions {
  /** The secret that signs deliveries: `whsec_` and 24 to 64 bytes in base64. Default: the current one, or a new one. */
  readonly signingSecret?: string | undefined;
  /** Only check the request, and report whether it would change anything. Default false. */
  readonly validateOnly?: boolean | undefined;
}

/** The result of `CallAdmin.putSubscription` and `CallAdmin.registerService`. */
export interface CallChange {
  /** False if these settings were already stored. */
  readonly changed: boolean;
  /** Set if a secret was generated. No other call returns it. */
  readonly signingSecret: string | undefined;
}

type Stub = ServiceClient<v1.CallServiceDefinition>;

const STATES: Readonly<Record<number, PushSubscriptionDescription['state']>> = {
  [v1.PushState.RUNNING]: 'RUNNING',
  [v1.PushState.TARGET_DOWN]: 'TARGET_DOWN',
  [v1.PushState.STANDBY]: 'STANDBY',
  [v1.PushState.FAILED]: 'FAILED',
};

/** Administers push subscriptions and registered services. Obtain it from `Admin.calls`, and bootstrap from a gateway. */
export class CallAdmin {
  readonly #router: ClusterRouter;
  readonly #timeoutMs: number;

  /** @internal Use `Admin.calls` to obtain an instance. */
  constructor(router: ClusterRouter, timeoutMs: number) {
    this.#router = router;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Creates or replaces a push subscription, which then runs with the caller's permissions. Rejects with
   * POLICY_VIOLATION if gateways may not call the target.
   */
  async putSubscription(subscription: NewPushSubscription, options: CallChangeOptions = {}): Promise<CallChange> {
    const request = v1.PutPushSubscriptionRequest.create({ ...options, subscription } as v1.PutPushSubscriptionRequest);
    const { changed, signingSecret } = await this.#call((stub, call) => stub.putPushSubscription(request, call));
    return { changed, signingSecret };
  }

  /** Lists push subscriptions by name, including those of registered services. */
  async listSubscriptions(): Promise<readonly PushSubscriptionDescription[]> {
    const { subscriptions } = await this.#call((stub, call) => stub.listPushSubscriptions({}, call));
    return subscriptions.map(({ subscription, owner, service, state, problem }) => {
      const { name, topic, target = v1.PushTarget.create() } = v1.PushSubscription.create(subscription);
      return { name, topic, target, owner, service, state: STATES[state] ?? 'STARTING', problem };
    });
  }

  /** Stops push delivery, and keeps the topic and the share group. Rejects with RESOURCE_NOT_FOUND. */
  async deleteSubscription(name: string): Promise<void> {
    await this.#call((stub, call) => stub.deletePushSubscription({ name }, call));
  }

  /** Registers a service, or changes its registration. An incompatible change is rejected. */
  async registerService(
    { files, partitions, ...service }: NewService,
    options: CallChangeOptions = {},
  ): Promise<CallChange & { readonly service: ServiceDescription }> {
    const request = v1.RegisterServiceRequest.create({
      ...options,
      service,
      files,
      partitions,
    } as v1.RegisterServiceRequest);
    const response = await this.#call((stub, call) => stub.registerService(request, call));
    return { changed: response.changed, signingSecret: response.signingSecret, service: toService(response.service) };
  }

  /** Lists registered services by name. */
  async listServices(): Promise<readonly ServiceDescription[]> {
    const { services } = await this.#call((stub, call) => stub.listRegisteredServices({}, call));
    return services.map(toService);
  }

  /** Stops serving a service and delivering its calls, which are kept. Rejects with RESOURCE_NOT_FOUND. */
  async unregisterService(name: string): Promise<void> {
    await this.#call((stub, call) => stub.unregisterService({ name }, call));
  }

  /** The client may be using a broker, which does not serve these calls. The bootstrap nodes are then tried. */
  #call<T>(request: (stub: Stub, options: CallOptions) => Promise<T>): Promise<T> {
    const router = this.#router;
    const run = async (first: Channel, options: CallOptions): Promise<T> => {
      let cause = '';
      let unreachable: BarnabasError | undefined;
      const bootstrap = router.bootstrap?.map((address) => router.channel(address)) ?? [];
      for (const channel of new Set([first, ...bootstrap])) {
        try {
          return await request(channel.client(v1.CallServiceDefinition), options);
        } catch (error) {
          if (!(error instanceof BarnabasError)) throw error;
          if (error.retriable && channel !== first) unreachable = error;
          else if (error.errorName !== 'UNSUPPORTED_VERSION' || error.message.includes('queue.version')) throw error;
          else cause = error.message;
        }
      }
      throw (
        unreachable ??
        new BarnabasError(
          'UNSUPPORTED_VERSION',
          `No known node serves this call (${cause}). Use a gateway of this release as the bootstrap address.`,
        )
      );
    };
    return router.callAnyNode(run, { timeoutMs: this.#timeoutMs });
  }
}

function toService(described: v1.DescribedService | undefined): ServiceDescription {
  const { service, owner, methods } = v1.DescribedService.create(described);
  const { name, topic, target, keyField, methods: settings } = v1.RegisteredService.create(service);
  const outlives = (method: string): boolean => settings.some((one) => one.name === method && one.outlivesCaller);
  const withSettings = methods.map((method) => ({ ...method, outlivesCaller: outlives(method.name) }));
  return { name, topic, target, keyField, owner, methods: withSettings };
}
