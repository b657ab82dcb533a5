/** The two connectors of rest-calls.ts. They behave like the Java ones that Kafka's responses were recorded with. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Connector, SinkRecord, SinkTask, SinkTaskContext, SourceRecord, SourceTask } from '@barnabas/connect';

const key = (name: string, type: 'string' | 'password' | 'int' | 'boolean', fallback?: string) => ({
  name,
  type,
  importance: 'high' as const,
  documentation: name,
  ...(fallback === undefined ? {} : { default: fallback }),
});

const demoSource: Connector = {
  type: 'source',
  version: '1.0',
  config: [
    key('topic', 'string'),
    key('password', 'password', ''),
    key('limit', 'int', '1000'),
    key('fail', 'boolean', 'false'),
    key('hold.at', 'int', '-1'),
  ],
  taskConfigs: (config, max) =>
    Promise.resolve(Array.from({ length: max }, (_, part) => ({ ...config, part: String(part) }))),
  createTask: (): SourceTask => {
    let at = 0;
    let config: Readonly<Record<string, string>> = {};
    return {
      start: async (given, context) => {
        config = given;
        starts.set(given['topic'] ?? '', (starts.get(given['topic'] ?? '') ?? 0) + 1);
        const [offset] = await context.offsets([{ part: config['part'] }]);
        at = Number(offset?.['at'] ?? 0);
      },
      poll: (): Promise<readonly SourceRecord[]> => {
        if (config['fail'] === 'true') throw new Error('told to fail');
        if (at >= Number(config['limit']) || (at === Number(config['hold.at']) && !gate.isOpen))
          return Promise.resolve([]);
        at += 1;
        const sourcePosition = { sourcePartition: { part: config['part'] }, sourceOffset: { at } };
        const value = `line ${at} of ${config['part']}`;
        return Promise.resolve([
          { ...sourcePosition, topic: config['topic'] ?? '', valueSchema: { type: 'string' }, value },
        ]);
      },
      stop: () => Promise.resolve(),
    };
  },
};

/** For assertions: the records that demo sinks received, and the number of tasks created per topic. */
export const delivered: SinkRecord[] = [];
export const starts = new Map<string, number>();
/** Tasks with `hold.at` write that many lines, and then wait for this gate. */
export const gate = { isOpen: false };

const demoSink: Connector = {
  type: 'sink',
  version: '1.0',
  config: [key('target', 'string')],
  taskConfigs: (config, max) => Promise.resolve(Array.from({ length: max }, () => config)),
  createTask: (): SinkTask => {
    let report: SinkTaskContext['report'];
    return {
      start: (_, context) => {
        report = context.report;
        return Promise.resolve();
      },
      put: async (records) => {
        for (const record of records) {
          if (record.value === 'refused') await report(record, new Error('the target refuses it'));
          else delivered.push(record);
        }
      },
      stop: () => Promise.resolve(),
    };
  },
};

/** SlowSource's polls for part 1 wait for this gate, even if they are asked to stop. */
export const slow = { isOpen: true, events: [] as string[] };

/** Three lines for each of two parts, which its tasks share. */
const slowSource: Connector = {
  type: 'source',
  version: '1.0',
  config: [key('topic', 'string')],
  taskConfigs: (config, max) =>
    Promise.resolve((max === 1 ? ['0,1'] : ['0', '1']).map((parts) => ({ ...config, parts }))),
  createTask: (): SourceTask => {
    let topic = '';
    let counters: { readonly part: string; at: number }[] = [];
    return {
      start: async (config, context) => {
        topic = config['topic'] ?? '';
        const parts = (config['parts'] ?? '').split(',');
        const last = await context.offsets(parts.map((part) => ({ part })));
        counters = parts.map((part, index) => ({ part, at: Number(last[index]?.['at'] ?? 0) }));
        slow.events.push(`${parts.join()} begins`);
      },
      poll: async () => {
        if (counters.some(({ part }) => part === '1') && !slow.isOpen) {
          slow.events.push('waits');
          while (!slow.isOpen) await sleep(5);
        }
        const open = counters.filter(({ at }) => at < 3);
        return open.map((counter) => {
          counter.at += 1;
          const { part, at } = counter;
          const sourcePosition = { sourcePartition: { part }, sourceOffset: { at } };
          return { ...sourcePosition, topic, valueSchema: { type: 'string' }, value: `line ${at} of ${part}` };
        });
      },
      stop: () => {
        slow.events.push(`${counters.map(({ part }) => part).join()} ends`);
        return Promise.resolve();
      },
    };
  },
};

/** The number of parts that GrowingSource finds. Its tasks detect when the number has grown. */
export const growth = { parts: 1 };

const growingSource: Connector = {
  ...slowSource,
  taskConfigs: (config) =>
    Promise.resolve(
      Array.from({ length: growth.parts }, (_, part) => ({
        ...config,
        parts: String(part),
        known: String(growth.parts),
      })),
    ),
  createTask: (): SourceTask => {
    const task = slowSource.createTask() as SourceTask;
    let look = (): void => undefined;
    return {
      ...task,
      start: (config, context) => {
        look = () => {
          if (String(growth.parts) !== config['known']) context.requestTaskReconfiguration?.();
        };
        return task.start(config, context);
      },
      poll: () => {
        look();
        return task.poll();
      },
    };
  },
};

/** The second poll of StubbornSource's first task waits for this gate. The third never returns, even on stop. */
export const stubborn = { isOpen: false, tasks: 0, polls: 0 };

const stubbornSource: Connector = {
  ...slowSource,
  createTask: (): SourceTask => {
    const isFirst = stubborn.tasks++ === 0;
    stubborn.polls = 0;
    const task = slowSource.createTask() as SourceTask;
    return {
      ...task,
      poll: async () => {
        const poll = ++stubborn.polls;
        if (isFirst && poll === 2) while (!stubborn.isOpen) await sleep(5);
        if (isFirst && poll === 3) await new Promise(() => undefined);
        return task.poll();
      },
    };
  },
};

/** Advances its offset three times, and emits a record only the second time. */
const quietSource: Connector = {
  type: 'source',
  version: '1.0',
  config: [key('topic', 'string')],
  taskConfigs: (config) => Promise.resolve([config]),
  createTask: (): SourceTask => {
    let [topic, at] = ['', 0];
    return {
      start: (config) => {
        topic = config['topic'] ?? '';
        return Promise.resolve();
      },
      poll: () => {
        if (at === 3) return Promise.resolve([]);
        at += 1;
        const sourcePosition = { sourcePartition: { part: '0' }, sourceOffset: { at } };
        const line = { topic, valueSchema: { type: 'string' as const }, value: `line ${at} of 0` };
        return Promise.resolve([{ ...sourcePosition, ...line, isOffsetOnly: at !== 2 }]);
      },
      stop: () => Promise.resolve(),
    };
  },
};

/** Fails at the second poll of each run. */
const brittleSource: Connector = {
  ...demoSource,
  createTask: (): SourceTask => {
    const task = demoSource.createTask() as SourceTask;
    let polls = 0;
    return {
      ...task,
      poll: () => (++polls === 2 ? Promise.reject(new Error('the source breaks')) : task.poll()),
    };
  },
};

/** Accepts one record per call and then fails, temporarily or permanently according to `failure`. */
const narrowSink: Connector = {
  ...demoSink,
  config: [key('target', 'string'), key('failure', 'string')],
  createTask: (): SinkTask => {
    let context: SinkTaskContext | undefined;
    let retriable = true;
    return {
      start: (config, given) => {
        context = given;
        retriable = config['failure'] === 'retriable';
        return Promise.resolve();
      },
      put: ([first, ...others]) => {
        if (first === undefined) return Promise.resolve();
        delivered.push(first);
        context?.taken?.(first);
        return others.length === 0
          ? Promise.resolve()
          : Promise.reject(Object.assign(new Error('the target is full'), { retriable }));
      },
      stop: () => Promise.resolve(),
    };
  },
};

/** The connectors that appear in Kafka's recorded responses. */
export const connectors = { 'demo.DemoSource': demoSource, 'demo.DemoSink': demoSink };
export const moreConnectors = {
  ...connectors,
  SlowSource: slowSource,
  GrowingSource: growingSource,
  StubbornSource: stubbornSource,
  QuietSource: quietSource,
  BrittleSource: brittleSource,
  NarrowSink: narrowSink,
};
