/** Checks the documented behaviour of examples/news-pipeline and examples/metrics in the test driver. */
import { once } from 'node:events';
import http from 'node:http';
import type { IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Serdes, TopologyTestDriver } from '@barnabas/streams';
import { Charts } from '../../examples/metrics/charts';
import { metricsTopology, minutes, samples } from '../../examples/metrics/topology';
import { FeedServer } from '../../examples/news-pipeline/feed-server';
import { parseFeed } from '../../examples/news-pipeline/rss';
import { newsPipeline } from '../../examples/news-pipeline/topology';
import type { NewsArticle } from '../../examples/news-pipeline/topology';

/** Node's fetch keeps a Jest worker alive. */
async function open(url: string): Promise<IncomingMessage> {
  const [response] = (await once(http.get(url, { agent: false }), 'response')) as [IncomingMessage];
  return response.setEncoding('utf8');
}

async function get(url: string): Promise<string> {
  let text = '';
  for await (const chunk of await open(url)) text += String(chunk);
  return text;
}

test('the news example deduplicates articles, converts them to plain text, and routes them by subject', async () => {
  const web = new FeedServer();
  await web.listen();
  const driver = new TopologyTestDriver(newsPipeline(get));
  const items = driver.createInputTopic('feed-items', { key: Serdes.string, value: Serdes.json() });
  const crawl = async (published: number) => {
    web.published = published;
    for (const feed of web.feeds) for (const item of parseFeed(await get(feed))) items.pipeInput(feed, item);
    await driver.settled();
  };
  const articles = driver.createOutputTopic('articles', { key: Serdes.string, value: Serdes.json<NewsArticle>() });
  await crawl(2);
  await crawl(2);
  // Pages are fetched concurrently, so their order is undefined.
  const found = articles.readKeyValuesToList();
  expect(found.toSorted(([a], [b]) => (String(a) < String(b) ? -1 : 1))).toEqual([
    [
      `${web.address}/articles/0`,
      {
        subject: 'railways',
        title: 'Night trains are back',
        link: `${web.address}/articles/0`,
        text: 'After twenty years a sleeper leaves for the coast again.',
      },
    ],
    [`${web.address}/articles/1`, expect.objectContaining({ title: 'Beans & maize share a bed' })],
  ]);
  driver.createInputTopic('reads').pipeInput('ann', `${web.address}/articles/0`);
  await crawl(5);
  expect(driver.createOutputTopic('recommendations').readKeyValuesToList()).toEqual([
    ['ann', 'The last signal box of the valley'],
  ]);
  web.close();
});

test('the metrics example aggregates per service and minute, and raises and clears an error alert', () => {
  const driver = new TopologyTestDriver(metricsTopology());
  const input = driver.createInputTopic('process-metrics', samples);
  const report = (service: string, second: number, requests: number, errors = 0) =>
    input.pipeInput(
      service,
      { host: `${service}-1`, cpuPercent: second, memoryMb: 50, requests, errors },
      second * 1_000,
    );
  report('mail', 1, 30);
  report('mail', 3, 10);
  for (const second of [5, 6, 7]) report('checkout', second, 15, 5);
  report('checkout', 61, 30);
  const shown = driver.createOutputTopic('service-minutes', minutes).readKeyValuesToList();
  expect(shown[1]).toEqual(['mail@0', { samples: 2, cpuPercent: 2, memoryMb: 50, requests: 40, errors: 0 }]);
  expect(shown.at(-1)?.[0]).toBe('checkout@60000');
  expect(driver.createOutputTopic('alerts').readKeyValuesToList()).toEqual([
    ['checkout', '33% of requests are failing'],
    ['checkout', 'recovered'],
  ]);
});

test('the metrics example sends a late dashboard the latest minutes and alerts, then live updates', async () => {
  const charts = new Charts();
  await new Promise<void>((resolve) => charts.server.listen(0, '127.0.0.1', resolve));
  const address = `http://127.0.0.1:${(charts.server.address() as AddressInfo).port}`;
  expect(await get(address)).toContain('EventSource');
  charts.show({ service: 'mail', alert: 'old' });
  charts.show({ service: 'mail', alert: 'new' });
  const stream = (await open(`${address}/events`))[Symbol.asyncIterator]();
  const next = async () => ((await stream.next()) as IteratorResult<string>).value;
  expect(await next()).toBe('data: {"service":"mail","alert":"new"}\n\n');
  charts.show({ service: 'mail', alert: 'newest' });
  expect(await next()).toBe('data: {"service":"mail","alert":"newest"}\n\n');
  await stream.return?.();
  charts.close();
});
