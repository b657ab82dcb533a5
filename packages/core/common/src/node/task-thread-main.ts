/** The worker thread of task-thread.ts. An exception ends it, and so reaches the caller as the thread's error. */
import { createRequire } from 'node:module';
import { parentPort } from 'node:worker_threads';

export interface TaskCall {
  readonly file: string;
  readonly name: PropertyKey;
  readonly input: unknown;
}

export interface TaskReply {
  readonly result: unknown;
  /** The thread's heap and buffers, including garbage. */
  readonly heldBytes: number;
}

const load = createRequire(__filename);

parentPort?.on('message', ({ file, name, input }: TaskCall) => {
  const result: unknown = load(file)[name](input);
  const { heapTotal, external } = process.memoryUsage();
  // The output of gzip has one spare byte.
  const ownsBuffer = result instanceof Uint8Array && result.length >= result.buffer.byteLength - 1;
  const reply: TaskReply = { result, heldBytes: heapTotal + external };
  parentPort?.postMessage(reply, ownsBuffer ? [result.buffer as ArrayBuffer] : []);
});
