/** One certificate's subject, as printed by Node and by Java's X500Principal. */
import fc from 'fast-check';
import { fromKafkaSpelling, toKafkaSpelling } from './distinguished-names.js';

const NODE_FORMAT =
  'emailAddress=ann@example.com,CN=ann + UID=7,generationQualifier=g,dnQualifier=q,description=d,pseudonym=p,initials=A,businessCategory=b,organizationIdentifier=X1,postalCode=123,SN=Lee,GN=Ann,serialNumber=42,title=Chef é,O=A\\, B,street=Main 1,C=DE';
const KAFKA_FORMAT =
  '1.2.840.113549.1.9.1=#160f616e6e406578616d706c652e636f6d,CN=ann+UID=7,2.5.4.44=#0c0167,2.5.4.46=#130171,2.5.4.13=#0c0164,2.5.4.65=#0c0170,2.5.4.43=#0c0141,2.5.4.15=#0c0162,2.5.4.97=#0c025831,2.5.4.17=#0c03313233,2.5.4.4=#0c034c6565,2.5.4.42=#0c03416e6e,2.5.4.5=#13023432,2.5.4.12=#0c074368656620c3a9,O=A\\, B,STREET=Main 1,C=DE';

test('converts a distinguished name between Node’s and Kafka’s formats', () => {
  expect(toKafkaSpelling(NODE_FORMAT)).toBe(KAFKA_FORMAT);
  expect(fromKafkaSpelling(KAFKA_FORMAT)).toBe(NODE_FORMAT);
});

test.each(['ann', '*', 'CN=ann', 'a+b@example.com', '2.5.4.5=#1305ff', 'CN=a\\0Ab'])(
  'converting distinguished names leaves the principal name %s unchanged',
  (name) => {
    expect(fromKafkaSpelling(name)).toBe(name);
  },
);

test('separators inside a value of a distinguished name never become attributes', () => {
  const value = fc.string({ unit: fc.constantFrom(...'ab,+=#\\"; '), minLength: 1, maxLength: 200 });
  const spelled = value.map((text) => text.replaceAll(/[,+;"\\]|^[ #]| $/g, '\\$&'));
  const check = fc.property(spelled, spelled, (title, name) => {
    const subject = `title=${title},CN=${name} + UID=7`;
    expect(toKafkaSpelling(subject)).toMatch(/^2\.5\.4\.12=#[\da-f]+,CN=/);
    expect(fromKafkaSpelling(toKafkaSpelling(subject))).toBe(subject);
  });
  fc.assert(check, { seed: 1 });
});
