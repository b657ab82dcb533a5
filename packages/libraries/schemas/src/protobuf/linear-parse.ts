/**
 * Makes protobufjs parse a message in linear time. `Type.add` discards its index of field numbers, and rebuilds it for
 * the next field, so a schema of 1 MB would hold the event loop for minutes. The method is replaced only during the
 * synchronous call, so other users of the library are not affected.
 */
import { Field, Type } from 'protobufjs';
import type { ReflectionObject } from 'protobufjs';

export function withFieldIndexes<Result>(parse: () => Result): Result {
  const prototype: { add: (this: Type, object: ReflectionObject) => Type } = Type.prototype;
  const { add } = prototype;
  const indexes = new Map<Type, Record<number, Field>>();
  prototype.add = function (this: Type, object: ReflectionObject): Type {
    const index = indexes.get(this) ?? this.fieldsById;
    indexes.set(this, index);
    add.call(Object.assign(this, { _fieldsById: index }), object);
    if (object instanceof Field && this.fields[object.name] === object) index[object.id] = object;
    return this;
  };
  try {
    return parse();
  } finally {
    prototype.add = add;
  }
}
