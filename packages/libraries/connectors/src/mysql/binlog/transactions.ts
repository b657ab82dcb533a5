/**
 * Tracks a change's position in the binary log: its transaction and its index within it. Performs no I/O.
 *
 * A reader resumes at the start of the transaction, because a change can be decoded only after its table map event.
 */
import type { LoggedEvent } from './events.js';
import { parseGtids } from './gtids.js';
import type { Gtids } from './gtids.js';

/**
 * A position from which to resume. If the server uses GTIDs, `gtids` covers all earlier transactions and is valid on
 * any server.
 */
export interface LogPosition {
  readonly file: string;
  readonly position: number;
  readonly gtids?: string;
  /** The start positions of prepared XA transactions that are not yet committed or rolled back, by id. */
  readonly prepared?: Readonly<Record<string, LogPosition>>;
}

export interface Transaction {
  readonly start: LogPosition;
  readonly gtid: string | undefined;
  readonly timeMs: number;
  /** The number of row events so far. */
  events: number;
}

export class Transactions {
  #position: LogPosition;
  readonly #gtids: Gtids | undefined;
  #isOpen = false;
  #current: Transaction | undefined;
  /** The id of the current XA transaction. */
  #id = '';

  constructor(
    from: LogPosition,
    private readonly isMariaDb: boolean,
  ) {
    this.#position = from;
    this.#gtids = from.gtids === undefined ? undefined : parseGtids(from.gtids, isMariaDb);
  }

  /** The transaction that the last event belongs to. */
  get current(): Transaction | undefined {
    return this.#current;
  }

  /** The position after the last complete transaction. */
  get position(): LogPosition {
    return this.#position;
  }

  next({ event, seconds, size, end }: LoggedEvent): void {
    switch (event.kind) {
      case 'rotate':
        this.#position = { ...this.#position, file: event.file, position: event.position };
        return;
      case 'gtid':
        this.#begin(end - size, seconds, event.gtid);
        this.#isOpen = event.isOpen;
        return;
      case 'statement':
        if (this.#current === undefined) this.#begin(end - size, seconds, undefined);
        this.#id = XA_END.exec(event.text)?.[1] ?? this.#id;
        if (boundaryOf(event.text) === 'begin') this.#isOpen = true;
        else if (!this.#isOpen || boundaryOf(event.text) !== undefined) this.#end(end, decisionOf(event.text)?.id);
        return;
      case 'rows':
        if (this.#current !== undefined) this.#current.events += 1;
        return;
      case 'commit':
        this.#end(end);
        return;
      case 'prepare': {
        const { prepared, ...start } = this.#current?.start ?? this.#position;
        this.#end(end);
        this.#position = { ...this.#position, prepared: { ...prepared, [this.#id]: start } };
        return;
      }
      case 'transaction':
        for (const loggedEvent of event.events) this.next(loggedEvent);
        return;
      default:
    }
  }

  #begin(position: number, seconds: number, gtid: string | undefined): void {
    this.#current = { start: { ...this.#position, position }, gtid, timeMs: seconds * 1_000, events: 0 };
  }

  /** `decided`: the XA transaction that is no longer prepared. */
  #end(position: number, decided = ''): void {
    const gtid = this.#current?.gtid;
    if (gtid !== undefined) this.#gtids?.add(gtid);
    const gtids = this.#gtids === undefined ? {} : { gtids: this.#gtids.toString() };
    const remaining = Object.entries(this.#position.prepared ?? {}).filter(([id]) => id !== decided);
    const prepared = remaining.length === 0 ? {} : { prepared: Object.fromEntries(remaining) };
    this.#position = { file: this.#position.file, position, ...gtids, ...prepared };
    this.#current = undefined;
    this.#isOpen = false;
  }

  /** Whether the whole transaction precedes the position. */
  isBefore({ gtid, start }: Transaction, position: LogPosition): boolean {
    if (gtid !== undefined && position.gtids !== undefined) return parseGtids(position.gtids, this.isMariaDb).has(gtid);
    const [a, b] = [fileNumber(start.file), fileNumber(position.file)];
    return a < b || (a === b && start.position < position.position);
  }
}

const XA_END = /^XA END (.+)$/s;

/**
 * Returns the transaction boundary that a statement marks, if any. MySQL logs CREATE TABLE ... SELECT as one
 * transaction: the statement ends with START TRANSACTION, and the rows follow.
 */
export function boundaryOf(text: string): 'begin' | 'commit' | 'rollback' | undefined {
  if (/^(BEGIN|XA START)\b/.test(text) || /^CREATE\b.*\bSTART TRANSACTION\s*$/s.test(text)) return 'begin';
  if (/^COMMIT\b/.test(text)) return 'commit';
  return /^ROLLBACK\b(?! TO\b)/i.test(text) ? 'rollback' : undefined;
}

/** Parses the outcome of a prepared XA transaction. */
export function decisionOf(text: string): { readonly id: string; readonly isCommitted: boolean } | undefined {
  const [, verb, id] = /^XA (COMMIT|ROLLBACK) (.+)$/s.exec(text) ?? [];
  return id === undefined ? undefined : { id, isCommitted: verb === 'COMMIT' };
}

/** Extracts the number from a name such as mysql-bin.000012. */
const fileNumber = (file: string): number => Number(/\d+$/.exec(file)?.[0] ?? 0);
