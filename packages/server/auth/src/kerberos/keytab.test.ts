/** Keytabs in the format of MIT Kerberos. */
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Keytab } from './keytab.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-keytab-'));
const file = path.join(directory, 'keytab');
afterAll(() => rmSync(directory, { recursive: true }));

const encodeNumber = (value: number, bytes: number) => {
  const field = Buffer.alloc(bytes);
  field.writeIntBE(value, 0, bytes);
  return field;
};
const lengthPrefixed = (value: string) => Buffer.concat([encodeNumber(value.length, 2), Buffer.from(value)]);

function entry(host: string, version: number): Buffer {
  const name = [encodeNumber(2, 2), lengthPrefixed('CASTLE'), lengthPrefixed('kafka'), lengthPrefixed(host)];
  const key = [
    encodeNumber(1, 4),
    encodeNumber(0, 4),
    encodeNumber(version % 256, 1),
    encodeNumber(18, 2),
    lengthPrefixed('secret'),
  ];
  const bytes = Buffer.concat([...name, ...key, encodeNumber(version, 4)]);
  return Buffer.concat([encodeNumber(bytes.length, 4), bytes]);
}

const hole = Buffer.concat([encodeNumber(-3, 4), Buffer.alloc(3)]);
const save = (...parts: readonly Buffer[]) => writeFileSync(file, Buffer.concat([Buffer.from([5, 2]), ...parts]));

test('reads keys from a keytab, skips deleted entries, and reloads the file when it changes', () => {
  save(hole, entry('gate', 300));
  const keytab = new Keytab(file);
  const key = { principal: 'kafka/gate', realm: 'CASTLE', version: 300, type: 18, key: Buffer.from('secret') };
  expect([keytab.realm, keytab.entries()]).toEqual(['CASTLE', [key]]);
  save(entry('gate', 300), entry('tower', 1));
  utimesSync(file, 1, 1);
  expect(keytab.entries()).toHaveLength(2);
  save();
  utimesSync(file, 2, 2);
  expect(keytab.entries()).toHaveLength(2);
});

test.each([
  ['contains no key', () => save()],
  ['is damaged', () => save(entry('gate', 1).subarray(0, 30))],
  ['cannot be read', () => rmSync(file)],
])('rejects a keytab that %s', (reason, make) => {
  make();
  expect(() => new Keytab(file)).toThrow(reason);
});
