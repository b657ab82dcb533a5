/**
 * grpc.health.v1: Check, Watch and List. The grpc-health-check package is not used because it loads its schema from a
 * file on import (measured: 70 to 170 ms and 5.5 MB at startup). Unlike in that package, the NOT_FOUND status for an
 * unknown service carries an error code, like every other status.
 */
import { BarnabasError } from '@barnabas/protocol';
import { Reader, Writer } from 'protobufjs/minimal.js';
import { isBuiltInService } from './dynamic-services.js';
import type { DynamicServices } from './dynamic-services.js';
import { service } from './role.js';
import type { ServiceRegistration } from './role.js';
import type { MessageType, ResponseStream } from './types.js';

const SERVING = 1;
const NOT_SERVING = 2;
const SERVICE_UNKNOWN = 3;
type ServingStatus = typeof SERVING | typeof NOT_SERVING | typeof SERVICE_UNKNOWN;

/** HealthCheckRequest { string service = 1 } */
const CheckRequest: MessageType<{ service: string }> = {
  encode: (message) => Writer.create().uint32(10).string(message.service),
  decode(input) {
    const reader = Reader.create(input);
    const message = { service: '' };
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag === 10) message.service = reader.string();
      else reader.skipType(tag & 7);
    }
    return message;
  },
};

/** HealthCheckResponse { ServingStatus status = 1 } */
const CheckResponse: MessageType<{ status: ServingStatus }> = {
  encode: (message) => Writer.create().uint32(8).int32(message.status),
  decode(input) {
    const reader = Reader.create(input);
    let status = 0;
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag === 8) status = reader.int32();
      else reader.skipType(tag & 7);
    }
    return { status: status as ServingStatus };
  },
};

/** HealthListRequest {} */
const ListRequest: MessageType<Record<string, never>> = { encode: () => Writer.create(), decode: () => ({}) };

/** HealthListResponse { map<string, HealthCheckResponse> statuses = 1 } */
const ListResponse: MessageType<{ statuses: ReadonlyMap<string, ServingStatus> }> = {
  encode(message) {
    const writer = Writer.create();
    for (const [name, status] of message.statuses) {
      writer.uint32(10).fork().uint32(10).string(name);
      writer.uint32(18).fork().uint32(8).int32(status).ldelim().ldelim();
    }
    return writer;
  },
  decode() {
    throw new BarnabasError('UNSUPPORTED_VERSION', 'Decoding a health list is not supported');
  },
};

export const HealthDefinition = {
  name: 'Health',
  fullName: 'grpc.health.v1.Health',
  methods: {
    check: {
      name: 'Check',
      requestType: CheckRequest,
      requestStream: false,
      responseType: CheckResponse,
      responseStream: false,
    },
    watch: {
      name: 'Watch',
      requestType: CheckRequest,
      requestStream: false,
      responseType: CheckResponse,
      responseStream: true,
    },
    list: {
      name: 'List',
      requestType: ListRequest,
      requestStream: false,
      responseType: ListResponse,
      responseStream: false,
    },
  },
} as const;

type WatchStream = ResponseStream<{ status: ServingStatus }>;

/**
 * The health of a node (named '') and of each of its services. A dynamic service has the health of the node.
 *
 * Health checks need no credentials. With `hidesDynamicNames`, the list therefore omits dynamic services, and while any
 * exists, every name that one could have is reported alike.
 */
export class Health {
  readonly service: ServiceRegistration;
  readonly #statuses: Map<string, ServingStatus>;
  readonly #watchers = new Map<WatchStream, { readonly name: string; status: ServingStatus }>();
  #dynamicNames: ReadonlySet<string> = new Set();

  constructor(
    services: readonly string[],
    private readonly dynamic?: DynamicServices,
    private readonly hidesDynamicNames = false,
  ) {
    this.#statuses = new Map(['', ...services].map((name) => [name, NOT_SERVING]));
    const openMethods = Object.values(HealthDefinition.methods).map(({ name }) => name);
    const registration = service(HealthDefinition, {
      check: async (request) => ({ status: await this.#check(request.service) }),
      watch: (request, stream) => this.#watch(request.service, stream),
      list: async () => ({ statuses: this.#list() }),
    });
    this.service = { ...registration, openMethods };
    dynamic?.watch((names) => {
      this.#dynamicNames = new Set(names);
      this.#notify();
    });
  }

  set(name: string, serving: boolean): void {
    this.#statuses.set(name, serving ? SERVING : NOT_SERVING);
    this.#notify();
  }

  #statusOf(name: string): ServingStatus {
    const isDynamic = this.hidesDynamicNames
      ? this.#dynamicNames.size > 0 && !isBuiltInService(name)
      : this.#dynamicNames.has(name);
    return this.#statuses.get(name) ?? (isDynamic ? this.#statuses.get('') : undefined) ?? SERVICE_UNKNOWN;
  }

  #list(): Map<string, ServingStatus> {
    const names = [...this.#statuses.keys(), ...(this.hidesDynamicNames ? [] : this.#dynamicNames)];
    return new Map(names.map((name) => [name, this.#statusOf(name)]));
  }

  #notify(): void {
    for (const [stream, watched] of this.#watchers) {
      const status = this.#statusOf(watched.name);
      if (status === watched.status) continue;
      watched.status = status;
      stream.write({ status });
    }
  }

  /** Marks everything NOT_SERVING for shutdown, and ends the watches so that they do not delay it. */
  stop(): void {
    for (const name of this.#statuses.keys()) this.set(name, false);
    for (const stream of this.#watchers.keys()) stream.end();
  }

  async #check(name: string): Promise<ServingStatus> {
    if (this.#statusOf(name) === SERVICE_UNKNOWN && !isBuiltInService(name)) await this.dynamic?.refresh();
    const status = this.#statusOf(name);
    if (status !== SERVICE_UNKNOWN) return status;
    throw new BarnabasError('RESOURCE_NOT_FOUND', `This node does not serve a service named ${name}`, {
      service: name,
    });
  }

  #watch(name: string, stream: WatchStream): void {
    const status = this.#statusOf(name);
    this.#watchers.set(stream, { name, status });
    stream.handle({ onMessage() {}, onClose: () => this.#watchers.delete(stream) });
    stream.write({ status });
  }
}
