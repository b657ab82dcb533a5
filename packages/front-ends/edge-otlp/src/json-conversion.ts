/** Converts exports from and to JSON. JSON.parse and JSON.stringify cannot yield, so large ones go to a worker thread. */
import path from 'node:path';
import { runSliced } from '@barnabas/common';
import type { ServerTimers } from '@barnabas/common';
import { TaskThread } from '@barnabas/common/task-thread';
import type { TaskOptions } from '@barnabas/common/task-thread';
import { BarnabasError, errorFromProto, otlp } from '@barnabas/protocol';
import * as tasks from './json-tasks.js';

/** Input of this size takes about 50 ms. */
const LARGE_BYTES = { json: 2 * 1024 * 1024, protobuf: 512 * 1024 };
/** The most memory that a conversion takes for each byte of input. */
const EXPANSION = 80;

const thread = new TaskThread<typeof tasks>(
  path.join(__dirname, '../dist/json-tasks.js'),
  (message) => new BarnabasError('THROTTLING_QUOTA_EXCEEDED', message),
);

/** Rejects with INVALID_REQUEST. */
export async function requestFromJson(
  timers: ServerTimers,
  signal: otlp.Signal,
  bytes: Buffer,
  options?: Omit<TaskOptions, 'bytes'>,
): Promise<otlp.ExportRequest> {
  if (bytes.length < LARGE_BYTES.json) return runSliced(timers, otlp.requestFromJsonInSteps(signal, bytes.toString()));
  const outcome = await thread.runOn(
    timers.workers,
    tasks,
    'fromJson',
    { signal, bytes },
    { ...options, bytes: EXPANSION * bytes.length },
  );
  if ('error' in outcome) throw errorFromProto(outcome.error);
  return outcome;
}

export async function valuesToJson(
  timers: ServerTimers,
  signal: otlp.Signal,
  values: readonly Buffer[],
  options?: Omit<TaskOptions, 'bytes'>,
): Promise<Buffer[]> {
  const converted: Buffer[] = [];
  for (const bytes of values) {
    if (converted.length > 0) await timers.slicer.pause();
    if (bytes.length < LARGE_BYTES.protobuf) converted.push(Buffer.from(otlp.toOtlpJson(signal, bytes)));
    else {
      const json = await thread.runOn(
        timers.workers,
        tasks,
        'toJson',
        { signal, bytes },
        { ...options, bytes: EXPANSION * bytes.length },
      );
      converted.push(Buffer.from(json.buffer, json.byteOffset, json.length));
    }
  }
  return converted;
}
