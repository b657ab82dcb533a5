/** Converts exports from and to JSON. JSON.parse and JSON.stringify cannot yield, so large ones go to a worker thread. */
import path from 'node:path';
import { runSliced } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { TaskThread } from '@barnabas/common/task-thread';
import { errorFromProto, otlp } from '@barnabas/protocol';
import type * as tasks from './json-tasks.js';

/** Input of this size takes about 50 ms. */
const LARGE_BYTES = { json: 2 * 1024 * 1024, protobuf: 512 * 1024 };

const thread = new TaskThread<typeof tasks>(path.join(__dirname, '../dist/json-tasks.js'));

/** Rejects with INVALID_REQUEST. */
export async function requestFromJson(timers: Timers, signal: otlp.Signal, bytes: Buffer): Promise<otlp.ExportRequest> {
  if (bytes.length < LARGE_BYTES.json) return runSliced(timers, otlp.requestFromJsonInSteps(signal, bytes.toString()));
  const outcome = await thread.run('fromJson', { signal, bytes });
  if ('error' in outcome) throw errorFromProto(outcome.error);
  return outcome;
}

export async function valuesToJson(timers: Timers, signal: otlp.Signal, values: readonly Buffer[]): Promise<Buffer[]> {
  const converted: Buffer[] = [];
  for (const bytes of values) {
    if (converted.length > 0) await timers.slicer?.pause();
    const isLarge = bytes.length >= LARGE_BYTES.protobuf;
    converted.push(
      Buffer.from(isLarge ? await thread.run('toJson', { signal, bytes }) : otlp.toOtlpJson(signal, bytes)),
    );
  }
  return converted;
}
