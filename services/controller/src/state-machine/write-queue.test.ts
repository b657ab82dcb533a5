import { InvariantError, TimeSlicer, VirtualTime, deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import { Plan, Timeline } from '../core/index.js';
import type { Decision } from '../core/index.js';
import { URGENT, WriteQueue } from './write-queue.js';
import type { WriteQueueOptions } from './write-queue.js';

interface Proposal {
  readonly commands: readonly Uint8Array[];
  readonly term: number;
  readonly done: Deferred<void>;
}

let timeline: Timeline;
let clock: VirtualTime;
let queue: WriteQueue;
let proposals: Proposal[];
let faults: Error[];

beforeEach(() => {
  timeline = new Timeline();
  clock = new VirtualTime();
  proposals = [];
  faults = [];
  createQueue();
});

function createQueue(options: Partial<WriteQueueOptions> = {}): void {
  queue = new WriteQueue({
    timeline,
    clock,
    propose: (commands, term) => {
      const done = deferred<void>();
      proposals.push({ commands, term, done });
      return done.promise;
    },
    notController: () => new BarnabasError('NOT_CONTROLLER', 'not me'),
    onFault: (fault) => faults.push(fault),
    ...options,
  });
  queue.activate(1);
}

/** Returns a request that creates a topic, or fails if the image already has it. */
function topic(name: string): (image: MetadataImage) => Decision<string> {
  return (image) => {
    if (image.topics.named(name) !== undefined) throw new BarnabasError('TOPIC_ALREADY_EXISTS', name);
    const plan = new Plan(image);
    plan.add([{ record: { $case: 'topic', topic: { name, topicId: `id of ${name}` } } }]);
    return plan.decide(name);
  };
}

/** Returns each promise's value, error name, or "pending". */
async function outcomes(...promises: Promise<unknown>[]): Promise<string[]> {
  const pending = new Promise((resolve) => setImmediate(resolve, 'pending'));
  const describeOutcome = (promise: Promise<unknown>) =>
    Promise.race([promise, pending]).then(String, (error: BarnabasError) => error.errorName);
  return Promise.all(promises.map(describeOutcome));
}

function submit(name: string): Promise<string> {
  const promise = queue.submit(topic(name), 1000);
  promise.catch(() => {});
  return promise;
}

/** Applies a proposal and then resolves it, as Raft does. */
function commit(proposal: Proposal | undefined): void {
  for (const command of proposal?.commands ?? []) {
    expect(queue.takeInFlight(command, proposal?.term ?? 0)).toBe(true);
    timeline.commitStaged();
  }
  proposal?.done.resolve();
}

const topicNames = (image: MetadataImage) => [...image.topics.idsByName.keys()].sort().join();

test('the controller’s write queue batches concurrent requests into one proposal, each seeing the previous one’s result', async () => {
  const responses = [submit('a'), submit('b'), submit('a')];
  // Errors wait too, because they depend on state that may never be committed.
  expect(await outcomes(...responses)).toEqual(['pending', 'pending', 'pending']);
  expect(proposals.map(({ commands, term }) => [commands.length, term])).toEqual([[1, 1]]);
  expect([topicNames(timeline.committed), topicNames(timeline.latest)]).toEqual(['', 'a,b']);
  commit(proposals[0]);
  expect(await outcomes(...responses)).toEqual(['a', 'b', 'TOPIC_ALREADY_EXISTS']);
});

test('requests that arrive during a Raft proposal are batched into the next one', async () => {
  const first = submit('a');
  await outcomes(first);
  const laterSubmissions = [submit('b'), submit('c'), submit('a')];
  expect(await outcomes(...laterSubmissions)).toEqual(['pending', 'pending', 'pending']);
  expect(proposals).toHaveLength(1);
  commit(proposals[0]);
  expect(await outcomes(first, ...laterSubmissions)).toEqual(['a', 'pending', 'pending', 'pending']);
  expect(proposals[1]?.commands).toHaveLength(1);
  commit(proposals[1]);
  expect(await outcomes(...laterSubmissions)).toEqual(['b', 'c', 'TOPIC_ALREADY_EXISTS']);
});

test('the controller’s write queue splits a large batch of requests into several commands of one proposal', async () => {
  const many = (prefix: string) => (image: MetadataImage) => {
    const plan = new Plan(image);
    for (let index = 0; index < 4_000; index++) {
      const name = `${prefix}${index}`;
      plan.add([{ record: { $case: 'topic', topic: { name, topicId: name } } }]);
    }
    return plan.decide(prefix);
  };
  const responses = [queue.submit(many('a'), 1000), queue.submit(many('b'), 1000)];
  await outcomes(...responses);
  expect(proposals.map(({ commands }) => commands.length)).toEqual([2]);
  commit(proposals[0]);
  expect(await outcomes(...responses)).toEqual(['a', 'b']);
  expect(timeline.committed.topics.size).toBe(8_000);
});

test('the controller’s write queue treats a result that has records but no new metadata image as an internal error', async () => {
  const unit = [{ record: { $case: 'topic', topic: { name: 'a', topicId: 'A' } } } as const];
  const response = queue.submit(() => ({ units: [unit], response: 'done' }), 1000);
  expect(await outcomes(response)).toEqual(['UNKNOWN_SERVER_ERROR']);
  expect(faults).toHaveLength(1);
});

test('the controller’s write queue responds without a Raft proposal if no request writes records', async () => {
  const response = queue.submit(() => ({ units: [], response: 'nothing' }), 1000);
  expect(await response).toBe('nothing');
  expect(proposals).toEqual([]);
});

test('the controller’s write queue discards the uncommitted metadata of a rejected Raft proposal', async () => {
  const responses = [submit('a'), submit('a')];
  await outcomes(...responses);
  proposals[0]?.done.reject(new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'later'));
  expect(await outcomes(...responses)).toEqual(['THROTTLING_QUOTA_EXCEEDED', 'THROTTLING_QUOTA_EXCEEDED']);
  expect(timeline.latest).toBe(timeline.committed);
  const resubmitted = submit('a');
  await outcomes(resubmitted);
  commit(proposals[1]);
  expect(await resubmitted).toBe('a');
});

test('after a Raft proposal with an unknown outcome, the write queue rejects requests until leadership is known again', async () => {
  const response = submit('a');
  await outcomes(response);
  const waiting = submit('b');
  proposals[0]?.done.reject(new BarnabasError('REQUEST_TIMED_OUT', 'who knows'));
  expect(await outcomes(response, waiting, submit('c'))).toEqual([
    'REQUEST_TIMED_OUT',
    'NOT_CONTROLLER',
    'NOT_CONTROLLER',
  ]);
  expect(queue.term).toBeUndefined();
  expect(timeline.latest).toBe(timeline.committed);
});

test('after losing and regaining leadership, the controller fails in-flight requests without proposing them again', async () => {
  const lost = submit('a');
  const waiting = submit('b');
  await outcomes(lost);
  const lateSubmission = submit('c');
  queue.deactivate();
  timeline.dropStaged();
  queue.activate(2);
  const next = submit('d');
  proposals[0]?.done.reject(new BarnabasError('REQUEST_TIMED_OUT', 'who knows'));
  expect(await outcomes(lost, waiting, lateSubmission, next)).toEqual([
    'REQUEST_TIMED_OUT',
    'REQUEST_TIMED_OUT',
    'NOT_CONTROLLER',
    'pending',
  ]);
  expect(proposals.map(({ term }) => term)).toEqual([1, 2]);
  commit(proposals[1]);
  expect(await next).toBe('d');
  expect(topicNames(timeline.committed)).toBe('d');
});

test('the controller’s write queue does not execute a request that waited past its deadline', async () => {
  const first = submit('a');
  await outcomes(first);
  const lateSubmission = submit('b');
  clock.advance(1001);
  commit(proposals[0]);
  expect(await outcomes(first, lateSubmission)).toEqual(['a', 'REQUEST_TIMED_OUT']);
  expect(topicNames(timeline.latest)).toBe('a');
});

test('the controller’s write queue rejects a request with THROTTLING_QUOTA_EXCEEDED when the queue is full', async () => {
  const first = submit('a');
  await outcomes(first);
  const flood = Array.from({ length: 20_000 }, (_, index) => submit(`t${index}`));
  expect(await outcomes(submit('one too many'))).toEqual(['THROTTLING_QUOTA_EXCEEDED']);
  queue.deactivate();
  expect(new Set(await outcomes(...flood))).toEqual(new Set(['NOT_CONTROLLER']));
});

test('an invariant violation stops the queue and fails all waiting requests', async () => {
  const fault = new InvariantError('impossible');
  const broken = queue.submit(() => {
    throw fault;
  }, 1000);
  expect(await outcomes(broken, submit('a'))).toEqual(['UNKNOWN_SERVER_ERROR', 'UNKNOWN_SERVER_ERROR']);
  expect(faults).toEqual([fault]);
  expect(await outcomes(submit('b'))).toEqual(['NOT_CONTROLLER']);
});

test('the controller throws if a Raft command that it did not propose is committed in its own term', async () => {
  await outcomes(submit('a'));
  expect(() => queue.takeInFlight(Buffer.from('other'), 1)).toThrow(/the one that it proposed/);
  expect(queue.takeInFlight(Buffer.from('other'), 2)).toBe(false);
});

test.each(Array.from({ length: 12 }, (_, depth) => depth))(
  'the controller’s write queue processes a request that arrives %i microtasks after a response',
  async (depth) => {
    const chained = submit('a').then(async () => {
      for (let n = 0; n < depth; n++) await Promise.resolve();
      return submit('b');
    });
    await outcomes(chained);
    commit(proposals[0]);
    await outcomes(chained);
    commit(proposals[1]);
    expect(await outcomes(chained)).toEqual(['b']);
  },
);

test('a retried request with the same deduplication key gets the first attempt’s response, once that attempt has committed', async () => {
  const first = queue.submit(topic('a'), 1000, 'key');
  await outcomes(first);
  const retry = queue.submit(topic('a'), 1000, 'key');
  expect(await outcomes(first, retry)).toEqual(['pending', 'pending']);
  commit(proposals[0]);
  expect(await outcomes(first, retry)).toEqual(['a', 'a']);
  expect(await outcomes(queue.submit(topic('a'), 1000, 'another key'))).toEqual(['TOPIC_ALREADY_EXISTS']);
  expect(proposals).toHaveLength(1);
});

test.each(['a rejected proposal', 'a new term'])('after %s, a retried request is executed again', async (event) => {
  const first = queue.submit(topic('a'), 1000, 'key');
  await outcomes(first);
  if (event === 'a new term') {
    queue.deactivate();
    timeline.dropStaged();
    queue.activate(2);
  }
  proposals[0]?.done.reject(new BarnabasError('NOT_CONTROLLER', 'rejected'));
  expect(await outcomes(first)).toEqual(['NOT_CONTROLLER']);
  const retry = queue.submit(topic('a'), 1000, 'key');
  expect(await outcomes(retry)).toEqual(['pending']);
  commit(proposals[1]);
  expect([await outcomes(retry), topicNames(timeline.committed)]).toEqual([['a'], 'a']);
});

describe('slices', () => {
  /** Commits proposals until none is left, and returns the topics that each one created. */
  async function commitAll(): Promise<string[]> {
    const created: string[] = [];
    for (await outcomes(Promise.resolve()); proposals.length > 0; await new Promise(setImmediate)) {
      const before = timeline.committed.topics.idsByName;
      commit(proposals.shift());
      created.push(timeline.committed.topics.idsByName.keysChangedSince(before).sort().join());
    }
    return created;
  }

  function backlogOf(...names: string[]) {
    let next = 0;
    return {
      isPending: () => next < names.length,
      decideSlice: (image: MetadataImage) => ({ ...topic(names[next++] ?? '')(image), response: undefined }),
      restart: () => void (next = 0),
    };
  }

  test('an unfinished request is decided again after its commit, and gets its last response', async () => {
    const names = ['a1', 'a2', 'a3'];
    const sliced = queue.submit(
      (image) => ({ ...topic(names.shift() ?? '')(image), isUnfinished: names.length > 0 }),
      1000,
      'key',
    );
    await outcomes(sliced);
    const other = submit('b');
    expect(await commitAll()).toEqual(['a1', 'a2,b', 'a3']);
    expect(await outcomes(sliced, other)).toEqual(['a3', 'b']);
  });

  test('an unfinished request fails if leadership ends between its slices', async () => {
    const sliced = queue.submit((image) => ({ ...topic('a')(image), isUnfinished: true }), 1000);
    await outcomes(sliced);
    commit(proposals[0]);
    queue.deactivate();
    expect(await outcomes(sliced)).toEqual(['NOT_CONTROLLER']);
  });

  test('a group ends with its turn, and urgent requests overtake the rest', async () => {
    class Exhausted extends TimeSlicer {
      override get isOver(): boolean {
        return true;
      }
    }
    createQueue({ slicer: new Exhausted(() => 0, queueMicrotask) });
    for (const name of ['a', 'b', 'c']) void submit(name);
    void queue.submit(topic('heartbeat'), 1000, undefined, URGENT);
    await new Promise(setImmediate);
    expect(await commitAll()).toEqual(['a,heartbeat', 'b', 'c']);
  });

  test('all waiting heartbeats are answered with the next slice, however slow the requests before them are', async () => {
    createQueue({ backlog: backlogOf('x', 'y') });
    const slow = () => {
      clock.advance(20);
      return { units: [], response: 'done' };
    };
    const requests = [queue.submit(slow, 60_000), queue.submit(slow, 60_000)];
    const heartbeats = Array.from({ length: 200 }, () => queue.submit(slow, 60_000, undefined, URGENT));
    await outcomes(...requests);
    commit(proposals.shift());
    expect(new Set(await outcomes(...heartbeats))).toEqual(new Set(['done']));
    expect(await outcomes(...requests)).toEqual(['done', 'pending']);
  });

  test.each([1, 2])('nothing is proposed if leadership ends in pause %d of a long group', async (pauses) => {
    let remaining = pauses;
    class Deposing extends TimeSlicer {
      override get isOver(): boolean {
        return true;
      }
      override async nextTurn(): Promise<void> {
        if (--remaining > 0) return;
        queue.deactivate();
        timeline.dropStaged();
      }
    }
    createQueue({ slicer: new Deposing(() => 0, queueMicrotask) });
    expect(await outcomes(submit('a'))).toEqual(['NOT_CONTROLLER']);
    expect([proposals, timeline.latest.offset]).toEqual([[], 0]);
  });

  test('the backlog gets one slice in each group, and starts again after a rejected proposal', async () => {
    createQueue({ backlog: backlogOf('x', 'y', 'z') });
    const rejected = submit('a');
    await outcomes(rejected);
    proposals.shift()?.done.reject(new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'full'));
    expect(await outcomes(rejected)).toEqual(['THROTTLING_QUOTA_EXCEEDED']);
    expect(proposals).toEqual([]);
    await outcomes(submit('b'));
    expect(await commitAll()).toEqual(['b,x', 'y', 'z']);
  });
});
