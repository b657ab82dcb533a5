/** The transaction coordinator's decisions for one transactional id: epochs, fencing, timeouts and expiration. */
import { emptyImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { TransactionShard, EXHAUSTED_EPOCH } from './index.js';
import type { InitResponse, ProducerIdentity, TransactionDecision, TransactionRecord } from './index.js';

const { TransactionState: State } = internal;
const SETTINGS = { maxTimeoutMs: 900_000, idExpirationMs: 7 * 86_400_000, mayPrepare: true };
const ID = 'payments';
const REGULAR_WRITE = { direct: false, registers: false };

let log: TransactionRecord[];
let core: TransactionShard;
let wallMs: number;
/** Time since the broker started. */
let monotonicMs: number;

beforeEach(() => {
  log = [];
  wallMs = 1_700_000_000_000;
  takeOver();
});

/** Simulates a failover, in which another broker loads the log. */
function takeOver(): void {
  monotonicMs = 0;
  core = new TransactionShard(SETTINGS);
  for (const record of log) core.replay(record, { wallMs, monotonicMs });
  core.loaded({ wallMs, monotonicMs });
}

function write<T>({ records, response }: TransactionDecision<T>): T {
  for (const record of records) core.replay(record, { wallMs, monotonicMs });
  core.check(records);
  log.push(...records);
  return response;
}

function advance(ms: number): void {
  wallMs += ms;
  monotonicMs += ms;
  for (const decision of core.tick({ wallMs, monotonicMs })) write(decision);
}

function requestInit(claim?: ProducerIdentity, freshId?: number): InitResponse {
  return write(core.init({ transactionalId: ID, timeoutMs: 1000, claim }, freshId, { wallMs, monotonicMs }));
}

/** Marks all participants as notified of the pending outcomes. */
function notifyParticipants(partitions: readonly number[] = [], keptGroups: readonly string[] = []): void {
  const kept = partitions.map((partition) => ({ topicId: 'topic', partitions: [partition], assignmentEpochs: [] }));
  for (const ending of [...core.pendingCompletions()])
    core.markNotified(ending, { kept, keptGroups }, { wallMs, monotonicMs });
}

/** Retries initialization until it completes, as the runtime does. */
function init(claim?: ProducerIdentity): ProducerIdentity {
  const response = requestInit(claim, 7);
  if (response.kind !== 'ready') {
    notifyParticipants();
    return init(claim);
  }
  const { producerId, producerEpoch } = response;
  return { producerId, producerEpoch };
}

function add(producer: ProducerIdentity): void {
  const request = { transactionalId: ID, ...producer, partitions: new Set<never>(), groups: ['g'], ...REGULAR_WRITE };
  write(core.add(request, { wallMs, monotonicMs }, emptyImage));
}

function end(producer: ProducerIdentity, commit: boolean, keepsPartitions = false): ProducerIdentity {
  return write(core.end({ transactionalId: ID, ...producer, commit, keepsPartitions }, { wallMs, monotonicMs }));
}

const fenced = expect.objectContaining({ errorName: 'PRODUCER_FENCED' });
const stateNow = () => core.find(ID)?.state;

test.each([
  ['with a transaction open', () => {}],
  ['after a transaction timeout', () => advance(1000)],
])('re-initializing a producer %s is idempotent', (_when, beforeInit) => {
  const first = init();
  add(first);
  beforeInit();
  const next = init(first);
  expect(next.producerEpoch).toBeGreaterThan(first.producerEpoch);
  expect(init(first)).toEqual(next);
  // Once the new epoch is in use, a request with the old one is stale.
  add(next);
  expect(() => init(first)).toThrow(fenced);
  expect(stateNow()).toBe(State.ONGOING);
});

test('fences a producer that re-initializes after another producer has taken its transactional id', () => {
  const first = init();
  const second = init();
  for (const producerEpoch of [-1, first.producerEpoch, second.producerEpoch + 1]) {
    expect(() => init({ ...first, producerEpoch })).toThrow(fenced);
  }
  expect(end(second, true).producerEpoch).toBe(second.producerEpoch + 1);
});

test('the coordinator remembers the epoch that a producer started with, until the coordinator aborts its transaction', () => {
  const initialEpoch = () => core.find(ID)?.beganEpoch;
  const first = init();
  add(first);
  const second = end(first, true);
  takeOver();
  notifyParticipants();
  expect([second.producerEpoch, initialEpoch()]).toEqual([first.producerEpoch + 1, first.producerEpoch]);
  add(second);
  end(second, false);
  notifyParticipants();
  expect(initialEpoch()).toBe(first.producerEpoch);
  const third = init();
  expect(initialEpoch()).toBe(third.producerEpoch);
  add(third);
  advance(1000);
  expect([stateNow(), initialEpoch()]).toEqual([State.PREPARE_ABORT, undefined]);
});

test('aborts a transaction at its timeout, even after a coordinator failover', () => {
  const producer = init();
  add(producer);
  advance(600);
  takeOver();
  advance(399);
  expect(stateNow()).toBe(State.ONGOING);
  advance(1);
  expect(stateNow()).toBe(State.PREPARE_ABORT);
  expect(() => add(producer)).toThrow(expect.objectContaining({ errorName: 'INVALID_TXN_STATE' }));
  notifyParticipants();
  expect(() => add(producer)).toThrow(expect.objectContaining({ errorName: 'INVALID_TXN_STATE' }));
  expect(() => end(producer, true)).toThrow(expect.objectContaining({ errorName: 'INVALID_TXN_STATE' }));
  expect(end(producer, false).producerEpoch).toBe(producer.producerEpoch + 1);
});

test('allocates a new producer id when the epoch is exhausted', () => {
  const { producerId } = init();
  const { value } = log[0] as TransactionRecord;
  log = [{ transactionalId: ID, value: value && { ...value, producerEpoch: EXHAUSTED_EPOCH - 1 } }];
  takeOver();
  add({ producerId, producerEpoch: EXHAUSTED_EPOCH - 1 });
  const producer = end({ producerId, producerEpoch: EXHAUSTED_EPOCH - 1 }, true);
  expect(producer).toEqual({ producerId, producerEpoch: EXHAUSTED_EPOCH });
  notifyParticipants();
  expect(() => add(producer)).toThrow(fenced);
  expect(requestInit()).toEqual({ kind: 'needs-id' });
  expect(requestInit(undefined, 8)).toEqual({ kind: 'ready', producerId: 8, producerEpoch: 0 });
});

test('does not expire a transactional id while the clock is not trusted', () => {
  init();
  wallMs += SETTINGS.idExpirationMs;
  expect(core.tick({ wallMs, monotonicMs: 1e9, expiry: { expiryNow: () => 0 } })).toEqual([]);
  expect(core.tick({ wallMs, monotonicMs: 2e9, expiry: { expiryNow: () => wallMs } })).toHaveLength(1);
});

test('expires an idle transactional id, but not while a transaction is open', () => {
  const producer = init();
  add(producer);
  wallMs += SETTINGS.idExpirationMs;
  advance(0);
  expect(core.size).toBe(1);
  end(producer, true);
  notifyParticipants();
  advance(1_000);
  takeOver();
  advance(SETTINGS.idExpirationMs - 1_001);
  expect(core.size).toBe(1);
  advance(3_600_000);
  expect(core.size).toBe(0);
});

test('the coordinator writes no completion record for a transaction if the next transaction starts at once', () => {
  const states = () => log.map(({ value }) => value?.state);
  const first = init();
  add(first);
  const second = end(first, true);
  notifyParticipants();
  expect(stateNow()).toBe(State.COMPLETE_COMMIT);
  add(second);
  end(second, false);
  expect(states()).toEqual([State.EMPTY, State.ONGOING, State.PREPARE_COMMIT, State.ONGOING, State.PREPARE_ABORT]);
  // A new coordinator does not know that the participants have been notified.
  notifyParticipants();
  takeOver();
  expect([...core.pendingCompletions()]).toHaveLength(1);
  notifyParticipants();
  advance(999);
  expect(log).toHaveLength(5);
  advance(1);
  expect(states().slice(5)).toEqual([State.COMPLETE_ABORT]);
  advance(5_000);
  expect(log).toHaveLength(6);
});

describe('a prepared transaction', () => {
  const prepare = (producer: ProducerIdentity): string =>
    write(core.prepare({ transactionalId: ID, ...producer, hasWritten: true }, { wallMs, monotonicMs }));
  const complete = (state: string) => write(core.complete(ID, state, { wallMs, monotonicMs }));
  const rejectionOf = (errorName: string) => expect.objectContaining({ errorName });
  let producer: ProducerIdentity;
  let state: string;

  beforeEach(() => {
    producer = init();
    add(producer);
    state = prepare(producer);
  });

  test('a prepared transaction never times out, and blocks new producers until it ends', () => {
    takeOver();
    advance(SETTINGS.maxTimeoutMs * 100);
    expect(stateNow()).toBe(State.ONGOING);
    expect(() => init()).toThrow(rejectionOf('INVALID_TXN_STATE'));
    expect(() => add(producer)).toThrow(rejectionOf('INVALID_TXN_STATE'));
    expect(prepare(producer)).toBe(state);
  });

  test('a prepared transaction is committed, idempotently, by a request with the token that preparing it returned', () => {
    expect(complete(state)).toBe(true);
    expect(complete(state)).toBe(true);
    notifyParticipants();
    expect(complete(state)).toBe(true);
    expect(end(producer, true).producerEpoch).toBe(producer.producerEpoch + 1);
    expect(init().producerEpoch).toBeGreaterThan(producer.producerEpoch);
    expect(complete(state)).toBeUndefined();
  });

  test.each(['', '7:99', '8:0'])(
    'a prepared transaction is aborted by a request with a token other than its own: "%s"',
    (kept) => {
      expect(complete(kept)).toBe(false);
      expect(stateNow()).toBe(State.PREPARE_ABORT);
      expect(() => end(producer, true)).toThrow(rejectionOf('INVALID_TXN_STATE'));
    },
  );

  test('a producer can commit its own prepared transaction', () => {
    end(producer, true);
    expect(stateNow()).toBe(State.PREPARE_COMMIT);
  });

  test('preparing an empty transaction returns an empty state token', () => {
    end(producer, true);
    notifyParticipants();
    const next = init();
    expect(prepare(next)).toBe('');
    add(next);
    expect(prepare(next)).toBe(`${next.producerId}:${next.producerEpoch}`);
    expect(complete('')).toBe(false);
  });

  test('a request to complete a transaction that was never prepared aborts it, and a malformed token is rejected', () => {
    end(producer, true);
    notifyParticipants();
    const next = init();
    add(next);
    expect(complete(`${next.producerId}:${next.producerEpoch}`)).toBe(false);
    expect(() => complete('what?')).toThrow(rejectionOf('INVALID_REQUEST'));
  });
});

const image = { topics: { withId: () => ({ partitions: [{}, {}] }) } } as never;
const pendingNotifications = () =>
  [...core.pendingCompletions()].map(({ partitions, committed }) => [partitions[0]?.partitions, committed]);

function writesTo(producer: ProducerIdentity, partition: number, { registers = false } = {}): void {
  const partitions = new Set([`topic/${partition}`]);
  const request = { transactionalId: ID, ...producer, partitions, groups: [], direct: true, registers };
  write(core.add(request, { wallMs, monotonicMs }, image));
}

describe('a producer of single-batch transactions', () => {
  test('the coordinator registers each partition of a producer of single-batch transactions once, and opens no transaction', () => {
    const producer = init();
    writesTo(producer, 0);
    writesTo(producer, 1);
    writesTo(producer, 0);
    expect(log).toHaveLength(3);
    expect(stateNow()).toBe(State.EMPTY);
    advance(SETTINGS.maxTimeoutMs);
    expect(pendingNotifications()).toEqual([]);
  });

  test('a producer of single-batch transactions is fenced on all its partitions before its successor starts, even after a failover', () => {
    const first = init();
    writesTo(first, 0);
    writesTo(first, 1);
    takeOver();
    expect(requestInit()).toEqual({ kind: 'wait' });
    expect(pendingNotifications()).toEqual([[[0, 1], false]]);
    expect(() => writesTo(first, 0)).toThrow(expect.objectContaining({ errorName: 'INVALID_TXN_STATE' }));
    notifyParticipants();
    const second = init();
    expect(second.producerEpoch).toBe(first.producerEpoch + 2);
    expect(requestInit()).toMatchObject({ kind: 'ready' });
  });

  test('when a regular transaction ends, the partitions registered for single-batch transactions are notified of the new epoch', () => {
    const producer = init();
    writesTo(producer, 1);
    add(producer);
    expect(() => writesTo(producer, 1)).toThrow(expect.objectContaining({ errorName: 'INVALID_TXN_STATE' }));
    const next = end(producer, true);
    expect(pendingNotifications()).toEqual([[[1], true]]);
    notifyParticipants();
    writesTo(next, 1);
    end(next, false);
    expect(pendingNotifications()).toEqual([[[1], false]]);
  });

  test('the transactional id of a producer of single-batch transactions does not expire while the producer writes', () => {
    const producer = init();
    for (let day = 0; day < 20; day++) {
      writesTo(producer, 0);
      advance(86_400_000);
    }
    expect(core.size).toBe(1);
    advance(SETTINGS.idExpirationMs);
    expect(core.size).toBe(0);
  });
});

describe('a producer whose transactions a partition leader may commit', () => {
  const expire = (open: ProducerIdentity, openMs: number) =>
    write(core.expire([{ ...open, openMs }], { wallMs, monotonicMs }));
  let producer: ProducerIdentity;
  beforeEach(() => {
    producer = init();
    writesTo(producer, 0, { registers: true });
  });

  test('a transaction that leaders may commit can also be committed or aborted by the coordinator, on all registered partitions', () => {
    add(producer);
    writesTo(producer, 1, { registers: true });
    const next = end(producer, true);
    expect(pendingNotifications()).toEqual([[[0, 1], true]]);
    notifyParticipants();
    writesTo(next, 1, { registers: true });
    end(next, false);
    expect(pendingNotifications()).toEqual([[[1], false]]);
  });

  test('the coordinator aborts a transaction only once a partition leader reports it open for longer than its timeout', () => {
    const { producerId, producerEpoch } = producer;
    expect(expire(producer, 300)).toEqual([{ producerId, leftMs: 700 }]);
    expect(expire({ producerId, producerEpoch: producerEpoch + 1 }, 5_000)).toEqual([]);
    expect(stateNow()).toBe(State.EMPTY);
    expect(expire(producer, 1_000)).toEqual([]);
    expect(pendingNotifications()).toEqual([[[0], false]]);
    expect(() => end(producer, true)).toThrow(expect.objectContaining({ errorName: 'INVALID_TXN_STATE' }));
  });

  test('a transaction that only partition leaders know of can be prepared, and then never times out', () => {
    const request = { transactionalId: ID, ...producer };
    const now = { wallMs, monotonicMs };
    expect(write(core.prepare(request, now))).toBe('');
    const state = write(core.prepare({ ...request, hasWritten: true }, now));
    expect(state).not.toBe('');
    expire(producer, 5_000);
    expect(stateNow()).toBe(State.ONGOING);
    expect(write(core.complete(ID, state, now))).toBe(true);
    expect(pendingNotifications()).toEqual([[[0], true]]);
  });

  test('an operator can abort a transaction that only partition leaders know of', () => {
    write(core.abort(ID, { wallMs, monotonicMs }));
    expect(pendingNotifications()).toEqual([[[0], false]]);
    expect(() => core.abort(ID, { wallMs, monotonicMs })).toThrow(
      expect.objectContaining({ errorName: 'INVALID_TXN_STATE' }),
    );
  });

  test('partitions stay registered for a producer’s next transaction, and are notified when a new producer fences it', () => {
    const next = end(producer, true, true);
    expect([...core.pendingCompletions()]).toMatchObject([{ keepsPartitions: true }]);
    // A partition that was notified early may already have accepted the next transaction.
    expect(() => end(next, true)).toThrow(expect.objectContaining({ errorName: 'CONCURRENT_TRANSACTIONS' }));
    notifyParticipants([0, 1]);
    const records = log.length;
    writesTo(next, 0, { registers: true });
    expect(log).toHaveLength(records);
    advance(1_000);
    takeOver();
    expect(requestInit()).toEqual({ kind: 'wait' });
    expect(pendingNotifications()).toEqual([[[0, 1], false]]);
    expect([...core.pendingCompletions()]).toMatchObject([{ keepsPartitions: false }]);
    notifyParticipants();
    expect(requestInit()).toMatchObject({ kind: 'ready' });
  });

  test('a consumer group that stays registered across a producer’s transactions is notified of each outcome', () => {
    add(producer);
    const next = end(producer, true, true);
    notifyParticipants([], ['g']);
    expect(stateNow()).toBe(State.COMPLETE_COMMIT);
    end(next, false, true);
    expect([...core.pendingCompletions()]).toMatchObject([{ groups: ['g'], partitions: [], committed: false }]);
    notifyParticipants();
    expect(requestInit()).toMatchObject({ kind: 'ready' });
  });

  test('no partition stays registered for the next transaction when the producer epoch is exhausted', () => {
    const { value } = log.at(-1) as TransactionRecord;
    log = [{ transactionalId: ID, value: value && { ...value, producerEpoch: EXHAUSTED_EPOCH - 1 } }];
    takeOver();
    end({ ...producer, producerEpoch: EXHAUSTED_EPOCH - 1 }, true, true);
    expect([...core.pendingCompletions()]).toMatchObject([{ keepsPartitions: false }]);
  });
});

describe('a producer that keeps its epoch', () => {
  const initKept = (claim?: ProducerIdentity): InitResponse =>
    write(core.init({ transactionalId: ID, timeoutMs: 1000, claim, keepsEpoch: true }, 7, { wallMs, monotonicMs }));
  const addKept = (producer: ProducerIdentity, freshId?: number): InitResponse => {
    const request = { transactionalId: ID, ...producer, partitions: new Set<never>(), groups: ['g'] };
    return write(core.addParticipants(request, freshId, { wallMs, monotonicMs }, emptyImage));
  };
  const client = { producerId: 7, producerEpoch: 0 };

  test('a producer that keeps its epoch across transactions waits for its previous transaction’s markers, however long they take', () => {
    initKept();
    expect(addKept(client)).toEqual({ kind: 'ready', ...client });
    end(client, false);
    advance(3_600_000);
    takeOver();
    expect(addKept(client)).toEqual({ kind: 'wait' });
    notifyParticipants();
    expect(addKept(client)).toEqual({ kind: 'ready', producerId: 7, producerEpoch: 1 });
  });

  test('a producer continues under a new producer id when its epochs run out', () => {
    initKept();
    const last = { producerId: 7, producerEpoch: EXHAUSTED_EPOCH - 1 };
    write({
      records: log.map(({ value }) => ({ transactionalId: ID, value: value && { ...value, ...last } })),
      response: 0,
    });
    expect(addKept(client)).toEqual({ kind: 'ready', ...last });
    end(last, true);
    notifyParticipants();
    expect(addKept(client)).toEqual({ kind: 'needs-id' });
    const next = { producerId: 8, producerEpoch: 0 };
    expect(addKept(client, 8)).toEqual({ kind: 'ready', ...next });
    takeOver();
    end(next, true);
    notifyParticipants();
    expect(addKept(client)).toEqual({ kind: 'ready', producerId: 8, producerEpoch: 1 });
    expect(() => add(last)).toThrow(expect.objectContaining({ errorName: 'INVALID_PRODUCER_ID_MAPPING' }));
  });

  test('a producer fenced by a transaction timeout recovers through an idempotent re-initialization', () => {
    initKept();
    addKept(client);
    advance(1000);
    notifyParticipants();
    expect(() => addKept(client)).toThrow(fenced);
    const recovered = { kind: 'ready', producerId: 7, producerEpoch: 2 };
    expect([initKept(client), initKept(client)]).toEqual([recovered, recovered]);
    expect(() => addKept(client)).toThrow(fenced);
  });

  test('a fenced producer cannot recover once another producer has taken its transactional id', () => {
    initKept();
    initKept();
    expect(() => addKept(client)).toThrow(fenced);
    expect(() => initKept(client)).toThrow(fenced);
  });
});
