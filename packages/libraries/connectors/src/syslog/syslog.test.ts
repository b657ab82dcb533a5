import dgram from 'node:dgram';
import net from 'node:net';
import { SyslogFrames, parseSyslog } from './parse';
import { syslogSource } from './source';

const now = new Date(2026, 0, 2);

test('parses RFC 5424 syslog messages', () => {
  const text =
    '<165>1 2026-10-11T22:14:15.003Z host.example app 123 ID47 [a@1 x="1 \\"two\\"\\]" y=""][b@1] \uFEFFAn event\nof two lines';
  expect(parseSyslog(text, now)).toEqual({
    facility: 20,
    severity: 5,
    timestamp: '2026-10-11T22:14:15.003Z',
    host: 'host.example',
    app: 'app',
    pid: '123',
    msgid: 'ID47',
    data: { 'a@1': { x: '1 "two"]', y: '' }, 'b@1': {} },
    message: 'An event\nof two lines',
  });
  expect(parseSyslog('<13>1 - - - - - -', now)).toMatchObject({ timestamp: null, host: null, data: null, message: '' });
});

test('parses RFC 3164 syslog messages and common device variants', () => {
  expect(parseSyslog("<34>Dec 31 22:14:15 mymachine su[7]: 'su root' failed", now)).toMatchObject({
    facility: 4,
    severity: 2,
    timestamp: new Date(2025, 11, 31, 22, 14, 15).toISOString(),
    host: 'mymachine',
    app: 'su',
    pid: '7',
    message: "'su root' failed",
  });
  expect(parseSyslog('<13>Jan  2 01:02:03 box no tag here', now)).toMatchObject({
    host: 'box',
    app: null,
    message: 'no tag here',
  });
  expect(parseSyslog('plain text', now)).toMatchObject({ facility: 1, severity: 5, host: null, message: 'plain text' });
});

test('frames syslog messages by octet count or by line break', () => {
  const frames = new SyslogFrames(100);
  const bytes = Buffer.from('8 <13>é\nx<13>two\r\n11 <13>three 12');
  const messages = [...bytes].flatMap((byte) => frames.push(Buffer.from([byte])));
  expect(messages).toEqual(['<13>é\nx', '<13>two', '<13>three 1']);
  expect(frames.end()).toEqual(['2']);
});

test('truncates an oversized syslog message and continues with the next ones', () => {
  const text = '<13>0123456789\n<13>next\n20 <13>456789abcdefghij<13>last\n';
  for (const size of [1, 7, text.length]) {
    const frames = new SyslogFrames(10);
    const messages: string[] = [];
    for (let index = 0; index < text.length; index += size)
      messages.push(...frames.push(Buffer.from(text.slice(index, index + size))));
    expect(messages).toEqual(['<13>012345', '<13>next', '<13>456789', '<13>last']);
    expect(frames.truncated).toBe(2);
  }
});

test.each([
  ['2026-01-01T10:00:00.123456+01:00', '2026-01-01T10:00:00.123456+01:00'],
  ['Jan 1 2026 10:00:00.250 UTC:', '2026-01-01T10:00:00.250Z'],
  ['*Jan  1 10:00:00.250:', new Date(2026, 0, 1, 10, 0, 0, 250).toISOString()],
])('parses the syslog timestamp %s', (time, timestamp) => {
  expect(parseSyslog(`<13>${time} box app[1]: text`, now)).toMatchObject({
    timestamp,
    host: 'box',
    app: 'app',
    pid: '1',
    message: 'text',
  });
});

test('decodes syslog messages in windows-1252', () => {
  expect(new SyslogFrames(99).push(Buffer.from('<13>caf\xe9\n<13>caf\xc3\xa9\n', 'latin1'))).toEqual([
    '<13>café',
    '<13>café',
  ]);
});

test('receives syslog messages over both TCP and UDP', async () => {
  const task = syslogSource.createTask();
  if (!('poll' in task)) throw new Error('a source is expected');
  const abort = new AbortController();
  let port = 0;
  await task.start(
    { topic: 't', 'syslog.port': '0' },
    {
      signal: abort.signal,
      offsets: () => Promise.resolve([]),
      log: (message) => (port = Number(/:(\d+)$/.exec(message)?.[1])),
    },
  );
  net.connect(port, '127.0.0.1').end('<13>Jan  2 01:02:03 a x: over tcp');
  const socket = dgram.createSocket('udp4');
  socket.send('<13>Jan  2 01:02:03 b x: over udp', port, '127.0.0.1', () => socket.close());
  const records = [];
  while (records.length < 2) records.push(...(await task.poll()));
  const received = records.map(({ key, value }) => [key, (value as { readonly message: string }).message]);
  expect(received.sort()).toEqual([
    ['a', 'over tcp'],
    ['b', 'over udp'],
  ]);
  abort.abort();
  await task.stop();
});
