// The Node.js clients of writers.py. For each number on standard input, one of them writes, and prints "done" or its error.
// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

const name = process.argv[2];
const { ports, nodePorts, authority, username, password } = JSON.parse(process.argv[3]);
const nodes = ports.map((port) => ({ host: "127.0.0.1", port }));
const tls = { ca: readFileSync(authority) };
const ignore = () => {};

const writers = {
  async "ioredis, Sentinel"() {
    const { Redis } = await import("ioredis");
    const client = new Redis({
      sentinels: nodes, name: "mymaster", failoverDetector: true, sentinelCommandTimeout: 2000, connectTimeout: 2000,
      socketTimeout: 3000,
      username, password, tls, sentinelUsername: username, sentinelPassword: password, sentinelTLS: tls, enableTLSForSentinelMode: true,
    }).on("error", ignore);
    return (number) => client.set(`ioredis${number}`, 1);
  },

  async "node-redis, Sentinel"() {
    const { createSentinel } = await import("redis");
    const options = { username, password, pingInterval: 1000, socket: { tls: true, ...tls, connectTimeout: 2000, socketTimeout: 3000 } };
    const client = createSentinel({
      name: "mymaster", sentinelRootNodes: nodes, nodeClientOptions: options, sentinelClientOptions: options,
    }).on("error", ignore);
    await client.connect();
    return (number) => client.set(`node-redis${number}`, "1");
  },

  async "ioredis, Cluster"() {
    const { Cluster } = await import("ioredis");
    const redisOptions = { username, password, tls, connectTimeout: 2000, socketTimeout: 3000 };
    const client = new Cluster(nodes, { redisOptions }).on("error", ignore);
    return async (number) => {
      await client.set(`cluster${number}`, 1);
      assert.ok(client.nodes().every((node) => nodePorts.includes(node.options.port)));
    };
  },

  async "mongodb, loadBalanced"() {
    const { MongoClient } = await import("mongodb");
    const client = new MongoClient(`mongodb://127.0.0.1:${ports[0]}/?loadBalanced=true`, { auth: { username, password }, tls: true, ...tls });
    const [items, written] = ["items", "written"].map((collection) => client.db("shop").collection(collection));
    await items.insertMany(Array.from({ length: 10 }, () => ({})));
    // So many cursors at once have connections to all nodes.
    const read = await Promise.all(Array.from({ length: 40 }, () => items.find().batchSize(2).toArray()));
    assert.ok(read.every((documents) => documents.length === 10));
    return (number) => client.withSession((session) => session.withTransaction(() => written.insertOne({ number }, { session })));
  },
};

const write = await writers[name]();
for await (const number of createInterface({ input: process.stdin })) {
  console.log(await write(number).then(() => "done", (error) => JSON.stringify(String(error))));
}
process.exit();
