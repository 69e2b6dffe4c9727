/* follow.c - sets up the source's publications and slot, and watches the subscription.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The slot and one publication have the same name. A second one, with the suffix _inserts, has the tables without a replica
 * identity. The comment on the first holds the digests of the schema as it was imported. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/import/postgres/import_internal.h"
#include "sql/catalog/replication/slots.h"

enum { POLL_US = 100000 };

static const char *const suffixes[] = {[FOLLOW_ALL] = "", [FOLLOW_INSERTS] = "_inserts"};

bool find_subscription(struct import *im)
{
    struct remote_rows rows;
    if (!ask(im, TARGET, &rows,
             "SELECT subslotname, subname = '" DONE_SUBSCRIPTION "', subenabled OR s.position IS NOT NULL "
             "FROM pg_subscription JOIN cairn.subscriptions s ON s.name = subname "
             "WHERE subname IN ('" SUBSCRIPTION "', '" DONE_SUBSCRIPTION "')"))
        return false;
    const char *slot = remote_value(&rows, 0, 0);
    im->slot = rows.count != 0 ? slot : NULL;
    im->is_done = is_true(&rows, 0, 1);
    im->is_started = is_true(&rows, 0, 2);
    return rows.count == 0 || (*slot != 0 && slot[strspn(slot, "abcdefghijklmnopqrstuvwxyz0123456789_")] == 0) ||
           sql_fail(&im->err, IMPORT_FAILED, "the import's subscription has no slot any more: drop it");
}

const char *connection_literal(struct import *im)
{
    const struct conninfo *source = im->source;
    return literal(im, conninfo_format(source, source->values[CONNINFO_PASSWORD_FILE] == NULL, &im->arena));
}

/* ---- setting up ---- */

static bool create_publications(struct import *im)
{
    struct remote_rows rows;
    struct dump dump;
    if (!ask(im, SOURCE, &rows, "SELECT 1 FROM pg_publication WHERE pubname = '%s'", im->slot)) return false;
    if (rows.count != 0) return true;
    if (im->is_started)
        return sql_fail(
            &im->err, IMPORT_FAILED,
            "the source lacks the publication %s: database \"%s\" comes from another one, or it was dropped", im->slot,
            im->options->database);
    return read_schema(im, false, &dump) &&
           ask(im, SOURCE, NULL,
               "CREATE PUBLICATION %s WITH (publish_via_partition_root); COMMENT ON PUBLICATION %s IS %s;"
               "CREATE PUBLICATION %s_inserts WITH (publish_via_partition_root, publish = 'insert, truncate')",
               im->slot, im->slot, literal(im, schema_digests(im, &dump)), im->slot);
}

/* One transaction moves a table between the two, so that no change passes unpublished. */
static bool publish_tables(struct import *im, const struct source_tables *tables, bool *out_changed)
{
    struct remote_rows rows;
    struct map published = {0}; /* from an oid to the name of its publication */
    struct buf sql = {0};
    if (!ask(im, SOURCE, &rows,
             "SELECT prrelid, pubname FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid "
             "WHERE pubname IN ('%s', '%s_inserts')",
             im->slot, im->slot))
        return false;
    for (size_t i = 0; i < rows.count; i++)
        map_set(&published, number_in(&rows, i, 0), arena_strdup(&im->arena, remote_value(&rows, i, 1)));
    for (const struct source_table *table = tables->items; table < tables->items + tables->count; table++) {
        const char *now = map_get(&published, table->oid), *wanted = NULL;
        if (table->is_in_target && table->following != FOLLOW_NOTHING)
            wanted = arena_printf(&im->arena, "%s%s", im->slot, suffixes[table->following]);
        if (now != NULL && wanted != NULL && strcmp(now, wanted) == 0) continue;
        /* A published table that Cairn lacks was renamed there. It stays, and stops the subscription if it changes. */
        if (now != NULL && wanted != NULL)
            buf_printf(&sql, "ALTER PUBLICATION %s DROP TABLE ONLY %s;", now, table->name);
        if (wanted != NULL) buf_printf(&sql, "ALTER PUBLICATION %s ADD TABLE ONLY %s;", wanted, table->name);
    }
    *out_changed = sql.n != 0;
    bool ok = sql.n == 0 || ask(im, SOURCE, NULL, "%.*s", (int)sql.n, (const char *)sql.p);
    map_deinit(&published);
    buf_deinit(&sql);
    return ok;
}

static bool create_slot(struct import *im)
{
    return ask(im, SOURCE, NULL,
               "SELECT pg_create_logical_replication_slot('%s', 'pgoutput') "
               "WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '%s')",
               im->slot, im->slot);
}

bool start_following(struct import *im, struct source_tables *out)
{
    struct remote_rows rows;
    bool changed;
    if (!create_publications(im) || !list_tables(im, out) || !publish_tables(im, out, &changed) ||
        (!im->is_started && !create_slot(im)) ||
        !ask(im, TARGET, &rows,
             "SELECT state IN ('copying', 'following'), (SELECT count(*) FROM cairn.subscribed_tables t WHERE "
             "t.subscription = s.name), state FROM cairn.subscriptions s WHERE name = '" SUBSCRIPTION "'"))
        return false;
    size_t followed = 0;
    for (size_t i = 0; i < out->count; i++)
        followed += out->items[i].is_in_target && out->items[i].following != FOLLOW_NOTHING;
    /* Any ALTER would make the copy of a table begin again. */
    if (!changed && is_true(&rows, 0, 0) && number_in(&rows, 0, 1) == followed) return true;
    return ask(im, TARGET, NULL,
               "ALTER SUBSCRIPTION " SUBSCRIPTION " CONNECTION %s; ALTER SUBSCRIPTION " SUBSCRIPTION
               " REFRESH PUBLICATION;%s",
               connection_literal(im),
               strcmp(remote_value(&rows, 0, 2), "disabled") == 0 ? "ALTER SUBSCRIPTION " SUBSCRIPTION " ENABLE" : "");
}

/* ---- watching ---- */

struct watch {
    uint64_t goal; /* the LSN to reach; 0 while tables are copied */
    bool has_copied, has_arrived;
    char error[sizeof((struct sql_error *)0)->message]; /* that was last shown */
};

/* An LSN behind all commits so far. This statement commits after it, so the source's stream is sure to get there. */
static bool mark_source(struct import *im, uint64_t *out)
{
    struct remote_rows rows;
    return ask(im, SOURCE, &rows, "SELECT pg_current_wal_insert_lsn(), txid_current()") &&
           (lsn_parse(bytes_str(remote_value(&rows, 0, 0)), out) ||
            sql_fail(&im->err, IMPORT_FAILED, "the source has answered without an LSN"));
}

static bool take_error(struct import *im, struct watch *watch, const char *sqlstate, const char *error)
{
    if (!import_error_passes(sqlstate)) {
        sql_error_set(&im->err, IMPORT_FAILED, "the import is stuck: %s", error);
        return sql_hint(&im->err, "Run this command again when that is mended; --abandon gives up");
    }
    if (strncmp(error, watch->error, sizeof watch->error - 1) != 0) say("waiting: %s", error);
    snprintf(watch->error, sizeof watch->error, "%s", error);
    return true;
}

static bool look_once(struct import *im, struct watch *watch)
{
    enum { STATE, POSITION, SQLSTATE, ERROR, TABLES, TABLES_COPIED, ROWS, ROWS_ESTIMATE };
    struct remote_rows rows;
    char first[32], second[32];
    uint64_t position = 0;
    if (!ask(
            im, TARGET, &rows,
            "SELECT s.state, s.position, s.sqlstate, s.error, t.* FROM cairn.subscriptions s, (SELECT count(*), "
            "count(*) FILTER (WHERE copied), sum(rows_copied), sum(CASE WHEN copied THEN rows_copied ELSE "
            "greatest(rows_copied, rows_estimate) END) FROM cairn.subscribed_tables WHERE subscription = '" SUBSCRIPTION
            "') t WHERE s.name = '" SUBSCRIPTION "' AND s.state <> 'disabled'"))
        return false;
    const char *state = remote_value(&rows, 0, STATE);
    if (rows.count == 0) return sql_fail(&im->err, IMPORT_FAILED, "the import's subscription was disabled or dropped");
    if (strcmp(state, "failing") == 0)
        return take_error(im, watch, remote_value(&rows, 0, SQLSTATE), remote_value(&rows, 0, ERROR));
    im->run->has_worked = true;
    watch->error[0] = 0;
    bool reports = import_progress_is_due(im->run);
    cli_thousands(number_in(&rows, 0, ROWS), first);
    if (strcmp(state, "copying") == 0) {
        watch->has_copied = true;
        if (reports)
            say("copying: %s of %s tables, %s of about %s rows", remote_value(&rows, 0, TABLES_COPIED),
                remote_value(&rows, 0, TABLES), first, cli_thousands(number_in(&rows, 0, ROWS_ESTIMATE), second));
        return true;
    }
    if (watch->goal == 0) {
        if (watch->has_copied) say("Copied %s rows of %s tables.", first, remote_value(&rows, 0, TABLES));
        if (!mark_source(im, &watch->goal)) return false;
    }
    watch->has_arrived = lsn_parse(bytes_str(remote_value(&rows, 0, POSITION)), &position) && position >= watch->goal;
    if (reports && !watch->has_arrived)
        say("catching up: %s of the source's log", cli_bytes(watch->goal - position, first));
    return true;
}

bool await_source(struct import *im)
{
    im->run->reported_ns = import_now_ns();
    for (struct watch watch = {0};; usleep(POLL_US)) {
        struct arena_mark mark = arena_mark(&im->arena);
        bool ok = look_once(im, &watch);
        arena_release(&im->arena, mark);
        if (!ok || watch.has_arrived) return ok;
    }
}

/* ---- ending ---- */

bool end_import(struct import *im)
{
    const char *name = im->is_done ? DONE_SUBSCRIPTION : SUBSCRIPTION;
    return ask(im, TARGET, NULL, "ALTER SUBSCRIPTION %s DISABLE", name) &&
           ask(im, SOURCE, NULL, "DROP PUBLICATION IF EXISTS %s, %s_inserts", im->slot, im->slot) &&
           ask(im, TARGET, NULL, "DROP SUBSCRIPTION %s", name);
}
