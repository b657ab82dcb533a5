/** Generates seeded random statements that must return the same rows in PostgreSQL. */
import { SeededRandom } from '@barnabas/common';
import {
  AGGREGATES,
  COLUMNS,
  FORMS,
  LITERALS,
  OFFSET_CHANGES,
  ZONED,
  ZONED_QUERIES,
  ZONES,
} from './expression-forms.js';
import type { Kind } from './expression-forms.js';

const KINDS = Object.keys(FORMS) as readonly Kind[];
/** The types that both systems group and sort identically. */
const PLAIN: readonly Kind[] = ['whole', 'exact', 'text', 'boolean', 'time', 'date'];
const KEYS = ["'a'", "'b'", "'none'"];
const LATEST = Date.UTC(2025, 0);
const DAY_MS = 86_400_000;

export class RandomQueries {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  /** Rows of random values, some of them NULL. */
  row(id: number): Readonly<Record<keyof typeof COLUMNS, unknown>> {
    const maybe = (value: unknown): unknown => (this.#randomBelow(8) === 0 ? null : value);
    const word = (): string =>
      Array.from({ length: this.#randomBelow(4) }, () => this.#pick(['a', 'b', 'B', '€', '%', '_', ' '])).join('');
    return {
      id,
      a: maybe(this.#randomBelow(7) - 3),
      b: maybe(this.#randomBelow(1_000) * 10 ** this.#randomBelow(4)),
      x: maybe((this.#randomBelow(2_000) - 1_000) / 4),
      s: maybe(word()),
      t: maybe(word()),
      f: maybe(this.#randomBelow(2) === 0),
      at: maybe(new Date(this.#randomTime()).toISOString()),
      j: maybe(this.#json(word)),
      l: maybe(Array.from({ length: this.#randomBelow(4) }, () => maybe(word()))),
    };
  }

  /** Half of the times are within hours of a change to or from daylight saving time, or a day away from one. */
  #randomTime(): number {
    if (this.#randomBelow(2) === 0) return LATEST - this.#randomBelow(2_000) * DAY_MS - this.#randomBelow(DAY_MS);
    return (
      Date.parse(this.#pick(OFFSET_CHANGES)) +
      (this.#randomBelow(3) - 1) * DAY_MS +
      (this.#randomBelow(13) - 6) * 1_800_000
    );
  }

  /** Numbers of which only the oldest few may have fractions, so that the newest records suggest integers. */
  mixedRows(): readonly { readonly id: number; readonly v: number; readonly l: readonly number[] }[] {
    const fractions = 1 + this.#randomBelow(40);
    const number = (id: number): number =>
      this.#randomBelow(9) - 4 + (id < fractions ? (1 + this.#randomBelow(3)) / 4 : 0);
    return Array.from({ length: 300 + this.#randomBelow(700) }, (_, id) => ({ id, v: number(id), l: [number(id), 1] }));
  }

  /** Each form that depends on a time zone. */
  *zoned(): Generator<string> {
    const names = ZONES.filter((zone) => zone !== '-7');
    for (const form of ZONED) yield `SELECT id, ${form.replaceAll('{zone}', `'${this.#pick(names)}'`)} AS v FROM facts`;
    yield* ZONED_QUERIES;
  }

  #json(word: () => string): unknown {
    const member = (): unknown =>
      this.#pick([this.#randomBelow(10), word(), true, { c: word() }, [1, this.#randomBelow(3)]]);
    return this.#pick([{ a: this.#randomBelow(9), b: member() }, { a: member() }, [this.#randomBelow(3), word()]]);
  }

  /** Each form by itself, over all rows. */
  *forms(): Generator<string> {
    for (const kind of KINDS) {
      for (const form of FORMS[kind]) yield `SELECT id, ${this.#fillTemplate(form, 0)} AS v FROM facts`;
    }
    for (const form of AGGREGATES) {
      yield `SELECT ${this.#fillTemplate(form, 0)} AS v FROM facts`;
      yield `SELECT a AS g, ${this.#fillTemplate(form, 0)} AS v FROM facts GROUP BY a`;
    }
  }

  query(): string {
    const shapes = [
      () => this.#plain(),
      () => this.#groupByQuery(),
      () => this.#joinQuery(),
      () => this.#nestedQuery(),
      () => this.#union(),
      () => this.#overClause(),
      () => this.#first(),
      () => this.#shaped(),
    ];
    return this.#pick(shapes)();
  }

  #plain(): string {
    const items = Array.from(
      { length: 1 + this.#randomBelow(3) },
      (_, index) => `${this.expression(this.#pick(KINDS), 2)} AS c${index}`,
    );
    return `SELECT ${items.join(', ')} FROM facts${this.#whereClause()}`;
  }

  #groupByQuery(): string {
    const by = this.expression(this.#pick(PLAIN), 1);
    const items = Array.from(
      { length: 1 + this.#randomBelow(3) },
      (_, index) => `${this.#fillTemplate(this.#pick(AGGREGATES), 1)} AS x${index}`,
    );
    const having = this.#randomBelow(3) === 0 ? ` HAVING count(*) > ${this.#randomBelow(4)}` : '';
    const isWhole = this.#randomBelow(4) === 0;
    if (isWhole) return `SELECT ${items.join(', ')} FROM facts${this.#whereClause()}${having}`;
    return `SELECT ${by} AS g, ${items.join(', ')} FROM facts${this.#whereClause()} GROUP BY ${by}${having}`;
  }

  #joinQuery(): string {
    const kind = this.#pick(['JOIN', 'LEFT JOIN', 'RIGHT JOIN', 'FULL JOIN']);
    const joinCondition = this.#pick(['f1.a = n.id', 'f1.a = n.a', 'f1.s = n.s', 'f1.a = n.id AND f1.b > 100']);
    const whereClause = this.#pick(['', ' WHERE n.id IS NULL', ' WHERE f1.id IS NULL', ' WHERE f1.a > 0 OR n.f']);
    return `SELECT f1.id AS i, f1.s AS s, n.id AS m, n.s AS n FROM facts f1 ${kind} names n ON ${joinCondition}${whereClause}`;
  }

  #nestedQuery(): string {
    const whereClause = this.#pick([
      `a ${this.#pick(['', 'NOT '])}IN (SELECT id FROM names${this.#randomBelow(2) === 0 ? ' WHERE s IS NOT NULL' : ''})`,
      `s ${this.#pick(['', 'NOT '])}IN (SELECT s FROM names)`,
      `${this.#pick(['', 'NOT '])}EXISTS (SELECT 1 FROM names n WHERE n.id = facts.a)`,
      `b ${this.#pick(['>', '<='])} (SELECT avg(b) FROM facts)`,
      `b > ALL (SELECT b FROM names n WHERE n.id = facts.a)`,
      `b < ANY (SELECT b FROM names)`,
    ]);
    const item = this.#pick([
      '(SELECT max(n.s) FROM names n WHERE n.id = facts.a)',
      '(SELECT count(*) FROM facts o WHERE o.a = facts.a)',
      's',
    ]);
    if (this.#randomBelow(3) > 0) return `SELECT id, ${item} AS v FROM facts WHERE ${whereClause}`;
    const inner = `SELECT ${this.expression('text', 1)} AS g, count(*) AS n, max(id) AS m FROM facts${this.#whereClause()} GROUP BY 1`;
    return `SELECT n, min(g) AS g, max(m) AS m, count(*) AS c FROM (${inner}) AS found GROUP BY n`;
  }

  /** Templates of typical whole queries. */
  #shaped(): string {
    const whereClause = this.expression('boolean', 1);
    return this.#pick([
      `WITH few AS (SELECT a, count(*) AS n FROM facts WHERE ${whereClause} GROUP BY a), more AS (SELECT * FROM few WHERE n > 1)
        SELECT f.a, f.n, m.n AS m FROM few f LEFT JOIN more m ON m.a = f.a`,
      `WITH RECURSIVE up (i, n) AS (SELECT 1, id FROM names WHERE id = 0 UNION ALL SELECT up.i + 1, f.id FROM up JOIN facts f ON f.id = up.n + 1 WHERE up.i < 5)
        SELECT * FROM up`,
      `SELECT f.id, v.w FROM facts f JOIN (VALUES (1, 'one'), (2, 'two')) v (k, w) ON v.k = f.a WHERE ${whereClause}`,
      `SELECT n.id, x.b FROM names n, LATERAL (SELECT b FROM facts f WHERE f.a = n.id ORDER BY b DESC, f.id LIMIT 2) x`,
      `SELECT n.id, x.c FROM names n LEFT JOIN LATERAL (SELECT count(*) AS c FROM facts f WHERE f.a = n.id AND f.b > 50) x ON TRUE`,
      'SELECT id, n.s AS s FROM facts f JOIN names n USING (id)',
      'SELECT f.id, n.id AS n, m.id AS m FROM facts f JOIN names n ON n.id = f.a LEFT JOIN names m ON m.id = n.id + 1',
      `SELECT count(*) AS c FROM facts f CROSS JOIN names n WHERE f.b < n.b OR f.s = n.s`,
      `SELECT upper(s) AS s, count(*) AS n FROM facts WHERE ${whereClause} GROUP BY s`,
      `SELECT a AS g, f AS h, sum(b) AS n FROM facts GROUP BY 1, 2 HAVING sum(b) > 100 ORDER BY 3 DESC, 1, 2 FETCH FIRST 5 ROWS ONLY`,
      `SELECT a % 2 AS g, max(CASE WHEN ${whereClause} THEN b END) AS m FROM facts GROUP BY a % 2`,
      `SELECT id, unnest(l) AS e FROM facts WHERE ${whereClause}`,
      `SELECT id, e FROM facts, unnest(l) AS e WHERE e <> 'a'`,
      `SELECT id, v FROM facts, jsonb_array_elements(CASE jsonb_typeof(j) WHEN 'array' THEN j ELSE '[]' END) v`,
      `SELECT g, count(f.id) AS n FROM generate_series(-3, 3) g LEFT JOIN facts f ON f.a = g GROUP BY g`,
      `SELECT DISTINCT a, f FROM facts WHERE ${whereClause}`,
      `SELECT (SELECT count(*) FROM facts WHERE a = n.id) AS c, EXISTS (SELECT 1 FROM facts WHERE a = n.id AND f) AS e FROM names n`,
      `SELECT id FROM facts WHERE a = (SELECT max(id) FROM names) AND ${whereClause}`,
      `SELECT date_trunc('year', at) AS y, count(*) AS n, avg(x) AS m FROM facts GROUP BY y`,
      `SELECT id, b, b - lag(b) OVER (ORDER BY id) AS d, round(avg(b) OVER (PARTITION BY f), 3) AS m FROM facts`,
    ]);
  }

  /** Queries with the same columns, which have the same types in both systems. */
  #union(): string {
    const kinds = Array.from({ length: 1 + this.#randomBelow(2) }, () => this.#pick(PLAIN));
    const part = (): string => {
      const items = kinds.map((kind, index) => `${this.expression(kind, 1)} AS c${index}`);
      return `SELECT ${items.join(', ')} FROM facts${this.#whereClause()}`;
    };
    let sql = part();
    for (let remaining = 1 + this.#randomBelow(2); remaining > 0; remaining--) {
      const next = this.#randomBelow(4) === 0 ? `(${part()} UNION ${part()})` : part();
      sql += ` ${this.#pick(['UNION', 'UNION', 'INTERSECT', 'EXCEPT'])} ${this.#pick(['', 'ALL '])}${next}`;
    }
    return this.#randomBelow(3) > 0 ? sql : `SELECT c0 AS g, count(*) AS n FROM (${sql}) AS found GROUP BY c0`;
  }

  #overClause(): string {
    const partition = this.#randomBelow(2) === 0 ? '' : 'PARTITION BY a ';
    const functions = [
      'row_number()',
      'rank()',
      'dense_rank()',
      'lag(id)',
      'lead(s, 2)',
      'first_value(id)',
      'sum(b)',
      'count(*)',
    ];
    const order = this.#pick(['id', 'b DESC, id', 's, id']);
    return `SELECT id, ${this.#pick(functions)} OVER (${partition}ORDER BY ${order}) AS v FROM facts`;
  }

  /** Selects the first rows under a total order. */
  #first(): string {
    const orderBy = this.#pick(['a', 's', 'f', 'b DESC', 'at DESC NULLS LAST', 's NULLS FIRST', 'x DESC']);
    const distinct = this.#randomBelow(4) === 0;
    if (distinct) return `SELECT DISTINCT a, f FROM facts ORDER BY a DESC, f LIMIT ${this.#randomBelow(9)}`;
    return `SELECT id, a, s FROM facts${this.#whereClause()} ORDER BY ${orderBy}, id LIMIT ${this.#randomBelow(20)} OFFSET ${this.#randomBelow(5)}`;
  }

  #whereClause(): string {
    return this.#randomBelow(2) === 0 ? '' : ` WHERE ${this.expression('boolean', 2)}`;
  }

  expression(kind: Kind, depth: number): string {
    if (depth === 0 || this.#randomBelow(4) === 0) return this.#leaf(kind);
    return this.#fillTemplate(this.#pick(FORMS[kind]), depth - 1);
  }

  #fillTemplate(form: string, depth: number): string {
    return form.replace(/\{(\w+)\}/g, (whole, name: string) => {
      if (name === 'n') return `${this.#randomBelow(4)}`;
      if (name === 'key') return this.#pick(KEYS);
      return (KINDS as readonly string[]).includes(name) ? this.expression(name as Kind, depth) : whole;
    });
  }

  #leaf(kind: Kind): string {
    const columns = Object.entries(COLUMNS).flatMap(([name, column]) => (column.kind === kind ? [name] : []));
    return this.#pick(columns.length === 0 || this.#randomBelow(4) === 0 ? LITERALS[kind] : columns);
  }

  #randomBelow(limit: number): number {
    return this.#random.below(limit);
  }

  #pick<T>(among: readonly T[]): T {
    return among[this.#randomBelow(among.length)] as T;
  }
}
