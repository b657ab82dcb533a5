/** Writes a record that is small only while it is compressed, as a Kafka producer can and the libraries cannot. */
import type { BarnabasClient } from '@barnabas/client';
import { BatchBuilder, errorFromProto, v1 } from '@barnabas/protocol';

const MAX_BYTES = 128 * 1024 * 1024;

/** A batch with one record, whose value is `text` followed by spaces. */
export function compressedBatch(text: string, bytes: number): Buffer {
  const builder = new BatchBuilder({ compression: 'gzip', maxBytes: MAX_BYTES, maxBatchBytes: MAX_BYTES });
  const value = Buffer.alloc(bytes, ' ');
  value.write(text);
  builder.tryAppend({ key: null, value, headers: [], timestamp: Date.now() });
  return builder.build();
}

/** Appends the batch to partition 0 through the gateway at `address`. */
export async function appendBatch(
  client: BarnabasClient,
  address: string,
  topic: string,
  batch: Buffer,
): Promise<void> {
  const entries = [{ topic, partition: 0, payload: { $case: 'batch' as const, batch } }];
  const log = client.router.channel(address).client(v1.LogServiceDefinition);
  const [result] = (await log.produce(v1.ProduceRequest.create({ entries }), { timeoutMs: 60_000 })).results;
  if (result?.error !== undefined) throw errorFromProto(result.error);
}
