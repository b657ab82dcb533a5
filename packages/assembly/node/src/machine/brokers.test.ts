import { SeededRandom, VirtualTime, deferred, silentLogger } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import type { Address } from '@barnabas/common/config';
import type { BrokerProcess, ProcessExit } from './broker-process.js';
import { MachineBrokers } from './brokers.js';

class FakeProcess implements BrokerProcess {
  readonly #servingAddress: Deferred<Address> = deferred<Address>();
  readonly #ready: Deferred<void> = deferred<void>();
  readonly #exit: Deferred<ProcessExit> = deferred<ProcessExit>();
  readonly serves = this.#servingAddress.promise;
  readonly ready = this.#ready.promise;
  readonly ended = this.#exit.promise;

  constructor(
    readonly id: number,
    readonly pid: number,
  ) {}

  serve(): void {
    this.#servingAddress.resolve({ host: 'h', port: this.pid });
    this.#ready.resolve();
  }

  end(reason: string): void {
    this.#exit.resolve({ reason, code: undefined });
  }

  metrics(): Promise<string> {
    return Promise.resolve(`# HELP up Up.\nup{node_id="${this.id}"} 1\n`);
  }

  hangs = false;

  isResponsive(): Promise<boolean> {
    return Promise.resolve(!this.hangs);
  }

  checkReadiness(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  kill(): void {
    this.end('was ended by SIGKILL');
  }

  stop(): Promise<void> {
    this.end('was stopped');
    return Promise.resolve();
  }
}

const settle = () => new Promise((resolve) => setImmediate(resolve));

async function setUp({ serving = true } = {}) {
  const time = new VirtualTime();
  const started: FakeProcess[] = [];
  const brokers = new MachineBrokers({
    brokers: [1, 1001].map((id) => ({ id, values: {} })),
    startProcess: ({ id }) => {
      started.push(new FakeProcess(id, 100 + started.length));
      return started.at(-1) as FakeProcess;
    },
    environment: { clock: time, timers: time, random: new SeededRandom(1), logger: silentLogger },
  });
  const start = brokers.start();
  start.catch(() => {});
  if (serving) for (const one of started) one.serve();
  await settle();
  const last = (id: number) => started.filter((item) => item.id === id).at(-1) as FakeProcess;
  return { time, started, brokers, start, last };
}

test('a node is ready when all of its brokers are, and exports the metrics of all', async () => {
  const { brokers, start, last } = await setUp({ serving: false });
  expect(brokers.notReady).toBe('brokers 1, 1001 not ready');
  last(1).serve();
  await settle();
  expect(brokers.notReady).toBe('broker 1001 not ready');
  last(1001).serve();
  await Promise.all([start, brokers.ready()]);
  expect(brokers.notReady).toBeUndefined();
  expect(brokers.running.map(({ id, pid }) => [id, pid])).toEqual([
    [1, 100],
    [1001, 101],
  ]);
  const page = brokers.mergedMetricsPage({
    contentType: 'text',
    expose: () => Promise.resolve('# HELP up Up.\nup 1\n'),
  });
  expect(await page.expose()).toBe('# HELP up Up.\nup 1\nup{node_id="1"} 1\nup{node_id="1001"} 1\n');
  await brokers.stop(0);
});

test('a node with several broker processes fails to start with the error of the broker that cannot start', async () => {
  const { start, last, brokers } = await setUp({ serving: false });
  last(1).serve();
  last(1001).end('the port is taken');
  await expect(start).rejects.toThrow('Broker 1001 cannot start: the port is taken');
  await brokers.stop(0);
});

test('a node kills and restarts a broker that hangs for a minute', async () => {
  const { time, started, brokers, last } = await setUp();
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      time.advance(1_000);
      await settle();
    }
  };
  last(1001).hangs = true;
  await pass(55);
  last(1001).hangs = false;
  await pass(10);
  last(1001).hangs = true;
  await pass(55);
  expect(started).toHaveLength(2);
  await pass(10);
  expect(started.map(({ id }) => id)).toEqual([1, 1001, 1001]);
  await brokers.stop(0);
});

test('a node restarts a broker that exits, with increasing backoff', async () => {
  const { time, started, brokers, last } = await setUp();
  const pauses: number[] = [];
  for (let round = 0; round < 4; round++) {
    last(1001).end('was ended by SIGKILL');
    await settle();
    expect(brokers.notReady).toBe('broker 1001 not ready');
    const since = time.monotonic();
    time.advance((time.nextDeadline() ?? 0) - since);
    pauses.push(time.monotonic() - since);
    await settle();
    expect(started).toHaveLength(3 + round);
  }
  expect(pauses).toEqual([...pauses].sort((one, other) => one - other));
  last(1001).serve();
  await settle();
  expect(brokers.notReady).toBeUndefined();
  await brokers.stop(0);
});

test('the node fails when no broker is serving and one cannot be started', async () => {
  const { time, brokers, last } = await setUp();
  last(1).end('was ended by SIGKILL');
  last(1001).end('was ended by SIGKILL');
  await settle();
  time.advance(1_000);
  await settle();
  last(1).end('the disk is dead');
  await expect(brokers.failed).rejects.toThrow(
    'No broker is running on this machine, and broker 1 cannot start: the disk is dead',
  );
  await brokers.stop(0);
});

test('stopping the node cancels a pending broker restart', async () => {
  const { started, brokers, last, time } = await setUp();
  last(1).end('was ended by SIGKILL');
  await settle();
  await brokers.stop(0);
  expect(started).toHaveLength(2);
  expect(time.nextDeadline()).toBeUndefined();
});
