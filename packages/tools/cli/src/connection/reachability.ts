/**
 * Checks whether a node responds at the address that a command will use. A client waits for an unavailable cluster, for
 * minutes if necessary, but a command-line user needs an immediate error if nothing listens there. A silent address is
 * retried, because a load balancer may still send some connections to a lost machine.
 */
import { setMaxListeners } from 'node:events';
import { connect } from 'node:http2';
import type { ClientHttp2Session } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CliError } from '../terminal/errors.js';
import { interruptible } from '../terminal/interruption.js';

const CONNECT_TIMEOUT_MS = 5_000;
/** Long enough for a busy node to respond. */
const RESPONSE_TIMEOUT_MS = 10_000;
/** The client's default.api.timeout.ms. Kubernetes takes about 50 s to remove a lost machine from a Service. */
const TOTAL_TIMEOUT_MS = 60_000;
const ATTEMPT_INTERVAL_MS = 2_000;
/** The code for a server that is listening but is not a Barnabas node. */
const NO_NODE = 'no node';
/** The code for a connection that is accepted, but on which nothing arrives. */
const NO_RESPONSE = 'no response';
/** The results of connecting to a lost machine. Another connection to the same address may reach another machine. */
const SILENCE: readonly (string | undefined)[] = ['ETIMEDOUT', 'EHOSTUNREACH', NO_RESPONSE];

export interface ReachabilityOptions {
  /** Called once, if no address has responded after the first attempts. */
  readonly onWaiting?: (message: string) => void;
  readonly interrupted?: AbortSignal;
  /** How long a silent address is retried. Default: 60,000. */
  readonly timeoutMs?: number | undefined;
}

/** The address neither accepts nor refuses connections, so starting a node is unlikely to help. */
export class SilentAddressError extends CliError {}

/** Throws unless a node responds at one of the addresses. With TLS, checks only that something is listening. */
export async function assertReachable(
  bootstrap: readonly string[],
  isTls = false,
  { onWaiting, interrupted = new AbortController().signal, timeoutMs = TOTAL_TIMEOUT_MS }: ReachabilityOptions = {},
): Promise<void> {
  const [addresses, seconds] = [bootstrap.join(','), timeoutMs / 1000];
  const finished = new AbortController();
  setMaxListeners(0, finished.signal);
  const waiting = `${addresses} has not responded yet; retrying for up to ${seconds} s`;
  const notice = setTimeout(() => onWaiting?.(waiting), CONNECT_TIMEOUT_MS);
  const attempt = (address: string, signal: AbortSignal): Promise<void> =>
    isTls ? assertListening(address, signal) : withSession(address, () => Promise.resolve(), signal);
  try {
    const attempts = bootstrap.map((address) =>
      repeatWhileSilent((signal) => attempt(address, signal), timeoutMs, finished.signal),
    );
    await interruptible(Promise.any(attempts), interrupted, 0);
  } catch (error) {
    if (error instanceof CliError) throw error;
    const codes = ((error as AggregateError).errors as readonly NodeJS.ErrnoException[]).map(({ code }) => code);
    const silence = codes.find((code) => SILENCE.includes(code));
    let text = `Cannot connect to ${addresses} (${codes[0] ?? 'no connection'}). Start a node with "barnabas start", or specify another address with --bootstrap host:port.`;
    if (codes.includes(NO_NODE)) {
      text = `The server at ${addresses} does not respond like a Barnabas node. Specify the gRPC port of a gateway or broker with --bootstrap host:port. For TLS, use a --profile with security.protocol.`;
    } else if (silence !== undefined) {
      text = `Cannot connect to ${addresses} within ${seconds} s (${silence}). Check the network and the machines behind that address, or specify the gRPC port of another gateway with --bootstrap host:port.`;
      throw new SilentAddressError(text, undefined, 'NETWORK_EXCEPTION');
    }
    throw new CliError(text, undefined, 'NETWORK_EXCEPTION');
  } finally {
    clearTimeout(notice);
    finished.abort();
  }
}

/** Starts attempts until one has a result other than silence. Earlier ones stay open, so a busy node can still respond. */
export function repeatWhileSilent<T>(
  attempt: (ended: AbortSignal) => Promise<T>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<T> {
  const timers: NodeJS.Timeout[] = [];
  const ended = new AbortController();
  // Every open attempt listens to it.
  setMaxListeners(0, ended.signal);
  return new Promise<T>((resolve, reject) => {
    let last: Error = failure('ETIMEDOUT');
    const start = (): void => {
      attempt(ended.signal).then(resolve, (error: NodeJS.ErrnoException) => {
        last = error;
        if (!SILENCE.includes(error.code)) reject(error);
      });
    };
    timers.push(
      setTimeout(() => reject(last), timeoutMs),
      setInterval(start, ATTEMPT_INTERVAL_MS),
    );
    signal?.addEventListener('abort', () => reject(last));
    start();
  }).finally(() => {
    timers.forEach(clearTimeout);
    ended.abort();
  });
}

function failure(code: string): Error {
  return Object.assign(new Error(code), { code });
}

export interface ProbeResult {
  /** The node's clock in epoch milliseconds, truncated to the second, or undefined if the node did not report it. */
  readonly dateMs: number | undefined;
}

/** Sends a probe request to check that a node responds and to read its clock. Rejects with an error that has a code. */
export function probeNode(address: string, signal?: AbortSignal): Promise<ProbeResult> {
  return withSession(
    address,
    (session) =>
      new Promise((resolve, reject) => {
        const request = session.request({
          ':method': 'POST',
          ':path': '/grpc.health.v1.Health/Check',
          'content-type': 'application/grpc',
          te: 'trailers',
        });
        request.on('response', ({ date }) => {
          const dateMs = typeof date === 'string' ? Date.parse(date) : Number.NaN;
          resolve({ dateMs: Number.isNaN(dateMs) ? undefined : dateMs });
        });
        request.on('error', reject);
        // An empty, uncompressed message.
        request.end(Buffer.alloc(5));
      }),
    signal,
  );
}

/** Rejects with an error that has a code unless something listens there. */
function assertListening(address: string, signal: AbortSignal): Promise<void> {
  const index = address.lastIndexOf(':');
  const host = address.slice(0, index).replace(/^\[(.*)\]$/, '$1');
  return new Promise((resolve, reject) => {
    const socket = connectTcp({ host, port: Number(address.slice(index + 1)), timeout: CONNECT_TIMEOUT_MS, signal });
    const end = (settle: () => void) => {
      socket.destroy();
      settle();
    };
    socket.once('connect', () => end(resolve));
    socket.once('error', (error) => end(() => reject(error)));
    socket.once('timeout', () => end(() => reject(failure('ETIMEDOUT'))));
  });
}

/** Runs `use` once the peer has responded with HTTP/2, then closes the connection. */
async function withSession<T>(
  address: string,
  use: (session: ClientHttp2Session) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const session = connect(`http://${address}`);
  let timer: NodeJS.Timeout | undefined;
  try {
    return await new Promise<T>((resolve, reject) => {
      let isConnected = false;
      const fail = (code: string) => reject(failure(code));
      signal?.addEventListener('abort', () => fail('ABORT_ERR'));
      timer = setTimeout(() => fail('ETIMEDOUT'), CONNECT_TIMEOUT_MS);
      session.once('connect', () => {
        if (session.destroyed) return;
        isConnected = true;
        clearTimeout(timer);
        timer = setTimeout(() => fail(NO_RESPONSE), RESPONSE_TIMEOUT_MS);
      });
      session.once('remoteSettings', () => void use(session).then(resolve, reject));
      session.on('error', (error: NodeJS.ErrnoException) => fail(isConnected ? NO_NODE : (error.code ?? 'failed')));
      session.once('close', () => fail(isConnected ? NO_NODE : 'ECONNRESET'));
    });
  } finally {
    // Resetting a stream inside an HTTP/2 callback can crash Node.js.
    await nextTurn();
    session.destroy();
    clearTimeout(timer);
  }
}
