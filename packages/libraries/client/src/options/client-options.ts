/** Client-wide options. */
import { BarnabasError } from '@barnabas/protocol';
import type { ClientInterceptor, ClientTls, Connector, Environment, SecuritySettings } from '@barnabas/rpc';
import { CONNECTION_OPTIONS } from './connection-options.js';
import type { ConnectionOptions } from './connection-options.js';
import {
  flag,
  illegalOption,
  integer,
  listOfObjects,
  optional,
  resolveOptions,
  customType,
  text,
} from './option-table.js';
import type { OptionTable } from './option-table.js';

/** Options of a `BarnabasClient`. */
export interface ClientOptions extends Partial<ConnectionOptions> {
  /**
   * The `host:port` addresses of gateways or brokers, as an array or a comma-separated string. Default 127.0.0.1:7600
   * (bootstrap.servers).
   */
  readonly bootstrap?: string | readonly string[];
  /** Identifies the application to servers and in their logs. Default empty (client.id). */
  readonly clientId?: string | undefined;
  /**
   * Interceptors that add headers, such as credentials or trace ids, to every call. Cannot be combined with
   * `connector`.
   */
  readonly interceptors?: readonly ClientInterceptor[];
  /** Enables TLS. Cannot be combined with `connector` or `security`. */
  readonly tls?: ClientTls | undefined;
  /** Replaces the client's own connector, for roles in the same process and for tests. The client does not close it. */
  readonly connector?: Connector | undefined;
  /**
   * Overrides any of the logger, metrics, clock, timers and random source. Without a logger, warnings about what the
   * client is waiting for go to standard error. Default the system's, without logs and metrics.
   */
  readonly environment?: Partial<Environment> | undefined;
  /**
   * TLS and authentication settings, using Kafka's client keys: `{ 'security.protocol': 'SASL_SSL',
   * 'ssl.truststore.location': 'ca.pem', 'sasl.username': 'alice', 'sasl.password': '…' }`. Cannot be combined with
   * `connector`.
   */
  readonly security?: SecuritySettings | undefined;
  /**
   * Push this client's metrics to the cluster if an operator has subscribed to them. Default true, but false with
   * `connector` (enable.metrics.push).
   */
  readonly enableMetricsPush?: boolean | undefined;
  /**
   * How long `close()` waits for the body of a `for await` loop if that body, or an async function that it has started,
   * awaits the call. The wait is at most half of the close timeout. Default: 1000 if the body itself awaits the call, and
   * otherwise the close timeout; on Bun and Deno, 1000 in both cases.
   */
  readonly loopCloseWaitMs?: number | undefined;
}

/** @internal An alias of ClientOptions, kept for compatibility. */
export type AllClientOptions = ClientOptions;

type Resolved = Omit<Required<ClientOptions>, 'bootstrap'> & { readonly bootstrap: readonly string[] };

const ADDRESS = /^(\[[0-9A-Fa-f:.]+\]|[^\s:[\],]+):(\d{1,5})$/;
const objectOption = customType<object>('an object', (value) => typeof value === 'object' && value !== null);

const CLIENT_OPTIONS: OptionTable<Required<ClientOptions>> = {
  ...CONNECTION_OPTIONS,
  bootstrap: {
    kafka: 'bootstrap.servers',
    type: customType<string | readonly string[]>(
      'addresses as host:port',
      (value) => typeof value === 'string' || Array.isArray(value),
    ),
    default: '127.0.0.1:7600',
  },
  clientId: { kafka: 'client.id', type: optional(text), default: undefined },
  interceptors: { type: listOfObjects<ClientInterceptor>(), default: [] },
  tls: { type: optional(objectOption as never), default: undefined },
  security: { type: optional(objectOption as never), default: undefined },
  enableMetricsPush: { kafka: 'enable.metrics.push', type: optional(flag), default: undefined },
  loopCloseWaitMs: { type: optional(integer(0)), default: undefined },
  connector: { type: optional(objectOption as never), default: undefined },
  environment: { type: optional(objectOption as never), default: undefined },
};

export function resolveClientOptions(given: ClientOptions): Resolved {
  const options = resolveOptions('client', CLIENT_OPTIONS, given);
  const { connector, interceptors, tls, security } = options;
  if (tls !== undefined && security !== undefined) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      'Client options tls and security are alternatives. Set only one of them.',
    );
  }
  if (connector !== undefined && (interceptors.length > 0 || (tls ?? security) !== undefined)) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      'Client options interceptors, tls and security cannot be combined with a connector. Pass them to the connector instead.',
    );
  }
  return { ...options, bootstrap: addresses(options.bootstrap) };
}

function addresses(bootstrap: string | readonly string[]): readonly string[] {
  const list = typeof bootstrap === 'string' ? bootstrap.split(',') : bootstrap;
  const trimmed = list.map((address) => String(address).trim()).filter((address) => address !== '');
  if (trimmed.length === 0) throw illegalOption('client', 'bootstrap', bootstrap, 'at least one address as host:port');
  const illegal = trimmed.find(
    (address) => Number(ADDRESS.exec(address)?.[2] ?? 0) < 1 || Number(ADDRESS.exec(address)?.[2]) > 65_535,
  );
  if (illegal !== undefined) throw illegalOption('client', 'bootstrap', illegal, 'addresses as host:port');
  return trimmed;
}
