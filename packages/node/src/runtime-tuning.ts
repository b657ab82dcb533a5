/**
 * Overrides of Node.js defaults that are unsuitable for high-throughput I/O. The measurements are in
 * docs/performance.md.
 */

/**
 * How many threads libuv gets. LevelDB's reads, writes and fsyncs run there; with libuv's own 4 they
 * wait for each other (256 partitions, each write fsynced: 40 MB/s with 4 threads, 70 MB/s with 16).
 */
export const THREAD_POOL_SIZE = '16';

/**
 * V8 collects the whole heap when it has grown by this much since the last time. By itself V8 chooses a few
 * per cent for a process that makes little garbage in its heap; but it also counts buffers, and a node that passes
 * on records makes hundreds of MiB of them a second: it would collect twenty times a second, for three times the CPU.
 * The limit stays under the halfway to `--max-old-space-size`, whatever this says.
 */
export const HEAP_GROWTH_FLAG = '--heap-growing-percent=200';
