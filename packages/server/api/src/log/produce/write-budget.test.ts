import { BarnabasError } from '@barnabas/protocol';
import fc from 'fast-check';
import { WriteBudget } from './write-budget.js';
import type { ByteAccount, Pausable, Admission } from './write-budget.js';

class Stream implements Pausable {
  paused = false;
  pause(): void {
    expect(this.paused).toBe(false);
    this.paused = true;
  }
  resume(): void {
    expect(this.paused).toBe(true);
    this.paused = false;
  }
}

const throttled = expect.objectContaining({
  errorName: 'THROTTLING_QUOTA_EXCEEDED',
  message: expect.stringContaining('queued.max.request.bytes') as string,
}) as Error;

const left = new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'left the line');

/** A budget of 1,000 bytes, and a factory for its callers. */
function createBudget(more: { readonly streamBytes?: number; readonly callerBytes?: number } = {}) {
  const budget = new WriteBudget({ totalBytes: 1_000, streamBytes: 1_000, ...more });
  return { budget, caller: () => budget.of({}) };
}

describe('per-caller limits', () => {
  it('a stalled caller can hold two thirds of the produce memory budget, and a second caller two thirds of the rest', () => {
    const { budget, caller } = createBudget();
    const fill = () => {
      const greedy = caller();
      while (greedy.admit(10) === undefined) greedy.take(10);
    };
    fill();
    expect(budget.usedBytes).toBe(660);
    fill();
    expect(budget.usedBytes).toBe(880);
    expect(caller().admit(100)).toBeUndefined();
  });

  it('a caller cannot exceed its own write memory limit, however much memory is free', () => {
    const { caller } = createBudget({ callerBytes: 100 });
    const greedy = caller();
    greedy.take(95);
    expect(greedy.admit(10)).toBeDefined();
  });

  it('queues each caller’s produce requests in order, and rejects them when the queue is full', async () => {
    const { budget, caller } = createBudget();
    const [greedy, modest] = [caller(), caller()];
    greedy.take(700);
    const entered: number[] = [];
    const waiting = [200, 100].map(async (bytes, index) => {
      await greedy.admit(bytes)?.granted;
      entered.push(index);
      greedy.release(bytes);
    });
    expect(() => greedy.admit(500)).toThrow(throttled);
    expect(modest.admit(10)).toBeUndefined();
    greedy.release(700);
    await Promise.all(waiting);
    expect(entered).toEqual([0, 1]);
    expect(budget.usedBytes).toBe(0);
  });

  it('admits a produce request larger than the write memory limit when no other request is being written', () => {
    const { caller } = createBudget();
    const [large, other] = [caller(), caller()];
    expect(large.admit(5_000)).toBeUndefined();
    large.take(5_000);
    expect(() => other.admit(5_000)).toThrow(throttled);
  });

  it('a produce request that stops waiting for memory lets later requests proceed', async () => {
    const { budget, caller } = createBudget();
    const greedy = caller();
    greedy.take(600);
    const [large, small] = [greedy.admit(300), greedy.admit(10)];
    large?.refuse(new Error('time is up') as never);
    await expect(large?.granted).rejects.toThrow('time is up');
    await small?.granted;
    expect(budget.usedBytes).toBe(610);
    small?.refuse(new Error('too late') as never);
    expect(budget.usedBytes).toBe(610);
  });

  it('fails produce requests that wait for memory when the node stops', async () => {
    const { budget, caller } = createBudget();
    const greedy = caller();
    greedy.take(1_000);
    const waiting = greedy.admit(10)?.granted;
    budget.rejectWaiting(new Error('stopping') as never);
    await expect(waiting).rejects.toThrow('stopping');
  });
});

describe('per-stream limits', () => {
  it('pauses a produce stream that exceeds its share of memory, and resumes it at half of the share', () => {
    const { caller } = createBudget({ streamBytes: 100 });
    const [greedy, modest] = [new Stream(), new Stream()];
    const owner = caller();
    const share = owner.stream(greedy);
    owner.stream(modest);
    for (const bytes of [50, 50, 1]) share.take(bytes);
    expect([greedy.paused, modest.paused]).toEqual([true, false]);
    share.release(50);
    expect(greedy.paused).toBe(true);
    share.release(1);
    expect(greedy.paused).toBe(false);
  });

  it('pauses all streams of a caller that exceeds its share of memory, including new ones, but no others', () => {
    const { caller } = createBudget();
    const [early, late, other] = [new Stream(), new Stream(), new Stream()];
    const greedy = caller();
    const share = greedy.stream(early);
    caller().stream(other);
    for (const bytes of [666, 1]) share.take(bytes);
    greedy.stream(late);
    expect([early.paused, late.paused, other.paused]).toEqual([true, true, false]);
    share.release(666);
    expect([early.paused, late.paused]).toEqual([false, false]);
  });

  it('resumes a paused produce stream when other callers release memory', () => {
    const { caller } = createBudget();
    const [first, second] = [caller(), caller()];
    const paused = new Stream();
    const share = second.stream(paused);
    first.take(900);
    share.take(70);
    expect(paused.paused).toBe(true);
    first.release(900);
    expect(paused.paused).toBe(false);
  });
});

describe('the total budget', () => {
  it('the write memory budget notifies its listener once when all requests, even zero-byte ones, have been released', () => {
    const { budget, caller } = createBudget();
    let notifications = 0;
    budget.whenEmpty(() => (notifications += 1));
    expect(notifications).toBe(1);
    const account = caller();
    const share = account.stream(new Stream());
    share.take(0);
    account.take(10);
    budget.whenEmpty(() => (notifications += 1));
    account.release(10);
    expect(notifications).toBe(1);
    share.release(0);
    expect(notifications).toBe(2);
    account.take(1);
    account.release(1);
    expect(notifications).toBe(2);
  });

  it('the write memory budget does not notify a listener that has unsubscribed', () => {
    const { budget, caller } = createBudget();
    const account = caller();
    account.take(1);
    const stop = budget.whenEmpty(() => {
      throw new Error('was told');
    });
    stop();
    account.release(1);
    expect(budget.usedBytes).toBe(0);
  });

  it('the write memory budget detects that more memory is released than was acquired (B1)', () => {
    const account = createBudget().caller();
    account.take(2);
    expect(() => account.release(3)).toThrow('B1');
    const weightless = createBudget().caller();
    weightless.take(0);
    weightless.release(0);
    expect(() => weightless.release(0)).toThrow('B1');
  });

  it('the write memory budget stays within the memory limit, and leaves no paused stream or queued call after all is released (B3)', async () => {
    const step = fc.record({
      caller: fc.nat(2),
      bytes: fc.integer({ min: 0, max: 400 }),
      kind: fc.constantFrom('stream', 'call', 'give', 'leave'),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 100 }), async (steps) => {
        const { budget, caller } = createBudget({ streamBytes: 300 });
        const callers = [0, 1, 2].map(() => {
          const stream = new Stream();
          const calls = caller();
          return { stream, calls, share: calls.stream(stream) };
        });
        const reservations: { readonly account: ByteAccount; readonly bytes: number }[] = [];
        const line: Promise<unknown>[] = [];
        const admissions: Admission[] = [];
        const take = (account: ByteAccount, bytes: number): void => {
          account.take(bytes);
          reservations.push({ account, bytes });
        };
        for (const { caller: index, bytes, kind } of steps) {
          const { stream, calls, share } = callers[index] as (typeof callers)[number];
          if (kind === 'stream' && !stream.paused) take(share, bytes);
          if (kind === 'call') {
            try {
              const admission = calls.admit(bytes);
              if (admission === undefined) take(calls, bytes);
              else {
                admissions.push(admission);
                line.push(
                  admission.granted
                    .then(() => calls.release(bytes))
                    .catch((error: unknown) => expect(error).toBe(left)),
                );
              }
            } catch (error) {
              expect(error).toEqual(throttled);
            }
          }
          if (kind === 'leave') admissions.pop()?.refuse(left);
          const oldest = kind === 'give' ? reservations.shift() : undefined;
          oldest?.account.release(oldest.bytes);
          // Each stream may exceed the limit by one message.
          expect(budget.usedBytes).toBeLessThanOrEqual(1_000 + 3 * 400);
        }
        for (const { account, bytes } of reservations) account.release(bytes);
        await Promise.all(line);
        expect(callers.map(({ stream }) => stream.paused)).toEqual([false, false, false]);
        expect(budget.usedBytes).toBe(0);
      }),
      { numRuns: 200, seed: 1 },
    );
  });
});
