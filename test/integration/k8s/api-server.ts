/** Kubernetes' own API server with its etcd, from conda-forge or built from their Go modules, on 127.0.0.1. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import https from 'node:https';
import path from 'node:path';
import { generateKeyPairSync } from 'node:crypto';
import { ServerProcess } from '../../bench/kafka/processes.js';
import { repository } from '../../support/node-process.js';
import { until } from '../../support/nodes.js';
import { reservePorts } from '../../support/ports.js';

const KUBERNETES = '1.34.3';
const ETCD = 'v3.6.15';
const TOKEN = 'a-test';

export interface ApiResponse {
  readonly status: number;
  readonly body: { readonly message?: string; readonly resources?: readonly { name: string; kind: string }[] };
}

/** Returns the two programs. On first use, micromamba fetches them in a minute. Building them takes several. */
export function serverPrograms(): { readonly etcd: string; readonly server: string } {
  const directory = path.join(repository, '.cache', 'k8s', `server-${KUBERNETES}`);
  const programs = (of: string) => ({ etcd: path.join(of, 'etcd'), server: path.join(of, 'kube-apiserver') });
  const exists = (of: string): boolean => Object.values(programs(of)).every((file) => fs.existsSync(file));
  const fetched = path.join(directory, 'conda');
  if (!exists(directory) && !exists(path.join(fetched, 'bin'))) {
    const packages = ['--no-deps', `kubernetes-server=${KUBERNETES}`, 'etcd'];
    spawnSync('micromamba', ['create', '--yes', '--prefix', fetched, '--channel', 'conda-forge', ...packages]);
  }
  if (exists(path.join(fetched, 'bin'))) return programs(path.join(fetched, 'bin'));
  const { etcd, server } = programs(directory);
  if (exists(directory)) return { etcd, server };
  const go = (cwd: string, ...args: string[]): string => {
    const { status, stdout, stderr } = spawnSync('go', args, { cwd, encoding: 'utf8', maxBuffer: 1 << 26 });
    if (status !== 0) throw new Error(`go ${args.join(' ')}: ${stderr}`);
    return stdout;
  };
  const parts = { etcd: path.join(directory, 'of-etcd'), server: path.join(directory, 'of-server') };
  for (const part of Object.values(parts)) {
    fs.mkdirSync(part, { recursive: true });
    fs.writeFileSync(path.join(part, 'go.mod'), 'module peers\n\ngo 1.24\n');
  }
  go(parts.etcd, 'get', `go.etcd.io/etcd/server/v3@${ETCD}`);
  go(parts.etcd, 'build', '-mod=mod', '-o', etcd, 'go.etcd.io/etcd/server/v3');
  // Kubernetes' libraries are in its repository, but are published under separate versions.
  const module = `k8s.io/kubernetes@v${KUBERNETES}`;
  const { GoMod } = JSON.parse(go(parts.server, 'list', '-m', '-json', module)) as { GoMod: string };
  const own = [...fs.readFileSync(GoMod, 'utf8').matchAll(/^\s*(k8s\.io\/\S+) => \.\/staging/gm)].map(
    ([, name]) => name,
  );
  const version = `v0.${KUBERNETES.replace(/^1\./, '')}`;
  go(parts.server, 'mod', 'edit', ...own.map((name) => `-replace=${name}=${name}@${version}`));
  go(parts.server, 'get', `k8s.io/kubernetes/cmd/kube-apiserver@v${KUBERNETES}`);
  go(parts.server, 'build', '-mod=mod', '-o', server, 'k8s.io/kubernetes/cmd/kube-apiserver');
  return { etcd, server };
}

export class ApiServer {
  private constructor(
    private server: ServerProcess,
    private readonly etcd: ServerProcess,
    /** Starts the server with its original arguments. */
    private readonly startServer: () => ServerProcess,
    private readonly port: number,
    /** The file with the server's self-signed certificate. */
    readonly authority: string,
  ) {}

  get url(): string {
    return `https://127.0.0.1:${this.port}`;
  }

  static async start(directory: string): Promise<ApiServer> {
    const programs = serverPrograms();
    const [port = 0, clients = 0, peers = 0] = await reservePorts(3);
    const file = (name: string): string => path.join(directory, name);
    const [store, peer] = [`http://127.0.0.1:${clients}`, `http://127.0.0.1:${peers}`];
    const etcd = new ServerProcess(
      programs.etcd,
      [
        ...['--data-dir', file('etcd'), '--listen-client-urls', store, '--advertise-client-urls', store],
        ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer, '--initial-cluster', `default=${peer}`],
      ],
      { log: file('etcd.log') },
    );
    const { privateKey, publicKey } = generateKeyPairSync('rsa', {
      modulusLength: 2048,
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    });
    fs.writeFileSync(file('accounts.key'), privateKey);
    fs.writeFileSync(file('accounts.pub'), publicKey);
    fs.writeFileSync(file('tokens.csv'), `${TOKEN},tester,1,system:masters\n`);
    const startServer = (): ServerProcess =>
      new ServerProcess(
        programs.server,
        [
          ...[`--etcd-servers=${store}`, '--bind-address=127.0.0.1', `--secure-port=${port}`],
          ...[`--cert-dir=${file('certificates')}`, `--token-auth-file=${file('tokens.csv')}`],
          ...['--service-account-issuer=https://localhost', `--service-account-key-file=${file('accounts.pub')}`],
          ...[`--service-account-signing-key-file=${file('accounts.key')}`, '--service-cluster-ip-range=10.0.0.0/16'],
          // No controllers run, so nothing creates service accounts or the server's own endpoints.
          ...['--disable-admission-plugins=ServiceAccount', '--endpoint-reconciler-type=none'],
          '--authorization-mode=RBAC',
        ],
        { log: file('server.log') },
      );
    const server = startServer();
    try {
      const api = new ApiServer(server, etcd, startServer, port, file('certificates/apiserver.crt'));
      // Neither writes to standard output, so `ready` only reports an early exit.
      await Promise.race([etcd.ready, server.ready, until(() => api.#isReady())]);
      return api;
    } catch (error) {
      await Promise.all([server.stop(), etcd.stop()]);
      throw error;
    }
  }

  /** Writes a kubeconfig for Helm, and returns its path. */
  kubeconfig(directory: string): string {
    const file = path.join(directory, 'kubeconfig.json');
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      clusters: [{ name: 'test', cluster: { server: this.url, 'certificate-authority': this.authority } }],
      users: [{ name: 'test', user: { token: TOKEN } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    };
    fs.writeFileSync(file, JSON.stringify(config));
    return file;
  }

  /** Breaks all connections and watches, and discards the watch history. */
  async restart(): Promise<void> {
    process.kill(this.server.pid, 'SIGKILL');
    await this.server.stop();
    this.server = this.startServer();
    await Promise.race([this.server.ready, until(() => this.#isReady())]);
  }

  async #isReady(): Promise<boolean> {
    if (!fs.existsSync(this.authority)) return false;
    const { status } = await this.request('GET', '/readyz').catch(() => ({ status: 0 }));
    return status === 200;
  }

  request<Body = ApiResponse['body']>(
    method: string,
    url: string,
    body?: string,
    type = 'application/json',
    accept = 'application/json',
  ): Promise<{ readonly status: number; readonly body: Body }> {
    return new Promise((resolve, reject) => {
      const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': type, accept };
      const ca = fs.readFileSync(this.authority);
      const options = { method, headers, ca, host: '127.0.0.1', port: this.port, path: url };
      const request = https.request(options, (response) => {
        const parts: Buffer[] = [];
        response.on('data', (part: Buffer) => parts.push(part));
        response.on('end', () => {
          const text = Buffer.concat(parts).toString();
          const isJson = text.startsWith('{');
          resolve({ status: response.statusCode ?? 0, body: (isJson ? JSON.parse(text) : {}) as Body });
        });
      });
      request.on('error', reject);
      request.end(body);
    });
  }

  async stop(): Promise<void> {
    for (const server of [this.server, this.etcd]) await server.stop();
  }
}
