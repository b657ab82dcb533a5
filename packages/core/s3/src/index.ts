/** Access to Amazon S3 and compatible object stores. The AWS SDK is loaded with the first request. */
export { faultOfName, S3Bucket } from './bucket.js';
export { S3Error } from './errors.js';
export { keysFromEnvironment, MIN_PART_BYTES, SSE_ALGORITHMS } from './options.js';
export type { ByteRange, S3Encryption, S3Object, S3Options, S3Request } from './options.js';
