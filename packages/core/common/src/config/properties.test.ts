import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import fc from 'fast-check';
import { loadYaml, parseYaml, propertiesLayer } from './file.js';
import { assignLayers } from './layers.js';
import { looksLikeProperties, parseProperties } from './properties.js';

let directory: string;
beforeAll(() => {
  directory = mkdtempSync(path.join(tmpdir(), 'barnabas-properties-'));
});
afterAll(() => rmSync(directory, { recursive: true }));

const fileOf = (content: string | Buffer) => {
  const file = path.join(directory, 'server.properties');
  writeFileSync(file, content);
  return file;
};

test('the properties file parser parses comments, separators, continuation lines and escapes', () => {
  const text = [
    '# c',
    '! c',
    'a=1',
    ' b : 2 ',
    'c 3',
    'd=x\\',
    '   y',
    'e=C:\\\\d\\',
    '',
    'f\\=g=\\u00e9\\t|',
    'h',
    'i="/a b"',
  ].join('\r\n');
  const pairs = parseProperties(text).map(({ key, value, line }) => `${line} ${key}=${value}`);
  expect(pairs).toEqual(['3 a=1', '4 b=2', '5 c=3', '6 d=xy', '8 e=C:\\d', '10 f=g=é\t|', '11 h=', '12 i=/a b']);
});

// The results are those of java.util.Properties.
test.each([
  ['a=x\\ \n', 'a', 'x '],
  ['a=x\\\\\nb=y', 'a', 'x\\'],
  ['a=x\\n', 'a', 'x\n'],
  ['a=b\\\n  # c \\\n\td', 'a', 'b# c d'],
  ['\\\n# comment\na=b', 'a', 'b'],
  ['a\u00a0b=c', 'a\u00a0b', 'c'],
  ['a b=c', 'a', 'b=c'],
  ['a\\', 'a', ''],
])('parses the properties line %j as key %j and value %j', (text, key, value) => {
  expect(parseProperties(text)[0]).toMatchObject({ key, value });
});

test('distinguishes a properties file from YAML in every detectable encoding', () => {
  const text = '# Kafka\nlog.dir=/ü\nnode.id=1\n';
  const wanted = { 'log.dir': '/ü', 'node.id': '1' };
  const utf16 = Buffer.from(`\uFEFF${text}`, 'utf16le');
  for (const content of [text, `\uFEFF${text}`, utf16, Buffer.from(utf16).swap16(), text.replaceAll('\n', '\r\n')]) {
    expect(loadYaml(fileOf(content)).values).toEqual(wanted);
  }
  expect(loadYaml(fileOf('log.dir: /ü\nnode:\n  id: 1\n')).values).toEqual(wanted);
  expect(loadYaml(fileOf('log.dir: /ü\rnode.id: 1\r')).values).toEqual(wanted);
  expect(loadYaml(fileOf('log.dir /ü\nnode.id 1\n')).values).toEqual(wanted);
  expect(loadYaml(fileOf('log.dir: /\\\n  ü\nnode.id: 1\n')).values).toEqual(wanted);
  expect(() => loadYaml(fileOf(Buffer.from('a=1\nlog.dir=/ü\n', 'latin1')))).toThrow('line 2 is not UTF-8');
  expect(() => loadYaml(fileOf('a=1\nb=1\na=2\n'))).toThrow('duplicate key a, on lines 1 and 3');
});

test('reports all unsupported Kafka keys at once, each with a remedy', () => {
  const text = 'broker.id=0\nmetadata.log.dirs=/a\nnum.io.threads=8\nzookeeper.connect=z:1\nnode.idd=1\n';
  const layer = propertiesLayer(text, 'server.properties');
  const problems = [
    'Unknown configuration key "broker.id" in file server.properties line 1: use node.id',
    '"metadata.log.dirs" in file server.properties line 2: use metadata.log.dir',
    '"num.io.threads" in file server.properties line 3: remove it, because nodes size their threads and queues automatically',
    '"zookeeper.connect" in file server.properties line 4: remove it, because Barnabas does not use ZooKeeper',
    '"node.idd" in file server.properties line 5: the nearest known key is node.id',
  ];
  for (const problem of problems) {
    expect(() => assignLayers([layer], new Set(['node.id', 'log.dir']))).toThrow(problem);
  }
});

test('the properties file parser parses any text or rejects it with a ConfigError', () => {
  const unit = fc.constantFrom('a', '.', '=', ':', ' ', '\\', 'u', '0', '\n', '\r', '#', '\t', '-', '"', '{', '\uFEFF');
  fc.assert(
    fc.property(fc.string({ unit }), (text) => {
      for (const { line } of parseProperties(text)) expect(line).toBeGreaterThan(0);
      looksLikeProperties(text);
      for (const read of [() => propertiesLayer(text, 'f'), () => parseYaml(text, 'f')]) {
        try {
          read();
        } catch (error) {
          expect((error as Error).name).toBe('ConfigError');
        }
      }
    }),
    { seed: 9, numRuns: 500 },
  );
});
