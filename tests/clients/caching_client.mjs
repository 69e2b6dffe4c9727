// caching_client.mjs - reads each key that stdin names through the cache of node-redis, or with a value sets it first.
// It answers with the value, and whether that came from the cache.
// SPDX-License-Identifier: Apache-2.0
import { createInterface } from 'node:readline';
import { BasicClientSideCache, createClient } from 'redis';

const cache = new BasicClientSideCache();
const client = await createClient({ url: process.argv[2], RESP: 3, clientSideCache: cache }).connect();
for await (const line of createInterface({ input: process.stdin })) {
  const [key, value] = line.split(' ');
  if (value) await client.set(key, value);
  const hits = cache.stats().hitCount;
  console.log(await client.get(key) ?? 'nil', cache.stats().hitCount > hits ? 'hit' : 'miss');
}
client.destroy();
