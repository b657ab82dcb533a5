/** The properties in a WITH clause. */
import { SqlError } from '../errors.js';
import type { Properties } from '../language/ast.js';

const NAMES: Readonly<Record<string, string>> = {
  topic: 'the topic; its name is that of the stream or table',
  format: 'json, text or schema',
  key_format: 'text, json or kafka',
  timestamp: 'the column that has the time of each record',
  partitions: 'how many partitions the topic gets, if it is made',
  replicas: 'how many replicas it gets',
  from: 'earliest or latest: where a query begins',
};
const OF_INSERT: Readonly<Record<string, string>> = {
  query_id: 'the name of the query, for PAUSE and TERMINATE',
  from: 'earliest or latest: where it begins',
};
/** As ksqlDB calls them. */
const ALIASES: Readonly<Record<string, string>> = { kafka_topic: 'topic', value_format: 'format' };

export class WithProperties {
  readonly #given = new Map<string, { readonly value: string; readonly at: number }>();

  constructor(properties: Properties, of: 'create' | 'insert' = 'create') {
    const names = of === 'create' ? NAMES : OF_INSERT;
    for (const [name, given] of properties) {
      const known = ALIASES[name] ?? name;
      if (!Object.hasOwn(names, known)) {
        const list = Object.entries(names).map(([one, text]) => `${one} (${text})`);
        throw new SqlError(`${name} is not known here: there are ${list.join(', ')}`, given.at);
      }
      this.#given.set(known, given);
    }
  }

  text(name: string): string | undefined {
    return this.#given.get(name)?.value;
  }

  at(name: string): number {
    return this.#given.get(name)?.at ?? 0;
  }

  oneOf<V extends string>(name: string, values: readonly V[]): V | undefined {
    const given = this.#given.get(name);
    if (given === undefined) return undefined;
    const found = values.find((value) => value === given.value.toLowerCase());
    if (found === undefined) throw new SqlError(`${name} is ${values.join(', ')}, not ${given.value}`, given.at);
    return found;
  }

  count(name: string): number | undefined {
    const given = this.#given.get(name);
    if (given === undefined) return undefined;
    const value = Number(given.value);
    if (!Number.isSafeInteger(value) || value < 1) throw new SqlError(`${name} is a whole number above 0`, given.at);
    return value;
  }
}
