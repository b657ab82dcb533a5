/**
 * Checks the counts in an encoded Avro value before avsc decodes it. avsc trusts the length of an array or map, and
 * detects the end of its input only afterwards, so ten bytes can make it loop without end or exhaust the heap.
 */
import type { Type, types } from 'avsc';
import { AvroCursor } from './avro-cursor.js';

/** Like `type.fromBuffer`, with work that is bounded by the size of the input. */
export function decodeAvro(type: Type, bytes: Buffer): unknown {
  scan(new AvroCursor(bytes), type);
  return type.fromBuffer(bytes);
}

function scan(cursor: AvroCursor, type: Type): void {
  cursor.countPart();
  switch (type.typeName) {
    case 'null':
      return;
    case 'boolean':
      return cursor.skip(1);
    case 'float':
      return cursor.skip(4);
    case 'double':
      return cursor.skip(8);
    case 'fixed':
      return cursor.skip((type as types.FixedType).size);
    case 'string':
    case 'bytes':
      return cursor.skip(cursor.count());
    case 'array':
      return cursor.items(() => scan(cursor, (type as types.ArrayType).itemsType));
    case 'map':
      return cursor.items(() => {
        cursor.skip(cursor.count());
        scan(cursor, (type as types.MapType).valuesType as Type);
      });
    case 'record':
    case 'error':
      for (const field of (type as types.RecordType).fields) scan(cursor, field.type);
      return;
    case 'union:wrapped':
    case 'union:unwrapped': {
      const index = cursor.count();
      const branch = (type as types.WrappedUnionType).types[index];
      if (branch === undefined) throw new Error(`invalid union index: ${index}`);
      return scan(cursor, branch);
    }
    default:
      // An int, a long or an enum.
      cursor.count();
  }
}
