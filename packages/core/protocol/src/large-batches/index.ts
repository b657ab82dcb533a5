/**
 * Decompresses, compresses and filters large batches in the worker thread. If the thread fails or has no memory, the work is done on
 * the event loop, because a reader would take an error for a damaged batch.
 *
 * Invariant: a decompression starts only when the slicer has served the reader of the previous one, so results do not
 * accumulate (SLI3).
 */
import path from 'node:path';
import type { ServerTimers, Steps, TaskOptions, TimeSlicer } from '@barnabas/common';
import { TaskThread } from '@barnabas/common/task-thread';
import {
  BarnabasError,
  decompress,
  DecompressionPostponed,
  DEFAULT_MAX_DECOMPRESSED_BYTES,
  errorFromProto,
  SHORT_DECOMPRESSED_BYTES,
} from '../index.js';
import type { CompressionType, Decompress, v1 } from '../index.js';
import * as tasks from './large-batch-tasks.js';

/** The codec's output, and one copy of it. */
const TASK_BYTES = 2 * DEFAULT_MAX_DECOMPRESSED_BYTES;

const thread = new TaskThread<typeof tasks>(path.join(__dirname, '../../dist/large-batches/large-batch-tasks.js'));
/** By event loop: resolves when its latest decompression has been used. */
const previous = new WeakMap<TimeSlicer, Promise<void>>();

export type Slicing = Pick<ServerTimers, 'slicer' | 'workers'>;

function tryShort(type: CompressionType, data: Uint8Array, maxBytes: number): Buffer | undefined {
  if (maxBytes <= SHORT_DECOMPRESSED_BYTES) return decompress(type, data, maxBytes);
  try {
    return decompress(type, data, SHORT_DECOMPRESSED_BYTES);
  } catch (error) {
    if (!(error instanceof BarnabasError) || error.errorName !== 'MESSAGE_TOO_LARGE') throw error;
  }
  return undefined;
}

/** For optional work that cannot wait. The error is not MESSAGE_TOO_LARGE, which readers turn into a placeholder. */
export const decompressIfShort: Decompress = (type, data, maxBytes) => {
  const content = tryShort(type, data, maxBytes);
  if (content !== undefined) return content;
  throw new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'The batch is too large to decompress on the event loop');
};

/** Decompresses small batches at once, and postpones large ones. The reader gets a BarnabasError of `beforeStart`. */
export function decompressInWorker(timers: Slicing, options: Omit<TaskOptions, 'bytes'> = {}): Decompress {
  return (type, data, maxBytes) => {
    const content = tryShort(type, data, maxBytes);
    if (content !== undefined) return content;
    // A view would be sent with the whole message that it is part of, which its reader may also release.
    const ready = decompressInTurn(timers, { type, data: new Uint8Array(data), maxBytes }, options);
    previous.set(
      timers.slicer,
      ready.then(() => waitForSlicedJobs(timers.slicer)),
    );
    throw new DecompressionPostponed(ready);
  };
}

/** Like `decompressInWorker`, but skips the work of a reader that has closed. */
export function decompressUnlessClosed(timers: Slicing, isClosed: () => boolean): Decompress {
  return decompressInWorker(timers, {
    beforeStart: () => {
      if (isClosed())
        throw new BarnabasError('NETWORK_EXCEPTION', 'The reader closed before its batch was decompressed');
    },
  });
}

async function decompressInTurn(
  { slicer, workers }: Slicing,
  input: tasks.Decompression,
  options: TaskOptions,
): Promise<Decompress> {
  await previous.get(slicer);
  try {
    const outcome = await thread.runOn(workers, tasks, 'decompressBatch', input, { ...options, bytes: TASK_BYTES });
    if ('error' in outcome) throw errorFromProto(outcome.error);
    return () => Buffer.from(outcome.buffer, outcome.byteOffset, outcome.length);
  } catch (error) {
    if (!(error instanceof BarnabasError)) return decompress;
    return () => {
      throw error;
    };
  }
}

async function waitForSlicedJobs(slicer: TimeSlicer): Promise<void> {
  await slicer.nextTurn();
  await slicer.run(oneStep());
}

function* oneStep(): Steps {
  yield;
}

export async function filterInWorker(
  { workers }: Slicing,
  batch: Buffer,
  filter: v1.RecordFilter,
): Promise<ReturnType<typeof tasks.filterBatch>> {
  const input = { batch: new Uint8Array(batch), filter };
  const result = await thread
    .runOn(workers, tasks, 'filterBatch', input, { bytes: TASK_BYTES })
    .catch(() => tasks.filterBatch(input));
  return { ...result, batches: Buffer.from(result.batches) };
}

export function compressInWorker({ workers }: Slicing, type: CompressionType, data: Uint8Array): Promise<Uint8Array> {
  const input = { type, data };
  return thread
    .runOn(workers, tasks, 'compressRecords', input, { bytes: 3 * data.length })
    .catch(() => tasks.compressRecords(input));
}
