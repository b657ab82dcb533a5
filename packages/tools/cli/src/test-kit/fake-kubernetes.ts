/**
 * A minimal Kubernetes API server for operator tests: namespaced objects of any kind, merge patches, conflicts,
 * finalizers and watches. It does no schema validation or authorization.
 */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { isObject } from '@barnabas/common/values';

type Values = Record<string, unknown>;

export interface StoredResource {
  metadata: {
    name: string;
    uid?: string;
    generation?: number;
    resourceVersion?: string;
    creationTimestamp?: string;
    deletionTimestamp?: string;
    finalizers?: readonly string[];
    labels?: Readonly<Record<string, string>>;
  };
  spec?: unknown;
  status?: Values & { conditions?: readonly { status: string; reason: string; message: string }[] };
  data?: Readonly<Record<string, string>>;
  stringData?: Readonly<Record<string, string>>;
}

interface ApiResponse {
  readonly status: number;
  readonly body: object;
}

const COLLECTION = /\/namespaces\/[^/]+\/[^/]+$/;
const folderOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));

export class FakeKubernetes {
  readonly #objects = new Map<string, StoredResource>();
  readonly #watches = new Set<{ readonly path: string; readonly response: ServerResponse }>();
  readonly #server;
  #version = 1;

  constructor(tls: { readonly key: string; readonly certificate: string }) {
    this.#server = createServer({ key: tls.key, cert: tls.certificate }, (request, response) => {
      this.#serve(request, response).catch((error: unknown) => response.destroy(error as Error));
    });
  }

  /** Returns its URL. */
  async start(): Promise<string> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async close(): Promise<void> {
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }

  get(path: string): StoredResource | undefined {
    return this.#objects.get(path);
  }

  create(folder: string, given: StoredResource): void {
    const metadata = { ...given.metadata, uid: `u${this.#version}`, generation: 1, creationTimestamp: '2026-01-01' };
    this.#put(`${folder}/${given.metadata.name}`, { ...given, metadata }, 'ADDED');
  }

  /** A merge patch, as `kubectl patch --type merge` sends it. */
  patch(path: string, change: object): void {
    const object = this.#objects.get(path);
    if (object === undefined) throw new Error(`there is no ${path}`);
    const changed = mergePatch(object, change) as StoredResource;
    const isOther = JSON.stringify(changed.spec) !== JSON.stringify(object.spec);
    const generation = (object.metadata.generation ?? 0) + (isOther ? 1 : 0);
    this.#put(path, { ...changed, metadata: { ...changed.metadata, generation } }, 'MODIFIED');
  }

  /** An object with finalizers stays until they are removed. */
  delete(path: string): void {
    this.patch(path, { metadata: { deletionTimestamp: '2026-01-02' } });
  }

  #put(path: string, { stringData = {}, ...given }: StoredResource, type: string): StoredResource {
    const texts = Object.entries(stringData).map(([key, text]) => [key, Buffer.from(text).toString('base64')] as const);
    const data = texts.length === 0 ? {} : { data: { ...given.data, ...Object.fromEntries(texts) } };
    const object = { ...given, ...data, metadata: { ...given.metadata, resourceVersion: String(++this.#version) } };
    const { deletionTimestamp, finalizers = [] } = object.metadata;
    const isGone = deletionTimestamp !== undefined && finalizers.length === 0;
    if (isGone) this.#objects.delete(path);
    else this.#objects.set(path, object);
    const event = `${JSON.stringify({ type: isGone ? 'DELETED' : type, object })}\n`;
    for (const watch of this.#watches) if (watch.path === folderOf(path)) watch.response.write(event);
    return object;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? '', 'https://any');
    if (searchParams.has('watch')) {
      const watch = { path: pathname, response };
      response.writeHead(200).flushHeaders();
      this.#watches.add(watch);
      response.once('close', () => this.#watches.delete(watch));
      return;
    }
    const hasBody = request.method !== 'GET' && request.method !== 'DELETE';
    const { status, body } = this.#response(
      request.method ?? '',
      pathname,
      hasBody ? ((await json(request)) as StoredResource) : undefined,
    );
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  }

  #response(method: string, url: string, given: StoredResource | undefined): ApiResponse {
    const path = url.replace(/\/status$/, '');
    if (method === 'GET' && COLLECTION.test(path)) {
      const items = [...this.#objects].filter(([one]) => folderOf(one) === path).map(([, object]) => object);
      return { status: 200, body: { metadata: { resourceVersion: String(this.#version) }, items } };
    }
    if (method === 'POST' && given !== undefined) {
      const full = `${path}/${given.metadata.name}`;
      if (this.#objects.has(full)) return { status: 409, body: { message: `${full} exists` } };
      this.create(path, given);
      return { status: 201, body: this.#objects.get(full) ?? {} };
    }
    const foundObject = this.#objects.get(path);
    if (foundObject === undefined) return { status: 404, body: { message: `${path} not found` } };
    if (given !== undefined) {
      const version = given.metadata?.resourceVersion;
      if (version !== undefined && version !== foundObject.metadata.resourceVersion) {
        return { status: 409, body: { message: 'the object has been modified' } };
      }
      if (method === 'PUT')
        this.#put(path, { ...given, metadata: { ...foundObject.metadata, ...given.metadata } }, 'MODIFIED');
      else this.patch(path, url === path ? given : { status: given.status });
    }
    return { status: 200, body: this.#objects.get(path) ?? foundObject };
  }
}

/** RFC 7386. */
function mergePatch(target: unknown, change: unknown): unknown {
  if (!isObject(change)) return change;
  const result: Values = isObject(target) ? { ...target } : {};
  for (const [key, value] of Object.entries(change)) {
    if (value === null) delete result[key];
    else result[key] = mergePatch(result[key], value);
  }
  return result;
}
