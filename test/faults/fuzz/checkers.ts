/** The checks on each case, and the injected bugs that they must detect. None depends on wall-clock time. */
import { openSync, readSync } from 'node:fs';
import { getHeapStatistics } from 'node:v8';

export type Checker = 'exception' | 'cpu' | 'memory' | 'crash';

export interface Finding {
  readonly checker: Checker;
  readonly index: number;
  readonly detail: string;
}

/** A range of the cases of one target. */
export interface Cases {
  readonly target: string;
  readonly seed: number;
  readonly from: number;
  readonly to: number;
  readonly maxCpuMs: number;
  readonly bug?: Checker;
}

export interface Result {
  /** The cases that were not rejected. A generator without any does not reach the code that it should test. */
  accepted: number;
  readonly findings: Finding[];
}

const MiB = 1024 * 1024;
/** Inputs are below 1 MiB. The limit allows for one decompressed batch, and for garbage that is not collected yet. */
const MAX_GROWTH_BYTES = 256 * MiB;

/** The messages of V8 and Node.js for programming errors, which may be wrapped in another error. */
export const PROGRAMMING_ERROR =
  /Cannot (?:read|set) properties of|Cannot destructure|Cannot convert \w+ (?:or null )?to (?:object|primitive|a BigInt)|is not a function|is not iterable|Invalid (?:typed )?(?:array|string) length|Invalid time value/;

export function checkCost({ maxCpuMs }: Cases, index: number, cpuMs: number, growthBytes: number): Finding[] {
  const findings: Finding[] = [];
  if (cpuMs > maxCpuMs) findings.push({ checker: 'cpu', index, detail: `took ${Math.round(cpuMs)} ms of CPU time` });
  if (growthBytes > MAX_GROWTH_BYTES) {
    findings.push({ checker: 'memory', index, detail: `allocated ${Math.round(growthBytes / MiB)} MiB` });
  }
  return findings;
}

const schedulerFile = openSync('/proc/thread-self/schedstat', 'r');
const line = Buffer.alloc(64);

/** The CPU time of this thread, without the compiler's and the garbage collector's threads. */
export function threadCpuMs(): number {
  return Number.parseInt(line.toString('latin1', 0, readSync(schedulerFile, line, 0, line.length, 0)), 10) / 1e6;
}

/** Includes buffers that are allocated but not yet resident. */
export function allocatedBytes(): number {
  const { used_heap_size, external_memory } = getHeapStatistics();
  return used_heap_size + external_memory;
}

export const INJECTED_CPU_MS = 300;
const leaked: Buffer[] = [];

export const INJECTED_BUGS: Readonly<Record<Checker, () => unknown>> = {
  exception: () => JSON.parse('null').length,
  cpu() {
    for (const end = threadCpuMs() + INJECTED_CPU_MS; threadCpuMs() < end; );
  },
  memory: () => leaked.push(Buffer.allocUnsafe(4 * MAX_GROWTH_BYTES)),
  crash: () => process.exit(1),
};
