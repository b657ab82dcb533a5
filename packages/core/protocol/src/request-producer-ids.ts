/**
 * Producer ids reserved for single requests. A request with a client-chosen id is written under one of them, so that
 * partitions deduplicate its retries as they do for any idempotent producer. The controller never allocates these ids.
 */

/** The first producer id reserved for single requests. The range extends to the largest safe integer. */
export const FIRST_REQUEST_PRODUCER_ID = 2 ** 52;

/**
 * The minimum time for which partitions remember a request. It is shorter than for other producers because requests can
 * be numerous.
 */
export const REQUEST_MEMORY_MS = 600_000;

/** Whether the producer id is reserved for deduplicating single requests. */
export function isRequestProducer(producerId: number): boolean {
  return producerId >= FIRST_REQUEST_PRODUCER_ID;
}

/**
 * The batch of a request has a sequence number from here on, which is a checksum of its content. A partition accepts it
 * as the producer's first. A retry then is a duplicate, and other content under the same id is out of sequence.
 */
export const FIRST_CONTENT_SEQUENCE = 2 ** 30;
