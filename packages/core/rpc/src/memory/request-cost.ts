/** Estimates the memory that a request keeps alive until its response. */

/** The message itself, the batch that is built from it, and the message that forwards or replicates that batch. */
const COPIES = 3;
/** A decoded object or a Buffer view, with its share of the handler's bookkeeping. */
const OBJECT_BYTES = 128;
/** Items that are examined in each list. */
const SAMPLES = 4;
const MAX_DEPTH = 12;
/** The objects of a smaller request are not worth counting. */
const COUNT_FROM_BYTES = 4096;

/** The cost that is known from a message's length. */
export function encodedCost(bytes: number): number {
  return COPIES * bytes;
}

/** The cost of the decoded objects. For tiny records it is many times the message's length. */
export function decodedCost(message: unknown, bytes: number): number {
  return bytes < COUNT_FROM_BYTES ? 0 : OBJECT_BYTES * Math.min(bytes, countObjects(message, 0));
}

function countObjects(value: unknown, depth: number): number {
  if (typeof value !== 'object' || value === null) return 0;
  if (ArrayBuffer.isView(value) || depth === MAX_DEPTH) return 1;
  let count = 0;
  if (Array.isArray(value)) {
    const step = Math.ceil(value.length / SAMPLES);
    for (let index = 0; index < value.length; index += step)
      count += Math.min(step, value.length - index) * countObjects(value[index], depth + 1);
    return count;
  }
  for (const name in value) count += countObjects((value as Record<string, unknown>)[name], depth + 1);
  return count + 1;
}
