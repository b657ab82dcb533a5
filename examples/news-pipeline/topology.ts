// feed-items ─ key by article ─ deduplicate ─ fetch the page and extract its text ─> articles
// reads ─ joined with articles ─ readers of each subject
// articles ─ joined with the readers of their subject ─> recommendations
import { Serdes, Stores, StreamsBuilder } from '@barnabas/streams';
import type { KeyValueStore, Processor, ProcessorContext, StreamRecord, Topology } from '@barnabas/streams';
import { plainText, withoutTracking } from './rss.js';
import type { FeedItem } from './rss.js';

export interface NewsArticle extends FeedItem {
  readonly text: string;
}

const text = Serdes.string;
const items = { key: text, value: Serdes.json<FeedItem>() };
const articleSerdes = { key: text, value: Serdes.json<NewsArticle>() };

export function newsPipeline(fetchPage: (link: string) => Promise<string>): Topology {
  const builder = new StreamsBuilder().addStateStore(Stores.keyValueStore('known', text, text));

  const articles = builder
    .stream('feed-items', items)
    .selectKey((_feed, { link }) => withoutTracking(link))
    .repartition({ ...items, name: 'by-article' })
    .processValues(() => new Deduplicator(), { stores: ['known'] })
    // Pages are fetched concurrently, because each has a different key.
    .mapValues(async (item, link): Promise<NewsArticle> => ({ ...item, link, text: plainText(await fetchPage(link)) }));
  articles.to('articles', articleSerdes);

  const readersOfSubject = builder
    .stream('reads')
    .map((reader, link) => [link, reader])
    .join(articles.toTable(articleSerdes), (reader, { subject }) => ({ reader, subject }), { key: text, value: text })
    .groupBy((_link, { subject }) => subject, { key: text, value: Serdes.json() })
    .aggregate<readonly string[]>(
      () => [],
      (_subject, { reader }, readers) => (readers.includes(reader) ? readers : [...readers, reader]),
      { name: 'readers-of-subject' },
    );

  articles
    .selectKey((_link, { subject }) => subject)
    .join(readersOfSubject, ({ title }, readers) => ({ title, readers }), articleSerdes)
    .flatMap((_subject, { title, readers }) => readers.map((reader) => [reader, title] as const))
    .to('recommendations', { key: text, value: text });
  return builder.build();
}

/** Forwards only the first record of each key. */
class Deduplicator implements Processor<string, FeedItem, string, FeedItem> {
  #context: ProcessorContext<string, FeedItem> | undefined;

  init(context: ProcessorContext<string, FeedItem>): void {
    this.#context = context;
  }

  process(record: StreamRecord<string, FeedItem>): void {
    const known = this.#context?.getStateStore<KeyValueStore<string, string>>('known');
    if (known?.putIfAbsent(record.key, record.value.title) === null) this.#context?.forward(record);
  }
}
