/** The requests that a bucket sends, and its errors. Real stores: test/compatibility/s3. */
import { createHash } from 'node:crypto';
import { MIN_PART_BYTES, S3Bucket } from './index.js';
import type { S3Options } from './index.js';
import { errorXml, isolateFromAws, MockAws } from './test-kit/mock-aws.js';
import type { Received, Reply } from './test-kit/mock-aws.js';

const BASE = { bucket: 'logs', region: 'eu-west-1', accessKeyId: 'id', secretAccessKey: 'secret', timeoutMs: 30_000 };
const BODY = Buffer.from('123456789');

let mock: MockAws;
beforeEach(async () => {
  isolateFromAws();
  mock = new MockAws();
  await mock.start();
});
afterEach(async () => {
  jest.restoreAllMocks();
  await mock.stop();
});

const open = (options: Partial<S3Options> = {}) => new S3Bucket({ ...BASE, endpoint: mock.url, ...options });

describe('Amazon S3', () => {
  /** Sends every request to the mock, and records the URL that it was meant for. */
  function amazon(options: Partial<S3Options> = {}): { bucket: S3Bucket; urls: string[] } {
    const urls: string[] = [];
    const realFetch = fetch;
    jest.spyOn(globalThis, 'fetch').mockImplementation((url, init) => {
      const { origin, pathname, search } = new URL(url as string);
      urls.push(origin + pathname);
      return realFetch(mock.url + pathname + search, init);
    });
    return { bucket: new S3Bucket({ ...BASE, ...options }), urls };
  }

  test.each([
    ['logs', 'eu-west-1', 'https://logs.s3.eu-west-1.amazonaws.com/a'],
    ['logs.example.com', 'eu-west-1', 'https://s3.eu-west-1.amazonaws.com/logs.example.com/a'],
    ['Old_Name', 'us-east-1', 'https://s3.us-east-1.amazonaws.com/Old_Name/a'],
    ['logs', 'cn-north-1', 'https://logs.s3.cn-north-1.amazonaws.com.cn/a'],
  ])('the S3 client builds the URL for bucket %s in region %s', async (name, region, url) => {
    const { bucket, urls } = amazon({ bucket: name, region });
    await bucket.get('a');
    expect(urls).toEqual([url]);
  });

  test('switches to the AWS region that an S3 redirect reports', async () => {
    mock.reply = ({ headers }) =>
      headers.authorization?.includes('/ap-south-1/')
        ? undefined
        : [301, errorXml('PermanentRedirect'), { 'x-amz-bucket-region': 'ap-south-1' }];
    const { bucket, urls } = amazon();
    await bucket.put('a', BODY);
    await bucket.put('b', BODY);
    expect(urls.map((url) => url.split('.')[2])).toEqual(['eu-west-1', 'ap-south-1', 'ap-south-1']);
  });

  test('the S3 client sends a CRC32 checksum, and verifies it when reading a whole object', async () => {
    const { bucket } = amazon();
    await bucket.put('a', BODY);
    // CRC-32's check value, 0xCBF43926.
    const checksum = { 'x-amz-checksum-crc32': 'y/Q5Jg==' };
    expect(mock.requests[0]?.headers).toMatchObject(checksum);
    mock.reply = () => [200, '123456789', checksum];
    expect(await bucket.get('a')).toEqual(BODY);
    mock.reply = () => [200, '123456780', checksum];
    await expect(bucket.get('a')).rejects.toMatchObject({
      isRetriable: true,
      message: expect.stringMatching(/Checksum/) as string,
    });
  });
});

test('the S3 client uses path-style URLs, Content-MD5 and no Amazon-only headers for other S3 stores', async () => {
  await open().put('a b/ü+%.json', BODY);
  const [{ url, headers, body }] = mock.requests as [Received];
  expect(url.pathname + url.search).toBe('/logs/a%20b/%C3%BC%2B%25.json');
  expect(body).toEqual(BODY);
  expect(headers['content-md5']).toBe(createHash('md5').update(BODY).digest('base64'));
  expect(Object.keys(headers).filter((name) => /checksum|trailer|content-encoding|expect/.test(name))).toEqual([]);
});

test('an S3 upload sends its encryption, ACL, storage class and tags', async () => {
  const encryption = { algorithm: 'aws:kms', kmsKeyId: 'alias/logs' } as const;
  await open({ encryption, acl: 'private', storageClass: 'STANDARD_IA', tags: { team: 'a&b' } }).put('a', BODY);
  expect(mock.requests[0]?.headers).toMatchObject({
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': 'alias/logs',
    'x-amz-acl': 'private',
    'x-amz-storage-class': 'STANDARD_IA',
    'x-amz-tagging': 'team=a%26b',
  });
});

test('the S3 client sends a customer-provided encryption key with writes and reads', async () => {
  const key = Buffer.alloc(32, 7);
  const bucket = open({ encryption: { customerKey: key.toString('base64') } });
  await bucket.put('a', BODY);
  await bucket.get('a');
  const expected = {
    'x-amz-server-side-encryption-customer-key': key.toString('base64'),
    'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(key).digest('base64'),
  };
  expect(mock.requests.map(({ headers }) => headers)).toMatchObject([expected, expected]);
});

describe('multipart uploads', () => {
  const large = Buffer.alloc(MIN_PART_BYTES + 3, 'abc');
  const partOf = ({ url }: Received) => url.searchParams.get('partNumber');
  const replyTo = ({ method, url }: Received): Reply | undefined => {
    if (method !== 'POST') return undefined;
    return url.searchParams.has('uploads')
      ? [200, '<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>']
      : [200, '<CompleteMultipartUploadResult></CompleteMultipartUploadResult>'];
  };

  test('a multipart upload carries the whole object and its encryption settings', async () => {
    mock.reply = replyTo;
    await open({ partBytes: MIN_PART_BYTES, encryption: { algorithm: 'AES256' } }).put('a', large);
    expect(mock.requests.map(({ method }) => method)).toEqual(['POST', 'PUT', 'PUT', 'POST']);
    expect(mock.requests[0]?.headers['x-amz-server-side-encryption']).toBe('AES256');
    const parts = ['1', '2'].flatMap((part) => mock.requests.find((request) => partOf(request) === part)?.body ?? []);
    expect(Buffer.concat(parts).equals(large)).toBe(true);
  });

  test.each<[string, (request: Received) => Reply | undefined]>([
    ['a part fails', (request) => (partOf(request) === '2' ? [503, errorXml('SlowDown')] : undefined)],
    [
      'the completion fails after status 200',
      ({ method, url }) =>
        method === 'POST' && url.searchParams.has('uploadId') ? [200, errorXml('InternalError')] : undefined,
    ],
  ])('a multipart upload is aborted if %s', async (_, fail) => {
    mock.reply = (request) => fail(request) ?? replyTo(request);
    await expect(open({ partBytes: MIN_PART_BYTES }).put('a', large)).rejects.toMatchObject({ isRetriable: true });
    const last = mock.requests.at(-1);
    expect([last?.method, last?.url.search]).toEqual(['DELETE', '?uploadId=u']);
  });
});

test.each([
  [403, 'AccessDenied', false],
  [404, 'NoSuchBucket', false],
  [400, 'ExpiredToken', true],
  [429, 'TooManyRequests', true],
  [503, 'SlowDown', true],
])('the S3 client reports the response %d %s without retrying', async (status, code, isRetriable) => {
  mock.reply = () => [status, errorXml(code), { 'retry-after': '2' }];
  const message = `GET s3://logs/a failed with ${status} ${code}: because`;
  await expect(open().get('a')).rejects.toMatchObject({ name: 'S3Error', message, isRetriable, delayMs: 2_000 });
  expect(mock.requests).toHaveLength(1);
});

test('an S3 request that gets a proxy’s error page is retriable', async () => {
  mock.reply = () => [502, '<html><body>Bad Gateway<hr></html>'];
  await expect(open().put('a', BODY)).rejects.toMatchObject({
    isRetriable: true,
    message: expect.stringContaining('502') as string,
  });
});

test('a timeout or a cancellation aborts a response whose body stalls', async () => {
  mock.reply = () => 'stall';
  await expect(open({ timeoutMs: 50 }).get('a')).rejects.toThrow('within 50 ms');
  const cancelled = new AbortController();
  mock.reply = () => {
    cancelled.abort(new Error('the task stopped'));
    return 'stall';
  };
  await expect(open().get('a', undefined, cancelled.signal)).rejects.toThrow('the task stopped');
});

test('the S3 client returns undefined for a missing object, and applies a range itself if the store ignores it', async () => {
  mock.reply = () => [404, errorXml('NoSuchKey')];
  expect(await open().get('a')).toBeUndefined();
  await open().delete('a');
  mock.reply = () => [200, '123456789'];
  expect(String(await open().get('a', { from: 2, to: 4 }))).toBe('34');
});

test('rejects a partial S3 listing that has no continuation token', async () => {
  mock.reply = () => [200, '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'];
  await expect(open().list('a')).rejects.toThrow('no new continuation token');
});

test('rejects an object key that escapes the bucket, and an incomplete access key pair', async () => {
  await expect(open().put('../other/a', BODY)).rejects.toMatchObject({ isRetriable: false });
  expect(mock.requests).toEqual([]);
  expect(() => open({ secretAccessKey: undefined })).toThrow('must be given together');
});

test('an S3 request forwards a query string, and returns the response body', async () => {
  mock.reply = () => [200, '<ListBucketResult/>'];
  const query = new URLSearchParams({ 'list-type': '2', prefix: 'a b' });
  expect(String(await open().send({ method: 'GET', query }))).toBe('<ListBucketResult/>');
  expect(mock.requests.map(({ method, url }) => method + url.pathname + url.search)).toEqual([
    'GET/logs/?list-type=2&prefix=a%20b',
  ]);
});

test.each<[string, Reply]>([
  ['a plain 404', [404, 'Not Found']],
  ['an empty 404', [404]],
  ['a web page', [200, '<html><body>Sign in</body></html>', { 'content-type': 'text/html', etag: '"page"' }]],
  ['a web page without a type', [200, '<!DOCTYPE html><title>Sign in</title>']],
])('every S3 request fails if a proxy responds with %s', async (_, reply) => {
  mock.reply = () => reply;
  const bucket = open();
  const requests = [
    () => bucket.get('a'),
    () => bucket.get('a', { from: 0, to: 4 }),
    () => bucket.put('a', BODY),
    () => bucket.list('a'),
    () => bucket.delete('a'),
  ];
  const message = expect.stringContaining('is not from an S3 store') as string;
  for (const request of requests) await expect(request()).rejects.toMatchObject({ isRetriable: true, message });
});

test('rejects an empty response to an S3 listing, but returns an object that contains HTML', async () => {
  await expect(open().list('a')).rejects.toThrow('is not from an S3 store');
  mock.reply = () => [200, '<html></html>', { 'content-type': 'text/html', 'x-amz-request-id': '1' }];
  expect(String(await open().get('a'))).toBe('<html></html>');
});
