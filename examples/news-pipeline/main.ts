// Polls the feeds, simulates two readers, and prints their recommendations until Ctrl-C.
// See docs/use-cases/README.md#stream-processing
import { setTimeout as pause } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { Streams } from '@barnabas/streams';
import { FeedServer } from './feed-server.js';
import { parseFeed } from './rss.js';
import { newsPipeline } from './topology.js';
import type { NewsArticle } from './topology.js';

const READERS: Readonly<Record<string, string>> = {
  'Night trains are back': 'ann',
  'Beans & maize share a bed': 'bob',
  'A comet for early risers': 'bob',
};

async function main(): Promise<void> {
  const connection = { bootstrap: process.env['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600' };
  const client = new BarnabasClient(connection);
  const existing = new Set((await client.admin().listTopics()).map(({ name }) => name));
  const topics = ['feed-items', 'reads', 'articles', 'recommendations'].filter((name) => !existing.has(name));
  await client.admin().createTopics(topics.map((name) => ({ name, partitions: 4 })));

  const web = new FeedServer();
  await web.listen();
  const get = async (url: string): Promise<string> => (await fetch(url)).text();
  const streams = new Streams(newsPipeline(get), {
    applicationId: 'news',
    client: connection,
    stateDir: process.env['DATA_DIR'] ?? './data',
    processingGuarantee: 'exactly_once_v2',
  });
  await streams.start();

  const producer = client.producer();
  let isStopping = false;
  const crawl = async (): Promise<void> => {
    while (!isStopping) {
      web.published += 1;
      for (const feed of web.feeds) {
        for (const item of parseFeed(await get(feed))) {
          await producer.send({ topic: 'feed-items', key: feed, value: JSON.stringify(item) });
        }
      }
      await pause(1_000);
    }
  };
  const crawling = crawl();
  process.once('SIGINT', () => {
    isStopping = true;
    void crawling.then(() => streams.close()).then(() => (web.close(), client.close()));
  });

  const consumer = client.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' });
  const partitions = (topic: string) => [0, 1, 2, 3].map((partition) => ({ topic, partition }));
  await consumer.assign([...partitions('articles'), ...partitions('recommendations')]);
  // The loop ends when the client is closed.
  for await (const { topic, key, value } of consumer) {
    const text = value?.toString() ?? '';
    if (topic === 'recommendations') {
      console.log(`for ${key?.toString()}: ${text}`);
      continue;
    }
    const { title, link } = JSON.parse(text) as NewsArticle;
    const reader = READERS[title];
    console.log(`new: ${title}${reader === undefined ? '' : ` (read by ${reader})`}`);
    if (reader !== undefined) await producer.send({ topic: 'reads', key: reader, value: link });
  }
}

void main();
