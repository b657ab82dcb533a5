/** Runs kubectl and Helm in one namespace of the cluster that a kubeconfig names, and saves the logs of its pods. */
import { execFile, spawn } from 'node:child_process';
import type { ChildProcess, ChildProcessWithoutNullStreams } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import readline from 'node:readline';
import { repository } from '../../../support/node-process.js';
import { until } from '../../../support/until.js';

export interface Tools {
  readonly kubeconfig: string;
  readonly helm: string;
  /** The directory for logs. */
  readonly directory: string;
  /** The node for the clients' pods. Default: any. */
  readonly clientNode?: string | undefined;
}

const OWNER_LABEL = 'barnabas.internal/suite';
const COMMAND_TIMEOUT_MS = 20 * 60_000;
/** Variables such as HELM_KUBEAPISERVER would take precedence over the kubeconfig. */
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(HELM_KUBE|KUBERNETES_)/.test(name)));

const children = new Set<ChildProcess>();
process.once('exit', () => children.forEach((child) => child.kill()));

function tracked<T extends ChildProcess>(child: T): T {
  children.add(child);
  child.once('exit', () => children.delete(child));
  return child;
}

export class Namespace {
  readonly directory: string;
  /** Containers that Kubernetes has restarted. The caller removes the entries that it has reported. */
  readonly restarts: string[] = [];
  readonly #flags: readonly string[];
  #watcher: ChildProcess | undefined;

  constructor(
    readonly name: string,
    readonly tools: Tools,
  ) {
    this.#flags = ['--kubeconfig', tools.kubeconfig, '--namespace', name];
    this.directory = path.join(tools.directory, name);
    fs.mkdirSync(this.directory, { recursive: true });
  }

  /** Fails if the namespace exists, so that the suite never deletes one that it did not create. */
  async create(): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted', [OWNER_LABEL]: 'true' };
    const manifest = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: this.name, labels } };
    await this.pipe(JSON.stringify(manifest), 'create', '-f', '-');
    this.#watchPods();
  }

  async reuse(): Promise<void> {
    if (!(await this.names('namespaces', OWNER_LABEL)).includes(this.name))
      throw new Error(`Cannot reuse namespace ${this.name}: the suite did not create it. Run with --keep first.`);
    this.#watchPods();
  }

  /** Uninstalls the releases first, because they own cluster-scoped objects. */
  async delete(): Promise<void> {
    const watcher = this.#watcher;
    this.#watcher = undefined;
    watcher?.kill();
    const releases = await this.helm('list', '--short', '--deployed', '--failed', '--pending');
    for (const release of releases.split('\n').filter(Boolean)) await this.helm('uninstall', release);
    await this.kubectl('delete', 'pods', '--all', '--now', '--wait=false');
    await this.kubectl('delete', 'namespace', this.name);
  }

  helm(...args: readonly string[]): Promise<string> {
    return this.#run(this.tools.helm, args, '', this.#flags);
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.pipe('', ...args);
  }

  /** Runs kubectl with the given standard input. */
  pipe(input: string, ...args: readonly string[]): Promise<string> {
    return this.#run('kubectl', args, input, this.#flags);
  }

  /** Runs shell commands, in which kubectl uses the suite's kubeconfig. Fails at the first that fails. */
  shell(commands: string, variables: Readonly<Record<string, string>>): Promise<string> {
    const assignments = Object.entries({ KUBECONFIG: this.tools.kubeconfig, ...variables }).map((pair) =>
      pair.join('='),
    );
    return this.#run('env', [...assignments, 'sh', '-euc', commands], '');
  }

  /** Accepts that the containers of these pods were restarted. */
  forgetRestarts(pods: readonly string[]): void {
    this.restarts.push(...this.restarts.splice(0).filter((pod) => !pods.includes(pod)));
  }

  /** Starts a kubectl command that keeps running. */
  spawn(...args: readonly string[]): ChildProcessWithoutNullStreams {
    return tracked(spawn('kubectl', [...this.#flags, ...args], { env }));
  }

  /** Makes a pod's port available on 127.0.0.1 while `use` runs. */
  async withForwardedPort<T>(pod: string, port: number, use: (localPort: number) => Promise<T>): Promise<T> {
    const child = this.spawn('port-forward', '--address', '127.0.0.1', pod, `:${port}`);
    let output = '';
    child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
    try {
      return await use(Number(await until(() => /:(\d+) ->/.exec(output)?.[1], `a forwarded port of ${pod}`)));
    } finally {
      child.kill();
    }
  }

  /** Creates or updates an object of the core API group. */
  async apply(kind: string, name: string, fields: object = {}): Promise<void> {
    const manifest = JSON.stringify({ apiVersion: 'v1', kind, metadata: { name }, ...fields });
    await this.pipe(manifest, 'apply', '--server-side', '-f', '-');
  }

  field(object: string, jsonPath: string): Promise<string> {
    return this.kubectl('get', object, '-o', `jsonpath={${jsonPath}}`);
  }

  async secret(name: string, key: string): Promise<string> {
    return Buffer.from(await this.field(`secret/${name}`, `.data.${key.replaceAll('.', '\\.')}`), 'base64').toString();
  }

  async names(kind: string, selector: string): Promise<readonly string[]> {
    const names = await this.kubectl('get', kind, '-l', selector, '-o', 'jsonpath={.items[*].metadata.name}');
    return names.split(' ').filter(Boolean);
  }

  #run(program: string, args: readonly string[], input: string, flags: readonly string[] = []): Promise<string> {
    const command = `${path.basename(program)} ${args.join(' ')}`;
    fs.appendFileSync(path.join(this.directory, 'commands.log'), `${new Date().toISOString()} ${command}\n`);
    return new Promise((resolve, reject) => {
      const options = { cwd: repository, env, maxBuffer: 1 << 28, timeout: COMMAND_TIMEOUT_MS };
      const child = execFile(program, [...flags, ...args], options, (error, stdout, stderr) => {
        if (error === null) resolve(stdout);
        else reject(new Error(`${command} failed (${error.code ?? error.signal}):\n${stdout}${stderr}`));
      });
      // The exit status reports a command that ended without reading its input.
      tracked(child)
        .stdin?.on('error', () => undefined)
        .end(input);
    });
  }

  /** Kubernetes deletes a pod's log with the pod, so each container's log is followed from its start. */
  #watchPods(seen = new Set<string>()): void {
    const status = '.status.containerStatuses[0]';
    const format = `jsonpath={.metadata.name} {${status}.containerID} {${status}.restartCount}{"\\n"}`;
    const watcher = this.spawn('get', 'pods', '--watch', '-o', format);
    this.#watcher = watcher;
    readline.createInterface(watcher.stdout).on('line', (line) => {
      const [pod = '', container = '', restartCount] = line.split(' ');
      if (container === '' || seen.has(container)) return;
      seen.add(container);
      if (Number(restartCount) > 0) this.restarts.push(pod);
      const file = fs.createWriteStream(path.join(this.directory, `${pod}.log`), { flags: 'a' });
      this.spawn('logs', '--follow', '--timestamps', pod).stdout.pipe(file);
    });
    // The API server ends a watch after 30 to 60 minutes.
    watcher.once('exit', () => setTimeout(() => this.#watcher === watcher && this.#watchPods(seen), 1_000));
  }
}
