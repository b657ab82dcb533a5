/**
 * The memory account of one gRPC connection, and its fixed cost.
 *
 * A connection that does not fit in the budget may still come from a follower, a gateway or a health probe. It is served
 * on the reserve for a short time, and then closed unless it has turned out to be a node's.
 */
import { ConcurrencyLimit } from '@barnabas/common';
import type { MemoryAccount, MemoryBudget } from '@barnabas/common';
import type { Http2Session } from 'node:http2';
import { ANONYMOUS_PRINCIPAL } from '../caller.js';
import { StreamWindow } from './stream-window.js';

/** Measured resident memory of an idle connection. */
const CONNECTION_BYTES = 28 * 1024;
const TLS_CONNECTION_BYTES = 80 * 1024;
/** A new connection must leave this fraction of the budget for the streams of existing ones. */
const STREAM_HEADROOM = 1 / 32;
/** With more clients than this, a connection starts with a narrow window. */
const MANY_CLIENTS = 128;
const PROBATION_MS = 5_000;

export class MeteredConnection {
  readonly account: MemoryAccount;
  readonly window: StreamWindow;
  /** An internal call has passed authentication and authorization. */
  isNode = false;
  /** A call has come from a gateway, or from a broker that uses the public API. */
  isGateway = false;
  isIdentified = false;
  #largeWrites: ConcurrencyLimit | undefined;

  constructor(
    session: Http2Session,
    readonly budget: MemoryBudget,
    windowBytes: number,
  ) {
    this.window = new StreamWindow(session, windowBytes);
    if (budget.accounts.size > MANY_CLIENTS) this.window.narrow();
    const address = session.socket.remoteAddress?.replace(/^::ffff:/, '') ?? '';
    const account = budget.account({ protocol: 'grpc', address, principal: ANONYMOUS_PRINCIPAL, clientId: '' });
    this.account = account;
    const bytes = session.encrypted === true ? TLS_CONNECTION_BYTES : CONNECTION_BYTES;
    account.charge('connections', bytes);
    const fits = (): boolean => account.canReserve('connections', budget.limitBytes * STREAM_HEADROOM);
    const review = (): void => {
      if (this.isNode || (this.isGateway && budget.hasReserve) || fits()) return;
      budget.counts.rejections += 1;
      session.destroy();
    };
    const timer = fits() ? undefined : setTimeout(review, budget.hasReserve ? PROBATION_MS : 0).unref();
    session.once('close', () => {
      clearTimeout(timer);
      account.release('connections', bytes);
      account.close();
    });
  }

  /** See `MeteredCall.sendMessage`. */
  get largeWrites(): ConcurrencyLimit {
    return (this.#largeWrites ??= new ConcurrencyLimit(1));
  }
}
