/** Binary search in sorted lists. */

/**
 * The index of the first item that `isBefore` does not hold for, or the length where it holds for all. It must hold for the
 * first items, from the index `from` on, and for no later ones.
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
