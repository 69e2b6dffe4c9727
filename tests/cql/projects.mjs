// Cassandra's Node.js driver, without credentials and with a project's. Arguments: an address, a user and a password.
// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import cassandra from "cassandra-driver";

const [address, username, password] = process.argv.slice(2);
for (const credentials of [undefined, { username, password }]) {
  const client = new cassandra.Client({
    contactPoints: [address],
    localDataCenter: "datacenter1",
    socketOptions: { readTimeout: 0, connectTimeout: 120000 },
    credentials,
  });
  await client.connect();
  assert.equal(client.metadata.keyspaces.app, undefined);
  await client.execute("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.shutdown();
}
