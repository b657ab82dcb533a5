/** Lists and watches against a scripted API. */
import { silentLogger } from '@barnabas/common';
import { followResources } from './watch-resources.js';
import { KubernetesError } from './kubernetes-api.js';
import type { KubernetesApi, WatchEvent } from './kubernetes-api.js';

const resourceNamed = (name: string, resourceVersion: string) => ({ metadata: { name, resourceVersion } });

/** Serves the given lists and watches in order. The last watch stays open until the test ends. */
async function follow(
  lists: readonly (readonly string[])[],
  watches: readonly (readonly WatchEvent[] | Error)[],
  pauses: number[] = [],
) {
  const reported: string[] = [];
  const stop = new AbortController();
  let [listed, watched] = [0, 0];
  const api: Pick<KubernetesApi, 'send' | 'watch'> = {
    send: <T>() => {
      const names = lists[listed++] ?? [];
      reported.push(`list ${listed}`);
      const list = {
        metadata: { resourceVersion: `${listed}00` },
        items: names.map((name) => resourceNamed(name, '1')),
      };
      return Promise.resolve(list as T);
    },
    async *watch(_path, version) {
      const events = watches[watched++];
      if (events === undefined) return stop.abort();
      reported.push(`watch from ${version}`);
      if (events instanceof Error) throw events;
      yield* events;
      await Promise.resolve();
    },
  };
  const options = {
    api: api as KubernetesApi,
    path: '/x',
    logger: silentLogger,
    clock: { monotonic: () => 0 },
    onListed: () => undefined,
    onChange: ({ metadata }: { readonly metadata: { readonly name: string } }) =>
      void reported.push(`+${metadata.name}`),
    onDeleted: (name: string) => void reported.push(`-${name}`),
  };
  await followResources(options, stop.signal, async (ms) => void pauses.push(ms));
  return reported;
}

test('a closed Kubernetes watch resumes from the last resource version, which bookmarks advance', async () => {
  const events: readonly WatchEvent[] = [
    { type: 'ADDED', object: resourceNamed('b', '101') },
    { type: 'DELETED', object: resourceNamed('a', '102') },
    { type: 'BOOKMARK', object: { metadata: { resourceVersion: '150' } } },
  ];
  expect(await follow([['a']], [events, []])).toEqual([
    ...['list 1', '+a', 'watch from 100', '+b', '-a', 'watch from 150'],
  ]);
});

test.each([
  [
    '410 Gone as a watch event',
    [{ type: 'ERROR', object: { kind: 'Status', metadata: {}, code: 410, message: 'too old' } }] as const,
  ],
  ['410 Gone as the response', new KubernetesError(410, 'Gone')],
  ['a broken connection', new Error('ECONNRESET')],
])(
  'a Kubernetes watch that fails (%s) is followed by a new list, which also reveals missed deletions',
  async (_, gone) => {
    expect(
      await follow(
        [
          ['a', 'b'],
          ['b', 'c'],
        ],
        [gone, []],
      ),
    ).toEqual([...['list 1', '+a', '+b', 'watch from 100', 'list 2', '-a', '+b', '+c', 'watch from 200']]);
  },
);

test.each([
  ['fail although every list succeeds', new KubernetesError(403, 'Forbidden')],
  ['end at once without an event', []],
])('the operator increases its backoff while Kubernetes watches %s', async (_, watch) => {
  const pauses: number[] = [];
  await follow([], Array<typeof watch>(8).fill(watch), pauses);
  const min = [800, 1600, 3200, 6400, 12_800, 25_600, 30_000, 30_000];
  expect(pauses.map((ms, index) => Math.floor(ms / (min[index] ?? 0)))).toEqual(min.map(() => 1));
});

test.each([
  [404, 1],
  [500, 0],
])('only a kind without a definition counts as listed after status %i', async (status, times) => {
  const stop = new AbortController();
  let listed = 0;
  const options = {
    api: { send: () => Promise.reject(new KubernetesError(status, 'failed')) } as unknown as KubernetesApi,
    path: '/x',
    logger: silentLogger,
    clock: { monotonic: () => 0 },
    onListed: () => void listed++,
    onChange: () => undefined,
    onDeleted: () => undefined,
  };
  await followResources(options, stop.signal, async () => stop.abort());
  expect(listed).toBe(times);
});
