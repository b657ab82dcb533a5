/** The guarantees shared by all object stores: in memory, in a directory, and in an S3-compatible bucket. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { IncomingMessage, Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { DISPOSABLE } from '@barnabas/common';
import { MemoryObjects, openObjectStore } from '../index.js';
import type { ObjectStore } from '../index.js';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };

/** A mock of the S3 operations in use, backed by a map. Lists two objects per page. */
class MockBucket {
  readonly objects = new Map<string, Buffer>();
  /** Status codes to return before the normal responses. */
  readonly failures: number[] = [];
  readonly unsigned: string[] = [];
  server!: Server;

  async start(): Promise<string> {
    this.server = createServer((request, response) => {
      const url = new URL(request.url ?? '', 'http://s3');
      if (!/^AWS4-HMAC-SHA256 Credential=id/.test(request.headers.authorization ?? '')) this.unsigned.push(url.href);
      const key = decodeURIComponent(url.pathname.slice('/bucket/'.length));
      const chunks: Buffer[] = [];
      request.on('data', (chunk) => chunks.push(chunk));
      request.on('end', () => {
        const failure = this.failures.shift();
        const result =
          failure === undefined
            ? this.#respond(request, url, key, Buffer.concat(chunks))
            : [failure, '<Error><Code>Failed</Code></Error>'];
        response.writeHead(result[0] as number).end(result[1]);
      });
    });
    await new Promise<void>((resolve) => this.server.listen(0, '127.0.0.1', resolve));
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  #respond({ method, headers }: IncomingMessage, url: URL, key: string, body: Buffer): [number, string | Buffer] {
    if (method === 'PUT') this.objects.set(key, body);
    if (method === 'DELETE') this.objects.delete(key);
    if (method !== 'GET') return [200, ''];
    if (url.searchParams.get('list-type') === '2') return [200, this.#page(url.searchParams)];
    const object = this.objects.get(key);
    if (object === undefined) return [404, '<Error><Code>NoSuchKey</Code></Error>'];
    const [, from, to] = /bytes=(\d+)-(\d+)/.exec(headers.range ?? '') ?? [];
    if (Number(from) >= object.length) return [416, '<Error><Code>InvalidRange</Code></Error>'];
    return [206, object.subarray(Number(from), Number(to) + 1)];
  }

  #page(query: URLSearchParams): string {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(query.get('prefix') ?? '')).sort();
    const from = Number(query.get('continuation-token') ?? 0);
    const contents = keys
      .slice(from, from + 2)
      .map((key) => `<Contents><Key>${key}</Key><Size>${this.objects.get(key)?.length}</Size></Contents>`);
    const more = from + 2 < keys.length;
    const next = more ? `<NextContinuationToken>${from + 2}</NextContinuationToken>` : '';
    return `<ListBucketResult>${contents.join('')}<IsTruncated>${more}</IsTruncated>${next}</ListBucketResult>`;
  }
}

const folder = mkdtempSync(path.join(tmpdir(), 'barnabas-objects-'));
const bucket = new MockBucket();
let endpoint: string;
beforeAll(async () => {
  endpoint = await bucket.start();
});
afterAll(async () => {
  rmSync(folder, { recursive: true });
  bucket.server.closeAllConnections();
  await new Promise((resolve) => bucket.server.close(resolve));
});

const settings = { region: 'eu-west-1', timeoutMs: 5_000, environment: KEYS };
const stores: readonly [string, () => ObjectStore][] = [
  ['memory', () => new MemoryObjects()],
  ['a folder', () => openObjectStore({ ...settings, location: path.join(folder, 'store') })],
  ['a bucket', () => openObjectStore({ ...settings, location: 's3://bucket/some/where/', endpoint })],
];

it.each(stores)('an object store in %s supports put, range read, list and delete', async (_name, open) => {
  const store = open();
  expect(await store.list('a/')).toEqual([]);
  expect(await store.read('a/1', 0, 10)).toBeUndefined();
  for (const name of ['a/3', 'a/1', 'b/1', 'a/2', 'ab/1']) await store.put(name, Buffer.from(`${name} 0123456789`));
  expect(await store.list('a/')).toEqual(['a/1', 'a/2', 'a/3'].map((name) => ({ name, sizeInBytes: 14 })));
  expect(String(await store.read('a/2', 4, 8))).toBe('0123');
  expect(String(await store.read('a/2', 10, Number.MAX_SAFE_INTEGER))).toBe('6789');
  expect(await store.read('a/2', 100, 110)).toHaveLength(0);
  await store.delete('a/2', DISPOSABLE.temporary);
  await store.delete('a/2', DISPOSABLE.temporary);
  expect((await store.list('a/')).map(({ name }) => name)).toEqual(['a/1', 'a/3']);
});

it('signs S3 requests, retries transient errors, and reports permanent ones', async () => {
  const store = openObjectStore({ ...settings, location: 's3://bucket', endpoint });
  bucket.failures.push(503, 500);
  await store.put('x', Buffer.from('1'));
  expect(String(bucket.objects.get('x'))).toBe('1');
  bucket.failures.push(403);
  await expect(store.put('x', Buffer.from('2'))).rejects.toMatchObject({ isRetriable: false });
  // S3 can report an error in the body of a 200 response.
  bucket.failures.push(200, 200, 200, 200);
  await expect(store.put('x', Buffer.from('3'))).rejects.toThrow(/^PUT s3:\/\/bucket\/x failed with \d+ Failed/);
  bucket.failures.push(404);
  await expect(store.list('x')).rejects.toThrow('failed with 404');
  expect(bucket.unsigned).toEqual([]);
});

it('an object store rejects an unsupported location, and server-side encryption for a directory', () => {
  expect(() => openObjectStore({ ...settings, location: 'gs://bucket' })).toThrow(
    's3://bucket/prefix URL nor a directory',
  );
  const encryption = { algorithm: 'AES256' } as const;
  expect(() => openObjectStore({ ...settings, location: folder, encryption })).toThrow('requires a bucket');
});

it('does not list a partially written file as an object', async () => {
  const store = openObjectStore({ ...settings, location: folder });
  await store.put('half/1', Buffer.from('1'));
  writeFileSync(path.join(folder, 'half', '.unfinished-x'), 'ha');
  expect((await store.list('half/')).map(({ name }) => name)).toEqual(['half/1']);
});
