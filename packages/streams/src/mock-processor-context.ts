/**
 * MockProcessorContext, for unit testing a processor without a topology. It records the processor's calls and never
 * invokes callbacks, so tests must call punctuators themselves.
 */
import { StreamsError } from './errors.js';
import type { RecordMetadata, StreamRecord } from './record.js';
import { StateBuffer } from './state/state-buffer.js';
import type { StateReader } from './state/state-buffer.js';
import type { StateStore } from './state/stores.js';
import type { StoreSpec } from './topology/nodes.js';
import type { Cancellable, ProcessorContext, PunctuationType } from './topology/processor.js';

export interface CapturedForward<K, V> {
  readonly record: StreamRecord<K, V>;
  /** Undefined if the record was forwarded to all children. */
  readonly childName: string | undefined;
}

export interface CapturedPunctuator {
  readonly intervalMs: number;
  readonly type: PunctuationType;
  readonly punctuator: (timestamp: number) => void;
  readonly cancelled: boolean;
}

export interface MockProcessorContextOptions {
  readonly applicationId?: string;
  readonly taskId?: string;
}

const EMPTY: StateReader = {
  get: () => undefined,
  read: async function* () {},
};

export class MockProcessorContext<KOut, VOut> implements ProcessorContext<KOut, VOut> {
  readonly applicationId: string;
  readonly taskId: string;
  readonly #stores = new Map<string, StateStore>();
  #forwards: CapturedForward<KOut, VOut>[] = [];
  readonly #punctuators: { -readonly [Part in keyof CapturedPunctuator]: CapturedPunctuator[Part] }[] = [];
  #metadata: RecordMetadata | undefined;
  #streamTimeMs: number | undefined;
  #systemTimeMs: number | undefined;
  #isCommitted = false;

  constructor({ applicationId = 'test', taskId = '0_0' }: MockProcessorContextOptions = {}) {
    this.applicationId = applicationId;
    this.taskId = taskId;
  }

  forward(record: StreamRecord<KOut, VOut>, childName?: string): void {
    this.#forwards.push({ record, childName });
  }

  /** Returns the forwarded records in order. With a name, returns only those that this child would receive. */
  forwarded(childName?: string): readonly CapturedForward<KOut, VOut>[] {
    return this.#forwards.filter(
      (one) => childName === undefined || one.childName === undefined || one.childName === childName,
    );
  }

  resetForwards(): void {
    this.#forwards = [];
  }

  commit(): void {
    this.#isCommitted = true;
  }

  /** Whether the processor has requested a commit. */
  committed(): boolean {
    return this.#isCommitted;
  }

  resetCommit(): void {
    this.#isCommitted = false;
  }

  schedule(intervalMs: number, type: PunctuationType, punctuator: (timestamp: number) => void): Cancellable {
    const captured = { intervalMs, type, punctuator, cancelled: false };
    this.#punctuators.push(captured);
    return { cancel: () => void (captured.cancelled = true) };
  }

  scheduledPunctuators(): readonly CapturedPunctuator[] {
    return this.#punctuators;
  }

  /** Creates an in-memory store that the processor can look up, and returns it. */
  addStateStore<S extends StateStore>(spec: StoreSpec): S {
    const store = spec.make(new StateBuffer(EMPTY));
    this.#stores.set(spec.name, store);
    return store as S;
  }

  getStateStore<S extends StateStore>(name: string): S {
    const store = this.#stores.get(name);
    if (store === undefined) throw new StreamsError('TOPOLOGY', `Store ${name} does not exist. Add it first.`);
    return store as S;
  }

  setRecordMetadata(metadata: RecordMetadata | undefined): void {
    this.#metadata = metadata;
  }

  recordMetadata(): RecordMetadata | undefined {
    return this.#metadata;
  }

  setCurrentStreamTimeMs(timeMs: number): void {
    this.#streamTimeMs = timeMs;
  }

  currentStreamTimeMs(): number {
    return given(this.#streamTimeMs, 'setCurrentStreamTimeMs');
  }

  setCurrentSystemTimeMs(timeMs: number): void {
    this.#systemTimeMs = timeMs;
  }

  currentSystemTimeMs(): number {
    return given(this.#systemTimeMs, 'setCurrentSystemTimeMs');
  }
}

function given(timeMs: number | undefined, setter: string): number {
  if (timeMs === undefined)
    throw new StreamsError('ILLEGAL_STATE', `The mock context’s time has not been set. Call ${setter} first.`);
  return timeMs;
}
