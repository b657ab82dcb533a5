/**
 * S3Bucket against two stores that others wrote: moto (PyPI), which imitates Amazon, and SeaweedFS (conda-forge). Both
 * run on loopback. Takes about a minute, and has no options.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { MIN_PART_BYTES, S3Bucket } from '@barnabas/s3';
import type { S3Options } from '@barnabas/s3';
import { S3Server } from '../../faults/connectors/processes.js';
import { endWith } from '../../support/suite-helpers.js';
import { isMetInTime } from '../../support/until.js';
import { startSeaweed } from './seaweed.js';
import type { Store } from './seaweed.js';

process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

const OPTIONS = {
  bucket: 'logs.example',
  region: 'us-east-1',
  accessKeyId: 'key',
  secretAccessKey: 'secret',
  timeoutMs: 60_000,
};
const SMALL = Buffer.from('0123456789');

type Check = (open: (more?: Partial<S3Options>) => S3Bucket, url: string) => Promise<void>;

const COMMON: Readonly<Record<string, Check>> = {
  async 'keys with special characters are written, listed, read and deleted'(open) {
    const bucket = open();
    for (const name of ['a b+c', "year=2026/(it's)*!", 'ü/日本/%41?x#y&<z>'].map((item) => `odd/${item}`)) {
      await bucket.put(name, SMALL);
      assert.deepEqual(await bucket.list(name), [{ name, sizeInBytes: SMALL.length }]);
      assert.deepEqual(await bucket.get(name), SMALL);
      await bucket.delete(name);
      await bucket.delete(name);
      assert.equal(await bucket.get(name), undefined);
    }
  },
  async 'ranges end with the object, and an object may be empty'(open) {
    const bucket = open();
    await bucket.put('range', SMALL);
    const read = async (from: number, to: number) => String(await bucket.get('range', { from, to }));
    assert.deepEqual([await read(2, 4), await read(8, Number.MAX_SAFE_INTEGER), await read(20, 30)], ['23', '89', '']);
    await bucket.put('empty', Buffer.alloc(0));
    assert.deepEqual(await bucket.get('empty'), Buffer.alloc(0));
  },
  async 'a multipart upload is read back whole'(open) {
    const [bucket, body] = [open({ partBytes: MIN_PART_BYTES }), randomBytes(2 * MIN_PART_BYTES + 17)];
    await bucket.put('large', body);
    assert.ok((await bucket.get('large'))?.equals(body));
  },
  async 'a listing continues after the first 1,000 objects'(open) {
    const bucket = open();
    const names = Array.from({ length: 1_010 }, (_, index) => `many/${String(index).padStart(4, '0')}`);
    for (let position = 0; position < names.length; position += 10)
      await Promise.all(names.slice(position, position + 10).map((name) => bucket.put(name, SMALL)));
    assert.deepEqual(
      (await bucket.list('many/')).map(({ name }) => name),
      names,
    );
  },
  async 'a missing bucket is an error, not a missing object'(open) {
    await assert.rejects(open({ bucket: 'missing' }).get('a'), { isRetriable: false, message: /NoSuchBucket/ });
  },
};

const MOTO: Readonly<Record<string, Check>> = {
  async 'single and multipart uploads are stored with the KMS key'(open, url) {
    const bucket = open({
      partBytes: MIN_PART_BYTES,
      acl: 'public-read',
      encryption: { algorithm: 'aws:kms', kmsKeyId: 'alias/a' },
    });
    for (const body of [SMALL, Buffer.alloc(MIN_PART_BYTES + 1)]) {
      await bucket.put(`kms-${body.length}`, body);
      const { headers } = await fetch(`${url}/${OPTIONS.bucket}/kms-${body.length}`, { method: 'HEAD' });
      assert.equal(headers.get('x-amz-server-side-encryption-aws-kms-key-id'), 'alias/a');
    }
  },
};

const SEAWEED: Readonly<Record<string, Check>> = {
  async 'a wrong secret is rejected'(open) {
    await assert.rejects(open({ secretAccessKey: 'wrong' }).get('a'), {
      isRetriable: false,
      message: /SignatureDoesNotMatch/,
    });
  },
  async 'an object with a customer key is readable only with that key'(open) {
    const bucket = open({ encryption: { customerKey: randomBytes(32).toString('base64') } });
    await bucket.put('private', SMALL);
    assert.deepEqual(await bucket.get('private'), SMALL);
    await assert.rejects(open().get('private'));
  },
};

/** Resolves to the number of failed checks. */
async function run(title: string, store: Store, checks: Readonly<Record<string, Check>>): Promise<number> {
  const open = (more: Partial<S3Options> = {}) => new S3Bucket({ ...OPTIONS, endpoint: store.url, ...more });
  let failures = 0;
  try {
    const bucket = open();
    const isWritable = async () => {
      await bucket.send({ method: 'PUT' }).catch(() => undefined);
      return bucket.put('ready', SMALL).then(
        () => true,
        () => false,
      );
    };
    assert.ok(await isMetInTime(isWritable), `${title} does not accept writes`);
    for (const [name, check] of Object.entries(checks)) {
      try {
        await check(open, store.url);
        console.log(`ok      ${title}: ${name}`);
      } catch (error) {
        failures++;
        console.log(`FAILED  ${title}: ${name}: ${String(error)}`);
      }
    }
    return failures;
  } finally {
    await store.stop();
  }
}

endWith(async () => {
  const moto = await run('moto', await S3Server.start(), { ...COMMON, ...MOTO });
  const seaweed = await run('SeaweedFS', await startSeaweed('key', 'secret'), { ...COMMON, ...SEAWEED });
  return moto + seaweed === 0 ? 0 : 1;
});
