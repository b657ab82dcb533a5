import { systemClock } from '@barnabas/common/node';
import { v1 } from '@barnabas/protocol';
import type { CallerView } from './gateway-access.js';
import { search } from './search.js';
import type { Search, SearchEvent } from './search.js';

const END = 1_000_000;
const CRITERIA: Search = {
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

/** A fake gateway with a single-partition topic that delivers records continuously unless it is paused. */
function endless(onRecord: (read: number) => void): CallerView {
  let read = 0;
  const consume = ({ start }: v1.ConsumeRequest, { signal }: { signal: AbortSignal }) => {
    let offset = start?.position?.$case === 'offset' ? start.position.offset : 0;
    let [isPaused, isDone] = [false, false];
    let listener: { onMessage(message: unknown): void; onClose(error?: Error): void };
    const deliver = (): void => {
      if (isPaused || isDone) return;
      onRecord((read += 1));
      const record = v1.ConsumedRecord.create({ offset, value: Buffer.from('x') });
      offset += 1;
      listener.onMessage({ records: [record] });
      queueMicrotask(deliver);
    };
    const end = () => {
      isDone = true;
      listener.onClose();
    };
    signal.addEventListener('abort', end);
    return {
      handle(input: typeof listener) {
        listener = input;
        queueMicrotask(deliver);
      },
      pause: () => (isPaused = true),
      resume() {
        isPaused = false;
        deliver();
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

test('a record search yields to the event loop, and stops when it is aborted', async () => {
  const stop = new AbortController();
  const event: SearchEvent[] = [];
  let recordsRead = 0;
  const view = endless((read) => {
    recordsRead = read;
    if (read === 5_000) throw new Error('the search was not stopped');
  });
  setImmediate(() => setImmediate(() => stop.abort()));
  await search(view, CRITERIA, (item) => event.push(item), stop.signal);
  expect(recordsRead).toBeLessThan(100);
  expect(event).toEqual([{ progress: { read: 0, total: END } }]);
});

test('a record search fails when the caller’s credentials expire', async () => {
  const rejected = new Error('ended');
  const view = {
    ...endless(() => {}),
    check() {
      throw rejected;
    },
  };
  await expect(search(view, CRITERIA, () => {}, new AbortController().signal)).rejects.toBe(rejected);
});

test.each(['oldest', 'newest'] as const)(
  'a search from the %s record skips gaps of billions of offsets',
  async (order) => {
    const offsets = [1e10, 1e10 + 1, 2e10];
    let reads = 0;
    const consume = ({ start }: v1.ConsumeRequest) => ({
      handle(listener: { onMessage(message: unknown): void; onClose(): void }) {
        if (++reads > 10) throw new Error('the search walks through a gap');
        const from = start?.position?.$case === 'offset' ? start.position.offset : 0;
        const records = offsets
          .filter((offset) => offset >= from)
          .map((offset) => v1.ConsumedRecord.create({ offset }));
        listener.onMessage({ records });
        listener.onClose();
      },
      pause() {},
      resume() {},
      cancel() {},
    });
    const listOffsets = async ([{ spec }]: [{ spec: string | { atOffset: number } }]) => {
      if (typeof spec === 'string') return [{ offset: spec === 'earliest' ? 0 : 3e10 }];
      return [{ offset: offsets.find((offset) => offset >= spec.atOffset) ?? -1 }];
    };
    const view = endless(() => undefined);
    Object.assign(view.client.admin(), { listOffsets });
    Object.assign(view.log, { consume });
    const events: SearchEvent[] = [];
    await search(
      view,
      { ...CRITERIA, text: undefined, order },
      (event) => events.push(event),
      new AbortController().signal,
    );
    const found = events.flatMap((event) => ('records' in event ? event.records : [])).map(({ offset }) => offset);
    expect(found).toEqual(order === 'oldest' ? offsets : offsets.toReversed());
  },
);
