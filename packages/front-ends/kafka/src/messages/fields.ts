/**
 * Helpers shared by the decoder and the encoder: the fields of a version, and the default value of an omitted field.
 */
import type { FieldSchema } from './schema.js';

/** The encoding of one version of a message. */
export interface Encoding {
  readonly version: number;
  readonly isFlexible: boolean;
}

export function isInVersion([, , { from = 0, to = Infinity } = {}]: FieldSchema, { version }: Encoding): boolean {
  return version >= from && version <= to;
}

const NO_BYTES = Buffer.alloc(0);

/** Returns the same object each time, which is safe because messages are read-only. */
export function defaultOf([, type, { default: given } = {}, fields = []]: FieldSchema): unknown {
  return given === undefined ? emptyOf([type, fields]) : given;
}

export function emptyOf([type, fields = []]: readonly [
  type: FieldSchema[1],
  fields?: readonly FieldSchema[],
]): unknown {
  switch (type) {
    case 'bool':
      return false;
    case 'string':
    case 'uuid':
      return '';
    case 'bytes':
      return NO_BYTES;
    case 'records':
      return null;
    case 'struct':
      return Object.fromEntries(fields.map((field) => [field[0], defaultOf(field)]));
    default:
      return type.startsWith('[]') ? [] : 0;
  }
}
