/** Binary search in sorted lists. */

/**
 * Returns the index of the first item for which `isBefore` is false, or the length if there is no such item. From index
 * `from` on, all items for which it is true must precede all others.
 */
export function firstNotBefore<T>(items: readonly T[], isBefore: (item: T) => boolean, from = 0): number {
  let low = from;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
