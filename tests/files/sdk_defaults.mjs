// The AWS SDK for JavaScript with nothing but a project's environment. endpoint_test.py runs it.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { S3 } from '@aws-sdk/client-s3';

// In place of a wildcard record, every name stands for this machine.
const hosts = new Set(), { lookup } = dns;
dns.lookup = (host, ...rest) => {
  hosts.add(host);
  return lookup('127.0.0.1', ...rest);
};

const s3 = new S3({});
const Bucket = 'defaults', { hostname } = new URL(process.env.AWS_ENDPOINT_URL_S3);
await s3.createBucket({ Bucket });
await s3.putObject({ Bucket, Key: 'a b/ü', Body: 'hello' });
assert.deepEqual((await s3.listObjectsV2({ Bucket })).Contents.map(({ Key }) => Key), ['a b/ü']);
assert.ok((await s3.listBuckets({})).Buckets.some(({ Name }) => Name === Bucket));
await s3.deletePublicAccessBlock({ Bucket });
await s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Statement: [
  { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` }] }) });
assert.equal(await (await fetch(`${process.env.AWS_ENDPOINT_URL_S3}/${Bucket}/a b/ü`)).text(), 'hello');

const upload = { Bucket, Key: 'parts', ...await s3.createMultipartUpload({ Bucket, Key: 'parts' }) };
const { ETag } = await s3.uploadPart({ ...upload, PartNumber: 1, Body: 'one part' });
const { Location } = await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts: [{ ETag, PartNumber: 1 }] } });
assert.equal(await (await fetch(Location)).text(), 'one part');

await s3.deleteObjects({ Bucket, Delete: { Objects: [{ Key: 'a b/ü' }, { Key: 'parts' }] } });
await s3.deleteBucket({ Bucket });
assert.equal(hosts.has(`${Bucket}.${hostname}`), hostname !== '127.0.0.1');
