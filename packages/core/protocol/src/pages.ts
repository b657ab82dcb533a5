/**
 * The rule for lists with pages. A list is sorted by a unique key, and a page token is the key of the last item that was
 * returned. Any node can therefore continue a list, and an item that exists throughout appears exactly once.
 * Protocol: docs/protocols/wire.md, section 11.
 */
import { BarnabasError } from './errors.js';

/** The largest page. Nodes lower larger sizes to it. */
export const MAX_PAGE_SIZE = 10_000;

/** The page fields of a request. */
export interface PageRequest {
  /** Absent or 0 for the whole list. */
  readonly pageSize?: number | undefined;
  /** Absent or empty for the first page. */
  readonly pageToken?: string | undefined;
}

/** A part of a list. */
export interface Page<T> {
  /** Sorted by key. */
  readonly items: T[];
  /** Undefined on the last page. */
  readonly nextPageToken: string | undefined;
}

/** A request after access control. It is filtered before it is paged, so that no token names a hidden resource. */
export type AuthorizedList<Request> = Request & { readonly isVisible?: (name: string) => boolean };

/** The size of the requested page, or Infinity for the whole list. Throws INVALID_REQUEST if it is negative. */
export function pageSizeOf({ pageSize = 0 }: PageRequest): number {
  if (pageSize >= 0) return pageSize === 0 ? Infinity : Math.min(pageSize, MAX_PAGE_SIZE);
  throw new BarnabasError('INVALID_REQUEST', `page_size ${pageSize} is negative. Use 1 to ${MAX_PAGE_SIZE}.`);
}

/** The key of a partition: sorts by topic, and then by number. */
export function partitionPageKey({ topic, partition }: { readonly topic: string; readonly partition: number }): string {
  return `${topic} ${String(partition + 2 ** 31).padStart(10, '0')}`;
}

/** The size of a group in a page. Long ids count several times, so that a full page still fits into a message. */
export function groupPageSize({
  groupId,
  protocolType,
}: {
  readonly groupId: string;
  readonly protocolType: string;
}): number {
  return 1 + Math.floor((groupId.length + protocolType.length) / 256);
}

const isAfter = (key: string, { pageToken = '' }: PageRequest): boolean => pageToken === '' || key > pageToken;

/** Takes the requested page from items that are sorted by key. An item that is larger than a page is returned alone. */
export function takePage<T>(
  sorted: Iterable<T>,
  request: PageRequest,
  keyOf: (item: T) => string,
  sizeOf: (item: T) => number = () => 1,
): Page<T> {
  const items: T[] = [];
  let [remaining, lastKey] = [pageSizeOf(request), ''];
  for (const item of sorted) {
    const key = keyOf(item);
    if (!isAfter(key, request)) continue;
    remaining -= sizeOf(item);
    if (remaining < 0 && items.length > 0) return { items, nextPageToken: lastKey };
    items.push(item);
    lastKey = key;
  }
  return { items, nextPageToken: undefined };
}

/** The page size to request from each of several nodes. It leaves room for nodes with more than their share. */
export function pageSizePerNode(request: PageRequest, nodes: number): number | undefined {
  const size = pageSizeOf(request);
  return size === Infinity ? undefined : Math.min(size, Math.ceil((4 * size) / Math.max(1, nodes)));
}

/**
 * Merges the pages of several nodes. The result ends where the first unfinished one does, because that node may have
 * further items from there on. Of items with the same key, the last one is kept.
 */
export function mergePages<T>(
  pages: readonly Page<T>[],
  request: PageRequest,
  keyOf: (item: T) => string,
  sizeOf: (item: T) => number = () => 1,
): Page<T> {
  const [end] = pages.flatMap(({ nextPageToken }) => nextPageToken ?? []).sort();
  const byKey = new Map(pages.flatMap(({ items }) => items.map((item) => [keyOf(item), item] as const)));
  const keys = [...byKey.keys()].filter((key) => end === undefined || key <= end).sort();
  const { items, nextPageToken = end } = takePage(
    keys,
    request,
    (key) => key,
    (key) => sizeOf(byKey.get(key) as T),
  );
  return { items: items.map((key) => byKey.get(key) as T), nextPageToken };
}

/**
 * Reads a list page by page. A node of an earlier release returns the whole list, even if it is asked to continue one,
 * so items that were already returned are dropped.
 */
export async function* readPages<T>(
  fetchPage: (request: PageRequest) => Promise<Page<T>>,
  keyOf: (item: T) => string,
  pageSize: number = MAX_PAGE_SIZE,
): AsyncGenerator<T[], void, undefined> {
  let pageToken: string | undefined;
  do {
    const request = { pageSize, pageToken };
    const { items, nextPageToken } = await fetchPage(request);
    yield items.filter((item) => isAfter(keyOf(item), request));
    pageToken = nextPageToken;
  } while (pageToken !== undefined);
}

/** Like `readPages`, but returns the whole list. */
export async function readAllPages<T>(...args: Parameters<typeof readPages<T>>): Promise<T[]> {
  const pages: T[][] = [];
  for await (const page of readPages(...args)) pages.push(page);
  return pages.flat();
}

/** The error for a list that was requested whole, and does not fit into a message. */
export function listTooLarge(maxBytes: number): BarnabasError {
  return new BarnabasError(
    'MESSAGE_TOO_LARGE',
    `The list exceeds the limit of ${maxBytes} bytes for a message. Request it in pages with page_size, which current clients do, or request fewer items.`,
    { limit: maxBytes },
  );
}
