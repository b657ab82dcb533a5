/**
 * `npm run suite -- security`: secures a running cluster under load, following docs/security-rollout.md step by step.
 * Then renews all certificates and rolls back to the initial state. `--short` stops after the renewal. `--at-once` also
 * stops there, and reaches the guide's last step with a single restart of all nodes before the load starts.
 *
 * Exits with status 1, and keeps the cluster's files, if a client request failed, a record was lost, or the cluster
 * allowed access that it should have denied.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { v1 } from '@barnabas/protocol';
import { CertificateStore, createConnector } from '@barnabas/rpc';
import { makeCertificate } from '@barnabas/auth';
import { endWith } from '../../support/suite-helpers.js';
import { addressOf, BROKERS, Cluster, GATEWAYS, openConnections, until } from './cluster.js';
import type { Values } from './cluster.js';
import { Load, TOPIC } from './load.js';
import { readGuide } from './rollout-guide.js';
import type { Step } from './rollout-guide.js';
import { acceptsCertificate, renewAll } from './renewal.js';

const PASSWORDS = { admin: 'admin-secret', ann: 'ann-secret' };
/** Requests between two steps. */
const PROGRESS = 300;

class Rollout {
  readonly problems: string[] = [];
  /** The initial node configuration, followed by the configuration after each step. */
  readonly #configs: Values[] = [new Map()];
  readonly #startedAt = performance.now();
  readonly #openClient: Values;

  constructor(
    private readonly cluster: Cluster,
    private readonly load: Load,
    private readonly steps: readonly Step[],
  ) {
    this.#openClient = new Map([['bootstrap.servers', cluster.localize('g1:7600,g2:7600')]]);
  }

  async begin(): Promise<void> {
    const { cluster, steps } = this;
    await cluster.start(new Map());
    cluster.administer(this.#openClient);
    for (const [user, password] of Object.entries(PASSWORDS)) {
      writeFileSync(path.join(cluster.directory, `${user}-password.txt`), `${password}\n`);
    }
    await cluster.run(`barnabas topics create ${TOPIC} --partitions 6`);
    for (const line of steps[0]?.commands ?? []) await cluster.run(line);
  }

  async atOnce(): Promise<void> {
    const { cluster, load } = this;
    const steps = this.steps.slice(1);
    await cluster.close();
    await cluster.start(new Map(steps.flatMap(({ config }) => config)));
    const client = steps.flatMap((step) => step.client);
    cluster.administer(this.#client(client, 'admin'));
    for (const line of steps.flatMap(({ commands }) => commands)) await cluster.run(line);
    await load.use(this.#client(client, 'ann'));
    await this.#pause('the cluster is closed');
    await this.#checkClosed();
  }

  async forward(): Promise<void> {
    const { cluster, load } = this;
    await load.use(this.#openClient);
    await this.#pause('the cluster is open');
    for (const [index, { title, config, client, commands, sparesControllers }] of this.steps.entries()) {
      if (index === 0) continue;
      const before = this.#configs.at(-1) ?? new Map<string, string>();
      this.#configs.push(new Map([...before, ...config]));
      if (config.length > 0) await cluster.roll(this.#configs[index] ?? before, sparesControllers);
      if (client.length > 0) {
        cluster.administer(this.#client(client, 'admin'));
        await load.use(this.#client(client, 'ann'));
      }
      if (commands.length > 0) await this.#missingRule();
      for (const line of commands) await cluster.run(line);
      await this.#pause(title);
    }
    await this.#checkClosed();
  }

  async renew(): Promise<void> {
    await renewAll(this.cluster.directory);
    const old = openConnections();
    if (old.length === 0) throw new Error('/proc/net/tcp lists no connection of the cluster.');
    await until('every connection is renewed', async () => !openConnections().some((one) => old.includes(one)));
    await this.#checkClosed();
    await this.#pause('All certificates and their authority are renewed');
  }

  /** Each step is rolled back by restoring the previous step's configuration. */
  async back(): Promise<void> {
    const { cluster, load, steps } = this;
    for (let index = steps.length - 1; index > 0; index--) {
      const { title = '', config = [], client = [], sparesControllers = false } = steps[index] ?? {};
      if (client.length > 0) {
        cluster.administer(this.#openClient);
        await load.use(this.#openClient);
      }
      if (config.length > 0) await cluster.roll(this.#configs[index - 1] ?? new Map(), sparesControllers);
      await this.#pause(`back from ${title}`);
    }
  }

  #client(lines: Step['client'], user: keyof typeof PASSWORDS): Values {
    const localized = lines.map(([key, value]) => [key, this.cluster.localize(value)] as const);
    return new Map([...localized, ['sasl.username', user], ['sasl.password', PASSWORDS[user]]]);
  }

  /** The guide omits one ACL on purpose, so that the audit log has a denial to report. */
  async #missingRule(): Promise<void> {
    await until('the audit log names what would be denied', async () =>
      [...BROKERS, ...GATEWAYS].some((host) =>
        readFileSync(this.cluster.logOf(host), 'utf8')
          .split('\n')
          .some((line) => line.includes('"log":"audit"') && line.includes('would be denied') && line.includes('GROUP')),
      ),
    );
  }

  /** No port accepts plaintext, and a client certificate does not authenticate as a node. */
  async #checkClosed(): Promise<void> {
    const file = (name: string) => readFileSync(path.join(this.cluster.directory, name), 'utf8');
    const authority = { certificate: file('ca.pem'), key: file('ca.key') };
    const ann = makeCertificate({ commonName: 'ann', days: 1 }, authority);
    const nodes = [`${addressOf('c1')}:7800`, `${addressOf('b1')}:7700`];
    const plainConnector = createConnector();
    const certificates = new CertificateStore({
      name: 'ann',
      sources: { certificateChain: ann.certificate, key: ann.key, truststoreCertificates: authority.certificate },
    });
    const known = createConnector({ tls: { certificates } });
    try {
      for (const address of [...nodes, `${addressOf('b1')}:7701`, `${addressOf('g1')}:7601`]) {
        const error = await errorOf(
          plainConnector.channel(address).client(v1.MetadataServiceDefinition).describeCluster({}),
        );
        if (error !== 'NETWORK_EXCEPTION') this.problems.push(`${address} accepted a plaintext call: ${error}`);
      }
      for (const address of nodes) {
        if (await acceptsCertificate(address, undefined, authority))
          this.problems.push(`${address} does not require a certificate`);
        const error = await errorOf(known.channel(address).client(v1.AdminServiceDefinition).describeFeatures({}));
        if (error !== 'CLUSTER_AUTHORIZATION_FAILED') {
          this.problems.push(`${address} authenticated a client as a node: ${error}`);
        }
      }
    } finally {
      plainConnector.close();
      known.close();
      certificates.close();
    }
  }

  /** Lets the clients run for a while, and reports any failures. */
  async #pause(title: string): Promise<void> {
    await this.load.progress(PROGRESS);
    this.problems.push(...this.load.problems.splice(0));
    const seconds = ((performance.now() - this.#startedAt) / 1000).toFixed(0);
    const { requests, slowestMs } = this.load;
    console.log(
      `${seconds} s  ${title}: ${requests} requests, the slowest ${slowestMs.toFixed(0)} ms, ${this.problems.length} problems`,
    );
    this.load.slowestMs = 0;
  }
}

const errorOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'answered',
    (error: { readonly errorName?: string }) => error.errorName ?? String(error),
  );

async function main(): Promise<number> {
  const flag = { type: 'boolean', default: false } as const;
  const { short, 'at-once': isAtOnce } = parseArgs({ options: { short: flag, 'at-once': flag } }).values;
  const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-security-'));
  const cluster = new Cluster(directory);
  const load = new Load();
  const rollout = new Rollout(cluster, load, readGuide());
  try {
    await rollout.begin();
    await (isAtOnce ? rollout.atOnce() : rollout.forward());
    await rollout.renew();
    if (!short && !isAtOnce) await rollout.back();
    await load.finish();
  } catch (error) {
    rollout.problems.push(String(error), ...(error instanceof Error && error.cause ? [String(error.cause)] : []));
  } finally {
    await cluster.close();
  }
  const problems = [...rollout.problems, ...load.problems];
  for (const problem of problems.slice(0, 20)) console.error(`problem: ${problem}`);
  if (problems.length > 0) {
    console.error(`${problems.length} problems; logs and configuration are in ${directory}`);
    return 1;
  }
  rmSync(directory, { recursive: true });
  console.log('No request failed, and every record that was acknowledged has been read.');
  return 0;
}

endWith(main);
