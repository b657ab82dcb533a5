/** The careless operator's checks fail on the faults that none of its injected bugs causes. */
import type { DestructionPermit } from '@barnabas/common';
import { BatchBuilder } from '@barnabas/protocol';
import { audit } from './audit.js';
import { checkReason } from './checks.js';
import { Ledger } from './ledger.js';
import type { CarelessWorld } from './world.js';

const APPEND = { topic: 'orders', topicId: 'id', partition: 0, brokerId: 1, leaderEpoch: 0, offset: 0 };

function batchOf(tag: string): Buffer {
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 1024, maxBatchBytes: 1024 });
  builder.tryAppend({ timestamp: 0, key: null, value: Buffer.from(tag), headers: [] });
  return builder.build({ producerId: -1, producerEpoch: -1, baseSequence: -1 });
}

function ledgerWithRecord(): Ledger {
  const ledger = new Ledger();
  ledger.onAppended(APPEND, batchOf('writer/0'));
  ledger.onAcknowledged('writer/0', -1);
  return ledger;
}

test('an acknowledgement without an offset is checked too', () => {
  const ledger = ledgerWithRecord();
  expect(ledger.kept()).toMatchObject([{ key: 'writer/0@0' }]);
  expect(() => ledger.onAcknowledged('writer/1', -1)).toThrow('no leader appended');
});

test('a record that an undetectable rollback makes unreadable must stay on some disk', () => {
  const ledger = ledgerWithRecord();
  for (const record of ledger.kept()) ledger.onUndetectableRollback(record);
  expect([ledger.kept().length, ledger.readable().length]).toEqual([1, 0]);
});

test('two brokers must not append in one leader epoch', () => {
  expect(() => ledgerWithRecord().onAppended({ ...APPEND, brokerId: 2 }, batchOf('writer/1'))).toThrow('epoch 0');
});

test('the broker that a reason names must hold the record', () => {
  const keys = new Set(['writer/0@0']);
  const census = new Map([1, 2].map((id) => [id, { live: keys, all: keys }] as const));
  const check = (holder: string) => () => {
    const permit = {
      target: {},
      reason: { kind: 'held-elsewhere', copies: [{ holder }] },
    } as unknown as DestructionPermit;
    checkReason(census, 1, permit, ledgerWithRecord().kept(), new Map());
  };
  expect(check('broker 2')).not.toThrow();
  expect(check('broker 3')).toThrow('is not true');
});

test('a damaged copy may be removed only if the log that has replaced it holds the record', () => {
  const [keys, none] = [new Set(['writer/0@0']), new Set<string>()];
  const holder = '/data/logs/orders-0.0tnFd7dcQuCo7FJywkmQ2Q';
  const name = `${holder}.damaged-1`;
  const permit = { target: { name }, reason: { kind: 'held-elsewhere', copies: [{ holder }] } } as never;
  const check = (own: Set<string>, other: Set<string>) => () => {
    const census = new Map([
      [1, { live: own, all: keys, copies: new Map([[name, keys]]) }],
      [2, { live: other, all: other, copies: new Map() }],
    ]);
    checkReason(census, 1, permit, ledgerWithRecord().kept(), new Map());
  };
  expect(check(keys, none)).not.toThrow();
  expect(check(none, keys)).toThrow('is not true');
});

test.each([
  ['writer/1', 'two replicas differ'],
  [undefined, 'has no open log'],
])('the audit fails if the second replica has %s', async (second, message) => {
  const brokers = ['writer/0', second].map((tag) => {
    if (tag === undefined) return {};
    const read = async () => ({ batches: [batchOf(tag)], nextOffset: 1 });
    return { logs: { log: () => ({ logStartOffset: 0, logEndOffset: 1, read }) } };
  });
  const image = { topics: [{ id: 'id', name: 'orders', partitions: [{ replicas: [1, 2] }] }] };
  await expect(audit({ image, brokers, ledger: new Ledger() } as unknown as CarelessWorld)).rejects.toThrow(message);
});
