/**
 * `npm run suite -- containers`: the image's entry point with the `docker run` commands of docs/containers.md and the
 * services of compose.yaml, in network namespaces (engine.ts). gRPC clients, kafkajs and the console must work from the
 * host and from another container, also while a node is down, and records must survive the replacement of a container.
 *
 * Requires Linux, `ip`, `unshare` and `nsenter`, and either root or unprivileged user namespaces.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { endWith } from '../../support/suite-helpers.js';
import type { Visit } from './clients.js';
import { composeServices, documentedRuns } from './definitions.js';
import type { ContainerDefinition } from './definitions.js';
import { Engine } from './engine.js';
import type { Container } from './engine.js';

type Addresses = Pick<Visit, 'grpc' | 'kafka' | 'console'>;

/** Only ends a step that hangs. */
const TIMEOUT_MS = 300_000;
const BOOTSTRAP_ROUTE_MESSAGE = 'routing through the bootstrap address';

const addressesOf = (...hosts: readonly string[]): Required<Addresses> => ({
  grpc: hosts.map((host) => `${host}:7600`).join(),
  kafka: hosts.map((host) => `${host}:9092`).join(),
  console: `http://${hosts[0]}:7680/`,
});

async function finish(container: Container, what: string): Promise<void> {
  const timer = setTimeout(() => container.process.kill('SIGKILL'), TIMEOUT_MS);
  const status = await container.exited;
  clearTimeout(timer);
  assert.equal(status, 0, `${what} failed:\n${container.output()}`);
}

class Deployment {
  readonly #containers = new Map<string, Container>();
  readonly #written: string[] = [];

  constructor(private readonly engine: Engine) {}

  async start(...definitions: readonly ContainerDefinition[]): Promise<void> {
    const started = definitions.map((definition) => ({ ...definition, container: this.engine.run(definition) }));
    const deadline = performance.now() + TIMEOUT_MS;
    for (const { name, container, healthCheck } of started) {
      this.#containers.set(name, container);
      const isReady = async (): Promise<boolean> =>
        container.output().includes('Barnabas is running') &&
        (healthCheck === undefined || (await this.engine.exec(name, healthCheck).exited) === 0);
      while (!(await isReady())) {
        const isStarting = container.process.exitCode === null && performance.now() < deadline;
        assert.ok(isStarting, `${name} did not start:\n${container.output()}`);
        await sleep(500);
      }
    }
  }

  async stop(name: string): Promise<void> {
    const container = this.#containers.get(name);
    assert.ok(container);
    container.process.kill('SIGTERM');
    await finish(container, `The shutdown of ${name}`);
  }

  async visit(name: string, from: 'host' | 'client', addresses: Addresses, { isDirect = true } = {}): Promise<void> {
    this.#written.push(`${name} grpc`, ...(addresses.kafka === undefined ? [] : [`${name} kafka`]));
    const published = from === 'host' ? [...this.engine.published] : [];
    const visit: Visit = { ...addresses, name, expected: this.#written, published };
    const clients = this.engine.exec(from, ['node', path.join(__dirname, 'clients.js'), JSON.stringify(visit)]);
    await finish(clients, name);
    assert.equal(
      !clients.output().includes(BOOTSTRAP_ROUTE_MESSAGE),
      isDirect,
      `${name}: unexpected route:\n${clients.output()}`,
    );
    console.log(`ok      ${name}`);
  }
}

async function inside(directory: string): Promise<void> {
  const [forHost, forContainers] = documentedRuns();
  const services = composeServices();
  assert.ok(forHost && forContainers);
  const engine = new Engine(directory, ['client', forHost.name, ...services.map(({ name }) => name)]);
  try {
    const single = new Deployment(engine);
    await single.start(forHost);
    await single.visit('single node, from the host', 'host', addressesOf('127.0.0.1'));
    await single.stop(forHost.name);
    engine.published.clear();
    await single.start(forContainers);
    await single.visit('new container on the same volume, from a container', 'client', addressesOf('barnabas'));
    const { kafka: _, ...withoutKafka } = addressesOf('127.0.0.1');
    await single.visit('the same container, from the host', 'host', withoutKafka, { isDirect: false });
    await single.stop(forContainers.name);

    const cluster = new Deployment(engine);
    await cluster.start(...services);
    await cluster.visit('cluster, from the host', 'host', addressesOf('127.0.0.1'));
    await cluster.visit('cluster, from a container', 'client', addressesOf('node-1', 'node-2', 'node-3'));
    await cluster.stop('node-2');
    await cluster.visit('cluster without node-2, from the host', 'host', addressesOf('127.0.0.1'));
  } finally {
    await engine.killAll();
  }
}

function outside(): number {
  const namespaces = ['--net', '--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user'])];
  if (spawnSync('unshare', [...namespaces, 'ip', 'link', 'add', 'bridge0', 'type', 'bridge']).status !== 0) {
    console.error('Cannot create a network namespace. Run as root, or enable unprivileged user namespaces.');
    return 1;
  }
  const directory = fs.mkdtempSync(path.join(tmpdir(), 'barnabas-containers-'));
  try {
    return (
      spawnSync('unshare', [...namespaces, process.execPath, __filename, directory], { stdio: 'inherit' }).status ?? 1
    );
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

const [directory] = process.argv.slice(2);
if (directory === undefined) process.exitCode = outside();
else endWith(() => inside(directory));
