/** The node under test: a process with every port on loopback, one topic with rows, and the probe. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { v1 } from '@barnabas/protocol';
import { RandomQueries } from '../../compatibility/sql/random-queries.js';
import { NodeProcess } from '../../support/node-process.js';
import { reservePort } from '../../support/ports.js';
import { framed, outcomeOf, Wire } from '../../support/raw-grpc-client.js';
import { startTimeout } from '../../support/load-clock.js';
import type { Checker } from './checkers.js';
import type { Reading } from './probe.js';
import { TOPIC } from './samples.js';

const HOST = '127.0.0.1';
const PORTS = ['gateway', 'broker', 'controller', 'http', 'kafka', 'postgres'] as const;
type Ports = Record<(typeof PORTS)[number], number>;

export interface Request {
  readonly port: keyof Ports;
  /** The gRPC method, `METHOD /path` for HTTP, or a description. */
  readonly name: string;
  readonly body: Buffer | string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Response {
  readonly status: 'accepted' | 'rejected' | 'internal error' | 'pending';
  readonly body: Buffer;
}

export class ProbedNode {
  topicId = '';
  /** The CPU time of the node's main thread, up to the last reading. */
  cpuMs = 0;
  readonly #probe: net.Socket;
  readonly #wires = new Map<number, Wire>();
  #onReading: (reading?: Reading) => void = () => {};
  #logBytes = 0;
  #isStuck = false;

  private constructor(
    readonly child: NodeProcess,
    private readonly directory: string,
    private readonly ports: Ports,
  ) {
    this.#probe = net.connect(path.join(directory, 'probe')).on('close', () => this.#onReading());
    createInterface({ input: this.#probe })
      .on('error', () => {})
      .on('line', (line) => this.#onReading(JSON.parse(line)));
    this.#probe.on('error', () => {});
  }

  static async start(): Promise<ProbedNode> {
    const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-fuzz-'));
    const ports = {} as Ports;
    for (const name of PORTS) ports[name] = await reservePort();
    const args = [
      'start',
      '--json',
      '--stop-with-stdin',
      '--data-dir',
      path.join(directory, 'data'),
      '--log-level',
      'warn',
    ];
    args.push('--port', `${ports.gateway}`);
    for (const name of ['broker', 'controller', 'http'] as const) args.push(`--${name}-port`, `${ports[name]}`);
    for (const name of ['kafka', 'postgres'] as const) args.push('--set', `${name}.listener=${HOST}:${ports[name]}`);
    for (const name of ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'])
      args.push('--set', `${name}.num.partitions=1`);
    args.push('--set', 'broker.session.timeout.ms=120000');
    const environment = {
      NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --require ${JSON.stringify(path.join(__dirname, 'probe.js'))}`,
      FUZZ_PROBE: path.join(directory, 'probe'),
      FUZZ_PORTS: Object.values(ports).join(),
    };
    const child = new NodeProcess({ args, environment, logFile: path.join(directory, 'log') });
    await child.ready;
    const node = new ProbedNode(child, directory, ports);
    await node.#createTopic();
    await node.read();
    return node;
  }

  async #createTopic(): Promise<void> {
    const rows = new RandomQueries(1);
    const body = Array.from({ length: 20 }, (_, id) => JSON.stringify({ value: JSON.stringify(rows.row(id)) })).join(
      '\n',
    );
    const headers = { 'content-type': 'application/x-ndjson' };
    const produced = await this.send({ port: 'http', name: `POST /v1/topics/${TOPIC}/records`, headers, body });
    if (produced.status !== 'accepted') throw new Error(`Cannot create the topic: ${produced.body}`);
    const request = v1.GetMetadataRequest.encode(v1.GetMetadataRequest.create({ topics: [TOPIC] })).finish();
    const metadata = await this.send({
      port: 'gateway',
      name: 'barnabas.v1.MetadataService/GetMetadata',
      body: framed(request),
    });
    this.topicId = v1.GetMetadataResponse.decode(metadata.body).topics[0]?.topicId ?? '';
  }

  /** Returns undefined if the node has exited, or if its event loop is stuck. */
  async read(bug?: Checker): Promise<Reading | undefined> {
    if (this.#probe.destroyed) return undefined;
    const cancelTimeout = startTimeout(120_000, () => {
      this.#isStuck = true;
      this.#probe.destroy();
    });
    const reading = await new Promise<Reading | undefined>((resolve) => {
      this.#onReading = resolve;
      this.#probe.write(`${bug ?? ''}\n`);
    });
    cancelTimeout();
    this.cpuMs += reading?.cpuMs ?? 0;
    return reading;
  }

  /** Explains why `read` returned undefined. */
  async failure(): Promise<string> {
    if (this.#isStuck) return 'the node is stuck';
    const { code, signal } = await this.child.exited;
    // A node that fails stops gracefully, so the cause may be many cases back.
    const log = readFileSync(path.join(this.directory, 'log'), 'utf8');
    return `the node exited with ${signal ?? code}\n${log.slice(-4_000)}`;
  }

  /** The complete lines that were logged since the last call. */
  newLogLines(): string[] {
    const log = readFileSync(path.join(this.directory, 'log'));
    const from = this.#logBytes;
    this.#logBytes = log.lastIndexOf('\n') + 1;
    return log.toString('utf8', from, this.#logBytes).split('\n');
  }

  /** Cancels the request after `waitMs`. That is not a failure, because many valid requests wait for records. */
  send(request: Request, waitMs = 60_000): Promise<Response> {
    return new Promise((resolve) => {
      const done = (status: Response['status'], chunks: readonly Buffer[] = []): void => {
        resolve({ status, body: Buffer.concat(chunks) });
        cancelTimeout();
        connection.destroy();
      };
      const cancelTimeout = startTimeout(waitMs, () => done('pending'));
      const connection = this.#open(request, done);
    });
  }

  #open(
    { port: kind, name, body, headers = {} }: Request,
    done: (status: Response['status'], chunks?: readonly Buffer[]) => void,
  ): { destroy(): unknown } {
    const port = this.ports[kind];
    const chunks: Buffer[] = [];
    if (kind === 'http') {
      const [method, route] = name.split(' ');
      const options = {
        host: HOST,
        port,
        method,
        path: route,
        agent: false,
        headers: { ...headers, 'content-length': Buffer.byteLength(body) },
      };
      const call = http.request(options, (response) => {
        const status =
          response.statusCode === 500 ? 'internal error' : response.statusCode === 200 ? 'accepted' : 'rejected';
        response.on('data', (chunk: Buffer) => chunks.push(chunk)).on('close', () => done(status, chunks));
      });
      return call.on('error', () => done('rejected')).end(body);
    }
    if (kind === 'kafka' || kind === 'postgres') {
      const socket = net.connect(port, HOST).on('error', () => {});
      socket.write(body);
      socket.on('data', (chunk: Buffer) => {
        chunks.push(chunk);
        const isComplete = kind === 'kafka' && socket.bytesRead >= 4 + Buffer.concat(chunks, 4).readInt32BE();
        if (isComplete) done('accepted', chunks);
      });
      return socket.on('close', () => {
        const all = Buffer.concat(chunks);
        done(all.includes('\0CXX000\0') ? 'internal error' : all.includes('SELECT ') ? 'accepted' : 'rejected', [all]);
      });
    }
    // On a busy machine, building a large request can outlast the node's keepalive timeout.
    if (this.#wires.get(port)?.isClosed === true) this.#wires.delete(port);
    const wire = this.#wires.get(port) ?? new Wire(`${HOST}:${port}`);
    this.#wires.set(port, wire);
    const stream = wire.open(name, headers);
    void outcomeOf(stream).then(({ status, error, text, messages }) => {
      // Without a status, the connection may be closed.
      if (status === undefined && stream.rstCode !== 0 && this.#wires.get(port) === wire) this.#wires.delete(port);
      if (status === 0) done('accepted', messages);
      else done(error === 'UNKNOWN_SERVER_ERROR' ? 'internal error' : 'rejected', [Buffer.from(text)]);
    });
    return stream.end(body);
  }

  async close(): Promise<void> {
    await this.child.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
