import { pemsIn } from './pem.js';

const body = 'QUJD'.repeat(40);
const lines = body.match(/.{1,64}/g) ?? [];
const certificate = ['-----BEGIN CERTIFICATE-----', ...lines, '-----END CERTIFICATE-----'].join('\n');

test.each([
  ['Windows line ends', certificate.replaceAll('\n', '\r\n')],
  ['old Mac line ends', certificate.replaceAll('\n', '\r')],
  ['blanks for line ends', certificate.replaceAll('\n', ' ')],
  ['nothing for line ends', certificate.replaceAll('\n', '')],
  ['escaped line ends', certificate.replaceAll('\n', '\\n')],
  ['text around it', `subject: a\n${certificate}\n# end`],
])('a certificate with %s is the same', (_, text) => {
  expect(pemsIn(text, 'certificate')).toEqual([certificate]);
  expect(pemsIn(`${text} ${text}`, 'certificate')).toEqual([certificate, certificate]);
  expect(pemsIn(text, 'key')).toEqual([]);
});

test('a key keeps what it says of its encryption', () => {
  const head = ['Proc-Type: 4,ENCRYPTED', 'DEK-Info: AES-256-CBC,00FF', ''];
  const key = ['-----BEGIN RSA PRIVATE KEY-----', ...head, ...lines, '-----END RSA PRIVATE KEY-----'].join('\n');
  expect(pemsIn(key, 'key')).toEqual([key]);
  expect(pemsIn(key.replaceAll('\n', ' '), 'key')).toEqual([key]);
});
