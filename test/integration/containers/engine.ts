/**
 * Imitates a container engine with Linux namespaces. It must run in network and mount namespaces of its own.
 *
 * Containers share a bridge and resolve each other's names. The host has no route to them, as with Docker Desktop, and
 * reaches only published ports, which are forwarded through Unix sockets to the container's own address.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { DATA_DIRECTORY } from './definitions.js';
import type { ContainerDefinition } from './definitions.js';

export interface Container {
  readonly process: ChildProcess;
  /** Resolves to the exit status. */
  readonly exited: Promise<number | null>;
  output(): string;
}

/** Arguments: host name, hosts file, volume, command. */
const ENTER = `hostname "$1" && mount --bind "$2" /etc/hosts && mount -t tmpfs none /var/lib && mkdir ${DATA_DIRECTORY} &&
  mount --bind "$3" ${DATA_DIRECTORY} && shift 3 && exec "$@"`;

const ip = (line: string): void => void execFileSync('ip', line.split(' '));

/** Forwards a server's connections. */
export function forwarder(target: net.NetConnectOpts): net.Server {
  return net.createServer((socket) => {
    const other = net.connect(target);
    socket.on('error', () => other.destroy()).pipe(other);
    other.on('error', () => socket.destroy()).pipe(socket);
  });
}

export class Engine {
  readonly #addresses = new Map<string, string>();
  readonly #running = new Set<Container>();
  /** The Unix socket for each port that is published on the host. */
  readonly published = new Map<number, string>();
  #sockets = 0;

  /** `names` are all containers that will run. */
  constructor(
    private readonly directory: string,
    names: readonly string[],
  ) {
    execFileSync('mount', ['-t', 'tmpfs', 'none', '/run']);
    ip('link add bridge0 type bridge');
    ip('address add 172.30.0.1/24 dev bridge0');
    ip('link set bridge0 up');
    for (const name of ['host', ...names]) {
      ip(`netns add ${name}`);
      ip(`-n ${name} link set lo up`);
    }
    for (const [index, name] of names.entries()) {
      const address = `172.30.0.${index + 2}`;
      this.#addresses.set(name, address);
      ip(`link add veth${index} master bridge0 up type veth peer name eth0 netns ${name}`);
      ip(`-n ${name} address add ${address}/24 dev eth0`);
      ip(`-n ${name} link set eth0 up`);
    }
  }

  /** Runs the image's entry point. */
  run(definition: ContainerDefinition): Container {
    const { name, hostname, command, environment, ports, volume = `anonymous-${name}` } = definition;
    const program = { PROGRAM: path.join(repository, 'packages/tools/cli/dist/bin.js') };
    const entry = ['sh', path.join(repository, 'k8s/barnabas.sh'), ...command];
    const container = this.#spawn(name, hostname, volume, entry, { ...environment, ...program });
    for (const mapping of ports) {
      const [address, hostPort, port] = mapping.split(':');
      assert.equal(address, '127.0.0.1', `${name} publishes ${mapping} beyond the loopback address`);
      const socket = path.join(this.directory, `${this.#sockets++}.sock`);
      const server = forwarder({ host: this.#addresses.get(name) ?? '', port: Number(port) }).listen(socket);
      this.published.set(Number(hostPort), socket);
      void container.exited.then(() => server.close());
    }
    return container;
  }

  /** Runs a program in the network of a container, or of "host". */
  exec(name: string, command: readonly string[]): Container {
    return this.#spawn(name, name, 'none', command, {});
  }

  async killAll(): Promise<void> {
    for (const { process } of this.#running) process.kill('SIGKILL');
    await Promise.all([...this.#running].map(({ exited }) => exited));
  }

  #spawn(name: string, hostname: string, volume: string, command: readonly string[], variables: object): Container {
    const peers = name === 'host' ? [] : [...this.#addresses].map(([peer, address]) => `${address} ${peer}`);
    const hostsLine = `${this.#addresses.get(name) ?? '127.0.0.1'} ${hostname}`;
    const hosts = path.join(this.directory, `hosts-${name}-${hostname}`);
    fs.writeFileSync(hosts, ['127.0.0.1 localhost', hostsLine, ...peers, ''].join('\n'));
    const data = path.join(this.directory, 'volumes', volume);
    fs.mkdirSync(data, { recursive: true });
    const namespaces = [`--net=/run/netns/${name}`, 'unshare', '--uts', '--mount'];
    const child = spawn('nsenter', [...namespaces, 'sh', '-c', ENTER, 'sh', hostname, hosts, data, ...command], {
      cwd: this.directory,
      env: { PATH: `${path.dirname(process.execPath)}:${process.env['PATH']}`, ...variables },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
    const exited = once(child, 'close').then(([code]) => code as number | null);
    const container = { process: child, exited, output: () => output };
    this.#running.add(container);
    void exited.then(() => this.#running.delete(container));
    return container;
  }
}
