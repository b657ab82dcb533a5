import { decideDestruction, destructionDecisionIn, DestructionRule } from './destruction.js';
import type { DataExtent, DestructionReason, DestructionTarget } from './destruction.js';
import { silentLogger } from './logger.js';
import type { Logger } from './logger.js';
import { noMetrics } from './metrics.js';

const target: DestructionTarget = { kind: 'records', name: 'orders-1', id: 'T/1', startOffset: 10, endOffset: 20 };
const requested = (scope: DataExtent): DestructionReason => ({ kind: 'requested', request: 'DeleteRecords', scope });
const held = (...copies: DataExtent[]): DestructionReason => ({
  kind: 'held-elsewhere',
  copies: copies.map((copy) => ({ ...copy, holder: 'broker 2' })),
});
const timed = (nowMs?: number): DestructionReason => ({ kind: 'retention-time', policy: 'p', expiresAtMs: 5, nowMs });
const sized = (limit: number): DestructionReason => ({ kind: 'retention-size', policy: 'p', limit, remaining: 5 });
const unknown: DestructionReason = { kind: 'unknown', detail: 'the topic is unknown' };

test.each<DestructionReason>([
  requested({ id: 'T' }),
  requested({ id: 'T/1', endOffset: 20 }),
  held({ id: 'T/1', endOffset: 19 }, { id: 'T/1', startOffset: 10, endOffset: 20 }),
  timed(5),
  sized(5),
  { kind: 'compacted', replacedByOffset: 30, committedEndOffset: 30 },
  { kind: 'never-committed', committedEndOffset: 10 },
])('destroys data for %j', (reason) => {
  expect(decideDestruction(target, reason).verdict).toBe('destroy');
});

test.each<DestructionReason>([
  requested({ id: 'T/10' }),
  requested({ id: 'T/1', endOffset: 19 }),
  held(),
  held({ id: 'U/1' }, { id: 'T/1', startOffset: 11 }),
  timed(4),
  timed(Number.NaN),
  timed(),
  sized(6),
  sized(-1),
  { kind: 'compacted', replacedByOffset: 31, committedEndOffset: 30 },
  { kind: 'never-committed', committedEndOffset: 11 },
  unknown,
])('sets data aside for %j', (reason) => {
  expect(decideDestruction(target, reason).verdict).toBe('set-aside');
});

test('an empty range needs no evidence, and a range of unknown length needs evidence without an end', () => {
  expect(decideDestruction({ ...target, endOffset: 10 }, unknown).verdict).toBe('destroy');
  const unbounded = { ...target, endOffset: undefined };
  expect(decideDestruction(unbounded, held({ id: 'T/1', endOffset: 99 })).verdict).toBe('set-aside');
});

test('decisions can be observed, and data that is set aside is logged and counted', () => {
  const [seen, warn, add] = [jest.fn(), jest.fn(), jest.fn()];
  const logger: Logger = {
    ...silentLogger,
    warn,
    debug: (text, facts) => void seen(destructionDecisionIn(text, facts)),
  };
  const rule = new DestructionRule({ logger, metrics: { ...noMetrics, counter: () => ({ add }) } });
  const decision = rule.decide(target, unknown);
  if (decision.verdict === 'set-aside') rule.reportSetAside(decision, '/data/x');
  expect(seen).toHaveBeenCalledWith(decision);
  expect(add).toHaveBeenCalledWith(1, { kind: 'records' });
  expect(warn).toHaveBeenCalledWith(
    expect.any(String),
    expect.objectContaining({ offsets: '10 to 19', location: '/data/x' }),
  );
});
