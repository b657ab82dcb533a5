/** The read RPCs of LogService. Tracks the open readers so that a shutdown can end them gracefully. */
import type { BarnabasError, v1 } from '@barnabas/protocol';
import type { Handlers } from '@barnabas/rpc';
import { ConsumeStream } from './consume-stream.js';
import { FetchStream } from './fetch-stream.js';
import { listOffsets } from './list-offsets.js';
import type { LogReads } from './port.js';

type ReadingHandlers = Pick<Handlers<typeof v1.LogServiceDefinition>, 'fetch' | 'consume' | 'listOffsets'>;

interface Reader {
  stop(error: BarnabasError): void;
}

export class LogReaders {
  readonly handlers: ReadingHandlers;
  readonly #open = new Set<Reader>();
  /** The error for new readers, once the node is shutting down. */
  #refusal: BarnabasError | undefined;

  /** `log` throws while the node is not serving. */
  constructor(log: () => LogReads) {
    this.handlers = {
      fetch: (stream, { caller, memory }) =>
        this.#add((onClose) => new FetchStream(stream, log(), onClose, caller, memory)),
      consume: (request, stream, context) =>
        this.#add((onClose) => new ConsumeStream(request, stream, log(), context, onClose)),
      listOffsets: async (request, context) => listOffsets(request, log(), context),
    };
  }

  /** The number of open Fetch and Consume streams. */
  get size(): number {
    return this.#open.size;
  }

  /** Ends all readers. Their clients resume on another node. */
  stop(error: BarnabasError): void {
    this.#refusal = error;
    for (const reader of [...this.#open]) reader.stop(error);
  }

  #add(open: (onClose: () => void) => Reader): void {
    if (this.#refusal !== undefined) throw this.#refusal;
    const reader: Reader = open(() => this.#open.delete(reader));
    this.#open.add(reader);
  }
}
