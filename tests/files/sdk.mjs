// The AWS SDK for JavaScript against the endpoint in the first argument. tools_test.py runs it.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { S3 } from '@aws-sdk/client-s3';

const s3 = new S3({ endpoint: process.argv[2], forcePathStyle: true });
const Bucket = 'javascript';
const pieces = [Buffer.alloc(70000, 'a'), Buffer.alloc(70000, 'b'), Buffer.from('end')];
const whole = Buffer.concat(pieces);

await s3.createBucket({ Bucket });
await s3.putObject({ Bucket, Key: 'text ü', Body: 'hello' });
assert.equal(await (await s3.getObject({ Bucket, Key: 'text ü' })).Body.transformToString(), 'hello');

// A stream goes in the aws-chunked encoding, with its checksum in a trailer. The SDK checks it again when it reads.
for (const ChecksumAlgorithm of ['CRC32', 'CRC32C', 'SHA1', 'SHA256']) {
  const Body = Readable.from(pieces);
  await s3.putObject({ Bucket, Key: 'stream', Body, ContentLength: whole.length, ChecksumAlgorithm });
  const object = await s3.getObject({ Bucket, Key: 'stream', ChecksumMode: 'ENABLED' });
  assert.ok(whole.equals(await object.Body.transformToByteArray()));
  assert.ok(object[`Checksum${ChecksumAlgorithm}`]);
}

await assert.rejects(s3.getObject({ Bucket, Key: 'none' }), { name: 'NoSuchKey' });
const { Contents } = await s3.listObjectsV2({ Bucket });
assert.deepEqual(Contents.map(({ Key }) => Key), ['stream', 'text ü']);
await s3.deleteObjects({ Bucket, Delete: { Objects: Contents.map(({ Key }) => ({ Key })) } });
await s3.deleteBucket({ Bucket });
