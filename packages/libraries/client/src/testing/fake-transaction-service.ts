/**
 * The parts of TransactionService that producers need: producer identities and transaction outcomes. Every node
 * coordinates all ids. Records are visible as soon as they are written, but group offsets only after the commit.
 */
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { ServiceRegistration } from '@barnabas/rpc';
import type { FakeNode } from './fake-node.js';

interface FakeTransaction {
  readonly producerId: number;
  producerEpoch: number;
  /** The outcome of the previous epoch. Undefined if a producer has initialized since. */
  wasCommitted: boolean | undefined;
  /** The actions to run on commit. */
  parts: (() => void)[];
}

const FIRST_PRODUCER_ID = 9_000;

export class FakeTransactions {
  readonly #ids = new Map<string, FakeTransaction>();
  readonly #committed = new Set<string>();

  /** Whether the transaction with this identity is committed. */
  isCommitted({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): boolean {
    return this.#committed.has(`${producerId}/${producerEpoch}`);
  }

  /** `commit` runs when the transaction is committed. */
  add({ transactionalId, producerId, producerEpoch }: v1.OffsetTransaction, commit: () => void): void {
    this.#current(transactionalId, producerId, producerEpoch).parts.push(commit);
  }

  service(node: FakeNode): ServiceRegistration {
    const reject = () =>
      Promise.reject(new BarnabasError('UNSUPPORTED_VERSION', 'the fake cluster does not serve this'));
    return service(v1.TransactionServiceDefinition, {
      initTransactions: (request) => node.unary('InitTransactions', request, () => respond(() => this.#init(request))),
      endTransaction: (request) => node.unary('EndTransaction', request, () => respond(() => this.#end(request))),
      addParticipants: reject,
      prepareTransaction: reject,
      completeTransaction: reject,
      transact: reject,
      transactStream: (stream) => stream.end(new BarnabasError('UNSUPPORTED_VERSION', 'the fake cluster does not')),
      listTransactions: reject,
      describeTransactions: reject,
      describeProducers: reject,
      abortTransaction: reject,
    });
  }

  #init({ transactionalId }: v1.InitTransactionsRequest): FakeTransaction {
    const existing = this.#ids.get(transactionalId);
    const producerId = existing?.producerId ?? FIRST_PRODUCER_ID + this.#ids.size;
    const initialized = {
      producerId,
      producerEpoch: (existing?.producerEpoch ?? -1) + 1,
      wasCommitted: undefined,
      parts: [],
    };
    this.#ids.set(transactionalId, initialized);
    return initialized;
  }

  #end({ transactionalId, producerId, producerEpoch, commit }: v1.EndTransactionRequest): FakeTransaction {
    const existing = this.#ids.get(transactionalId);
    if (existing?.wasCommitted !== undefined && producerEpoch === existing.producerEpoch - 1) {
      if (existing.wasCommitted === commit) return existing;
      throw new BarnabasError('INVALID_TXN_STATE', `${transactionalId} has ended otherwise`);
    }
    const ended = this.#current(transactionalId, producerId, producerEpoch);
    if (commit) {
      for (const part of ended.parts) part();
      this.#committed.add(`${producerId}/${producerEpoch}`);
    }
    ended.parts = [];
    ended.wasCommitted = commit;
    ended.producerEpoch++;
    return ended;
  }

  #current(transactionalId: string, producerId: number, producerEpoch: number): FakeTransaction {
    const existing = this.#ids.get(transactionalId);
    if (existing?.producerId === producerId && existing.producerEpoch === producerEpoch) return existing;
    throw new BarnabasError('PRODUCER_FENCED', `${transactionalId} is another producer's`);
  }
}

function respond(decide: () => FakeTransaction): v1.InitTransactionsResponse & v1.EndTransactionResponse {
  try {
    const { producerId, producerEpoch } = decide();
    return { producerId, producerEpoch, error: undefined, directCommits: true, leaderCommits: true };
  } catch (error) {
    return { producerId: -1, producerEpoch: -1, error: errorToProto(toBarnabasError(error)) };
  }
}
