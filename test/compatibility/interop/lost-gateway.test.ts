/**
 * The Python and Go libraries, and the generated stubs with the manual's settings, leave a gateway whose machine is lost
 * behind one address, and keep one that is only busy or slow. Every kind of call has its own process and connection, so
 * that none benefits from another's timeout. The test prints how long each took to continue.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { Driver } from '../../conformance/driver.js';
import type { Command } from '../../conformance/driver.js';
import { follow } from '../../conformance/library-run.js';
import { driverOf } from '../../conformance/toolchains.js';
import { example, LANGUAGES, leftOut } from '../../support/examples.js';
import type { Program } from '../../support/examples.js';
import { GroupMember } from '../../support/group-member.js';
import { Server } from '../../support/server.js';
import { ServiceRelay } from '../../support/service-relay.js';
import { until } from '../../support/until.js';

const BUILD_MS = 1_800_000;
/** The manual's limit, counted from the removal of the endpoint. */
const LIMIT_MS = 20_000;
/** The libraries give up a new connection after 4 s. gRPC's default is 20 s. */
const LIBRARY_CONNECT_LIMIT_MS = 8_000;
/** Longer than a ping's timeout, and shorter than three heartbeats. */
const BUSY_MS = 6_000;
/** grpc-js pings even while it receives data, so it tolerates only the ping's timeout. */
const GRPC_JS_BUSY_MS = 3_000;

/** Resolves once the client has handled one more record or call. */
type Step = () => Promise<unknown>;
type Kind = 'reader' | 'group' | 'queue' | 'transaction' | 'producer' | 'admin';
type Start = (address: string, topic: string) => Promise<Step>;
interface Client {
  readonly name: string;
  readonly relay: ServiceRelay;
  readonly step: Step;
}

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-lost-gateway-'));
const cleanups: (() => unknown)[] = [];
let server: Server;
let observer: BarnabasClient;

beforeAll(async () => {
  const set = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 };
  server = await Server.start({ dataDir: path.join(directory, 'data'), set });
  observer = new BarnabasClient({ bootstrap: server.bootstrap });
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});
afterAll(async () => {
  await observer.close(0);
  await server.stop();
  fs.rmSync(directory, { recursive: true, force: true });
});

/** A step that writes the next number to the topic, and waits for it in `received`. */
function delivery(topic: string, received: () => readonly (number | string)[]): Step {
  const producer = observer.producer();
  let sent = 0;
  return async () => {
    const value = String(sent++);
    await producer.send({ topic, key: 'k', value });
    await until(() => received().map(String).includes(value), { what: `record ${value}`, intervalMs: 50 });
  };
}

function libraryCalls(program: Program): Record<Kind, Start> {
  const connected =
    (start: (driver: Driver, topic: string) => Step | Promise<Step>): Start =>
    async (address, topic) => {
      const driver = new Driver(program, path.join(directory, `${topic}.log`));
      cleanups.push(() => (driver.signal('SIGKILL'), driver.exited));
      await driver.call({ op: 'connect', addresses: [address], requestTimeoutMs: 10_000 });
      return start(driver, topic);
    };
  const receiver = (command: (topic: string) => Command): Start =>
    connected((driver, topic) => {
      const run = driver.start(command(topic));
      return delivery(topic, () => run.numbers);
    });
  const limits = { concurrency: 1, delayMs: 0, lockMs: 30_000, deliveryLimit: 10 };
  return {
    reader: receiver((topic) => ({ op: 'consume', topic, delayMs: 0 })),
    group: receiver((topic) => ({ op: 'consume', topic, group: topic, delayMs: 0 })),
    queue: receiver((topic) => ({ op: 'work', topic, group: topic, ...limits })),
    transaction: connected(async (driver, topic) => {
      const output = await follow(observer, `${topic}.out`, 1);
      driver.start({ op: 'transform', topic, to: `${topic}.out`, group: topic });
      return delivery(topic, () => output);
    }),
    producer: connected(
      (driver, topic) => () =>
        driver.call({ op: 'produce', topic, first: 0, count: 20, keys: 1, padding: 0, intervalMs: 5 }),
    ),
    // Its connection has no call when the machine is lost.
    admin: connected((driver, topic) => {
      let count = 0;
      return () =>
        driver.call({ op: 'createTopic', topic: `${topic}-${count++}`, partitions: 1, replicationFactor: 1 });
    }),
  };
}

function stubMember(program: Program): Start {
  return (address, topic) => {
    const values: string[] = [];
    const ignore = (): void => {};
    const member = new GroupMember({
      program,
      bootstrap: [address],
      group: topic,
      topic,
      logFile: path.join(directory, `${topic}.log`),
      listener: {
        onJoined: ignore,
        onAssigned: ignore,
        onGone: ignore,
        onUnexpectedLine: ignore,
        onRecord: (_partition, _offset, value) => values.push(value),
      },
    });
    cleanups.push(() => (member.signal('SIGKILL'), member.exited));
    return Promise.resolve(delivery(topic, () => values));
  };
}

/** Starts a client with its own topic and relay, and waits until it works. */
async function startClient(name: string, start: Start, acceptDelayMs = 0): Promise<Client> {
  const relay = await ServiceRelay.start(server.bootstrap);
  relay.acceptDelayMs = acceptDelayMs;
  cleanups.push(() => relay.close());
  await observer.admin().createTopics([name, `${name}.out`, `${name}.dead`].map((name) => ({ name, partitions: 1 })));
  const step = await start(relay.address, name);
  await step();
  return { name, relay, step };
}

/** Takes one client through the faults, and returns its problems. */
async function problemsOf({ name, relay, step }: Client, connectLimitMs: number): Promise<string[]> {
  await step();
  const [problems, times]: [string[], string[]] = [[], []];

  const connections = relay.accepted;
  const busyMs = name === 'typescript-stub' ? GRPC_JS_BUSY_MS : BUSY_MS;
  await Promise.all([sleep(busyMs).then(relay.stall()), step()]);
  if (relay.accepted > connections) problems.push(`${name} left a gateway that was only busy`);

  const lose = async (fault: string, limitMs: number, isRemoved: () => boolean): Promise<void> => {
    relay.loseMachine();
    const removal = until(isRemoved, { what: 'a new connection', intervalMs: 50 }).then(async () => {
      relay.removeEndpoint();
      const [removedAt, accepted] = [performance.now(), relay.accepted];
      await until(() => relay.accepted > accepted, { what: 'a connection to a live gateway', intervalMs: 50 });
      return { removedAt, reconnectMs: relay.acceptedAt - removedAt };
    });
    const [{ removedAt, reconnectMs }] = await Promise.all([removal, step()]);
    times.push(`${((performance.now() - removedAt) / 1000).toFixed(1)} s ${fault}`);
    // The limit omits the node's share of the time, which depends on the machine's load.
    if (reconnectMs > limitMs) problems.push(`${name} reconnected after ${Math.round(reconnectMs)} ms ${fault}`);
  };
  try {
    await lose('if the endpoint is removed at once', LIMIT_MS, () => true);
    await lose('if it is removed after a new connection', connectLimitMs, () => relay.swallowed > 0);
  } catch (error) {
    problems.push(`${name}: ${(error as Error).message}`);
  }
  process.stdout.write(`${name}: ${times.join(', ')}\n`);
  return problems;
}

test(
  'the libraries leave a lost gateway in every kind of call',
  async () => {
    const cases: [string, Start][] = [];
    for (const library of ['python', 'python-asyncio', 'go'] as const) {
      const calls = Object.entries(libraryCalls(await driverOf(library)));
      for (const [kind, start] of calls) cases.push([`${library}-${kind}`, start]);
    }
    const clients = await Promise.all(cases.map(([name, start]) => startClient(name, start)));
    const problems = await Promise.all(clients.map((client) => problemsOf(client, LIBRARY_CONNECT_LIMIT_MS)));
    expect(problems.flat()).toEqual([]);
  },
  BUILD_MS,
);

test(
  'the generated stubs of the examples leave a lost gateway',
  async () => {
    const cases: [string, Start][] = [];
    for (const language of LANGUAGES.filter((language) => leftOut(language) === undefined)) {
      cases.push([`${language}-stub`, stubMember(await example(language, 'group'))]);
    }
    const clients = await Promise.all(cases.map(([name, start]) => startClient(name, start)));
    const problems = await Promise.all(clients.map((client) => problemsOf(client, LIMIT_MS)));
    expect(problems.flat()).toEqual([]);
  },
  BUILD_MS,
);

test(
  'a slow link keeps its connection, although a ping would wait behind the records',
  async () => {
    const cases: [string, Start][] = [['slow-python-stub', stubMember(await example('python', 'group'))]];
    for (const library of ['python', 'go'] as const) {
      cases.push([`slow-${library}`, libraryCalls(await driverOf(library)).reader]);
    }
    const producer = observer.producer();
    const reconnections = cases.map(async ([topic, start]) => {
      const { relay, step } = await startClient(topic, start);
      const connections = relay.accepted;
      relay.throttle(300_000);
      for (let n = 0; n < 50; n++) await producer.send({ topic, value: '1000'.padEnd(100_000) });
      await step();
      return relay.accepted - connections;
    });
    expect(await Promise.all(reconnections)).toEqual([0, 0, 0]);
  },
  BUILD_MS,
);

test(
  'the libraries connect to a gateway whose handshakes outlast the first connect timeout',
  async () => {
    const programs = [await driverOf('python'), await driverOf('go')];
    const clients = programs.map((program, n) => startClient(`late-${n}`, libraryCalls(program).reader, BUSY_MS));
    await expect(Promise.all(clients)).resolves.toHaveLength(2);
  },
  BUILD_MS,
);
