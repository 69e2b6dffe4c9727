/* publisher.c - the queries and commands that a subscription sends to its source.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/publisher.h"

#include <stdlib.h>

#include "sql/catalog/replication/slots.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/replication/password_file.h"

static bool check_reach(struct sql_txn *txn, const struct conninfo *info, struct sql_error *err)
{
    const char *authorities = info->values[CONNINFO_SSLROOTCERT];
    if (info->values[CONNINFO_PASSWORD_FILE] != NULL && !project_refuse(txn, "a node's file as password_file", err))
        return false;
    if (authorities != NULL && strcmp(authorities, "system") != 0 &&
        !project_refuse(txn, "a node's file as sslrootcert", err))
        return false;
    for (size_t i = 0; i < info->server_count; i++)
        if (!project_check_host(&txn->runtime, info->servers[i].address, err)) return false;
    return true;
}

bool publisher_connect(struct sql_txn *txn, const struct subscription *subscription, struct arena *arena,
                       struct remote **out, struct sql_error *err)
{
    struct conninfo info;
    struct remote_options options = {txn->engine->options.loop, txn, &info, subscription->name, .replication = true};
    if (!conninfo_parse(subscription->connection, arena, &info, err) || !check_reach(txn, &info, err) ||
        !password_file_read(txn, &info, arena, err) || !remote_open(&options, out, err))
        return false;
    if (remote_version(*out) >= PUBLISHER_VERSION_MIN) return true;
    remote_close(*out);
    *out = NULL;
    return sql_fail(err, "0A000", "a source older than PostgreSQL %d is not supported", PUBLISHER_VERSION_MIN);
}

static uint64_t number_at(const struct remote_rows *rows, size_t row, size_t column)
{
    return strtoull(remote_value(rows, row, column), NULL, 10);
}

static bool lsn_at(const struct remote_rows *rows, size_t column, uint64_t *out, struct sql_error *err)
{
    return lsn_parse(bytes_str(remote_value(rows, 0, column)), out) ||
           sql_fail(err, "08P01", "the source has answered without an LSN");
}

bool publisher_identify(struct remote *remote, struct arena *arena, struct publisher_identity *out,
                        struct sql_error *err)
{
    struct remote_rows rows;
    if (!remote_query(remote, "IDENTIFY_SYSTEM", arena, &rows, err)) return false;
    out->system = number_at(&rows, 0, 0);
    return lsn_at(&rows, 2, &out->lsn, err);
}

/* ---- tables ---- */

static const char *publication_list(const struct subscription *subscription, struct arena *arena,
                                    const char *(*quote)(struct arena *arena, const char *text))
{
    const char *list = "";
    for (size_t i = 0; i < subscription->publication_count; i++)
        list = arena_printf(arena, "%s%s%s", list, i != 0 ? "," : "", quote(arena, subscription->publications[i]));
    return list;
}

static bool check_publications(struct remote *remote, const char *list, struct arena *arena, struct sql_error *err)
{
    struct remote_rows rows;
    const char *sql = arena_printf(arena, "SELECT unnest(ARRAY[%s]) EXCEPT SELECT pubname::text FROM pg_publication",
                                   list);
    return remote_query(remote, sql, arena, &rows, err) &&
           (rows.count == 0 ||
            sql_fail(err, "42704", "publication \"%s\" does not exist at the source", remote_value(&rows, 0, 0)));
}

/* A row is sent if any of the publications sends it. */
static bool merge_table(struct published_table *table, const struct published_table *again, struct arena *arena,
                        struct sql_error *err)
{
    bool filtered = *table->filter != 0 && *again->filter != 0;
    table->filter = filtered ? arena_printf(arena, "(%s) OR (%s)", table->filter, again->filter) : "";
    return strcmp(table->column_names, again->column_names) == 0 ||
           sql_fail(err, "0A000", "the publications have different column lists for table \"%s\"", table->name);
}

/* A partition is left out if one of its ancestors is published, as its rows come under that name. */
bool publisher_tables(struct remote *remote, const struct subscription *subscription, struct arena *arena,
                      struct published_table **out, size_t *out_count, struct sql_error *err)
{
    const char *list = publication_list(subscription, arena, remote_literal);
    const char *sql = arena_printf(
        arena,
        "WITH listed AS (SELECT c.oid, t.schemaname, t.tablename, c.relkind, greatest(c.reltuples, 0)::int8%s "
        "FROM pg_publication_tables t JOIN pg_namespace n ON n.nspname = t.schemaname "
        "JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename WHERE t.pubname IN (%s)) "
        "SELECT * FROM listed l WHERE NOT EXISTS (SELECT FROM pg_partition_ancestors(l.oid) a "
        "WHERE a.relid::oid <> l.oid AND a.relid::oid IN (SELECT oid FROM listed)) ORDER BY 1",
        remote_version(remote) >= 15 ? ", t.attnames, t.rowfilter" : "", list);
    struct remote_rows rows;
    if (!check_publications(remote, list, arena, err) || !remote_query(remote, sql, arena, &rows, err)) return false;
    struct published_table *tables = ARENA_ARRAY(arena, struct published_table, rows.count + 1);
    size_t count = 0;
    for (size_t i = 0; i < rows.count; i++) {
        tables[count] = (struct published_table){(uint32_t)number_at(&rows, i, 0), remote_value(&rows, i, 1),
                                                 remote_value(&rows, i, 2),        *remote_value(&rows, i, 3) == 'p',
                                                 number_at(&rows, i, 4),           remote_value(&rows, i, 5),
                                                 remote_value(&rows, i, 6)};
        if (count == 0 || tables[count - 1].oid != tables[count].oid) count++;
        else if (!merge_table(&tables[count - 1], &tables[count], arena, err)) return false;
    }
    *out = tables;
    *out_count = count;
    return true;
}

bool publisher_columns(struct remote *remote, const struct published_table *table, struct arena *arena,
                       struct stream_relation *out, struct sql_error *err)
{
    const char *listed = *table->column_names == 0 ? ""
                                                   : arena_printf(arena, "AND attname = ANY (%s::name[])",
                                                                  remote_literal(arena, table->column_names));
    /* Before version 18 the list may have generated columns, but they are never sent. */
    bool sends_generated = remote_version(remote) >= 18 && *listed != 0;
    const char *sql = arena_printf(arena,
                                   "SELECT attname, atttypid, atttypmod, attgenerated FROM pg_attribute "
                                   "WHERE attrelid = %u AND attnum > 0 AND NOT attisdropped %s %s ORDER BY attnum",
                                   table->oid, sends_generated ? "" : "AND attgenerated = ''", listed);
    struct remote_rows rows;
    if (!remote_query(remote, sql, arena, &rows, err)) return false;
    *out = (struct stream_relation){table->schema, table->name, false,
                                    ARENA_ARRAY(arena, struct stream_column, rows.count + 1), rows.count};
    for (size_t i = 0; i < rows.count; i++)
        out->columns[i] = (struct stream_column){remote_value(&rows, i, 0), (uint32_t)number_at(&rows, i, 1),
                                                 (int32_t)strtol(remote_value(&rows, i, 2), NULL, 10),
                                                 .is_generated = *remote_value(&rows, i, 3) != 0};
    return true;
}

bool publisher_check_not_rewritten(struct remote *remote, const struct published_table *table, struct arena *arena,
                                   struct sql_error *err)
{
    struct remote_rows rows;
    if (!remote_query(remote, "SELECT version()", arena, &rows, err)) return false;
    if (strstr(remote_value(&rows, 0, 0), "Cairn") != NULL) return true; /* it fails such a read itself */
    const char *sql = arena_printf(arena,
                                   "SELECT 1 FROM pg_class WHERE relfilenode <> pg_relation_filenode(oid) AND oid IN "
                                   "(SELECT %u::oid UNION SELECT relid FROM pg_partition_tree(%u::oid))",
                                   table->oid, table->oid);
    return remote_query(remote, sql, arena, &rows, err) &&
           (rows.count == 0 || sql_fail(err, "40001", "the source has rewritten table \"%s\" meanwhile", table->name));
}

/* ---- slots ---- */

bool publisher_create_slot(struct remote *remote, const char *name, bool for_copying, struct arena *arena,
                           uint64_t *out_lsn, struct sql_error *err)
{
    struct remote_rows rows;
    const char *sql = arena_printf(arena, "CREATE_REPLICATION_SLOT %s %s", remote_identifier(arena, name),
                                   for_copying ? "TEMPORARY LOGICAL pgoutput USE_SNAPSHOT"
                                               : "LOGICAL pgoutput NOEXPORT_SNAPSHOT");
    return (!for_copying ||
            remote_query(remote, "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ", arena, NULL, err)) &&
           remote_query(remote, sql, arena, &rows, err) && lsn_at(&rows, 1, out_lsn, err);
}

bool publisher_slot_position(struct remote *remote, const char *name, struct arena *arena, uint64_t *out,
                             struct sql_error *err)
{
    struct remote_rows rows;
    const char *sql = arena_printf(arena, "SELECT confirmed_flush_lsn%s FROM pg_replication_slots WHERE slot_name = %s",
                                   remote_version(remote) >= 13 ? ", wal_status" : "", remote_literal(arena, name));
    if (!remote_query(remote, sql, arena, &rows, err)) return false;
    if (rows.count != 0 && strcmp(remote_value(&rows, 0, 1), "lost") != 0) return lsn_at(&rows, 0, out, err);
    sql_error_set(err, "55000", "replication slot \"%s\" %s at the source, so changes may be missing", name,
                  rows.count == 0 ? "does not exist" : "has been lost");
    return sql_hint(err, SUBSCRIBE_AGAIN_HINT);
}

bool publisher_start(struct remote *remote, const struct subscription *subscription, struct arena *arena,
                     struct sql_error *err)
{
    struct lsn_text lsn;
    return remote_copy_begin(
        remote,
        arena_printf(arena, "START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names %s)",
                     remote_identifier(arena, subscription->slot), lsn_format(&lsn, subscription->position),
                     remote_literal(arena, publication_list(subscription, arena, remote_identifier))),
        err);
}

void publisher_confirm(struct remote *remote, uint64_t lsn, int64_t now_us, bool wants_reply)
{
    uint8_t message[34] = {'r'};
    for (size_t i = 0; i < 3; i++) put_be64(message + 1 + 8 * i, lsn); /* written, flushed and applied */
    put_be64(message + 25, (uint64_t)now_us);
    message[33] = wants_reply;
    remote_copy_send(remote, bytes_of(message, sizeof message));
}
