/* table_copy.c - copies the rows of the tables that a subscription does not follow yet.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A temporary slot gives a snapshot and its LSN. Each table is one COPY and one transaction, which notes that LSN. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mutation.h"
#include "job/subscription/subscriber_internal.h"
#include "sql/catalog/roles/privileges.h"

#define REPORT_NS NS_PER_S

struct table_copy {
    struct subscriber *s;
    struct remote *remote;
    struct subscribed_table *entry;
    uint64_t rows, reported_ns;
    bool ended;
};

/* In a transaction of its own. It is also how the copy learns that it is no longer wanted. */
static bool report_progress(struct table_copy *copy)
{
    struct subscriber *s = copy->s;
    struct subscription_store store = subscriber_store(s, data_session_fork(s->txn->side));
    struct subscribed_table shown = *copy->entry;
    shown.rows = copy->rows;
    txn_begin(store.session, (struct txn_options){0});
    bool ok = subscriber_check_revision(s, store.session, DATA_EXCLUSIVE) && subscriber_save(s, store.session) &&
              subscribed_put(&store, s->it.oid, &shown);
    if (ok) (void)txn_commit(store.session, &s->txn->data_error);
    data_session_close(store.session);
    copy->reported_ns = subscriber_now_ns(s);
    return ok;
}

static bool read_row(void *ctx, struct bytes *out, struct sql_error *err)
{
    struct table_copy *copy = ctx;
    for (enum remote_copy got = REMOTE_NOTHING_YET; !copy->ended;) {
        if ((copy->rows % 64 == 0 || got != REMOTE_DATA) &&
            subscriber_now_ns(copy->s) - copy->reported_ns >= REPORT_NS && !report_progress(copy))
            return false;
        got = remote_copy_next(copy->remote, REPORT_NS, out, err);
        copy->ended = got == REMOTE_END;
        copy->rows += got == REMOTE_DATA;
        if (got == REMOTE_FAILED || (got == REMOTE_DATA && out->n != 0)) return got == REMOTE_DATA;
    }
    *out = (struct bytes){0};
    return true;
}

static const char *qualified(struct arena *arena, const char *schema, const char *name)
{
    return arena_printf(arena, "%s.%s", remote_identifier(arena, schema), remote_identifier(arena, name));
}

static const char *local_name(struct subscriber *s, struct arena *arena, uint32_t oid)
{
    const struct relation *table = schema_object(&s->txn->names, oid);
    return table == NULL ? ""
                         : qualified(arena, schema_namespace_name(&s->txn->names, table->namespace_oid), table->name);
}

/* Its partitions belong to it, but its heirs are followed by themselves. */
static const char *own_rows_of(struct subscriber *s, struct arena *arena, uint32_t oid)
{
    const struct relation *table = schema_object(&s->txn->names, oid);
    return arena_printf(arena, "%s%s", table != NULL && table->heirs.count != 0 ? "ONLY " : "",
                        local_name(s, arena, oid));
}

/* TRUNCATE refuses a table that others refer to, which must keep their rows. DELETE is the slow way. */
bool empty_tables(struct subscriber *s, const uint32_t *oids, size_t count, bool restarts_identity)
{
    struct arena arena = {0};
    struct buf sql = {0};
    if (count == 0) return true;
    for (size_t i = 0; i < count; i++)
        if (schema_object(&s->txn->names, oids[i]) == NULL) return sql_txn_stale(s->txn, s->err);
    for (size_t i = 0; i < count; i++)
        buf_printf(&sql, "%s %s", i == 0 ? "TRUNCATE" : ",", own_rows_of(s, &arena, oids[i]));
    if (restarts_identity) buf_printf(&sql, " RESTART IDENTITY");
    bool ok = sql_session_query(s->session, buf_view(&sql), s->err);
    if (!ok && strcmp(s->err->sqlstate, "0A000") == 0) {
        ok = true;
        for (size_t i = 0; ok && i < count; i++)
            ok = sql_session_query(
                s->session, bytes_str(arena_printf(&arena, "DELETE FROM %s", own_rows_of(s, &arena, oids[i]))), s->err);
    }
    buf_deinit(&sql);
    arena_deinit(&arena);
    return ok;
}

static bool is_generated_on_both_sides(const struct stream_column *column, const struct relation *table)
{
    int position = column->is_generated ? relation_find_column(table, column->name) : -1;
    return position >= 0 && table->columns[position].generated_sql != NULL;
}

static bool copy_rows(struct table_copy *copy, const struct published_table *published,
                      const struct stream_relation *source, struct arena *arena)
{
    struct subscriber *s = copy->s;
    struct buf list = {0};
    const struct relation *table = schema_object(&s->txn->names, copy->entry->oid);
    if (table == NULL) return sql_txn_stale(s->txn, s->err);
    for (size_t i = 0; i < source->column_count; i++)
        if (!is_generated_on_both_sides(&source->columns[i], table))
            buf_printf(&list, "%s%s", list.n != 0 ? ", " : "", remote_identifier(arena, source->columns[i].name));
    const char *columns = arena_string(arena, buf_view(&list));
    buf_deinit(&list);
    const char *out = arena_printf(arena, "COPY (SELECT %s FROM %s %s %s %s) TO STDOUT", columns,
                                   published->partitioned ? "" : "ONLY", qualified(arena, source->schema, source->name),
                                   *published->filter != 0 ? "WHERE" : "", published->filter);
    const char *in = arena_printf(arena, *columns != 0 ? "COPY %s (%s) FROM STDIN" : "COPY %s%s FROM STDIN",
                                  local_name(s, arena, copy->entry->oid), columns);
    return remote_copy_begin(copy->remote, out, s->err) && job_session_copy(s->session, in, read_row, copy, s->err) &&
           (copy->ended || sql_fail(s->err, "08P01", "the source's rows hold the end marker of COPY")) &&
           publisher_check_not_rewritten(copy->remote, published, arena, s->err);
}

static bool copy_table(struct table_copy *copy, const struct published_table *published, uint64_t lsn,
                       struct arena *arena)
{
    struct subscriber *s = copy->s;
    struct subscription_store store = subscriber_store(s, s->txn->data);
    struct subscribed_table done = *copy->entry;
    struct stream_relation source;
    bool changed;
    if (!publisher_columns(copy->remote, published, arena, &source, s->err) || !job_session_begin(s->session, s->err))
        return false;
    const struct relation *table = schema_object(&s->txn->names, done.oid);
    if (table == NULL) return sql_txn_stale(s->txn, s->err);
    if (!target_check_columns(s, &source, table, &done, &changed) ||
        !empty_tables(s, &done.oid, done.state == SUBSCRIBED_TO_REPLACE, false) ||
        !copy_rows(copy, published, &source, arena))
        return false;
    done.state = SUBSCRIBED_COPIED;
    done.lsn = MUTATION("subscription_copy_lsn_forgotten") ? 0 : lsn;
    done.rows = copy->rows;
    *copy->entry = done;
    return subscriber_check_revision(s, s->txn->data, DATA_EXCLUSIVE) && subscriber_save(s, s->txn->data) &&
           subscribed_put(&store, s->it.oid, &done) && job_session_commit(s->session, s->err);
}

static bool is_to_copy(struct subscriber *s, const struct subscribed_table *entry)
{
    return entry->state != SUBSCRIBED_COPIED && schema_object(&s->txn->names, entry->oid) != NULL;
}

/* Finds the publications that exist in the copy's snapshot and have none of the tables that are already followed. */
static bool note_new_publications(struct subscriber *s, struct remote *remote, struct arena *arena)
{
    struct buf followed = {0};
    if (remote_version(remote) < 18) return true;
    for (size_t i = 0; i < s->table_count; i++)
        if (!is_to_copy(s, &s->tables[i])) buf_printf(&followed, ", %u", s->tables[i].source_oid);
    const char *sql = arena_printf(arena,
                                   "SELECT pubname, oid, xmin FROM pg_publication WHERE NOT EXISTS "
                                   "(SELECT FROM pg_get_publication_tables(pubname::text) t WHERE t.relid IN (0%s))",
                                   arena_string(arena, buf_view(&followed)));
    buf_deinit(&followed);
    return remote_query(remote, sql, &s->arena, &s->new_publications, s->err);
}

static bool copy_tables(struct subscriber *s, struct remote *remote, struct arena *arena)
{
    struct published_table *published;
    size_t count;
    uint64_t lsn;
    const char *slot = arena_printf(arena, "cairn_copy_%016" PRIx64, env_random_u64(s->txn->engine->env));
    if (!publisher_create_slot(remote, slot, true, arena, &lsn, s->err) ||
        !publisher_tables(remote, &s->it, arena, &published, &count, s->err))
        return false;
    if (!note_new_publications(s, remote, arena)) return false;
    for (size_t i = 0; i < s->table_count; i++) {
        struct table_copy copy = {s, remote, &s->tables[i], .reported_ns = subscriber_now_ns(s)};
        struct arena_mark mark = arena_mark(arena);
        size_t at = 0;
        if (!is_to_copy(s, copy.entry)) continue;
        while (at < count && published[at].oid != copy.entry->source_oid) at++;
        if (at == count) {
            sql_error_set(s->err, "55000", "the source no longer publishes table %s",
                          local_name(s, arena, copy.entry->oid));
            return sql_hint(s->err, "Use ALTER SUBSCRIPTION ... REFRESH PUBLICATION.");
        }
        if (!copy_table(&copy, &published[at], lsn, arena)) return false;
        arena_release(arena, mark);
    }
    return true;
}

bool copy_new_tables(struct subscriber *s)
{
    struct arena arena = {0};
    struct remote *remote = NULL;
    for (size_t i = 0; i < s->table_count; i++) s->copying |= is_to_copy(s, &s->tables[i]);
    bool ok = !s->copying ||
              (publisher_connect(s->txn, &s->it, &arena, &remote, s->err) && copy_tables(s, remote, &arena));
    remote_close(remote);
    arena_deinit(&arena);
    s->copying = !ok;
    return ok;
}
