import { systemClock } from '@barnabas/common/node';
import { v1 } from '@barnabas/protocol';
import type { CallerView } from './access.js';
import { search } from './search.js';
import type { Search, SearchNews } from './search.js';

const END = 1_000_000;
const ASKED: Search = {
  topic: 'big',
  partition: undefined,
  order: 'oldest',
  limit: 10,
  fromOffset: undefined,
  since: undefined,
  until: undefined,
  key: undefined,
  text: 'nowhere',
  where: undefined,
  next: undefined,
};

/** A gateway whose topic has one partition, and gives a record whenever it may: without a pause, for ever. */
function endless(onRecord: (read: number) => void): CallerView {
  let read = 0;
  const consume = ({ start }: v1.ConsumeRequest, { signal }: { signal: AbortSignal }) => {
    let offset = start?.position?.$case === 'offset' ? start.position.offset : 0;
    let [isPaused, isOver] = [false, false];
    let listener: { onMessage(message: unknown): void; onClose(error?: Error): void };
    const give = (): void => {
      if (isPaused || isOver) return;
      onRecord((read += 1));
      const record = v1.ConsumedRecord.create({ offset, value: Buffer.from('x') });
      offset += 1;
      listener.onMessage({ records: [record] });
      queueMicrotask(give);
    };
    const end = () => {
      isOver = true;
      listener.onClose();
    };
    signal.addEventListener('abort', end);
    return {
      handle(given: typeof listener) {
        listener = given;
        queueMicrotask(give);
      },
      pause: () => (isPaused = true),
      resume() {
        isPaused = false;
        give();
      },
      cancel: end,
    };
  };
  const admin = {
    describeTopics: async () => [{ partitions: [{ partition: 0 }] }],
    listOffsets: async ([{ spec }]: [{ spec: string }]) => [{ offset: spec === 'earliest' ? 0 : END }],
    schemas: () => ({ list: async () => [] }),
  };
  const client = { admin: () => admin, router: { environment: { clock: systemClock } } };
  return { principal: '', client, log: { consume }, check() {}, close: async () => {} } as unknown as CallerView;
}

test('a search lets the rest of the process take turns, and ends when it is stopped', async () => {
  const stop = new AbortController();
  const news: SearchNews[] = [];
  let most = 0;
  const view = endless((read) => {
    most = read;
    if (read === 5_000) throw new Error('the search was not stopped');
  });
  setImmediate(() => setImmediate(() => stop.abort()));
  await search(view, ASKED, (one) => news.push(one), stop.signal);
  expect(most).toBeLessThan(100);
  expect(news).toEqual([{ progress: { read: 0, total: END } }]);
});

test('a search ends when its caller’s credentials do', async () => {
  const refused = new Error('ended');
  const view = {
    ...endless(() => {}),
    check() {
      throw refused;
    },
  };
  await expect(search(view, ASKED, () => {}, new AbortController().signal)).rejects.toBe(refused);
});
