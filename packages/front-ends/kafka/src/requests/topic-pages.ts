/** Reads topics a page at a time, so that a request never holds the decoded metadata of a whole cluster. */
import { MAX_PAGE_SIZE, readAllPages, v1 } from '@barnabas/protocol';
import type { PageRequest } from '@barnabas/protocol';
import type { AdminPorts } from './request-handler.js';

type Ports = Pick<AdminPorts, 'channel' | 'cluster'>;

/** The visible topics without their partitions, sorted by name. */
export function topicHeaders(channel: Ports['channel']): Promise<v1.Topic[]> {
  const fetchPage = async (page: PageRequest) => {
    const request = v1.GetMetadataRequest.create({ ...page, summaries: true });
    const { topics, nextPageToken } = await channel.client(v1.MetadataServiceDefinition).getMetadata(request);
    return { items: topics, nextPageToken };
  };
  return readAllPages(fetchPage, ({ name }) => name);
}

/** The visible topics in the order of their names, beginning at `from` or shortly before. Yields at least one page. */
export async function* pagesOfAllTopics(
  { channel }: Ports,
  from = '',
): AsyncGenerator<v1.GetMetadataResponse, void, undefined> {
  // This node serves the pages, and its tokens are topic names, which contain only characters before "~".
  let pageToken =
    from === ''
      ? undefined
      : `${from.slice(0, -1)}${String.fromCharCode(Math.max(0, from.charCodeAt(from.length - 1) - 1))}~`;
  do {
    const request = v1.GetMetadataRequest.create({ pageSize: MAX_PAGE_SIZE, pageToken });
    const response = await channel.client(v1.MetadataServiceDefinition).getMetadata(request);
    yield response;
    pageToken = response.nextPageToken;
  } while (pageToken !== undefined);
}

/** The named topics in the given order. Yields at least one page. */
export async function* pagesOfNamedTopics(
  { channel, cluster }: Ports,
  names: readonly string[],
  allowAutoTopicCreation: boolean,
): AsyncGenerator<v1.GetMetadataResponse, void, undefined> {
  const distinct = [...new Set(names)];
  let end = 0;
  do {
    const start = end;
    for (let size = 0; end < distinct.length && size < MAX_PAGE_SIZE; end++)
      size += Math.max(1, cluster.metadata.partitionsOf(distinct[end] as string));
    const topics = distinct.slice(start, end);
    // An empty list of names would return all topics.
    const request = { topics, brokersOnly: topics.length === 0, allowAutoTopicCreation };
    yield await channel.client(v1.MetadataServiceDefinition).getMetadata(request);
  } while (end < distinct.length);
}
