/**
 * Preloaded into the node under test. It measures the CPU time of each turn of the event loop and the allocated memory,
 * and reports both for each line that it receives on a Unix socket. A line that names a checker injects its bug.
 */
import net from 'node:net';
import { createInterface } from 'node:readline';
import { isMainThread } from 'node:worker_threads';
import { allocatedBytes, INJECTED_BUGS, threadCpuMs } from './checkers.js';
import type { Checker } from './checkers.js';
import { internalValue } from './internal.js';

/** The cost since the previous reading. */
export interface Reading {
  readonly cpuMs: number;
  readonly longestTurnMs: number;
  readonly growthBytes: number;
}

let turnStartMs = threadCpuMs();
let period = { startMs: turnStartMs, startBytes: 0, longestTurnMs: 0, peakBytes: 0 };

function sample(): void {
  const nowMs = threadCpuMs();
  period.longestTurnMs = Math.max(period.longestTurnMs, nowMs - turnStartMs);
  period.peakBytes = Math.max(period.peakBytes, allocatedBytes());
  turnStartMs = nowMs;
}

function read(): Reading {
  sample();
  const { startMs, startBytes, longestTurnMs, peakBytes } = period;
  period = { startMs: turnStartMs, startBytes: allocatedBytes(), longestTurnMs: 0, peakBytes: 0 };
  return { cpuMs: turnStartMs - startMs, longestTurnMs, growthBytes: peakBytes - startBytes };
}

/** The bug occurs once, while the next Kafka request is decoded. */
function inject(bug: Checker): void {
  const { prototype } = internalValue<{ prototype: { int16(): number } }>('core/protocol:kafka-wire', 'KafkaReader');
  const { int16 } = prototype;
  prototype.int16 = function () {
    prototype.int16 = int16;
    INJECTED_BUGS[bug]();
    return this.int16();
  };
}

/** A generated request must never make the node contact anything but its own ports. */
function confineConnections(ports: readonly string[]): void {
  const { connect } = net.Socket.prototype;
  net.Socket.prototype.connect = function (this: net.Socket, ...args: unknown[]) {
    const { host, port } = args.flat()[0] as net.TcpNetConnectOpts;
    if (host === '127.0.0.1' && ports.includes(String(port))) return Reflect.apply(connect, this, args);
    return this.destroy(new Error('The node under test may connect only to itself'));
  };
}

confineConnections(process.env['FUZZ_PORTS']?.split(',') ?? []);
if (isMainThread) {
  setInterval(sample, 10).unref();
  const server = net.createServer((socket) => {
    createInterface({ input: socket }).on('line', (line) => {
      if (line !== '') inject(line as Checker);
      socket.write(`${JSON.stringify(read())}\n`);
    });
  });
  server.listen(process.env['FUZZ_PROBE']).unref();
}
