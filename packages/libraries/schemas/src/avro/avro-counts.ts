/**
 * Checks the counts in an encoded Avro value before avsc decodes it. avsc trusts the length of an array or map, and
 * detects the end of its input only afterwards, so ten bytes can make it loop without end or exhaust the heap.
 */
import { REQUEST_LIMITS } from '@barnabas/protocol';
import type { Type, types } from 'avsc';

/** Nulls and records take no bytes, so a value may have more parts than bytes. */
const MAX_PARTS_PER_BYTE = 16;
const MAX_VARINT_BYTES = 10;

/** Like `type.fromBuffer`, with work that is bounded by the size of the input. */
export function decodeAvro(type: Type, bytes: Buffer): unknown {
  new Scanner(bytes).value(type);
  return type.fromBuffer(bytes);
}

class Scanner {
  #position = 0;
  #remainingParts: number;

  constructor(private readonly bytes: Buffer) {
    this.#remainingParts = REQUEST_LIMITS.elements + MAX_PARTS_PER_BYTE * bytes.length;
  }

  value(type: Type): void {
    if (--this.#remainingParts < 0) throw new Error(`the value has too many items for its ${this.bytes.length} bytes`);
    switch (type.typeName) {
      case 'null':
        return;
      case 'boolean':
        return this.#skip(1);
      case 'float':
        return this.#skip(4);
      case 'double':
        return this.#skip(8);
      case 'fixed':
        return this.#skip((type as types.FixedType).size);
      case 'string':
      case 'bytes':
        return this.#skip(this.#long());
      case 'array':
        return this.#blocks((type as types.ArrayType).itemsType, false);
      case 'map':
        return this.#blocks((type as types.MapType).valuesType as Type, true);
      case 'record':
      case 'error':
        for (const field of (type as types.RecordType).fields) this.value(field.type);
        return;
      case 'union:wrapped':
      case 'union:unwrapped': {
        const index = this.#long();
        const branch = (type as types.WrappedUnionType).types[index];
        if (branch === undefined) throw new Error(`invalid union index: ${index}`);
        return this.value(branch);
      }
      default:
        // An int, a long or an enum.
        this.#long();
    }
  }

  #blocks(item: Type, hasKeys: boolean): void {
    for (let count = this.#long(); count !== 0; count = this.#long()) {
      // A negative count is followed by the size of the block.
      if (count < 0) this.#long();
      for (let index = 0; index < Math.abs(count); index++) {
        if (hasKeys) this.#skip(this.#long());
        this.value(item);
      }
    }
  }

  #long(): number {
    let value = 0;
    for (let index = 0, scale = 1; index < MAX_VARINT_BYTES; index++, scale *= 128) {
      const byte = this.bytes[this.#position] ?? 0;
      this.#skip(1);
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
    }
    throw new Error(`an integer is longer than ${MAX_VARINT_BYTES} bytes`);
  }

  #skip(length: number): void {
    this.#position += length;
    if (length < 0 || this.#position > this.bytes.length) throw new Error('truncated buffer');
  }
}
