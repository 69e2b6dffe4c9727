// Cassandra's Node.js driver, with one client for each of the addresses that it is given.
// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import cassandra from "cassandra-driver";

const clients = process.argv.slice(2).map((address) => new cassandra.Client({
  contactPoints: [address],
  localDataCenter: "datacenter1",
  queryOptions: { consistency: cassandra.types.consistencies.quorum, prepare: true },
  socketOptions: { readTimeout: 0, connectTimeout: 120000 },
}));
const [first, second, third] = clients;

await first.execute("CREATE KEYSPACE node WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3}");
await second.execute("CREATE TYPE node.author (name text)");
await third.execute(`CREATE TABLE node.notes (book text, page int, at timeuuid, tags set<text>, who frozen<author>,
                     PRIMARY KEY (book, page))`);
const table = await first.metadata.getTable("node", "notes");
assert.deepEqual([table.partitionKeys[0].name, table.clusteringKeys[0].name], ["book", "page"]);

const query = "INSERT INTO node.notes (book, page, at, tags, who) VALUES (:book, :page, now(), :tags, :who)";
await first.batch([...Array(30).keys()].map((page) => ({ query, params: { book: "a", page, tags: ["y", "x"], who: { name: "n" } } })));
const pages = [];
for await (const row of await second.execute("SELECT * FROM node.notes WHERE book = ?", ["a"], { fetchSize: 7 })) {
  assert.deepEqual([row.tags, row.who.name], [["x", "y"], "n"]);
  pages.push(row.page);
}
assert.deepEqual(pages, [...Array(30).keys()]);

const removal = "DELETE FROM node.notes WHERE book = ? AND page = ? IF EXISTS";
assert.equal((await third.execute(removal, ["a", 3])).wasApplied(), true);
assert.equal((await first.execute(removal, ["a", 3])).wasApplied(), false);
await assert.rejects(second.execute("SELECT nothing FROM node.notes"), { code: cassandra.types.responseErrorCodes.invalid });
await Promise.all(clients.map((client) => client.shutdown()));
