"""Requests of the kinds that JanusGraph and KairosDB send, with their timestamps, levels and compression."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import itertools
import struct
import sys
import time

from cassandra import ConsistencyLevel
from cassandra.query import BatchStatement, BatchType
from shared_cluster import shared_cluster
from cql_client import KEYSPACE, connect, same


def run_batch(session, kind, statements):
    batch = BatchStatement(kind)
    for statement, values in statements:
        batch.add(statement, values)
    same(session.execute(batch).response_future.warnings, None)


def found(session, text, *values):
    return list(session.execute(session.prepare(text), values))


def check_graph(node):
    """A commit deletes just below the timestamp at which it adds. A lock's claim is told by its writetime."""
    session = connect(node, compression="snappy")
    session.execute(KEYSPACE.format("IF NOT EXISTS graph"))
    for name, compression in (("edgestore", "{'sstable_compression':'LZ4Compressor','chunk_length_kb':64}"),
                              ("graphindex", "{'sstable_compression':''}")):
        session.execute(f"CREATE TABLE IF NOT EXISTS graph.{name} (key blob,column1 blob,value blob,"
                        f"PRIMARY KEY(key,column1)) WITH compaction={{'class':'SizeTieredCompactionStrategy'}} "
                        f"AND compression={compression} AND gc_grace_seconds=86400 AND speculative_retry='NONE'")
    metadata = session.cluster.metadata
    same(metadata.partitioner.rsplit(".")[-1], "Murmur3Partitioner")
    same(metadata.keyspaces["graph"].tables["edgestore"].options["compression"]["chunk_length_kb"], "64")
    insert = "INSERT INTO graph.edgestore (key,column1,value) VALUES (:key,:column1,:value) USING TIMESTAMP :timestamp"
    add, add_expiring = session.prepare(insert), session.prepare(insert + " AND TTL :ttl")
    remove = session.prepare("DELETE FROM graph.edgestore USING TIMESTAMP :timestamp "
                             "WHERE key=:key AND column1=:column1")
    same([marker.name for marker in add_expiring.column_metadata], ["key", "column1", "value", "timestamp", "ttl"])
    select = "SELECT key,column1,value,writetime(value) AS writetime,ttl(value) AS ttl FROM graph.edgestore WHERE "
    in_slice = "column1>=:sliceStart AND column1<:sliceEnd"
    one = f"{select} key=:key AND {in_slice} LIMIT :maxRows"
    now, value = time.time_ns() // 2000 * 2, b"property " * 200
    for kind, at in (BatchType.LOGGED, now + 10), (BatchType.UNLOGGED, now):  # the second is a late retry
        name = kind.name.encode()
        run_batch(session, kind, [(remove, (at, b"v1", b"a")), (add, (b"v1", b"a", value + name, at + 1)),
                                  (remove, (at, b"v2", b"UNLOGGED")), (add, (b"v2", name, b"", at + 1))])
    edges = [(b"v1", b"a", value + b"LOGGED", now + 11, None), (b"v2", b"LOGGED", b"", now + 11, None)]
    same(found(session, one, b"v1", b"", b"\xff", 100), edges[:1])
    for columns, bounds in (in_slice, (b"", b"\xff")), ("column1 IN :columns", ([b"a", b"LOGGED", b"UNLOGGED"],)):
        same(found(session, f"{select} key IN :keys AND {columns} PER PARTITION LIMIT :maxRows", [b"v1", b"v2"],
                   *bounds, 100), edges)
    same(sorted(found(session, f"{select} {in_slice} ALLOW FILTERING", b"", b"\xff")), edges)
    same(sorted(found(session, f"{select} token(key)>=:keyStart AND token(key)<:keyEnd AND {in_slice} ALLOW FILTERING",
                      -2**63, 2**63 - 1, b"", b"\xff")), edges)
    session.execute(add_expiring, (b"lock", b"claim", b"\0", now + 21, 3600))
    (*_, written, ttl), = found(session, one, b"lock", b"", b"\xff", 100)
    same((written, 0 < ttl <= 3600), (now + 21, True))
    session.execute(remove, (now + 22, b"lock", b"claim"))
    same(found(session, one, b"lock", b"", b"\xff", 100), [])
    session.execute("TRUNCATE graph.edgestore")
    session.execute(add, (b"lock", b"claim", b"", now))  # the tombstones have gone too
    same(len(found(session, one, b"lock", b"", b"\xff", 100)), 1)
    session.execute("DROP KEYSPACE graph")
    session.cluster.shutdown()


def check_points(session, clock):
    session.execute("CREATE TABLE IF NOT EXISTS data_points (key blob, column1 blob, value blob, "
                    "PRIMARY KEY ((key), column1))")
    add = session.prepare("INSERT INTO data_points (key, column1, value) VALUES (?, ?, ?) USING TTL ? AND TIMESTAMP ?")
    read = session.prepare("SELECT column1, value FROM data_points WHERE key = ? AND column1 >= ? AND column1 < ? "
                           "ORDER BY column1 DESC LIMIT ?")
    read.consistency_level = ConsistencyLevel.ONE
    offsets = [struct.pack("!i", offset) for offset in range(200)]
    earlier, later = next(clock), next(clock)
    for value, at in (b"new", later), (b"old", earlier):
        run_batch(session, BatchType.UNLOGGED, [(add, (b"cpu", offset, value, 0, at)) for offset in offsets])
    found(session, "DELETE FROM data_points WHERE key = ? AND column1 >= ? AND column1 <= ?", b"cpu", *offsets[100::98])
    found(session, "DELETE FROM data_points WHERE key = ? AND column1 = ?", b"cpu", offsets[0])
    session.execute(add, (b"cpu", offsets[150], b"late", 0, later))
    same(list(session.execute(read, (b"cpu", offsets[0], b"\xff", 1000))),
         [(offset, b"new") for offset in [offsets[199], *offsets[99:0:-1]]])
    found(session, "DELETE FROM data_points WHERE KEY = ?", b"cpu")
    session.execute(add, (b"cpu", offsets[5], b"again", 3600, next(clock)))
    same(list(session.execute(read, (b"cpu", offsets[0], b"\xff", 1000))), [(offsets[5], b"again")])


def check_series(session):
    session.execute("CREATE TABLE series (metric text, row_time timestamp, pair text, hash int, data_type text, "
                    "tags frozen<map<text, text>>, mtime timeuuid static, value text, "
                    "PRIMARY KEY ((metric, row_time, pair), data_type, hash, tags))")
    partition = "metric = 'cpu' AND row_time = 0 AND pair = 'a=b'"
    for number in 2, 1, 3:
        found(session, "INSERT INTO series (metric, row_time, pair, data_type, hash, tags, mtime) "
              "VALUES (?, ?, ?, ?, ?, ?, now()) USING TTL ?", "cpu", 0, "a=b", "long", number, {"a": "b"}, 0)
    found(session, f"DELETE FROM series WHERE {partition} AND data_type = ? AND hash = ? AND tags = ?", "long", 3,
          {"a": "b"})
    same(found(session, f"SELECT tags, TTL (value), hash FROM series WHERE {partition} ORDER BY data_type, hash"),
         [({"a": "b"}, None, 1), ({"a": "b"}, None, 2)])


def check_services(session, clock):
    session.execute("CREATE TABLE services (service text, service_key text, key text, mtime timeuuid static, "
                    "value text, PRIMARY KEY ((service, service_key), key))")
    before, partition = next(clock), "service = 's' AND service_key = 'k'"
    found(session, "INSERT INTO services (service, service_key, key, value, mtime) VALUES (?, ?, ?, ?, now())", *"skxv")
    (value, written), = found(session, f"SELECT value, WRITETIME(value) FROM services WHERE {partition} AND key = 'x'")
    same((value, before < written < next(clock)), ("v", True))
    changed = found(session, f"select mtime from services WHERE {partition} LIMIT 1")
    found(session, f"DELETE FROM services WHERE {partition} AND key = ?", "x")
    found(session, "INSERT INTO services (service, service_key, mtime) VALUES (?, ?, now())", *"sk")
    assert found(session, f"select mtime from services WHERE {partition} LIMIT 1") not in ([], changed)
    same(found(session, f"SELECT key FROM services WHERE {partition} ORDER BY key ASC"), [(None,)])
    same(found(session, "SELECT service_key FROM services WHERE service = ? ALLOW FILTERING", "s"), [("k",)])


def check_metrics(node):
    """All timestamps are milliseconds, also those that the driver attaches."""
    clock = itertools.count(time.time_ns() // 10**6)
    session = connect(node, compression="lz4", timestamp_generator=clock.__next__)
    session.execute("CREATE KEYSPACE IF NOT EXISTS metrics WITH REPLICATION = "
                    "{'class': 'SimpleStrategy','replication_factor' : 1}")
    session.set_keyspace("metrics")
    check_points(session, clock)
    check_series(session)
    check_services(session, clock)
    session.cluster.shutdown()


with shared_cluster(sys.argv[1]) as cluster:
    check_graph(cluster.nodes[1])
    check_metrics(cluster.nodes[2])
