/**
 * Parses network addresses in Kafka's formats: `host:port`, listeners (`CLIENT://host:port,…`) and quorum voters
 * (`1@host:port,…`). IPv6 hosts are enclosed in brackets.
 */
import { custom, integer } from './types.js';
import type { ConfigType } from './types.js';

export * from './hosts.js';

export interface Address {
  /** A host name or IP address, without brackets. Empty only for a listener on all interfaces. */
  readonly host: string;
  readonly port: number;
}

export interface Listener extends Address {
  /** Upper case. */
  readonly name: string;
}

/** An address with an optional listener name. */
export interface NamedAddress extends Address {
  readonly name?: string | undefined;
}

export interface QuorumVoter extends Address {
  readonly id: number;
}

const HOST = /^[A-Za-z0-9]([A-Za-z0-9._-]{0,252}[A-Za-z0-9_])?\.?$/;
const IPV6 = /^[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*(%[A-Za-z0-9_.-]+)?$/;
const MAX_PORT = 65_535;
const MAX_ID = 2 ** 31 - 1;

/** Parses `host:port`, or returns undefined if the text is malformed. The caller must check for an empty host. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:\[([^\]]*)\]|([^:[\]]*)):(\d{1,5})$/.exec(text.trim());
  if (match === null) return undefined;
  const [, bracketed, plain = '', digits] = match;
  const port = Number(digits);
  if (port > MAX_PORT) return undefined;
  if (bracketed !== undefined) return IPV6.test(bracketed) ? { host: bracketed, port } : undefined;
  return plain === '' || HOST.test(plain) ? { host: plain, port } : undefined;
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** A port number. With 0, the operating system chooses a free port. */
export function port(): ConfigType<number> {
  return { ...integer({ min: 0, max: MAX_PORT }), allowed: `a port from 0 to ${MAX_PORT}; 0 selects a free port` };
}

/** A remote `host:port`. The host must not be empty, and the port must not be 0. */
export function address(): ConfigType<Address> {
  return custom({
    allowed: 'an address as host:port',
    read: (text) => reachable(parseAddress(text)),
    write: formatAddress,
  });
}

/** `host:port`, or `NAME://host:port`, where the listener name determines the security protocol. */
export function namedAddress({ mayBeAnyPort = false } = {}): ConfigType<NamedAddress> {
  const usable = (value: NamedAddress | undefined): NamedAddress | undefined =>
    mayBeAnyPort && value?.host !== '' ? value : reachable(value);
  return custom<NamedAddress>({
    allowed: 'an address as host:port or NAME://host:port',
    read(text) {
      const listener = readListener(text.trim());
      return usable(listener) ?? usable(parseAddress(text));
    },
    write: (value) => (value.name === undefined ? '' : `${value.name}://`) + formatAddress(value),
  });
}

function reachable(value: Address | undefined): Address | undefined {
  return value === undefined || value.host === '' || value.port === 0 ? undefined : value;
}

/** Parses each item of a comma-separated list. Returns undefined if the list is empty or any item is invalid. */
function readAll<T>(text: string, read: (part: string) => T | undefined): readonly T[] | undefined {
  const values = text.split(',').map((part) => read(part.trim()));
  return values.some((value) => value === undefined) ? undefined : (values as readonly T[]);
}

function readListener(text: string): Listener | undefined {
  const match = /^([A-Za-z][A-Za-z0-9_]*):\/\/(.*)$/.exec(text);
  if (match === null) return undefined;
  const [, name = '', rest = ''] = match;
  const bound = parseAddress(rest);
  return bound === undefined ? undefined : { name: name.toUpperCase(), ...bound };
}

/** Listener names must differ, and so must their addresses, except where the system picks the port. */
function distinctListeners(values: readonly Listener[] | undefined): readonly Listener[] | undefined {
  if (values === undefined) return undefined;
  const fixed = values.filter((value) => value.port !== 0).map(formatAddress);
  const distinct =
    new Set(values.map((value) => value.name)).size === values.length && new Set(fixed).size === fixed.length;
  return distinct ? values : undefined;
}

const formatListener = (listener: Listener) => `${listener.name}://${formatAddress(listener)}`;

/** A list of interchangeable servers: `host:port,host:port`. */
export function addresses(): ConfigType<readonly Address[]> {
  return custom({
    name: 'LIST',
    allowed: 'a comma-separated list of distinct host:port addresses',
    read: (text) => distinctAddresses(readAll(text, (part) => reachable(parseAddress(part)))),
    write: (values) => values.map(formatAddress).join(','),
  });
}

function distinctAddresses(values: readonly Address[] | undefined): readonly Address[] | undefined {
  return values === undefined || new Set(values.map(formatAddress)).size === values.length ? values : undefined;
}

/** A node's listeners: `CLIENT://127.0.0.1:7700`. An empty host means all interfaces, and port 0 means a free port. */
export function listeners(): ConfigType<readonly Listener[]> {
  return custom({
    name: 'LIST',
    allowed: 'a comma-separated list of NAME://host:port with distinct names and addresses',
    read: (text) => distinctListeners(readAll(text, readListener)),
    write: (values) => values.map(formatListener).join(','),
  });
}

/** The addresses that a node advertises. Like listeners, but every host and port must be specified. */
export function advertisedListeners(): ConfigType<readonly Listener[]> {
  const bound = listeners();
  const complete = (values: readonly Listener[] | undefined) =>
    values?.every((value) => reachable(value) !== undefined) === true ? values : undefined;
  return custom({
    name: 'LIST',
    allowed:
      'a comma-separated list of NAME://host:port with distinct names and addresses, no empty host and no port 0',
    read: (text) => complete(distinctListeners(readAll(text, readListener))),
    write: bound.write,
  });
}

/** Kafka's security protocols. */
export const SECURITY_PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const;
export type SecurityProtocol = (typeof SECURITY_PROTOCOLS)[number];

const LISTENER_NAME = /^[A-Za-z][A-Za-z0-9_]*$/;

/** A listener name, case-insensitive. */
export function listenerName(): ConfigType<string> {
  return custom({
    allowed: 'the name of a listener',
    read: (text) => (LISTENER_NAME.test(text.trim()) ? text.trim().toUpperCase() : undefined),
    write: (value) => value,
  });
}

/** The security protocol of each listener: `CLIENT:SASL_SSL,INTERNAL:SSL`. */
export function protocolMap(): ConfigType<ReadonlyMap<string, SecurityProtocol>> {
  return custom({
    name: 'LIST',
    allowed: `a comma-separated list of NAME:PROTOCOL with distinct names, where PROTOCOL is one of ${SECURITY_PROTOCOLS.join(', ')}`,
    read(text) {
      const pairs = text.trim() === '' ? [] : readAll(text, readProtocol);
      const map = new Map(pairs);
      return pairs === undefined || map.size !== pairs.length ? undefined : map;
    },
    write: (value) => [...value].map((pair) => pair.join(':')).join(','),
  });
}

function readProtocol(text: string): readonly [string, SecurityProtocol] | undefined {
  const [name = '', wanted = '', ...rest] = text.split(':').map((part) => part.trim().toUpperCase());
  const protocol = SECURITY_PROTOCOLS.find((candidate) => candidate === wanted);
  return protocol === undefined || rest.length > 0 || !LISTENER_NAME.test(name) ? undefined : [name, protocol];
}

function readVoter(text: string): QuorumVoter | undefined {
  const match = /^(\d{1,10})@(.+)$/.exec(text);
  if (match === null) return undefined;
  const id = Number(match[1]);
  const at = reachable(parseAddress(match[2] ?? ''));
  return at === undefined || id > MAX_ID ? undefined : { id, ...at };
}

function distinctVoters(values: readonly QuorumVoter[] | undefined): readonly QuorumVoter[] | undefined {
  if (values === undefined) return undefined;
  const ids = new Set(values.map((value) => value.id));
  const addresses = new Set(values.map(formatAddress));
  return ids.size === values.length && addresses.size === values.length ? values : undefined;
}

/** The voting controllers: `1@host:port,2@host:port`. */
export function quorumVoters(): ConfigType<readonly QuorumVoter[]> {
  return custom({
    name: 'LIST',
    allowed: 'a comma-separated list of id@host:port with distinct ids and addresses',
    read: (text) => distinctVoters(readAll(text, readVoter)),
    write: (values) => values.map((value) => `${value.id}@${formatAddress(value)}`).join(','),
  });
}
