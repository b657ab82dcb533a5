import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import type { SourceTaskContext } from '@barnabas/connect';
import { findFiles, pathMatches } from './find';
import { logsOf, planReading } from './rotated-files';
import { fileSource, fileStreamSource, isShareOf, liveFiles } from './source';

let folder: string;
const opened: { stop(): Promise<void> }[] = [];
beforeEach(() => (folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-files-'))));
afterEach(async () => {
  for (const item of opened.splice(0)) await item.stop();
  fs.rmSync(folder, { recursive: true });
});
const pathOf = (name: string) => path.join(folder, name);

/** A runtime that remembers offsets up to the last record that `take` accepted. */
class Runtime {
  readonly offsets = new Map<string, Readonly<Record<string, unknown>>>();
  readonly values: string[] = [];
  readonly warnings: string[] = [];
  status: string | undefined;

  async run(config: Record<string, string>, connector = fileSource) {
    const task = connector.createTask();
    if (!('poll' in task)) throw new Error('a source is expected');
    const context: SourceTaskContext = {
      signal: new AbortController().signal,
      offsets: (partitions) =>
        Promise.resolve(partitions.map((partition) => this.offsets.get(JSON.stringify(partition)))),
      log: (message, level) => void (level === 'warn' && this.warnings.push(message)),
      retrying: (message) => void (this.status = message),
    };
    const base = connector === fileSource ? { files: folder } : {};
    await task.start(
      { topic: 't', 'poll.interval.ms': '1', 'scan.interval.ms': '1', 'rotation.wait.ms': '0', ...base, ...config },
      context,
    );
    opened.push(task);
    return {
      stop: () => task.stop(),
      /** Polls until `count` values have arrived, and commits the first `committed` of them. */
      take: async (count: number, committed = count) => {
        const taken: string[] = [];
        while (taken.length < count) {
          for (const record of await task.poll()) {
            const text =
              record.error?.message ?? (typeof record.value === 'string' ? record.value : JSON.stringify(record.value));
            taken.push(text);
            if (taken.length > committed) continue;
            this.values.push(text);
            this.offsets.set(JSON.stringify(record.sourcePartition), record.sourceOffset);
          }
        }
        return taken;
      },
      turn: async () => (await task.poll()).map((record) => String(record.value)),
      idle: async () => {
        for (let iteration = 0; iteration < 6; iteration++) expect(await task.poll()).toEqual([]);
      },
    };
  }
}

test('the file source recognizes the names of rotated log files', () => {
  for (const name of [
    'a.log.1',
    'a.log.2.gz',
    'a.log-20260131',
    'a.log.old',
    'a.2026-01-31.log',
    'a-2026-01-31.0.log.gz',
  ]) {
    expect([name, logsOf(name).includes('a.log')]).toEqual([name, true]);
  }
  for (const name of ['a.log', 'a.log.bak', 'b.log.1', 'ab.log', 'a-b.log', 'a.log.tmp', 'a.logs']) {
    expect([name, logsOf(name).includes('a.log')]).toEqual([name, false]);
  }
  expect(liveFiles(['/l/a.log', '/l/a.log.1', '/l/b.log.2.gz', '/l/c-2026-01-31.log', '/m/a.log.1'])).toEqual([
    '/l/a.log',
    '/l/b.log',
    '/l/c-2026-01-31.log',
    '/m/a.log',
  ]);
  const tasks = [0, 1, 2].filter((task) => isShareOf('/l/app.log', task, 3));
  expect(tasks).toHaveLength(1);
  expect([0, 1, 2].filter((task) => isShareOf('/l/app.2026-01-31.log', task, 3))).toEqual(tasks);
});

test('the file source resumes in the file that contains the stored position, and then reads newer files', () => {
  const file = (name: string, modifiedMs: number, isMatch = false) => ({
    path: name,
    file: name,
    modifiedMs,
    isMatch,
    isLive: name === 'log',
  });
  const plan = (...args: Parameters<typeof planReading>) =>
    planReading(...args).map((item) => [item.generation.path, item.position]);
  const offset = { position: 7, file: 'x', modifiedMs: 20 };
  expect(plan(offset, [file('log', 40), file('log.1', 30), file('log.2', 20, true), file('log.3', 10)])).toEqual([
    ['log.2', 7],
    ['log.1', 0],
    ['log', 0],
  ]);
  expect(plan(offset, [file('log', 15), file('log.1', 30), file('log.3', 10)])).toEqual([
    ['log.1', 0],
    ['log', 0],
  ]);
});

test.each([1, 2, 3, 4, 5, 6])(
  'no line is missed when a log is copied and truncated twice within %i polls',
  async (polls) => {
    const runtime = new Runtime();
    fs.writeFileSync(pathOf('a.log'), '0\n');
    const task = await runtime.run({});
    await task.take(1);
    let line = 0;
    const rotate = () => {
      if (fs.existsSync(pathOf('a.log.1'))) fs.renameSync(pathOf('a.log.1'), pathOf('a.log.2'));
      fs.copyFileSync(pathOf('a.log'), pathOf('a.log.1'));
      fs.writeFileSync(pathOf('a.log'), `${++line} is longer\n`);
    };
    rotate();
    const values: string[] = [];
    for (let iteration = 0; iteration < polls; iteration++) values.push(...(await task.turn()));
    rotate();
    values.push(...(await task.take(2 - values.length)));
    expect(values).toEqual(['1 is longer', '2 is longer']);
    await task.idle();
  },
);

test.each(['beginning', 'end'])(
  'the file source reads a log file that has no stored offset from its %s, even while other files rotate',
  async (start) => {
    const runtime = new Runtime();
    fs.writeFileSync(pathOf('a.log'), start === 'end' ? 'old\n' : '');
    fs.writeFileSync(pathOf('a.log.7'), '');
    const task = await runtime.run({ 'start.position': start });
    await task.idle();
    fs.rmSync(pathOf('a.log.7'));
    await task.idle();
    fs.appendFileSync(pathOf('a.log'), 'new\n');
    fs.renameSync(pathOf('a.log'), pathOf('a.log.1'));
    fs.writeFileSync(pathOf('a.log'), 'newer\n');
    expect(await task.take(2)).toEqual(['new', 'newer']);
    await task.idle();
  },
);

test('the file source reads each line once when files are renamed, whether it is running or stopped at the time', async () => {
  const runtime = new Runtime();
  fs.writeFileSync(pathOf('a.log.1'), 'oldest\n');
  fs.utimesSync(pathOf('a.log.1'), 1, 1);
  fs.writeFileSync(pathOf('a.log'), 'one\ntwo\nthr');
  let task = await runtime.run({});
  expect(await task.take(3)).toEqual(['oldest', 'one', 'two']);
  fs.appendFileSync(pathOf('a.log'), 'ee\n');
  fs.renameSync(pathOf('a.log.1'), pathOf('a.log.2'));
  fs.renameSync(pathOf('a.log'), pathOf('a.log.1'));
  fs.appendFileSync(pathOf('a.log.1'), 'late\n');
  fs.writeFileSync(pathOf('a.log'), 'new\n');
  expect(await task.take(3)).toEqual(['three', 'late', 'new']);
  await task.idle();
  await task.stop();

  // The log was rotated twice and the last read file was compressed while no task ran.
  fs.appendFileSync(pathOf('a.log'), 'missed 1\n');
  const { mtime } = fs.statSync(pathOf('a.log'));
  fs.writeFileSync(pathOf('a.log.2.gz'), gzipSync(fs.readFileSync(pathOf('a.log'))));
  fs.utimesSync(pathOf('a.log.2.gz'), mtime, mtime);
  fs.writeFileSync(pathOf('a.log.1'), 'missed 2\n');
  fs.utimesSync(pathOf('a.log.1'), mtime.getTime() / 1000 + 5, mtime.getTime() / 1000 + 5);
  fs.rmSync(pathOf('a.log'));
  fs.writeFileSync(pathOf('a.log'), 'now\n');
  task = await runtime.run({});
  expect(await task.take(3)).toEqual(['missed 1', 'missed 2', 'now']);
  await task.idle();
});

test('the file source reads a file that is renamed between being listed and being opened', async () => {
  const runtime = new Runtime();
  for (const [age, name] of ['a.log', 'a.log.1', 'a.log.2', 'a.log.3'].entries()) {
    fs.writeFileSync(pathOf(name), `generation ${age}\n`);
    fs.utimesSync(pathOf(name), 100 - age, 100 - age);
  }
  const task = await runtime.run({});
  expect(await task.take(1)).toEqual(['generation 3']);
  for (const number of [3, 2, 1]) fs.renameSync(pathOf(`a.log.${number}`), pathOf(`a.log.${number + 1}`));
  fs.renameSync(pathOf('a.log'), pathOf('a.log.1'));
  fs.writeFileSync(pathOf('a.log'), 'new\n');
  expect(await task.take(4)).toEqual(['generation 2', 'generation 1', 'generation 0', 'new']);
});

test.each([
  ['', '', ['first', 'second', 'third']],
  ['**/a.log*', '', ['first', 'second', 'third']],
  ['', '*.2', ['second', 'third']],
])(
  'files that are rotated before the first read are selected by their new names (files=%j, exclude=%j)',
  async (files, exclude, lines) => {
    for (const [age, name, line] of [
      [2, 'a.log.1', 'first'],
      [1, 'a.log', 'second'],
    ] as const) {
      fs.writeFileSync(pathOf(name), `${line}\n`);
      fs.utimesSync(pathOf(name), 100 - age, 100 - age);
    }
    const task = await new Runtime().run({ files: pathOf(files), 'files.exclude': exclude });
    fs.renameSync(pathOf('a.log.1'), pathOf('a.log.2'));
    fs.renameSync(pathOf('a.log'), pathOf('a.log.1'));
    fs.writeFileSync(pathOf('a.log'), 'third\n');
    expect(await task.take(1)).toEqual(lines.slice(0, 1));
    expect(await task.take(lines.length - 1)).toEqual(lines.slice(1));
  },
);

test('a rotated file and its compressed copy are read once', async () => {
  fs.writeFileSync(pathOf('a.log.1'), 'one\n');
  fs.writeFileSync(pathOf('a.log.1.gz'), gzipSync('one\n'));
  for (const name of ['a.log.1', 'a.log.1.gz']) fs.utimesSync(pathOf(name), 100, 100);
  fs.writeFileSync(pathOf('a.log'), 'two\n');
  const task = await new Runtime().run({});
  expect(await task.take(2)).toEqual(['one', 'two']);
});

test('a pattern matches exactly the paths that a search finds', async () => {
  const files = ['.a', 'a.log', 'a.log.1', 'x/.y/c.log', 'x/b.log', 'x/y/c.log'].map(pathOf);
  for (const file of files) {
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, '');
  }
  for (const pattern of ['', '*', '**', '.*', 'x', 'x/*', '?/y', '**/*.log', '**/y', 'a.log', 'a.log/**'].map(pathOf)) {
    expect([pattern, files.filter((file) => pathMatches(file, pattern))]).toEqual([
      pattern,
      await findFiles([pattern]),
    ]);
  }
});

test('after a copytruncate rotation, the file source reads the remaining lines from the copy', async () => {
  const runtime = new Runtime();
  fs.writeFileSync(pathOf('a.log'), 'one\ntwo\n');
  const task = await runtime.run({});
  await task.take(2);
  fs.appendFileSync(pathOf('a.log'), 'three\n');
  fs.copyFileSync(pathOf('a.log'), pathOf('a.log.1'));
  fs.truncateSync(pathOf('a.log'));
  fs.appendFileSync(pathOf('a.log'), 'four\n');
  expect(await task.take(2)).toEqual(['three', 'four']);
  // The log is truncated without a copy, and is longer than before at the next poll.
  fs.writeFileSync(pathOf('a.log'), 'a longer line\nanother\n');
  expect(await task.take(2)).toEqual(['a longer line', 'another']);
  await task.idle();
});

test('a large log file does not delay reading other log files', async () => {
  const runtime = new Runtime();
  fs.writeFileSync(pathOf('a.log'), 'long\n'.repeat(30_000));
  for (const name of ['b.log', 'c.log']) fs.writeFileSync(pathOf(name), 'short\n');
  const task = await runtime.run({});
  const values: string[] = [];
  while (values.filter((value) => value === 'short').length < 2) values.push(...(await task.turn()));
  expect(values.length).toBeLessThan(20_000);
});

test('the file source reports an unreadable log file without blocking other log files', async () => {
  const runtime = new Runtime();
  fs.writeFileSync(pathOf('a.log'), 'one\ntwo\n');
  fs.writeFileSync(pathOf('b.log.1.gz'), 'no gzip');
  const task = await runtime.run({});
  expect(await task.take(2)).toEqual(['one', 'two']);
  expect(runtime.warnings).toEqual([expect.stringContaining(`Failed to read ${pathOf('b.log')}, retrying`)]);
  const singleFile = await runtime.run({ files: pathOf('b.log.1.gz') });
  await expect(singleFile.take(1)).rejects.toThrow('incorrect header check');
});

test('the file source warns once while no file matches the configured path', async () => {
  const runtime = new Runtime();
  const task = await runtime.run({ files: pathOf('*.log') });
  await task.idle();
  expect(runtime.warnings).toEqual([`Waiting for a file: no file matches files=${pathOf('*.log')}`]);
  fs.writeFileSync(pathOf('a.log'), 'one\n');
  expect(await task.take(1)).toEqual(['one']);
});

test('the file source tracks each file’s encoding across restarts, and warns once if an encoding cannot be detected', async () => {
  const runtime = new Runtime();
  const wide = (text: string) => Buffer.from(text, 'utf16le');
  fs.writeFileSync(pathOf('wide.log'), wide('\uFEFFone\r\n'));
  fs.writeFileSync(pathOf('western.log'), Buffer.from('café\ncafé\n', 'latin1'));
  const task = await runtime.run({});
  expect((await task.take(3)).sort()).toEqual(['café', 'café', 'one']);
  expect(runtime.warnings).toEqual([expect.stringContaining(`${pathOf('western.log')} is not valid utf-8`)]);
  await task.stop();
  fs.appendFileSync(pathOf('wide.log'), wide('zwölf\r\n'));
  expect(await (await runtime.run({})).take(1)).toEqual(['zwölf']);
});

test('after a crash, the file source resumes after the last record that was written to the topic', async () => {
  const runtime = new Runtime();
  const lines = Array.from({ length: 50 }, (_, index) => `line ${index}${index % 3 === 0 ? '\n  more' : ''}`);
  fs.writeFileSync(pathOf('a.log'), `${lines.join('\n')}\n`);
  const config = { 'multiline.start.pattern': '^\\S', 'multiline.timeout.ms': '1', 'batch.size': '7' };
  for (let remaining = lines.length; remaining > 0; remaining -= 10) {
    const task = await runtime.run(config);
    await task.take(remaining, 10);
    await task.stop();
  }
  expect(runtime.values).toEqual(lines);
});

test('FileStreamSource uses the same keys, offsets and values as in Kafka', async () => {
  const runtime = new Runtime();
  const partition = JSON.stringify({ filename: pathOf('in.txt') });
  runtime.offsets.set(partition, { position: 4 });
  const task = await runtime.run({ file: pathOf('in.txt') }, fileStreamSource);
  await task.idle();
  fs.writeFileSync(pathOf('in.txt'), 'one\ntwo\nthree');
  expect(await task.take(1)).toEqual(['two']);
  expect(runtime.offsets.get(partition)).toMatchObject({ position: 8 });
});

test('the file source reads CSV rows once across a restart, with their header and line numbers', async () => {
  fs.writeFileSync(
    pathOf('a.csv'),
    Buffer.from('\ufeffOrders\r\nid;note\r\n1;"two\r\nlines"\r\n2;b\r\n3;c\r\n', 'utf16le'),
  );
  const runtime = new Runtime();
  const config = { format: 'csv', 'multiline.timeout.ms': '1' };
  const first = await runtime.run(config);
  await first.take(3, 1);
  await first.stop();
  fs.appendFileSync(pathOf('a.csv'), Buffer.from('4\r\n5;e', 'utf16le'));
  await (await runtime.run(config)).take(4);
  expect(runtime.values).toEqual([
    '{"id":1,"note":"two\\nlines"}',
    '{"id":2,"note":"b"}',
    '{"id":3,"note":"c"}',
    `${pathOf('a.csv')}: line 7 has 1 field instead of 2: "4"`,
    '{"id":5,"note":"e"}',
  ]);
});

test('the file source uses the header row of a CSV file even if it starts reading at the end of the file', async () => {
  fs.writeFileSync(pathOf('a.csv'), 'id,note\n1,a\n');
  const task = await new Runtime().run({ format: 'csv', 'multiline.timeout.ms': '1', 'start.position': 'end' });
  await task.idle();
  fs.appendFileSync(pathOf('a.csv'), '2,b\n');
  expect(await task.take(1)).toEqual(['{"id":2,"note":"b"}']);
});

test('the task status lists each path that matches no file, until a file appears', async () => {
  for (const [connector, config] of [
    [fileSource, { files: `${pathOf('b.json')},${folder}/none*`, format: 'json' }],
    [fileStreamSource, { file: pathOf('b.json'), format: 'json' }],
  ] as const) {
    const runtime = new Runtime();
    const task = await runtime.run(config, connector);
    await task.idle();
    expect(runtime.status).toContain(`waiting for a file that matches ${pathOf('b.json')}`);
    fs.writeFileSync(pathOf('b.json'), '[{"a": 1}]');
    expect(await task.take(1)).toEqual(['{"a":1}']);
    await task.idle();
    expect(runtime.status).toBe(
      connector === fileSource ? `waiting for a file that matches ${folder}/none*` : undefined,
    );
    fs.rmSync(pathOf('b.json'));
  }
});
