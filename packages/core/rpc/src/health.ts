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

/** The health of a node (named '') and of each of its services. A dynamic service has the health of the node. */
export class Health {
  readonly service: ServiceRegistration;
  readonly #statuses: Map<string, ServingStatus>;
  readonly #watchers = new Map<WatchStream, string>();
  #dynamicNames: ReadonlySet<string> = new Set();

  constructor(
    services: readonly string[],
    private readonly dynamic?: DynamicServices,
  ) {
    this.#statuses = new Map(['', ...services].map((name) => [name, NOT_SERVING]));
    const openMethods = Object.values(HealthDefinition.methods).map(({ name }) => name);
    const registration = service(HealthDefinition, {
      check: async (request) => ({ status: await this.#check(request.service) }),
      watch: (request, stream) => this.#watch(request.service, stream),
      list: async () => ({ statuses: this.#statuses }),
    });
    this.service = { ...registration, openMethods };
    dynamic?.watch((names) => this.#setDynamicNames(new Set(names)));
  }

  set(name: string, serving: boolean): void {
    const status = serving ? SERVING : NOT_SERVING;
    this.#update(name, status);
    if (name === '') for (const dynamicName of this.#dynamicNames) this.#update(dynamicName, status);
  }

  #setDynamicNames(names: ReadonlySet<string>): void {
    for (const name of this.#dynamicNames) if (!names.has(name)) this.#update(name, SERVICE_UNKNOWN);
    this.#dynamicNames = names;
    for (const name of names) this.#update(name, this.#statuses.get('') ?? NOT_SERVING);
  }

  #update(name: string, status: ServingStatus): void {
    if (this.#statuses.get(name) === status) return;
    if (status === SERVICE_UNKNOWN) this.#statuses.delete(name);
    else this.#statuses.set(name, status);
    for (const [stream, watched] of this.#watchers) {
      if (watched === name) stream.write({ status });
    }
  }

  /** Marks everything NOT_SERVING for shutdown, and ends the watches so that they do not delay it. */
  stop(): void {
    for (const name of this.#statuses.keys()) this.set(name, false);
    for (const stream of this.#watchers.keys()) stream.end();
  }

  async #check(name: string): Promise<ServingStatus> {
    if (!this.#statuses.has(name) && !isBuiltInService(name)) await this.dynamic?.refresh();
    const status = this.#statuses.get(name);
    if (status !== undefined) return status;
    throw new BarnabasError('RESOURCE_NOT_FOUND', `This node does not serve a service named ${name}`, {
      service: name,
    });
  }

  #watch(name: string, stream: WatchStream): void {
    this.#watchers.set(stream, name);
    stream.handle({ onMessage() {}, onClose: () => this.#watchers.delete(stream) });
    stream.write({ status: this.#statuses.get(name) ?? SERVICE_UNKNOWN });
  }
}
