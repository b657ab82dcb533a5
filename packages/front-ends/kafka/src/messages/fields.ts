/**
 * Helpers shared by the decoder and the encoder: the fields of a version, and the default value of an omitted field.
 */
import type { FieldFacts } from './facts.js';

/** The encoding of one version of a message. */
export interface Form {
  readonly version: number;
  readonly isFlexible: boolean;
}

export function isIn([, , { from = 0, to = Infinity } = {}]: FieldFacts, { version }: Form): boolean {
  return version >= from && version <= to;
}

const NO_BYTES = Buffer.alloc(0);

/** Returns the same object each time, which is safe because messages are read-only. */
export function initialOf([, type, { default: given } = {}, fields = []]: FieldFacts): unknown {
  return given === undefined ? emptyOf([type, fields]) : given;
}

export function emptyOf([type, fields = []]: readonly [type: FieldFacts[1], fields?: readonly FieldFacts[]]): unknown {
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
      return Object.fromEntries(fields.map((field) => [field[0], initialOf(field)]));
    default:
      return type.startsWith('[]') ? [] : 0;
  }
}
