/** A real `barnabas start` process with all roles, for crash tests, benchmarks and clients in other languages. */
import { NodeProcess } from './node-process.js';
import type { ReadyLine } from './node-process.js';

export { program, repository } from './node-process.js';

export interface ServerOptions {
  readonly dataDir: string;
  /** Ports to reuse after a restart. Default: free ports. */
  readonly ports?: Ports;
  /** Configuration, as with --set. */
  readonly set?: Readonly<Record<string, string | number>>;
  readonly args?: readonly string[];
  /** Added to the environment of this process. */
  readonly environment?: Readonly<Record<string, string>>;
  readonly logLevel?: 'debug' | 'info' | 'warn' | 'error';
}

export interface Ports {
  readonly gateway: number;
  readonly broker: number;
  readonly controller: number;
}

const portOf = (address: string | undefined) => Number(address?.split(':').at(-1));

export class Server {
  private constructor(
    private readonly node: NodeProcess,
    readonly ready: ReadyLine,
  ) {}

  static async start(options: ServerOptions): Promise<Server> {
    const { gateway = 0, broker = 0, controller = 0 } = options.ports ?? {};
    const args = ['start', '--json', '--stop-with-stdin', '--data-dir', options.dataDir];
    args.push('--port', `${gateway}`, '--http-port', '0');
    args.push('--broker-port', `${broker}`, '--controller-port', `${controller}`);
    args.push('--log-level', options.logLevel ?? 'error', ...(options.args ?? []));
    for (const [key, value] of Object.entries(options.set ?? {})) args.push('--set', `${key}=${value}`);
    const node = new NodeProcess({
      args,
      ...(options.environment === undefined ? {} : { environment: options.environment }),
    });
    return new Server(node, await node.ready);
  }

  get pid(): number {
    return this.ready.pid;
  }

  /** The bootstrap address for clients: the gateway. */
  get bootstrap(): string {
    return this.ready.bootstrap;
  }

  get ports(): Ports {
    const { gateway, broker, controller } = this.ready.roles;
    return { gateway: portOf(gateway), broker: portOf(broker), controller: portOf(controller) };
  }

  /** Sends SIGKILL, so the process cannot flush anything. */
  kill(): Promise<void> {
    return this.node.kill();
  }

  /** Sends SIGTERM, and resolves with the exit status. */
  stop(): Promise<number | null> {
    return this.node.stop();
  }
}
