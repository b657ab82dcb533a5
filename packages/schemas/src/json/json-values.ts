/** Encodes and decodes JSON records that conform to a JSON schema. Numbers keep their full precision. */
import { parseJson, stringifyJson } from '@barnabas/protocol';
import type { ValueCodec } from '../codec/value-codec.js';
import type { SchemaSource } from '../schema.js';
import { isObject, makeValidator, withKnownDraft } from './json-document.js';
import type { Node } from './json-document.js';

export function jsonCodec({ text, references }: SchemaSource): ValueCodec {
  const root = parseJson(text) as Node;
  const validator = makeValidator(root);
  const base = isObject(root) ? String(root['$id'] ?? '') : '';
  for (const { name, text: other } of references) {
    const schema = withKnownDraft(parseJson(other) as Node);
    // Register it under the name by which it is referenced, regardless of its own $id.
    const $id = URL.canParse(name, base) ? new URL(name, base).href : name;
    if (isObject(schema)) validator.addSchema({ ...schema, $id }, $id);
  }
  const validate = validator.compile(withKnownDraft(root));
  return {
    encode: (value) => {
      const encoded = stringifyJson(value);
      // Validate the serialized form that readers receive, in which dates are strings, for example.
      if (validate(JSON.parse(encoded)) !== true) {
        const why = validator.errorsText(validate.errors?.slice(0, 3), { dataVar: 'the record' });
        throw new Error(why.replaceAll('the record/', 'field /'));
      }
      return Buffer.from(encoded);
    },
    decode: (bytes) => parseJson(bytes.toString()),
  };
}
