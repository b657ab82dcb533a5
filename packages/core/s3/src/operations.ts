/** Implements bucket requests with AWS SDK commands. Importing this file loads the SDK. */
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadBucketCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import type { ObjectCannedACL, PutObjectCommandInput, S3Client, StorageClass } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { createClient, customEndpointOf } from './client.js';
import { responseOf, S3Error } from './errors.js';
import type { ByteRange, S3Object, S3Options, S3Request } from './options.js';
import type { HttpRequest } from './transport.js';

const DEFAULT_PART_BYTES = 32 * 2 ** 20;

type Signal = AbortSignal | undefined;
const sendOptions = (abortSignal: Signal) => (abortSignal === undefined ? {} : { abortSignal });

export class Operations {
  #client: S3Client;
  #region: string;
  readonly #isAmazon: boolean;
  /** With SSE-C, reads need the key too. */
  readonly #customerKey: Pick<PutObjectCommandInput, 'SSECustomerAlgorithm' | 'SSECustomerKey'>;

  constructor(private readonly options: S3Options) {
    const { encryption } = options;
    this.#client = createClient(options);
    this.#region = options.region;
    this.#isAmazon = customEndpointOf(options) === undefined;
    this.#customerKey =
      encryption !== undefined && 'customerKey' in encryption
        ? { SSECustomerAlgorithm: 'AES256', SSECustomerKey: encryption.customerKey }
        : {};
  }

  /** Repeats the operation once if Amazon reports another region for the bucket, and remembers that region. */
  async inBucketRegion<T>(operation: () => Promise<T>): Promise<T> {
    const tried = this.#region;
    try {
      return await operation();
    } catch (error) {
      const region = responseOf(error).headers['x-amz-bucket-region'] ?? tried;
      if (!this.#isAmazon || region === tried) throw error;
      if (region !== this.#region) this.#client = createClient({ ...this.options, region });
      this.#region = region;
      return await operation();
    }
  }

  async resolveCredentials(): Promise<void> {
    await this.#client.config.credentials();
  }

  async put(name: string, body: Buffer, signal: Signal): Promise<void> {
    const { bucket, encryption, acl, storageClass, tags = {}, partBytes = DEFAULT_PART_BYTES } = this.options;
    const managed = encryption !== undefined && 'algorithm' in encryption ? encryption : undefined;
    const tagging = Object.entries(tags).map((pair) => pair.map(encodeURIComponent).join('='));
    const params: PutObjectCommandInput = {
      Bucket: bucket,
      Key: name,
      Body: body,
      ServerSideEncryption: managed?.algorithm,
      SSEKMSKeyId: managed?.kmsKeyId,
      ACL: acl as ObjectCannedACL | undefined,
      StorageClass: storageClass as StorageClass | undefined,
      Tagging: tagging.join('&') || undefined,
      ...this.#customerKey,
    };
    if (body.length <= partBytes) {
      await this.#client.send(new PutObjectCommand(params), sendOptions(signal));
      return;
    }
    signal?.throwIfAborted();
    // An upload that fails or is cancelled deletes its parts.
    const upload = new Upload({ client: this.#client, params, partSize: partBytes });
    const abort = () => void upload.abort();
    signal?.addEventListener('abort', abort);
    await upload.done().finally(() => signal?.removeEventListener('abort', abort));
  }

  async get(name: string, range: ByteRange | undefined, signal: Signal): Promise<Buffer | undefined> {
    const command = new GetObjectCommand({
      Bucket: this.options.bucket,
      Key: name,
      Range: range && `bytes=${range.from}-${range.to - 1}`,
      // A stored checksum covers the whole object.
      ChecksumMode: this.#isAmazon && range === undefined ? 'ENABLED' : undefined,
      ...this.#customerKey,
    });
    try {
      const { Body, $metadata } = await this.#client.send(command, sendOptions(signal));
      const bytes = await buffer(Body as Readable);
      // A store that ignores the range responds with 200 instead of 206.
      return range !== undefined && $metadata.httpStatusCode === 200 ? bytes.subarray(range.from, range.to) : bytes;
    } catch (error) {
      if (range !== undefined && responseOf(error).status === 416) return Buffer.alloc(0);
      if (isMissingObject(error)) return undefined;
      throw error;
    }
  }

  async list(prefix: string): Promise<S3Object[]> {
    const s3Objects: S3Object[] = [];
    for (let token: string | undefined; ; ) {
      const input = { Bucket: this.options.bucket, Prefix: prefix, ContinuationToken: token };
      const page = await this.#client.send(new ListObjectsV2Command(input));
      for (const { Key = '', Size = 0 } of page.Contents ?? []) s3Objects.push({ name: Key, sizeInBytes: Size });
      if (page.IsTruncated !== true) return s3Objects;
      if (!page.NextContinuationToken || page.NextContinuationToken === token) {
        throw new S3Error(
          'the listing is truncated, but has no new continuation token. The store must support ListObjectsV2',
          false,
        );
      }
      token = page.NextContinuationToken;
    }
  }

  async delete(name: string, signal: Signal): Promise<void> {
    const command = new DeleteObjectCommand({ Bucket: this.options.bucket, Key: name });
    await this.#client.send(command, sendOptions(signal)).catch((error: unknown) => {
      // Amazon responds with 204 for a missing object, Google Cloud Storage with 404.
      if (!isMissingObject(error)) throw error;
    });
  }

  /** Any other request. The SDK addresses and signs a HEAD command, whose method, query and body are replaced. */
  async raw({ method, name, query, body, signal }: S3Request): Promise<Buffer | undefined> {
    const Bucket = this.options.bucket;
    const head = name ? new HeadObjectCommand({ Bucket, Key: name }) : new HeadBucketCommand({ Bucket });
    const command = head as HeadBucketCommand;
    let received: Buffer | undefined;
    command.middlewareStack.add(
      (next) => (args) => {
        Object.assign(args.request as HttpRequest, { method, query: Object.fromEntries(query ?? []), body });
        return next(args);
      },
      { step: 'build', priority: 'high' },
    );
    command.middlewareStack.add(
      (next) => async (args) => {
        const result = await next(args);
        const response = result.response as { body: Readable | Buffer };
        response.body = received = await buffer(response.body as Readable);
        return result;
      },
      { step: 'deserialize', priority: 'low' },
    );
    try {
      await this.#client.send(command, sendOptions(signal));
      return received;
    } catch (error) {
      if (method !== 'PUT' && name && isMissingObject(error)) return undefined;
      throw error;
    }
  }
}

function isMissingObject(error: unknown): boolean {
  const { status, code } = responseOf(error);
  return status === 404 && code !== 'NoSuchBucket';
}
