/** Configures the SDK's client for a bucket: credentials, addressing and checksums. */
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import path from 'node:path';
import { S3Client } from '@aws-sdk/client-s3';
import type { S3ClientConfig } from '@aws-sdk/client-s3';
import { reasonOf, S3Error } from './errors.js';
import { checkIsFromStore } from './non-s3-responses.js';
import { keysFromEnvironment } from './options.js';
import type { S3Options } from './options.js';
import { fetchTransport } from './transport.js';
import type { HttpRequest } from './transport.js';

export function customEndpointOf(options: S3Options): string | undefined {
  return options.endpoint || process.env['AWS_ENDPOINT_URL_S3'] || process.env['AWS_ENDPOINT_URL'] || undefined;
}

export function createClient(options: S3Options): S3Client {
  // The SDK's version is pinned, so its notice about future versions of Node is of no use to an operator.
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  const endpoint = customEndpointOf(options);
  const config: S3ClientConfig = {
    region: options.region,
    ...(endpoint !== undefined && { endpoint, requestChecksumCalculation: 'WHEN_REQUIRED' }),
    // The certificates and DNS names of other stores rarely cover a host per bucket.
    forcePathStyle: options.pathStyle ?? endpoint !== undefined,
    responseChecksumValidation: 'WHEN_REQUIRED',
    // Callers retry, and report that they do.
    maxAttempts: 1,
    expectContinueHeader: false,
    requestHandler: fetchTransport(options.timeoutMs) as NonNullable<S3ClientConfig['requestHandler']>,
  };
  const client = new S3Client({
    ...config,
    requestHandler: fetchTransport(options.timeoutMs, checkIsFromStore) as NonNullable<
      S3ClientConfig['requestHandler']
    >,
    credentials: credentialsOf(options, config),
  });
  if (endpoint !== undefined) {
    client.middlewareStack.add(
      (next) => (args) => {
        makePortable(args.request as HttpRequest);
        return next(args);
      },
      { step: 'build' },
    );
  }
  return client;
}

function credentialsOf(options: S3Options, config: S3ClientConfig): NonNullable<S3ClientConfig['credentials']> {
  // Keys in the environment win over AWS_PROFILE, as in the AWS CLI. The SDK's chain would prefer the profile.
  const { accessKeyId, secretAccessKey, sessionToken } = options.accessKeyId
    ? options
    : keysFromEnvironment(process.env);
  if (accessKeyId && secretAccessKey) return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  // The chain caches temporary credentials and renews them before they expire. It is wrapped so that a failure is not taken
  // for a response of the bucket.
  let current: { readonly files: string; readonly chain: S3Client['config']['credentials'] } | undefined;
  const provider = async () => {
    // A chain keeps a profile's keys forever, and the SDK keeps the files' content unless ignoreCache is set.
    const files = await versionOfProfileFiles();
    const uncached = { ...config, ignoreCache: true };
    if (current?.files !== files) current = { files, chain: new S3Client(uncached).config.credentials };
    return current.chain().catch((error: unknown) => {
      const remedy = 'Assign an IAM role, or set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
      throw new S3Error(`cannot obtain AWS credentials: ${reasonOf(error)}. ${remedy}`, true);
    });
  };
  return Object.assign(provider, { memoized: true });
}

/** A text that changes whenever the credentials file or the config file appears, changes or is replaced. */
async function versionOfProfileFiles(): Promise<string> {
  const homeDirectory = process.env['HOME'] || homedir();
  const files = [
    process.env['AWS_SHARED_CREDENTIALS_FILE'] || '~/.aws/credentials',
    process.env['AWS_CONFIG_FILE'] || '~/.aws/config',
  ];
  const versions = files.map((file) =>
    stat(file.startsWith('~/') ? path.join(homeDirectory, file.slice(2)) : file).then(
      ({ ino, size, ctimeMs }) => `${ino}:${size}:${ctimeMs}`,
      () => 'missing',
    ),
  );
  return (await Promise.all(versions)).join();
}

/**
 * Google Cloud Storage and older S3-compatible stores reject the SDK's x-amz-checksum headers and its x-id parameter. All
 * of them verify Content-MD5.
 */
function makePortable(request: HttpRequest): void {
  delete request.query?.['x-id'];
  if (request.method !== 'PUT') return;
  request.headers['content-md5'] = createHash('md5')
    .update(request.body ?? '')
    .digest('base64');
}
