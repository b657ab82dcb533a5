/**
 * Global transaction id (GTID) sets in each server's text format. MySQL uses `UUID:1-5:7,...`, which lists all executed
 * ids. MariaDB uses `DOMAIN-SERVER-SEQUENCE,...`, which gives the last id of each domain.
 */
import { splitList } from '@barnabas/common';

export interface Gtids {
  add(gtid: string): void;
  has(gtid: string): boolean;
  toString(): string;
}

export const parseGtids = (text: string, isMariaDb: boolean): Gtids =>
  isMariaDb ? new MariaGtids(text) : new MysqlGtids(text);

class MariaGtids implements Gtids {
  readonly #last = new Map<string, string>();

  constructor(text: string) {
    for (const gtid of splitList(text)) this.add(gtid);
  }

  add(gtid: string): void {
    const [domain = ''] = gtid.split('-');
    this.#last.set(domain, gtid);
  }

  has(gtid: string): boolean {
    const [domain = '', , sequence = '0'] = gtid.split('-');
    const last = this.#last.get(domain)?.split('-')[2];
    return last !== undefined && BigInt(sequence) <= BigInt(last);
  }

  toString(): string {
    return [...this.#last.values()].join(',');
  }
}

/** Both ends are inclusive. */
type Interval = readonly [bigint, bigint];

export class MysqlGtids implements Gtids {
  readonly #servers = new Map<string, Interval[]>();

  constructor(text: string) {
    for (const part of splitList(text)) {
      const [server = '', ...ranges] = part.split(':');
      for (const range of ranges) {
        if (!/^\s*\d+(?:-\d+)?\s*$/.test(range))
          throw new Error(`Invalid GTID set: "${range.slice(0, 50)}" is not a number or a range such as 1-5`);
        const [first = '0', last = first] = range.split('-');
        this.#add(server.toLowerCase(), [BigInt(first), BigInt(last)]);
      }
    }
  }

  add(gtid: string): void {
    const [server = '', number = '0'] = gtid.split(':');
    this.#add(server, [BigInt(number), BigInt(number)]);
  }

  #add(server: string, added: Interval): void {
    const merged: Interval[] = [];
    let [first, last] = added;
    for (const interval of this.#servers.get(server) ?? []) {
      if (interval[1] + 1n < first || interval[0] > last + 1n) merged.push(interval);
      else [first, last] = [interval[0] < first ? interval[0] : first, interval[1] > last ? interval[1] : last];
    }
    merged.push([first, last]);
    this.#servers.set(
      server,
      merged.sort(([a], [b]) => (a < b ? -1 : 1)),
    );
  }

  has(gtid: string): boolean {
    const [server = '', text = '0'] = gtid.split(':');
    const number = BigInt(text);
    return (this.#servers.get(server) ?? []).some(([first, last]) => first <= number && number <= last);
  }

  toString(): string {
    const ranges = (intervals: readonly Interval[]): string =>
      intervals.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`)).join(':');
    return [...this.#servers].map(([server, intervals]) => `${server}:${ranges(intervals)}`).join(',');
  }

  /** Encodes the set for COM_BINLOG_DUMP_GTID, in which interval ends are exclusive. */
  encode(): Buffer {
    const encodeNumber = (value: bigint): Buffer => {
      const bytes = Buffer.alloc(8);
      bytes.writeBigUInt64LE(value);
      return bytes;
    };
    return Buffer.concat([
      encodeNumber(BigInt(this.#servers.size)),
      ...[...this.#servers].flatMap(([server, intervals]) => [
        Buffer.from(server.replaceAll('-', ''), 'hex'),
        encodeNumber(BigInt(intervals.length)),
        ...intervals.flatMap(([first, last]) => [encodeNumber(first), encodeNumber(last + 1n)]),
      ]),
    ]);
  }
}
