/** Inspects the local machine and its connectivity to the cluster, and reports problems for `barnabas doctor`. */
import { lookup } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import path from 'node:path';
import type { Finding } from '@barnabas/client/health';
import { formatBytes } from '@barnabas/common/quantities';
import { probeNode, repeatWhileSilent } from '../../connection/reachability.js';
import { certificateOf, checkCertificate } from './certificates.js';
import type { PresentedCertificate } from './certificates.js';

/** A node to probe, with its display name. */
export interface NodeAddress {
  /** `broker 1`, for example. */
  readonly name: string;
  readonly address: string;
  /** Whether a running node advertises this address, as opposed to one that the user gave. */
  readonly isAdvertised?: boolean;
}

export interface ReachedNode extends NodeAddress {
  /** Why the node is unreachable from this machine, or undefined if it is reachable. */
  readonly problem: 'name' | 'connection' | undefined;
  /** A system error code. */
  readonly code: string | undefined;
  /** The node's certificate, or undefined without TLS. */
  readonly certificate?: PresentedCertificate | undefined;
  /** Lower and upper bounds on how far the node's clock is ahead of this machine's. Undefined if unknown. */
  readonly clockMs: readonly [from: number, to: number] | undefined;
}

/** A silent address is retried for this long, because a load balancer may send some connections to a lost machine. */
const REACH_TIMEOUT_MS = 10_000;

/** With TLS, fetches the node's certificate instead of reading its clock. */
export async function reach(place: NodeAddress, isTls = false): Promise<ReachedNode> {
  const host = place.address.slice(0, place.address.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');
  const unreachableNode = (problem: 'name' | 'connection', error: unknown): ReachedNode => {
    const { code = 'failed' } = error as NodeJS.ErrnoException;
    return { ...place, problem, code, clockMs: undefined };
  };
  try {
    await lookup(host);
  } catch (error) {
    return unreachableNode('name', error);
  }
  const probe = async (signal: AbortSignal): Promise<ReachedNode> => {
    const before = Date.now();
    if (isTls) {
      const certificate = await certificateOf(place.address, signal);
      return { ...place, problem: undefined, code: undefined, certificate, clockMs: undefined };
    }
    const { dateMs } = await probeNode(place.address, signal);
    // The date is truncated to the second, and was generated between the request and the response.
    const clockMs = dateMs === undefined ? undefined : ([dateMs - Date.now(), dateMs + 1_000 - before] as const);
    return { ...place, problem: undefined, code: undefined, clockMs };
  };
  return repeatWhileSilent(probe, REACH_TIMEOUT_MS).catch((error: unknown) => unreachableNode('connection', error));
}

/** Group sessions, transactions and record timestamps tolerate less skew than this. */
const CLOCK_LIMIT_MS = 5_000;

export function checkReachability(nodes: readonly ReachedNode[]): readonly Finding[] {
  return nodes.flatMap(({ name, address, isAdvertised, problem, code, certificate, clockMs }): readonly Finding[] => {
    const items = [address];
    if (problem === 'name') {
      const text = `the host name of ${name} does not resolve on this machine: ${address} (${code ?? ''})`;
      const advice = `correct DNS, /etc/hosts or ${isAdvertised ? "the node's advertised.listeners" : 'the address'}`;
      return [{ check: 'names', severity: 'critical', text, advice, items }];
    }
    if (problem === 'connection') {
      const text = `${name} does not respond at ${address} (${code ?? ''})`;
      const advice = `start the node, open its port in the firewall, or correct ${isAdvertised ? 'its advertised.listeners' : 'the address'}`;
      return [{ check: 'addresses', severity: 'critical', text, advice, items }];
    }
    if (certificate !== undefined) return checkCertificate(name, address, certificate, Date.now());
    const [from, to] = clockMs ?? [0, 0];
    const ahead = from > 0 ? from : Math.min(to, 0);
    if (Math.abs(ahead) < CLOCK_LIMIT_MS) return [];
    const text = `the clock of ${name} is ${Math.round(Math.abs(ahead) / 1_000)} s ${ahead > 0 ? 'ahead of' : 'behind'} this machine's`;
    return [{ check: 'clocks', severity: 'warning', text, advice: 'synchronize both clocks with NTP', items }];
  });
}

export interface MachineFacts {
  /** The disk of the data directory, or of the directory in which it would be created. */
  readonly disk: { readonly directory: string; readonly freeBytes: number; readonly totalBytes: number } | undefined;
  /** The per-process limit on open files, or undefined if the system does not report it. */
  readonly openFiles: number | undefined;
}

export async function machineFacts(dataDir: string): Promise<MachineFacts> {
  return { disk: await diskOf(path.resolve(dataDir)), openFiles: openFilesLimit() };
}

async function diskOf(directory: string): Promise<MachineFacts['disk']> {
  try {
    const { bavail, bfree, blocks, bsize } = await statfs(directory);
    return { directory, freeBytes: bavail * bsize, totalBytes: (blocks - bfree + bavail) * bsize };
  } catch {
    const parent = path.dirname(directory);
    return parent === directory ? undefined : diskOf(parent);
  }
}

function openFilesLimit(): number | undefined {
  try {
    const [, limit = ''] = /^Max open files\s+(\d+|unlimited)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
    return limit === 'unlimited' ? Number.POSITIVE_INFINITY : limit === '' ? undefined : Number(limit);
  } catch {
    return undefined;
  }
}

const MIN_FREE_BYTES = 1_000_000_000;
const MIN_FREE_FRACTION = 0.1;
/** Each partition keeps about ten files open, and each client needs a connection. */
const MIN_OPEN_FILES = 10_000;

export function checkMachine({ disk, openFiles }: MachineFacts): readonly Finding[] {
  const findings: Finding[] = [];
  if (disk !== undefined && (disk.freeBytes < MIN_FREE_BYTES || disk.freeBytes < disk.totalBytes * MIN_FREE_FRACTION)) {
    findings.push({
      check: 'disk',
      severity: disk.freeBytes < MIN_FREE_BYTES ? 'critical' : 'warning',
      text: `${formatBytes(disk.freeBytes)} of ${formatBytes(disk.totalBytes)} are free for ${disk.directory}`,
      advice:
        "free up space, lower the topics' retention.ms or retention.bytes, or choose another disk with --data-dir",
      items: [disk.directory],
    });
  }
  if (openFiles !== undefined && openFiles < MIN_OPEN_FILES) {
    findings.push({
      check: 'open-files',
      severity: 'warning',
      text: `the open file limit is ${openFiles}, which is too low for a node with many partitions and clients`,
      advice: 'raise it with "ulimit -n 100000" before starting the node, or with LimitNOFILE in its systemd unit',
      items: [],
    });
  }
  return findings;
}
