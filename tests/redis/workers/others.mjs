// Redlock, rate-limiter-flexible and socket.io's adapter, with their clients on different nodes.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, test } from 'node:test';
import { createAdapter } from '@socket.io/redis-adapter';
import Redis from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import Redlock from 'redlock';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';

const ports = process.env.CAIRN_PORTS.split(' ').map(Number);
const connections = [];
after(() => Promise.all(connections.map((connection) => connection.quit())));

function connect(node) {
  connections.push(new Redis(ports[node], '127.0.0.1'));
  return connections.at(-1);
}

test('Redlock excludes, extends and releases', async () => {
  const [first, second] = [0, 1].map((node) => new Redlock([connect(node)], { retryCount: 0 }));
  const lock = await first.lock(['door', 'window'], 600000);
  await assert.rejects(second.lock('window', 600000));
  await (await lock.extend(600000)).unlock();
  await second.lock('window', 600000);
});

test('rate-limiter-flexible admits as many as it has points', async () => {
  const limiters = [0, 1, 2].map((node) => new RateLimiterRedis({ storeClient: connect(node), points: 10, duration: 600 }));
  const tries = await Promise.allSettled(Array.from({ length: 30 }, (_, i) => limiters[i % 3].consume('user')));
  assert.equal(tries.filter((one) => one.status === 'fulfilled').length, 10);
  assert.ok(tries.every((one) => !(one.reason instanceof Error)));
});

test('socket.io reaches the clients of another server', async () => {
  const servers = [];
  for (const node of [0, 1]) {
    const http = createServer().listen(0, '127.0.0.1');
    await once(http, 'listening');
    const subscriber = connect(node);
    servers.push(new Server(http, { adapter: createAdapter(connect(node), subscriber) }));
    await subscriber.ping();
  }
  const client = io(`http://127.0.0.1:${servers[1].httpServer.address().port}`);
  await once(client, 'connect');
  servers[0].emit('news', 'hello');
  assert.deepEqual(await once(client, 'news'), ['hello']);
  assert.deepEqual((await servers[0].fetchSockets()).map((socket) => socket.id), [client.id]);
  client.close();
  await Promise.all(servers.map((server) => server.close()));
});
