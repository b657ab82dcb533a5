/** Converts large exports from and to JSON in a worker thread, for json-conversion.ts. */
import { BarnabasError, errorToProto, otlp } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';

export interface Conversion {
  readonly signal: otlp.Signal;
  readonly bytes: Uint8Array;
}

export function fromJson({ signal, bytes }: Conversion): otlp.ExportRequest | { error: v1.Error } {
  try {
    return otlp.requestFromJson(signal, Buffer.from(bytes).toString());
  } catch (error) {
    if (error instanceof BarnabasError) return { error: errorToProto(error) };
    throw error;
  }
}

export function toJson({ signal, bytes }: Conversion): Uint8Array {
  return Buffer.from(otlp.toOtlpJson(signal, Buffer.from(bytes)));
}
