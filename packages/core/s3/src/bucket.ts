/**
 * A bucket in Amazon S3 or a compatible store. Each call is attempted once and rejects with an S3Error, which tells the
 * caller whether to retry.
 */
import { S3Error, toS3Error } from './errors.js';
import type { Operations } from './operations.js';
import type { ByteRange, S3Object, S3Options, S3Request } from './options.js';

const MAX_KEY_BYTES = 1_024;

/** The reason why S3 cannot store an object with this key, if there is one. */
export function faultOfName(name: string): string | undefined {
  const bytes = Buffer.byteLength(name);
  if (bytes > MAX_KEY_BYTES) return `the object key has ${bytes} bytes, and S3 allows at most ${MAX_KEY_BYTES}`;
  // URLs resolve these segments, so the request would go to another key or another bucket.
  return /(^|\/)\.\.?(\/|$)/.test(name) ? 'the object key has a segment "." or ".."' : undefined;
}

export class S3Bucket {
  #operations: Promise<Operations> | undefined;

  constructor(private readonly options: S3Options) {
    if (!options.accessKeyId !== !options.secretAccessKey) {
      throw new S3Error('An access key ID and its secret access key must be given together, or both omitted', false);
    }
  }

  /** Uploads large objects in parts. The object becomes visible as a whole. */
  put(name: string, body: Buffer, signal?: AbortSignal): Promise<void> {
    return this.#run('PUT', name, (operations) => operations.put(name, body, signal));
  }

  /** Undefined if the object does not exist. A range is cut off at the end of the object, and may be empty. */
  get(name: string, range?: ByteRange, signal?: AbortSignal): Promise<Buffer | undefined> {
    return this.#run('GET', name, (operations) => operations.get(name, range, signal));
  }

  /** All objects whose keys start with the prefix, sorted by key. */
  list(prefix: string): Promise<readonly S3Object[]> {
    return this.#run('LIST', prefix, (operations) => operations.list(prefix));
  }

  /** Succeeds if the object does not exist. */
  delete(name: string, signal?: AbortSignal): Promise<void> {
    return this.#run('DELETE', name, (operations) => operations.delete(name, signal));
  }

  /** Rejects if no source of credentials is available. Does not contact the bucket. */
  resolveCredentials(): Promise<void> {
    return this.#run('Authentication for', '', (operations) => operations.resolveCredentials());
  }

  /** A request in terms of HTTP, also for the bucket itself. Resolves to the response body. */
  async send(request: S3Request): Promise<Buffer | undefined> {
    const { method, name = '', query, body = Buffer.alloc(0), range, signal } = request;
    if (name === '' || query !== undefined) return this.#run(method, name, (operations) => operations.raw(request));
    if (method === 'GET') return this.get(name, range, signal);
    await (method === 'PUT' ? this.put(name, body, signal) : this.delete(name, signal));
    return Buffer.alloc(0);
  }

  async #run<T>(verb: string, name: string, operation: (operations: Operations) => Promise<T>): Promise<T> {
    try {
      const fault = faultOfName(name);
      if (fault !== undefined) throw new S3Error(fault, false);
      this.#operations ??= import('./operations.js').then((module) => new module.Operations(this.options));
      const operations = await this.#operations;
      return await operations.inBucketRegion(() => operation(operations));
    } catch (error) {
      throw toS3Error(`${verb} s3://${this.options.bucket}/${name}`, error);
    }
  }
}
