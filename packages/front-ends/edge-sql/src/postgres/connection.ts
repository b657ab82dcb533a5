/**
 * The lifecycle of one connection. The client may first request TLS, or the cancellation of another connection's
 * statement. It then identifies itself and authenticates, after which its session takes over.
 *
 * Invariant: a TLS listener serves no plaintext client, unless barnabas.ssl.mode allows it.
 */
import type { Socket } from 'node:net';
import type { Clock, Logger, MemoryBudget, ServerTimers } from '@barnabas/common';
import type { ConnectionMemory } from '@barnabas/common/connection-memory';
import type { PortAccess } from '@barnabas/edge/local-server';
import { ANONYMOUS_PRINCIPAL } from '@barnabas/rpc';
import type { PeerFacts } from '@barnabas/rpc';
import type { SqlSession } from '../sql-service.js';
import { outOfMemory, PostgresError, SQLSTATE, toPostgresError } from './errors.js';
import { Fields, malformed } from './frames.js';
import { Inbox } from './message-queue.js';
import { login } from './authentication.js';
import type { AuthenticatedUser } from './authentication.js';
import * as send from './messages.js';
import { Output } from './output.js';
import { Session } from './session.js';
import { Settings } from './settings.js';

export interface ConnectionOptions {
  readonly socket: Socket;
  readonly memory: ConnectionMemory;
  readonly budget: MemoryBudget;
  readonly peer: PeerFacts;
  readonly isSecure: boolean;
  readonly access: PortAccess;
  readonly timers: ServerTimers;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Upgrades to TLS and continues as a new connection. */
  readonly secure: () => void;
  /** Handles a request to cancel the statement of the connection with this key. */
  readonly cancel: (key: Buffer) => void;
  /** The key with which this connection's statements can be cancelled. */
  readonly key: Buffer;
  readonly openSql: (user: AuthenticatedUser, applicationName: string) => Promise<SqlSession>;
}

const [SSL_REQUEST, GSS_REQUEST, CANCEL_REQUEST] = [80_877_103, 80_877_104, 80_877_102];
const MAJOR_VERSION = 3;
/** PostgreSQL's own limit. */
const MAX_FIRST_BYTES = 10_000;
/** A statement is limited to a million characters, but parameters may be longer. */
const MAX_MESSAGE_BYTES = 16 * 1024 * 1024;
const LOGIN_MS = 30_000;

export class Connection {
  readonly #inbox: Inbox;
  readonly #output: Output;
  #session: Session | undefined;
  /** Undefined until authentication has completed. */
  who: AuthenticatedUser | undefined;

  constructor(private readonly parts: ConnectionOptions) {
    this.#inbox = new Inbox(parts.socket, parts.memory);
    this.#output = new Output(parts.socket, parts.memory);
  }

  cancel(): void {
    this.#session?.cancel();
  }

  /** Sends the error to the client and closes the connection. */
  end(reason: PostgresError): void {
    this.#output.end(send.errorResponse(reason));
  }

  /** Resolves when the connection closes, or when a new connection object takes it over. */
  async serve(): Promise<void> {
    const { socket, timers, logger, peer } = this.parts;
    const timeout = timers.after(LOGIN_MS, () => socket.destroy());
    try {
      const parameters = await this.#begin();
      if (parameters === undefined) return;
      if (!this.parts.memory.isAdmitted) throw outOfMemory(true);
      const session = await this.#open(parameters);
      timeout.cancel();
      await this.#serve(session);
      this.#output.end();
    } catch (error) {
      const knownError = toPostgresError(error);
      if (!socket.destroyed) {
        logger.info('Closed a PostgreSQL client connection', { address: peer.address, reason: knownError.message });
      }
      this.end(new PostgresError(knownError.sqlState, knownError.message, { ...knownError.details, isFatal: true }));
    } finally {
      timeout.cancel();
      this.#inbox.close();
      await this.#session?.close();
    }
  }

  /** Returns the client's startup parameters, or undefined if the client made another kind of request. */
  async #begin(): Promise<ReadonlyMap<string, string> | undefined> {
    const { secure, isSecure, socket, access } = this.parts;
    for (;;) {
      const message = await this.#inbox.next(true, MAX_FIRST_BYTES);
      if (message === undefined) return undefined;
      const fields = new Fields(message.body);
      const code = fields.int32();
      if (code === CANCEL_REQUEST) {
        this.parts.cancel(fields.rest());
        this.#output.end();
        return undefined;
      }
      if (code === SSL_REQUEST && !isSecure && access.tls !== undefined) {
        // Data received before the handshake could have been injected by anyone.
        if (this.#inbox.leave() > 0) throw malformed('the client sent data before the response to its TLS request');
        socket.write(send.TLS_ACCEPTED);
        secure();
        return undefined;
      }
      if (code === SSL_REQUEST || code === GSS_REQUEST) {
        this.#output.write(send.TLS_REJECTED);
        continue;
      }
      if (code >> 16 !== MAJOR_VERSION) {
        throw new PostgresError(
          SQLSTATE.notSupported,
          'unsupported protocol version; this listener supports version 3 of the PostgreSQL protocol',
        );
      }
      if (!isSecure && access.tls !== undefined && access.tls.acceptsPlaintext !== true) {
        throw new PostgresError(
          SQLSTATE.invalidAuthorization,
          'this listener requires TLS; connect with sslmode=require',
        );
      }
      return this.#startUp(fields, code & 0xffff);
    }
  }

  #startUp(fields: Fields, minorVersion: number): ReadonlyMap<string, string> {
    const parameters = new Map<string, string>();
    for (let name = fields.text(); name !== ''; name = fields.text()) parameters.set(name, fields.text());
    const extensions = [...parameters.keys()].filter((name) => name.startsWith('_pq_.'));
    if (minorVersion > 0 || extensions.length > 0) this.#output.write(send.negotiateVersion(extensions));
    for (const name of extensions) parameters.delete(name);
    return parameters;
  }

  async #open(parameters: ReadonlyMap<string, string>): Promise<Session> {
    const { access, peer, isSecure, timers, clock, key, openSql, memory, budget } = this.parts;
    const [inbox, out] = [this.#inbox, this.#output];
    const user = parameters.get('user') ?? '';
    if (user === '')
      throw new PostgresError(SQLSTATE.invalidAuthorization, 'the startup message does not contain a user name');
    const settings = new Settings(user);
    for (const [name, value] of [...parameters, ...optionsOf(parameters.get('options') ?? '')]) {
      if (!NOT_SETTINGS.has(name)) settings.set(name, value);
    }
    const identity = await login(user, { access, peer, isSecure, inbox, out, timers });
    this.who = identity;
    if (identity.principal !== ANONYMOUS_PRINCIPAL) settings.logIn(identity.principal);
    settings.start();
    memory.identify({ principal: identity.principal, clientId: settings.get('application_name') });
    const session = new Session({
      memory,
      queryMemory: budget && { budget, client: memory.client },
      out,
      settings,
      timers,
      clock,
      database: parameters.get('database') ?? user,
      openSql: () => openSql(identity, settings.get('application_name')),
    });
    this.#session = session;
    out.write(send.authenticationOk());
    for (const [name, value] of settings.takeChanges()) out.write(send.parameterStatus(name, value));
    out.write(send.backendKeyData(key), send.readyForQuery('I'));
    return session;
  }

  async #serve(session: Session): Promise<void> {
    this.parts.socket.once('close', () => void session.close());
    while (await this.#handleNext(session)) {
      await this.#output.drained();
      // Pipelined messages are handled without any I/O between them.
      await this.parts.timers.slicer.pause();
    }
  }

  /** Returns false at the end. It is not part of the loop, whose variables would keep the last message alive. */
  async #handleNext(session: Session): Promise<boolean> {
    const message = await this.#inbox.next(false, MAX_MESSAGE_BYTES);
    if (message === undefined || message.type === 'X') return false;
    // A streaming query runs for as long as the client likes.
    this.parts.memory.isLongPolling = true;
    await session.handle(message);
    this.parts.memory.isLongPolling = false;
    return true;
  }
}

const NOT_SETTINGS = new Set(['user', 'database', 'options', 'replication']);

/** Parses `-c name=value --name=value`. A space that is escaped with a backslash is not a separator. */
function optionsOf(text: string): readonly (readonly [string, string])[] {
  const words = text.match(/(?:\\.|[^\\\s])+/g) ?? [];
  const all = words.map((word) => word.replace(/\\(.)/g, '$1')).join('\0');
  return [...all.matchAll(/(?:^|\0)(?:-c\0?|--)([^=\0]+)=([^\0]*)/g)].map(([, name = '', value = '']) => [
    name.replaceAll('-', '_'),
    value,
  ]);
}
