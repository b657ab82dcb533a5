/** Bucket settings and request types. They do not use the SDK's types, so importers do not depend on the SDK. */

export const SSE_ALGORITHMS = ['AES256', 'aws:kms', 'aws:kms:dsse'] as const;

/** Server-side encryption: with a key that the store manages, or with the caller's own key (SSE-C), in base64. */
export type S3Encryption =
  | { readonly algorithm: (typeof SSE_ALGORITHMS)[number]; readonly kmsKeyId?: string | undefined }
  | { readonly customerKey: string };

/** S3 rejects smaller parts, except the last one. */
export const MIN_PART_BYTES = 5 * 2 ** 20;

export interface S3Keys {
  /** Without keys, the SDK's default credential chain applies: environment, profile, web identity, container, instance. */
  readonly accessKeyId?: string | undefined;
  readonly secretAccessKey?: string | undefined;
  readonly sessionToken?: string | undefined;
}

export interface S3Options extends S3Keys {
  readonly bucket: string;
  /** On Amazon S3 this is only a first guess: the bucket's actual region is adopted from a redirect. */
  readonly region: string;
  /** Default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon's. */
  readonly endpoint?: string | undefined;
  /** Whether the bucket is named in the path instead of the host. Default: true with a custom endpoint. */
  readonly pathStyle?: boolean | undefined;
  /** The time limit of one HTTP request, including its response body. */
  readonly timeoutMs: number;
  /** Default: the bucket's own encryption setting. */
  readonly encryption?: S3Encryption | undefined;
  /** Larger objects are uploaded in parts of this size. Default 32 MiB. */
  readonly partBytes?: number | undefined;
  /** A canned ACL, such as `bucket-owner-full-control`. */
  readonly acl?: string | undefined;
  readonly storageClass?: string | undefined;
  readonly tags?: Readonly<Record<string, string>> | undefined;
}

/** `to` is exclusive. */
export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

export interface S3Object {
  readonly name: string;
  readonly sizeInBytes: number;
}

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** The object key. If absent, the request is for the bucket. */
  readonly name?: string;
  readonly query?: URLSearchParams;
  readonly body?: Buffer;
  readonly range?: ByteRange;
  readonly signal?: AbortSignal;
}

/** Static keys under their standard variable names, or none. */
export function keysFromEnvironment(environment: Readonly<Record<string, string | undefined>>): S3Keys {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = environment;
  if (!accessKeyId || !secretAccessKey) return {};
  return { accessKeyId, secretAccessKey, sessionToken: environment['AWS_SESSION_TOKEN'] || undefined };
}
