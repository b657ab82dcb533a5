/**
 * Overrides of Node.js defaults that are unsuitable for high-throughput I/O.
 */
import { executionAsyncResource } from 'node:async_hooks';
import { setFlagsFromString } from 'node:v8';

/**
 * How many threads libuv gets. LevelDB's reads, writes and fsyncs run there; with libuv's own 4 they
 * wait for each other (256 partitions, each write fsynced: 40 MB/s with 4 threads, 70 MB/s with 16). One disk may use two
 * thirds of them, so that the rest keep working if it hangs.
 */
export const THREAD_POOL_SIZE = '32';

/**
 * V8 runs a full collection when the heap has grown by this much since the last one. By default it picks a few percent
 * for a process that creates little heap garbage. But it also counts buffers, and a node that forwards records
 * allocates hundreds of MiB of them per second: it would collect twenty times a second and use three times the CPU.
 * Regardless of this flag, V8 keeps the limit below the halfway point to `--max-old-space-size`.
 */
export const HEAP_GROWTH_FLAG = '--heap-growing-percent=200';

/**
 * By default V8 allocates directly in the old generation at any place in the code whose objects once survived a young
 * collection. One slow request is enough. From then on, dead objects from that place keep the buffers of every request
 * alive, and a node that receives 40 MB a second runs a full collection every 1.5 s.
 */
const NO_PRETENURING_FLAG = '--no-allocation-site-pretenuring';

/**
 * A request passes once through hundreds of small functions, which Node.js 20 leaves unoptimized for minutes at a few
 * hundred requests a second. A still lower value makes the compiler slow down a busy node. Later releases do not have
 * this flag.
 */
const EARLY_OPTIMIZATION_FLAG = '--interrupt-budget=30000';

/**
 * From Node.js 24 on, the young generation is at least twice as large. A busy node allocates 64 MiB of short-lived
 * buffers between two young collections, which starts a full one. This flag schedules a young collection when the
 * generation is 40% full instead of 80%. A much lower value promotes in-flight requests to the old generation.
 */
const EARLY_YOUNG_COLLECTION_FLAG = '--minor-gc-task-trigger=40';

/**
 * V8 shrinks the heap of a process that looks idle 8 s after a full collection. That also discards optimized code, so a
 * node whose traffic comes in bursts would serve them at about half its rate. These flags make it wait for a minute.
 */
const LATE_HEAP_SHRINKING_FLAGS = ['--memory-reducer-delay-ms=60000', '--gc-memory-reducer-start-delay-ms=60000'];

/** Node.js ships its own modules with bytecode, which V8 rejects once a flag has changed. */
const PRELOADED = [
  'node:http2',
  'node:tls',
  'node:crypto',
  'node:dns',
  'node:zlib',
  'node:child_process',
  'node:perf_hooks',
  'node:worker_threads',
];

let isTuned = false;
const retained: object[] = [];

/**
 * V8 stores the exports of a package's index in a hash table, and so cannot inline a call from one package into another.
 * It gives an object a fixed layout once the object is used as a prototype. Call this when the code has been loaded.
 */
export function optimizeExports(): void {
  for (const module of Object.values(require.cache)) {
    const exported: unknown = module?.exports;
    if (typeof exported !== 'object' || exported === null || !('__esModule' in exported)) continue;
    for (const _name in Object.create(exported)) break;
  }
}

/** Call it when the node has started, so that no time goes into optimizing code that runs only once. */
export function optimizeEarly(): void {
  if (isTuned && process.versions.node.startsWith('20.')) setFlagsFromString(EARLY_OPTIMIZATION_FLAG);
}

/** Applies the V8 settings. Call it at the start of a process, before it loads the rest of its code. */
export function tuneV8(): void {
  isTuned = true;
  for (const name of PRELOADED) require(name);
  setFlagsFromString(HEAP_GROWTH_FLAG);
  setFlagsFromString(NO_PRETENURING_FLAG);
  const release = Number.parseInt(process.versions.node, 10);
  if (release >= 24) setFlagsFromString(EARLY_YOUNG_COLLECTION_FLAG);
  if (release >= 26) for (const flag of LATE_HEAP_SHRINKING_FLAGS) setFlagsFromString(flag);
  // If a full collection finds none of process.nextTick's objects alive, V8 discards their shape and creates all later
  // ones on a slow path. That costs 3% of the event loop under a load of unary calls, so keep one alive.
  process.nextTick(() => retained.push(executionAsyncResource()));
}
