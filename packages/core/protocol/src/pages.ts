/**
 * The rule for lists with pages. A list is sorted by a unique key, and a page token is the key of the last item that was
 * returned. Any node can therefore continue a list, and an item that exists throughout appears exactly once.
 * Protocol: docs/protocols/wire.md, section 11.
 */
import { ConcurrencyLimit } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from './errors.js';
import type { ErrorMessage } from './errors.js';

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

/** How a list is ordered, and how much of a page each item takes. */
export interface ListOrder<T> {
  /** The item's unique key. */
  readonly keyOf: (item: T) => string;
  /** The number of items that this one counts as. */
  readonly sizeOf: (item: T) => number;
}

/** Long ids count several times, so that a full page still fits into a message. */
const sizeOfText = (length: number): number => 1 + Math.floor(length / 256);

/** The size of a group in a page. */
export function groupPageSize({
  groupId,
  protocolType = '',
}: {
  readonly groupId: string;
  readonly protocolType?: string;
}): number {
  return sizeOfText(groupId.length + protocolType.length);
}

/** The order of consumer groups and of share groups. */
export const GROUP_ORDER: ListOrder<{ readonly groupId: string }> = {
  keyOf: ({ groupId }) => groupId,
  sizeOf: groupPageSize,
};

/** The order of transactional ids. */
export const TRANSACTION_ORDER: ListOrder<{ readonly transactionalId: string }> = {
  keyOf: ({ transactionalId }) => transactionalId,
  sizeOf: ({ transactionalId }) => sizeOfText(transactionalId.length),
};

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

/** Takes the requested page of the items that the caller may see. The items may be in any order. */
export function takeVisiblePage<T>(
  items: readonly T[],
  request: AuthorizedList<PageRequest>,
  { keyOf, sizeOf }: ListOrder<T>,
): Page<T> {
  const visible = items.filter((item) => isAfter(keyOf(item), request) && (request.isVisible?.(keyOf(item)) ?? true));
  visible.sort((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1));
  return takePage(visible, request, keyOf, sizeOf);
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

/** A page from coordinators, with the errors of those whose items are missing. */
export interface CoordinatorPage<T> extends Page<T> {
  /** One for each coordinator that did not respond. */
  readonly errors: ErrorMessage[];
}

/**
 * Collects the requested page from several brokers. They may return items that the caller cannot see, so their tokens
 * are not passed on. Two brokers may list the same item while its coordinator moves, and the later one wins.
 */
export async function collectPage<T, Broker>(
  brokers: readonly Broker[],
  request: AuthorizedList<PageRequest>,
  order: ListOrder<T>,
  fetchPage: (broker: Broker, page: PageRequest) => Promise<CoordinatorPage<T>>,
): Promise<CoordinatorPage<T>> {
  const whole = { pageSize: pageSizeOf(request) === Infinity ? undefined : MAX_PAGE_SIZE };
  const pageSize = pageSizePerNode(whole, brokers.length);
  const errors: ErrorMessage[] = [];
  for (let { pageToken } = request; ; ) {
    const share = { pageSize, pageToken };
    const pages = await Promise.all(brokers.map((broker) => fetchPage(broker, share)));
    errors.push(...pages.flatMap((page) => page.errors));
    const merged = mergePages(pages, { ...whole, pageToken }, order.keyOf, order.sizeOf);
    pageToken = merged.nextPageToken;
    const { items, nextPageToken = pageToken } = takeVisiblePage(merged.items, request, order);
    const last = items.at(-1);
    if (nextPageToken === undefined) return { items, errors, nextPageToken };
    if (last !== undefined) return { items, errors, nextPageToken: order.keyOf(last) };
  }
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

/** Like `readAllPages`, for responses with the errors of coordinators. Returns the errors of all pages. */
export async function readCoordinatorPages<
  T,
  Response extends { errors: ErrorMessage[]; nextPageToken?: string | undefined },
>(
  fetchPage: (request: PageRequest) => Promise<Response>,
  itemsOf: (response: Response) => T[],
  { keyOf }: ListOrder<T>,
): Promise<{ readonly items: T[]; readonly errors: ErrorMessage[] }> {
  const errors: ErrorMessage[] = [];
  const items = await readAllPages(async (request) => {
    const response = await fetchPage(request);
    errors.push(...response.errors);
    return { items: itemsOf(response), nextPageToken: response.nextPageToken };
  }, keyOf);
  return { items, errors };
}

const MAX_CONCURRENT_BROKERS = 8;

/**
 * Reads a list whose request names brokers, where an empty list means all. If the response exceeds a message, each
 * broker becomes a page.
 */
export async function readByBroker<T>(
  brokers: readonly number[],
  allBrokers: () => Promise<readonly number[]>,
  fetchPage: (brokers: readonly number[]) => Promise<T[]>,
): Promise<T[]> {
  try {
    return await fetchPage(brokers);
  } catch (error) {
    if (toBarnabasError(error).errorName !== 'MESSAGE_TOO_LARGE' || brokers.length === 1) throw error;
  }
  const ids = [...new Set(brokers.length > 0 ? brokers : await allBrokers())].sort((one, other) => one - other);
  const limit = new ConcurrencyLimit(MAX_CONCURRENT_BROKERS);
  return (await Promise.all(ids.map((id) => limit.run(() => fetchPage([id]))))).flat();
}

/** The error for a list that was requested whole, and does not fit into a message. */
export function listTooLarge(maxBytes: number): BarnabasError {
  return new BarnabasError(
    'MESSAGE_TOO_LARGE',
    `The list exceeds the limit of ${maxBytes} bytes for a message. Request it in pages with page_size, which current clients do, or request fewer items.`,
    { limit: maxBytes },
  );
}
