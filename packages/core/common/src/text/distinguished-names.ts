/**
 * Converts a certificate's subject between two spellings. Principals here use OpenSSL's, which names every attribute.
 * Kafka uses Java's, which writes attributes that RFC 2253 does not name as an OID and the hexadecimal DER of the value:
 *
 *   emailAddress=a@b,CN=ann      1.2.840.113549.1.9.1=#1603614062,CN=ann
 */
const [UTF8_STRING, PRINTABLE_STRING, IA5_STRING] = [0x0c, 0x13, 0x16];

/** OpenSSL's name, the OID, and the string type that certificates normally use. */
const ATTRIBUTES: readonly (readonly [name: string, oid: string, type: number])[] = [
  ['emailAddress', '1.2.840.113549.1.9.1', IA5_STRING],
  ['SN', '2.5.4.4', UTF8_STRING],
  ['serialNumber', '2.5.4.5', PRINTABLE_STRING],
  ['title', '2.5.4.12', UTF8_STRING],
  ['description', '2.5.4.13', UTF8_STRING],
  ['businessCategory', '2.5.4.15', UTF8_STRING],
  ['postalCode', '2.5.4.17', UTF8_STRING],
  ['GN', '2.5.4.42', UTF8_STRING],
  ['initials', '2.5.4.43', UTF8_STRING],
  ['generationQualifier', '2.5.4.44', UTF8_STRING],
  ['dnQualifier', '2.5.4.46', PRINTABLE_STRING],
  ['pseudonym', '2.5.4.65', UTF8_STRING],
  ['organizationIdentifier', '2.5.4.97', UTF8_STRING],
];

/** One attribute of each spelling, with the separator after it. */
const NODE_FORMAT = /([\w.]+)=((?:\\.|[^\\,+])*?)(,| \+ |$)/gy;
const JAVA_ATTRIBUTE = /([\w.]+)=((?:\\.|[^\\,+])*)(,|\+|$)/gy;

/** Returns `subject` itself if it is not a distinguished name in our spelling. */
export function toKafkaSpelling(subject: string): string {
  return respelled(subject, NODE_FORMAT, '+', (name, value) => {
    const [, oid, type] = ATTRIBUTES.find(([known]) => known === name) ?? [];
    const bytes = Buffer.from(unescapeText(value));
    if (oid === undefined || type === undefined || bytes.length > 0xff) {
      return `${name === 'street' ? 'STREET' : name}=${escapeText(unescapeText(value), /[,=+<>#;"\\]|^ | $/g)}`;
    }
    const header = bytes.length < 0x80 ? [type, bytes.length] : [type, 0x81, bytes.length];
    return `${oid}=#${Buffer.from([...header, ...bytes]).toString('hex')}`;
  });
}

/** Returns `subject` itself if it is not a distinguished name in Kafka's spelling. */
export function fromKafkaSpelling(subject: string): string {
  return respelled(subject, JAVA_ATTRIBUTE, ' + ', (name, value) => {
    const [known] = ATTRIBUTES.find(([, oid]) => oid === name) ?? [];
    const text = known === undefined ? unescapeText(value) : decodeHexValue(value);
    if (text === undefined) return `${name}=${value}`;
    return `${known ?? (name === 'STREET' ? 'street' : name)}=${escapeText(text, /[,+<>;"\\]|^[ #]| $/g)}`;
  });
}

function respelled(
  subject: string,
  attribute: RegExp,
  plus: string,
  spell: (name: string, value: string) => string,
): string {
  const matches = [...subject.matchAll(attribute)];
  const isWhole = matches.reduce((length, [whole]) => length + whole.length, 0) === subject.length;
  // Hexadecimal escapes stand for control characters, which the two spellings treat differently.
  if (!isWhole || /\\[\da-f]/i.test(subject.replaceAll('\\\\', ''))) return subject;
  return matches
    .map(([, name = '', value = '', end = '']) => spell(name, value) + (end.includes('+') ? plus : end))
    .join('');
}

/** The text of `#` and a DER string; undefined for anything else. */
function decodeHexValue(value: string): string | undefined {
  if (!/^#([\da-f]{2}){2,}$/i.test(value)) return undefined;
  const der = Buffer.from(value.slice(1), 'hex');
  const start = der[1] === 0x81 ? 3 : 2;
  const isString = [UTF8_STRING, PRINTABLE_STRING, IA5_STRING].includes(der[0] ?? 0);
  return isString && der[start - 1] === der.length - start ? der.toString('utf8', start) : undefined;
}

const unescapeText = (value: string): string => value.replaceAll(/\\(.)/g, '$1');
const escapeText = (text: string, special: RegExp): string => text.replaceAll(special, '\\$&');
