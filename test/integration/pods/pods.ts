/**
 * Runs the pods of rendered manifests as local processes, with the same commands, variables, files and startup order.
 * Each pod's name and port becomes a port on 127.0.0.1, each mount becomes a directory, and the API server is a stub
 * that serves node labels.
 *
 * Only what the chart uses is understood; anything else throws.
 */
import { execFile, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import path from 'node:path';
import { promisify } from 'node:util';
import { program, repository } from '../../support/node-process.js';

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly secretKeyRef?: { readonly name: string; readonly key: string };
  };
}

interface Container {
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly Variable[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly readinessProbe?: { readonly httpGet?: { readonly scheme?: string } };
}

export interface PodSpec {
  readonly initContainers?: readonly Container[];
  readonly containers: readonly Container[];
  readonly volumes?: readonly { readonly name: string; readonly configMap?: { readonly name: string } }[];
}

export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly annotations?: Readonly<Record<string, string>> };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: { readonly replicas?: number; readonly template?: { readonly spec: PodSpec } };
}

export interface PodsOptions {
  readonly directory: string;
  /** Enough free ports for all listeners. */
  readonly ports: readonly number[];
  /** By name and key. */
  readonly secrets: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** The address of the Kubernetes API. */
  readonly api: string;
}

const HTTP_PORTS = ['BARNABAS_HTTP_PORT', 'BARNABAS_BROKER_HTTP_PORT', 'BARNABAS_CONTROLLER_HTTP_PORT'];
const POLL_MS = 100;
const MAX_RESTARTS = 5;

export class Pods {
  readonly #running = new Map<string, ChildProcess>();
  readonly #ports = new Map<string, number>();
  readonly #restarters = new Map<string, () => Promise<void>>();
  readonly #containers = new Map<string, Container>();
  /** The pods whose probes use HTTPS. */
  readonly #isSecure = new Set<string>();
  readonly #bin: string;
  #isClosed = false;

  constructor(private readonly options: PodsOptions) {
    this.#bin = path.join(options.directory, 'bin');
    fs.mkdirSync(this.#bin, { recursive: true });
    const shim = path.join(this.#bin, 'barnabas');
    fs.writeFileSync(shim, `#!/bin/sh\nexec ${process.execPath} ${program} "$@"\n`, { mode: 0o755 });
    for (const role of ['broker', 'controller', 'gateway']) {
      const entry = path.join(repository, 'services', role, 'bin', `barnabas-${role}`);
      const script = `#!/bin/sh\nexec ${process.execPath} ${entry} "$@"\n`;
      fs.writeFileSync(path.join(this.#bin, `barnabas-${role}`), script, { mode: 0o755 });
    }
  }

  /** The local port for a pod's port. */
  addressOf(name: string, port: number): string {
    return `127.0.0.1:${this.#port(name, String(port))}`;
  }

  get names(): readonly string[] {
    return [...this.#running.keys()];
  }

  /** Runs the init containers, then starts the main container. The volume persists between runs. */
  async start(name: string, pod: PodSpec, configMaps: ReadonlyMap<string, Manifest>): Promise<void> {
    if (this.#isClosed) throw new Error('the run is over');
    const homeDirectory = this.home(name);
    for (const directory of [
      'etc/barnabas',
      'etc/barnabas-tls',
      'var/lib/barnabas',
      'run/barnabas',
      'run/kubernetes',
      'tmp',
    ])
      fs.mkdirSync(path.join(homeDirectory, directory), { recursive: true });
    for (const { configMap } of pod.volumes ?? []) {
      const files = configMaps.get(configMap?.name ?? '')?.data ?? {};
      for (const [file, text] of Object.entries(files))
        fs.writeFileSync(path.join(homeDirectory, 'etc/barnabas', file), this.#placed(text, name));
    }
    for (const [file, text] of Object.entries(this.options.secrets['tls'] ?? {}))
      fs.writeFileSync(path.join(homeDirectory, 'etc/barnabas-tls', file), text);
    fs.writeFileSync(path.join(homeDirectory, 'run/kubernetes/token'), 'token of the pod');
    for (const container of pod.initContainers ?? []) await waitForExit(name, this.#spawn(name, container));
    const [main] = pod.containers;
    if (main === undefined) throw new Error(`${name} has no container`);
    if (main.readinessProbe?.httpGet?.scheme === 'HTTPS') this.#isSecure.add(name);
    if (this.#isClosed) throw new Error('the run is over');
    this.#containers.set(name, main);
    this.#running.set(name, this.#spawn(name, main));
    this.#restarters.set(name, () => this.start(name, pod, configMaps));
  }

  /** Resolves when the pod's readiness probe succeeds. A pod that exits earlier is restarted a few times. */
  async ready(name: string): Promise<void> {
    const port = this.#port(name, 'http');
    for (let restarts = 0; ; ) {
      const child = this.#running.get(name);
      if (child === undefined || child.exitCode !== null) {
        const restarter = this.#restarters.get(name);
        if (restarter === undefined || restarts++ === MAX_RESTARTS)
          throw new Error(`${name} has ended: ${this.log(name)}`);
        await restarter();
      }
      if (await isReady(port, this.#isSecure.has(name))) return;
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  /** Terminates the pod as Kubernetes does, and waits for it to exit. */
  async stop(name: string): Promise<void> {
    const child = this.#running.get(name);
    this.#running.delete(name);
    if (child === undefined || child.exitCode !== null) return;
    child.kill('SIGTERM');
    await once(child, 'exit');
  }

  /** Deletes the pod's volume. */
  loseVolume(name: string): void {
    fs.rmSync(path.join(this.home(name), 'var/lib/barnabas'), { recursive: true, force: true });
  }

  /** Runs a job or test to completion, and returns its output. Rejects if it fails. */
  async run(name: string, pod: PodSpec): Promise<string> {
    await this.start(name, pod, new Map());
    const child = this.#running.get(name);
    this.#running.delete(name);
    if (child !== undefined) await waitForExit(name, child, () => this.log(name));
    return this.log(name);
  }

  /** `kubectl exec POD -- barnabas …`, by the entry point of the image. Rejects if it fails. */
  async exec(name: string, ...args: readonly string[]): Promise<string> {
    const env = {
      ...this.#variablesOf(name, this.#containers.get(name)?.env),
      CLIENT_FILE: path.join(this.home(name), 'etc/barnabas/client.sh'),
      PROGRAM: program,
    };
    const { stdout } = await promisify(execFile)('sh', [path.join(repository, 'k8s/barnabas.sh'), ...args], { env });
    return stdout;
  }

  /** Stops controllers last, because the brokers' controlled shutdown needs them. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const isController = (name: string) => name.includes('-controller-');
    await Promise.all(this.names.filter((name) => !isController(name)).map((name) => this.stop(name)));
    await Promise.all(this.names.map((name) => this.stop(name)));
  }

  log(name: string): string {
    return fs.readFileSync(path.join(this.home(name), 'log'), 'utf8');
  }

  home(name: string): string {
    return path.join(this.options.directory, name);
  }

  #spawn(name: string, { command = ['barnabas'], args = [], env }: Container): ChildProcess {
    const variables = this.#variablesOf(name, env);
    const [file = '', ...rest] = [...command, ...args].map((text) => this.#placed(text, name));
    const log = fs.openSync(path.join(this.home(name), 'log'), 'a');
    const child = spawn(file, rest, {
      env: { ...variables, ...this.#mountedPaths(name) },
      stdio: ['ignore', log, log],
    });
    fs.closeSync(log);
    return child;
  }

  #variablesOf(name: string, env: readonly Variable[] = []): Record<string, string> {
    const variables: Record<string, string> = {
      PATH: `${this.#bin}:${process.env['PATH'] ?? ''}`,
      HOME: this.home(name),
      KUBERNETES_API: this.options.api,
      ...Object.fromEntries(HTTP_PORTS.map((variable) => [variable, String(this.#port(name, 'http'))])),
    };
    for (const variable of env) {
      const value = this.#valueOf(name, variable).replaceAll(
        /\$\((\w+)\)/g,
        (all, other: string) => variables[other] ?? all,
      );
      variables[variable.name] = variable.name === 'BARNABAS_HTTP_HOST' ? '127.0.0.1' : this.#placed(value, name);
    }
    // There is no Kubernetes CA certificate here.
    delete variables['NODE_EXTRA_CA_CERTS'];
    return variables;
  }

  /** Default paths in the scripts. */
  #mountedPaths(name: string): Record<string, string> {
    const homeDirectory = this.home(name);
    return {
      TOKEN_DIR: path.join(homeDirectory, 'run/kubernetes'),
      OUT: path.join(homeDirectory, 'run/barnabas/rack'),
      PROFILE_DIR: path.join(homeDirectory, 'tmp'),
    };
  }

  #valueOf(name: string, { name: variable, value, valueFrom }: Variable): string {
    const { fieldRef, secretKeyRef } = valueFrom ?? {};
    if (secretKeyRef !== undefined) return this.options.secrets[secretKeyRef.name]?.[secretKeyRef.key] ?? '';
    const ordinal = /\d+$/.exec(name)?.[0] ?? '';
    switch (fieldRef?.fieldPath) {
      case undefined:
        return value ?? '';
      case 'metadata.name':
        return name;
      case "metadata.labels['apps.kubernetes.io/pod-index']":
        return ordinal;
      case 'spec.nodeName':
        return `machine-${ordinal}`;
      case 'status.hostIP':
        return '127.0.0.1';
      default:
        throw new Error(`${variable}: ${fieldRef?.fieldPath ?? ''} is not known here`);
    }
  }

  /** Translates the pod's host names and paths to local ones. */
  #placed(text: string, pod: string): string {
    const homeDirectory = this.home(pod);
    return text
      .replaceAll(/\[::\]:(\d+)/g, (_, port: string) => `127.0.0.1:${this.#port(pod, port)}`)
      .replaceAll(
        /([\w-]+-\d+)\.[\w.-]+:(\d+)/g,
        (_, other: string, port: string) => `127.0.0.1:${this.#port(other, port)}`,
      )
      .replaceAll(
        /([\w-]+-(?:gateway|connect))\.[\w.-]+:(\d+)/g,
        (_, of: string, port: string) => `127.0.0.1:${this.#port(`${of}-0`, port)}`,
      )
      .replaceAll(/\/(etc\/barnabas|var\/lib\/barnabas|run\/barnabas|run\/kubernetes)/g, `${homeDirectory}/$1`);
  }

  #port(pod: string, port: string): number {
    // Clients of the cluster take the port of their probes as an argument, nodes as a variable.
    const key = `${pod}:${port === '7680' ? 'http' : port}`;
    let placed = this.#ports.get(key);
    if (placed === undefined) {
      placed = this.options.ports[this.#ports.size];
      if (placed === undefined) throw new Error('more ports are needed');
      this.#ports.set(key, placed);
    }
    return placed;
  }
}

/** Probes like Kubernetes, which does not verify certificates. */
function isReady(port: number, isSecure: boolean): Promise<boolean> {
  return new Promise((resolve) => {
    const options = { host: '127.0.0.1', port, path: '/readyz', agent: false };
    const onResponse = (response: IncomingMessage): void => {
      response.resume();
      resolve(response.statusCode === 200);
    };
    const request = isSecure
      ? https.get({ ...options, rejectUnauthorized: false }, onResponse)
      : http.get(options, onResponse);
    request.on('error', () => resolve(false));
  });
}

async function waitForExit(name: string, child: ChildProcess, log: () => string = () => ''): Promise<void> {
  const [code] = (await once(child, 'exit')) as [number | null];
  if (code !== 0) throw new Error(`${name} ended with ${code ?? 'a signal'}\n${log()}`);
}
