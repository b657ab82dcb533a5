/**
 * Helpers for this package's own tests: a service with one method of each kind, a common interface to both transports,
 * and streams whose events can be awaited. Not exported from the package.
 */
import { deferred } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { createConnector } from '../channel-connector.js';
import type { ConnectorOptions } from '../channel-connector.js';
import { serve } from '../grpc/server.js';
import type { ServerLimits } from '../limits.js';
import { LocalNetwork } from '../local/local-network.js';
import { service } from '../role.js';
import type { Connector, FaultListener, Handlers, MessageStream, ServerInterceptor, ServiceClient } from '../types.js';

export const TestDefinition = {
  name: 'TestService',
  fullName: 'barnabas.test.TestService',
  methods: {
    unary: {
      name: 'Unary',
      requestType: v1.Record,
      requestStream: false,
      responseType: v1.Record,
      responseStream: false,
    },
    list: { name: 'List', requestType: v1.Record, requestStream: false, responseType: v1.Record, responseStream: true },
    chat: { name: 'Chat', requestType: v1.Record, requestStream: true, responseType: v1.Record, responseStream: true },
  },
} as const;

export type TestHandlers = Handlers<typeof TestDefinition>;
export type TestClient = ServiceClient<typeof TestDefinition>;

export const record = (value: string | Buffer): v1.Record => v1.Record.create({ value: Buffer.from(value) });
export const text = (message: v1.Record): string => Buffer.from(message.value ?? []).toString();

const unexpectedCall = () => {
  throw new Error('this test does not expect the call');
};

export interface ServerOptions {
  readonly handlers: Partial<TestHandlers>;
  readonly interceptors?: readonly ServerInterceptor[];
  readonly limits?: Partial<ServerLimits>;
  readonly logger?: Logger;
  readonly onFault?: FaultListener;
}

export interface TestConnection {
  readonly client: TestClient;
  readonly connector: Connector;
  readonly address: string;
  /** Simulates a crash of the server process. */
  kill(): Promise<void>;
  close(): Promise<void>;
}

export type Connect = (serverOptions: ServerOptions, connectorOptions?: ConnectorOptions) => Promise<TestConnection>;

const registration = (serverOptions: ServerOptions) =>
  service(
    TestDefinition,
    { unary: unexpectedCall, list: unexpectedCall, chat: unexpectedCall, ...serverOptions.handlers },
    serverOptions.onFault,
  );

export const overGrpc: Connect = async (serverOptions, connectorOptions) => {
  const server = await serve({
    listen: { host: '127.0.0.1', port: 0 },
    services: [registration(serverOptions)],
    interceptors: serverOptions.interceptors,
    limits: serverOptions.limits,
    logger: serverOptions.logger,
  });
  const address = `127.0.0.1:${server.port}`;
  const connector = createConnector(connectorOptions);
  return {
    client: connector.channel(address).client(TestDefinition),
    connector,
    address,
    kill: () => server.stop(0),
    close: async () => {
      connector.close();
      await server.stop(0);
    },
  };
};

export const overLocal: Connect = async (serverOptions, connectorOptions) => {
  const local = new LocalNetwork();
  const address = 'role.invalid:1';
  local.register(address, [registration(serverOptions)], serverOptions);
  const connector = createConnector({ ...connectorOptions, local });
  return {
    client: connector.channel(address).client(TestDefinition),
    connector,
    address,
    kill: async () => local.unregister(address),
    close: async () => {
      connector.close();
      local.unregister(address);
    },
  };
};

/** Collects the events that one end of a stream receives. */
export class StreamRecorder<In, Out> {
  readonly messages: In[] = [];
  readonly events: string[] = [];
  readonly #closed = deferred<BarnabasError | undefined>();
  readonly #waiting: { ready: () => boolean; resolve: () => void }[] = [];
  drains = 0;
  ended = false;

  constructor(
    readonly stream: MessageStream<In, Out>,
    onMessage: (message: In) => void = () => {},
  ) {
    stream.handle({
      onMessage: (message) => {
        this.messages.push(message);
        this.#recordEvent('message');
        onMessage(message);
      },
      onEnd: () => {
        this.ended = true;
        this.#recordEvent('end');
      },
      onDrain: () => {
        this.drains += 1;
        this.#recordEvent('drain');
      },
      onClose: (error) => {
        this.#recordEvent('close');
        this.#closed.resolve(error);
      },
    });
  }

  /** Resolves with the argument of onClose. */
  get closed(): Promise<BarnabasError | undefined> {
    return this.#closed.promise;
  }

  until(ready: () => boolean): Promise<void> {
    return ready() ? Promise.resolve() : new Promise((resolve) => this.#waiting.push({ ready, resolve }));
  }

  #recordEvent(event: string): void {
    this.events.push(event);
    for (const waiter of this.#waiting) if (waiter.ready()) waiter.resolve();
  }
}

/** Resolves after several event loop iterations, by which time in-process messages have been delivered. */
export async function settled(): Promise<void> {
  for (let round = 0; round < 20; round += 1) await new Promise((resolve) => setImmediate(resolve));
}
