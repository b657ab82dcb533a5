/** Kerberos encryption, checked against the test vectors in its RFCs. */
import { fold, KerberosKey } from './encryption.js';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

// RFC 3961, appendix A.1.
test.each([['kerberos', '6b65726265726f737b9b5b2b93132b93']])(
  'computes Kerberos’s n-fold function of "%s" as in RFC 3961',
  (text, expected) => {
    expect(fold(Buffer.from(text)).toString('hex')).toBe(expected);
  },
);

// RFC 8009, appendix A.
test.each([
  [19, '3705D96080C17728A0E800EAB6E0D23C', 'D78367186643D67B411CBA9139FC1DEE'],
  [
    20,
    '6D404D37FAF79F9DF0D33568D320669800EB4836472EA8A026D16B7182460C52',
    '45EE791567EEFCA37F4AC1E0222DE80D43C3BFA06699672A',
  ],
])('computes the checksum of encryption type %i as in RFC 8009', (type, key, expected) => {
  const data = hex('000102030405060708090A0B0C0D0E0F1011121314');
  expect(new KerberosKey(type, hex(key)).checksum(2, data)).toEqual(hex(expected));
});

test.each([17, 18, 19, 20])(
  'Kerberos encryption type %i round-trips, and rejects modified data or another key usage',
  (type) => {
    const key = new KerberosKey(type, Buffer.alloc(type % 2 === 1 ? 16 : 32, 7));
    for (const length of [0, 1, 15, 16, 17, 32, 33, 100]) {
      const text = Buffer.alloc(length, 'a letter');
      const closed = key.encrypt(2, text);
      expect(key.decrypt(2, closed)).toEqual(text);
      expect(() => key.decrypt(3, closed)).toThrow('different key');
      closed[length] = (closed[length] ?? 0) ^ 1;
      expect(() => key.decrypt(2, closed)).toThrow('different key');
    }
  },
);

test('rejects a Kerberos key of a legacy encryption type', () => {
  expect(() => new KerberosKey(23, Buffer.alloc(16))).toThrow('unsupported key of encryption type 23');
});
