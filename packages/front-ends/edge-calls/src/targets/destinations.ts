/**
 * The list of destinations that a gateway may call, and its decisions. Pure.
 *
 * Invariants:
 *   DST1  addresses are compared as numbers, with IPv4 mapped into IPv6, so their spelling does not matter
 *   DST2  a loopback, link-local or cloud metadata address needs an entry inside its own range. Neither a name that
 *         resolves to it nor a wider range such as 0.0.0.0/0 allows it. The entry `localhost` counts as loopback.
 *   DST3  unspecified, multicast and broadcast addresses are never allowed
 */
import { isIPv4, isIPv6 } from 'node:net';
import { present } from '@barnabas/common';

export const DESTINATIONS_KEY = 'push.allowed.destinations';

interface Range {
  readonly address: bigint;
  /** The length of the prefix, out of 128. */
  readonly bits: number;
}

/** One entry of the list. It has either a name, which may start with `*`, or a range. */
export interface Destination {
  readonly text: string;
  readonly name?: string;
  readonly range?: Range;
  readonly port: number | undefined;
}

/** A host as a URL parser returns it, without brackets, and a port. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

const IPV4_MAPPED = 0xffffn << 32n;
const NAME = /^(\*|(\*\.)?([a-z0-9_-]+\.)*[a-z_][a-z0-9_-]*)$/;

function numberOf(address: string): bigint | undefined {
  if (isIPv4(address)) return IPV4_MAPPED | address.split('.').reduce((sum, part) => (sum << 8n) | BigInt(part), 0n);
  if (!isIPv6(address)) return undefined;
  // The URL parser rewrites an embedded IPv4 address in hexadecimal.
  const halves = new URL(`http://[${address.replace(/%.*/, '')}]`).hostname.slice(1, -1).split('::');
  const [head = [], tail = []] = halves.map((half) => half.split(':').filter((group) => group !== ''));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  return groups.reduce((sum, group) => (sum << 16n) | BigInt(`0x${group}`), 0n);
}

function parseRange(text: string): Range | undefined {
  const [, host = '', prefix] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const address = numberOf(host);
  const bits = prefix === undefined ? 128 : Number(prefix) + (isIPv4(host) ? 96 : 0);
  return address === undefined || bits > 128 ? undefined : { address, bits };
}

const rangesOf = (...texts: string[]): Range[] => texts.map((text) => present(parseRange(text), 'a range'));

const contains = (range: Range, address: bigint): boolean =>
  (range.address ^ address) >> BigInt(128 - range.bits) === 0n;

const LOOPBACK = rangesOf('127.0.0.0/8', '::1');
const RESTRICTED = [
  ...LOOPBACK,
  ...rangesOf('169.254.0.0/16', 'fe80::/10', 'fd00:ec2::/32', 'fd20:ce::254', '100.100.100.200', '168.63.129.16'),
  // The same through NAT64, and the obsolete IPv4-compatible form.
  ...rangesOf('64:ff9b::127.0.0.0/104', '64:ff9b::169.254.0.0/112', '::/96'),
];
const NEVER = rangesOf('0.0.0.0/8', '::', '224.0.0.0/4', '255.255.255.255', 'ff00::/8');

/** Returns undefined if the text is not a valid entry. */
export function parseDestination(text: string): Destination | undefined {
  const match = /^\[(.+)\](?::(\d+))?$/.exec(text) ?? /^([^:]+):(\d+)$/.exec(text);
  const host = (match?.[1] ?? text).toLowerCase().replace(/\.$/, '');
  const port = match?.[2] === undefined ? undefined : Number(match[2]);
  if (port !== undefined && (port < 1 || port > 65_535)) return undefined;
  const range = parseRange(host);
  if (range !== undefined) return { text, range, port };
  return NAME.test(host) ? { text, name: host, port } : undefined;
}

export const LOOPBACK_DESTINATIONS: readonly Destination[] = ['localhost', '127.0.0.0/8', '::1'].map((text) =>
  present(parseDestination(text), 'a destination'),
);

const onPort = (list: readonly Destination[], port: number): Destination[] =>
  list.filter((entry) => entry.port === undefined || entry.port === port);

function namesHost({ name }: Destination, host: string): boolean {
  if (name === undefined || numberOf(host) !== undefined) return false;
  const bare = host.replace(/\.$/, '');
  return name.startsWith('*') ? bare.endsWith(name.slice(1)) : bare === name;
}

/** Whether the list has the endpoint's name. Its addresses must still pass `allowsAddress`. */
export function listsName(list: readonly Destination[], { host, port }: Endpoint): boolean {
  return onPort(list, port).some((entry) => namesHost(entry, host));
}

/** False if the endpoint is forbidden whatever its name resolves to. */
export function mayAllow(list: readonly Destination[], endpoint: Endpoint): boolean {
  if (numberOf(endpoint.host) !== undefined) return allowsAddress(list, endpoint, endpoint.host);
  return listsName(list, endpoint) || onPort(list, endpoint.port).some(({ range }) => range !== undefined);
}

/** Whether a gateway may connect to `address`, to which the endpoint's host has resolved. */
export function allowsAddress(list: readonly Destination[], { host, port }: Endpoint, address: string): boolean {
  const number = numberOf(address);
  if (number === undefined || NEVER.some((range) => contains(range, number))) return false;
  const restricted = RESTRICTED.find((range) => contains(range, number));
  return onPort(list, port).some((entry) => {
    if (entry.range !== undefined) return contains(entry.range, number) && entry.range.bits >= (restricted?.bits ?? 0);
    if (!namesHost(entry, host)) return false;
    return restricted === undefined || (entry.name === 'localhost' && LOOPBACK.includes(restricted));
  });
}
