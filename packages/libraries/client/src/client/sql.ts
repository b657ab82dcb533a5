/** Runs SQL statements on a gateway and streams their rows. */
import { deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { BarnabasError, parseJson, v1 } from '@barnabas/protocol';
import type { Channel, MessageStream } from '@barnabas/rpc';
import type { NodePool } from '../cluster/node-pool.js';

/** A column of a query's result. */
export interface SqlColumn {
  /** The column name or alias. */
  readonly name: string;
  /** The SQL type, such as BIGINT or ARRAY<VARCHAR>. */
  readonly type: string;
}

/** Options of `BarnabasClient.sql`. */
export interface SqlOptions {
  /** Start an EMIT CHANGES query with the existing records. By default it sees only new records. */
  readonly fromBeginning?: boolean;
  /** Called before the first row of each statement that returns rows. */
  readonly onColumns?: (columns: readonly SqlColumn[]) => void;
  /** Called with a statement's status message, and with notices about a result. By default, skipped records cause a process warning. */
  readonly onMessage?: (text: string) => void;
  /** Called with the key of a row that was removed from the result. By default removals are ignored. */
  readonly onDeleted?: (key: Record<string, unknown>) => void;
  /** Ends the query, also while it waits for the cluster or for a row. The loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The number of buffered messages above which backpressure is applied to the gateway. */
const MAX_BUFFERED_MESSAGES = 20;
/** Not retriable, and not a sign of a failed node. */
const CANCELLED = new BarnabasError('INVALID_REQUEST', 'The query was cancelled');

export async function* runSql(
  pool: NodePool,
  sql: string,
  { fromBeginning = false, onColumns, onMessage, onDeleted, signal }: SqlOptions,
): AsyncGenerator<Record<string, unknown>, void, undefined> {
  signal?.throwIfAborted();
  const request = v1.ExecuteRequest.create({ sql, fromBeginning });
  /** Nodes that do not serve SQL (brokers and some gateways). */
  const unsupportedChannels = new Set<Channel>();
  let advice: BarnabasError | undefined;
  const connectionErrors = new Map<Channel, string>();
  let latest: Responses | undefined;
  // Until the first message arrives, fail over to another node if one does not respond.
  const open = async (channel: Channel): Promise<Responses> => {
    if (signal?.aborted === true) throw CANCELLED;
    const opened = (latest = new Responses(channel, request));
    try {
      await opened.first();
      return opened;
    } catch (error) {
      if (error instanceof BarnabasError && error.errorName === 'NETWORK_EXCEPTION') {
        connectionErrors.set(channel, error.message);
        throw advice ?? error;
      }
      if (!isUnserved(error)) throw error;
      const reason =
        'No known node serves SQL. Set sql.enable=true on a gateway, and use that gateway as the bootstrap address.';
      const isRepeated = unsupportedChannels.has(channel);
      unsupportedChannels.add(channel);
      // A bootstrap node that has not rejected it may be a gateway that is restarting.
      const silent = pool.bootstrap.filter((address) => !unsupportedChannels.has(pool.channel(address)));
      if (silent.length === 0)
        throw new BarnabasError(isRepeated ? 'UNSUPPORTED_VERSION' : 'BROKER_NOT_AVAILABLE', reason);
      const described = silent.map((address) => {
        const cause = connectionErrors.get(pool.channel(address));
        return cause === undefined ? address : `${address} (${cause})`;
      });
      advice = new BarnabasError(
        'BROKER_NOT_AVAILABLE',
        `No response from ${described.join(' or ')}, and no other known node serves SQL. Bootstrap from a running gateway that has sql.enable=true.`,
      );
      throw advice;
    }
  };
  const responses = deferred<Responses>();
  const onAbort = (): void => {
    responses.reject(CANCELLED);
    latest?.close();
  };
  signal?.addEventListener('abort', onAbort);
  try {
    pool.call(open).then(responses.resolve, responses.reject);
    const stream = await responses.promise;
    for (let response = await stream.next(); response !== undefined; response = await stream.next()) {
      if (response.columns.length > 0) onColumns?.(response.columns);
      for (const { json, deleted } of response.rows) {
        signal?.throwIfAborted();
        const row = parseJson(json) as Record<string, unknown>;
        if (deleted) onDeleted?.(row);
        else yield row;
      }
      if (response.message !== '') (onMessage ?? warnIfIncomplete)(response.message);
    }
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  } finally {
    signal?.removeEventListener('abort', onAbort);
    latest?.close();
  }
}

function warnIfIncomplete(message: string): void {
  if (/^skipped /.test(message)) process.emitWarning(`The SQL result is incomplete: ${message}`);
}

const isUnserved = (error: unknown): boolean =>
  error instanceof BarnabasError && error.errorName === 'UNSUPPORTED_VERSION';

class Responses {
  readonly #stream: MessageStream<v1.ExecuteResponse, never>;
  readonly #waiting: v1.ExecuteResponse[] = [];
  #isEnded = false;
  #isPaused = false;
  #failure: BarnabasError | undefined;
  #wakeup: Deferred<void> | undefined;

  constructor(channel: Channel, request: v1.ExecuteRequest) {
    this.#stream = channel.client(v1.SqlServiceDefinition).execute(request);
    this.#stream.handle({
      onMessage: (response) => {
        this.#waiting.push(response);
        if (this.#waiting.length > MAX_BUFFERED_MESSAGES && !this.#isPaused) {
          this.#isPaused = true;
          this.#stream.pause();
        }
        this.#wakeup?.resolve();
      },
      onClose: (error) => this.#end(error),
    });
  }

  /** Rejects if the gateway rejects the statement or is unavailable. */
  async first(): Promise<void> {
    while (this.#waiting.length === 0 && !this.#isEnded) {
      await (this.#wakeup = deferred()).promise;
    }
    if (this.#waiting.length === 0 && this.#failure !== undefined) throw this.#failure;
  }

  async next(): Promise<v1.ExecuteResponse | undefined> {
    await this.first();
    const response = this.#waiting.shift();
    if (this.#isPaused && this.#waiting.length === 0) {
      this.#isPaused = false;
      this.#stream.resume();
    }
    return response;
  }

  close(): void {
    this.#end(CANCELLED);
    this.#stream.cancel();
  }

  #end(failure: BarnabasError | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#failure = failure;
    this.#wakeup?.resolve();
  }
}
