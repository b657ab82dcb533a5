/**
 * Finds a topic's partitions on a broker without visiting the others. The table has one row for each partition, and one
 * character for each replica. It is a string because that takes at most two bytes for each replica, has little overhead
 * for a small topic, and is searched natively.
 */
import type { PartitionImage } from './topic-image.js';

/** Fewer than the argument limit of a call. */
const CODES_PER_CALL = 4_096;

/** 0 pads a short row. Brokers may share a character, so a match must be confirmed. */
const codeOf = (brokerId: number): number => 1 + (brokerId % 0xffff);

export function replicaTableOf(partitions: readonly PartitionImage[]): string {
  let width = 0;
  for (const { replicas } of partitions) width = Math.max(width, replicas.length);
  const pieces: string[] = [];
  let codes: number[] = [];
  for (const { replicas } of partitions) {
    for (let column = 0; column < width; column++)
      codes.push(column < replicas.length ? codeOf(replicas[column] ?? 0) : 0);
    if (codes.length < CODES_PER_CALL) continue;
    pieces.push(String.fromCharCode(...codes));
    codes = [];
  }
  return [...pieces, String.fromCharCode(...codes)].join('');
}

/** The numbers of the partitions with a replica on the broker, in ascending order. */
export function searchReplicaTable(table: string, partitions: readonly PartitionImage[], brokerId: number): number[] {
  const numbers: number[] = [];
  const width = table.length / partitions.length;
  const code = String.fromCharCode(codeOf(brokerId));
  for (let at = table.indexOf(code); at >= 0; ) {
    const number = Math.floor(at / width);
    if (partitions[number]?.replicas.includes(brokerId) === true) numbers.push(number);
    at = table.indexOf(code, (number + 1) * width);
  }
  return numbers;
}
