/** A node that requires passwords and enforces ACLs, with helpers to call it as its users. */
import { BarnabasClient } from '@barnabas/client';
import { formatAddress } from '@barnabas/common/config';
import { createConnector } from '@barnabas/rpc';
import type { Channel, Connector } from '@barnabas/rpc';
import { startTestNode } from './test-node.js';
import type { RunningNode, TestNodeOptions } from './test-node.js';

export const passwordOf = (user: string): string => `${user}-secret`;
export const basic = (user: string, password = passwordOf(user)): string =>
  `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;

export class SecuredNode {
  readonly #clients = new Map<string, BarnabasClient>();
  readonly #connectors: Connector[] = [];

  private constructor(readonly node: RunningNode) {}

  /** The users admin (a super user), ann and bob exist from the start. */
  static async start({ config, ...options }: TestNodeOptions = {}): Promise<SecuredNode> {
    const secured = {
      listeners: 'CLIENT://127.0.0.1:0,INTERNAL://127.0.0.1:0',
      'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      'barnabas.sasl.plain.users': ['admin', 'ann', 'bob'].map((user) => `${user}:${passwordOf(user)}`).join(','),
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:admin',
      'group.initial.rebalance.delay.ms': 0,
    };
    return new SecuredNode(await startTestNode({ ...options, config: { ...secured, ...config } }));
  }

  get url(): string {
    return `http://127.0.0.1:${this.node.http?.port}`;
  }

  /** A client that calls the gateway only. */
  client(user = 'admin'): BarnabasClient {
    const existingClient = this.#clients.get(user);
    if (existingClient !== undefined) return existingClient;
    const connector = this.#connector(basic(user));
    const client = new BarnabasClient({ bootstrap: this.node.bootstrap ?? '', route: 'bootstrap', connector });
    this.#clients.set(user, client);
    return client;
  }

  /** A channel that sends this `authorization` header. */
  channel(authorization: string, role: 'gateway' | 'broker' = 'gateway'): Channel {
    const address = this.node.addresses.get(role);
    if (address === undefined) throw new Error(`The node has no ${role}`);
    return this.#connector(authorization).channel(formatAddress(address));
  }

  /** An HTTP request. With a body, the default method is POST. */
  fetch(user: string, path: string, body?: string | object, init: RequestInit = {}): Promise<Response> {
    const json = { 'content-type': 'application/json', 'x-barnabas-console': '1' };
    return fetch(this.url + path, {
      ...(body !== undefined && { method: 'POST', body: typeof body === 'string' ? body : JSON.stringify(body) }),
      ...init,
      headers: { authorization: basic(user), ...(typeof body === 'object' && json), ...(init.headers as object) },
    });
  }

  async text(user: string, path: string, body?: string | object, init?: RequestInit): Promise<string> {
    return (await this.fetch(user, path, body, init)).text();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client.close(0)));
    for (const connector of this.#connectors) connector.close();
    await this.node.stop(2_000);
  }

  #connector(authorization: string): Connector {
    const connector = createConnector({ interceptors: [{ headers: () => ({ authorization }) }] });
    this.#connectors.push(connector);
    return connector;
  }
}
