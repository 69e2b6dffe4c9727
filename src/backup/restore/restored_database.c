/* restored_database.c - gives a database that is restored alone what lies outside its tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The settings, the owner and the grants of all databases are two lists in the default database. The jobs of continuous views and of
 * pg_cron are rows of the table of jobs. The client takes this database's entries from the backup, and a node stores them and starts new
 * jobs in one transaction. If that is repeated, the earlier jobs find that they have been replaced, and end.
 *
 * A copy under another name may stand beside its source, and must not act a second time. So, as in a branch, its views' sinks are off and
 * its schedules do not run. */
#include <stdio.h>

#include "backup/restore/restore_internal.h"
#include "backup/restore/restored_roles.h"
#include "backup/server/server_internal.h"
#include "base/buf_array.h"
#include "data/txn/compatible.h"
#include "job/standing/standing.h"
#include "model/catalog/catalog_restore.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/extensions/cron_extension.h"
#include "sql/catalog/roles/defaults.h"

enum { LISTS = 2 };
static const enum default_kind list_kinds[LISTS] = {DEFAULT_SETTINGS, DEFAULT_DATABASE_GRANTS};

static struct bytes key_of_list(struct catalog_key *room, size_t list)
{
    return catalog_key(room, PREFIX_DEFAULTS, list_kinds[list]);
}

bool restore_is_list_of_databases(struct bytes key)
{
    struct catalog_key room;
    return bytes_equal(key, key_of_list(&room, 0)) || bytes_equal(key, key_of_list(&room, 1));
}

/* Appends the entries of the database `from` as those of `to`; or, if that is 0, the entries of all others. */
static void put_entries(struct bytes list, uint32_t from, uint32_t to, struct buf *out)
{
    struct arena arena = {0};
    struct default_list decoded = defaults_decode(&arena, list);
    for (struct default_entry *entry = decoded.entries; decoded.count-- != 0; entry++) {
        if ((entry->scope == from) != (to != 0)) continue;
        if (to != 0) entry->scope = to;
        defaults_encode((struct default_list){entry, 1}, out);
    }
    arena_deinit(&arena);
}

/* ---- the client ---- */

struct list_search {
    struct policy users; /* of the cluster */
    struct buf entries[LISTS], long_value;
};

static enum status take_list(struct restore *r, void *ctx, const struct key_record *record, bool *stop)
{
    struct list_search *search = ctx;
    struct catalog_key room;
    struct buf own = {0};
    struct bytes list;
    *stop = record->key.n >= 4 && get_be32(record->key.p) > PREFIX_DEFAULTS;
    if (!restore_is_list_of_databases(record->key) || !restore_gather_value(record, &search->long_value, &list))
        return ST_OK;
    put_entries(list, r->source_oid, r->oid, &own);
    struct buf *out = &search->entries[bytes_equal(record->key, key_of_list(&room, 0)) ? 0 : 1];
    (void)restored_roles_renumber((struct role_renumbering){&r->users, &search->users}, record->key, buf_view(&own),
                                  out);
    buf_deinit(&own);
    return ST_OK;
}

enum status restore_finish_database(struct restore *r)
{
    struct list_search search = {0};
    struct database_table_name name;
    struct buf body = {0}, notes = {0};
    char registry[sizeof name.text + 1];
    if (r->cluster_version < FEATURE_CLOSED_RESTORES) {
        run_note(r->run, "the database lacks its settings and jobs: those come along only once all nodes are upgraded");
        return ST_OK;
    }
    if (!policy_decode(r->run->cluster.policy, &search.users))
        return error_set(&r->run->err, ST_CORRUPT, "the users can't be decoded");
    snprintf(registry, sizeof registry, "%c%s", TABLE_INTERNAL_MARK, database_table_name(&name, OID_DEFAULT_DATABASE));
    enum status st = restore_each_record(r, registry, take_list, &search);
    buf_put_varint(&body, r->oid);
    buf_put_u8(&body, restore_renames(&r->rules));
    for (size_t i = 0; i < LISTS; i++) {
        buf_put_lp(&body, buf_view(&search.entries[i]));
        buf_deinit(&search.entries[i]);
    }
    protocol_put_text(r->options->new_name, &body);
    if (st == ST_OK) st = run_call(r->run, "finish-database", &body, &notes, &r->run->err);
    if (st == ST_OK) run_note_each(r->run, buf_view(&notes));
    policy_deinit(&search.users);
    buf_deinit(&search.long_value);
    buf_deinit(&body);
    buf_deinit(&notes);
    return st;
}

/* ---- the node ---- */

struct finishing {
    uint32_t oid, table, registry;
    bool is_renamed;
    struct bytes entries[LISTS];
    const char *name;
    struct buf *notes;

    struct arena arena;
    struct map schemas; /* their names, by oid */
    struct buf views;   /* the stored continuous views, each lp */
    bool has_schedules;
};

static enum status survey_objects(struct data_session *s, struct finishing *f, struct error *err)
{
    struct catalog_key room;
    const struct data_row *rows;
    size_t count;
    enum status st;
    struct data_cursor *cursor = data_scan(s, f->table, catalog_range(&room, PREFIX_OBJECT), DATA_LATEST, 0);
    while ((st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0) {
        for (size_t i = 0; i < count; i++) {
            struct relation *object = rows[i].value.n != 0 ? object_decode(rows[i].value) : NULL;
            if (object == NULL) continue;
            if (object->kind == OBJECT_NAMESPACE)
                map_set(&f->schemas, object->oid, arena_strdup(&f->arena, object->name));
            if (object->continuous.state_id != 0 && !object->temporary) buf_put_lp(&f->views, rows[i].value);
            f->has_schedules |= object->namespace_oid == OID_NAMESPACE_EXTENSIONS &&
                                strcmp(object->name, CRON_EXTENSION) == 0;
            object_unref(object);
        }
    }
    data_cursor_close(cursor);
    return st;
}

static enum status replace_entries(struct data_session *s, const struct finishing *f, size_t list, struct error *err)
{
    struct catalog_key room;
    struct bytes key = key_of_list(&room, list);
    struct data_value stored;
    struct buf changed = {0};
    enum status st = data_get(s, f->registry, &key, 1, DATA_UPDATE, DATA_LATEST, &stored, err);
    if (st != ST_OK) return st;
    put_entries(stored.value, f->oid, 0, &changed);
    put_entries(f->entries[list], f->oid, f->oid, &changed);
    if (changed.n > DEFAULTS_BYTES_MAX)
        st = error_set(err, ST_TOO_LARGE, "there are too many settings and grants of databases");
    else if (!bytes_equal(buf_view(&changed), stored.value))
        st = data_put(s, f->registry, key, buf_view(&changed), err);
    buf_deinit(&changed);
    return st;
}

/* The view keeps its state. Its job finds no change feed since the checkpoint, and so compares all rows once. */
static enum status start_view(struct data_session *s, struct finishing *f, struct bytes stored, struct error *err)
{
    struct relation *view = object_decode(stored);
    const char *schema = map_get(&f->schemas, view->namespace_oid);
    const char *name = arena_printf(&f->arena, "%s.%s", schema != NULL ? schema : "public", view->name);
    struct catalog_key room;
    struct buf changed = {0};
    if (f->is_renamed && view->continuous.sinks.state_id != 0) {
        view->continuous.sinks.are_off = true;
        buf_printf(f->notes, "the sinks of the copy of %s are off: ALTER MATERIALIZED VIEW … SET (sinks = on)%c", name,
                   0);
    }
    enum status st = standing_start_view(s, f->name, view->oid, name, &view->continuous.job, err);
    if (compatible_since(stored) != 0) compatible_note_put(&changed, compatible_since(stored));
    object_encode(view, &changed);
    if (st == ST_OK) st = data_put(s, f->table, catalog_key(&room, PREFIX_OBJECT, view->oid), buf_view(&changed), err);
    buf_deinit(&changed);
    object_unref(view);
    return st;
}

static enum status start_schedules(struct data_session *s, const struct finishing *f, struct error *err)
{
    struct job_store store = {.client.session = s};
    struct standing_task task = {.kind = JOB_SCHEDULES, .oid = f->oid};
    if (f->is_renamed) {
        buf_printf(f->notes,
                   "the copy's schedules of pg_cron do not run until you call cairn.start_schedules() there%c", 0);
        return ST_OK;
    }
    snprintf(task.database, sizeof task.database, "%s", f->name);
    enum status st = job_store_attach(&store);
    if (st == ST_OK) st = standing_job_add(&store, &task, (struct principal){0}, "cron.job", f->name);
    buf_deinit(&store.value);
    return st == ST_OK ? ST_OK : error_set(err, st, "%s", store.client.err.text);
}

static enum status finish_in_transaction(struct data_session *s, void *ctx, struct error *err)
{
    struct finishing *f = ctx;
    enum status st = ST_OK;
    buf_clear(f->notes);
    for (size_t i = 0; st == ST_OK && i < LISTS; i++) st = replace_entries(s, f, i, err);
    for (struct reader in = reader_of(buf_view(&f->views)); st == ST_OK && reader_left(&in) != 0;)
        st = start_view(s, f, reader_lp(&in), err);
    return st == ST_OK && f->has_schedules ? start_schedules(s, f, err) : st;
}

enum status serve_finish_database(struct served *r)
{
    struct database_table_name name;
    struct finishing f = {(uint32_t)reader_varint(&r->in), .notes = r->out};
    f.is_renamed = reader_u8(&r->in) != 0;
    for (size_t i = 0; i < LISTS; i++) f.entries[i] = reader_lp(&r->in);
    f.name = protocol_take_text(&r->in);
    if (!reader_done(&r->in) || f.oid == 0 || f.name == NULL) return served_malformed(r);
    enum status st = gate_require_version(r->gate, FEATURE_CLOSED_RESTORES, "the jobs of a restored database", r->err);
    if (st == ST_OK) st = database_registry_open(r->session, &f.registry, r->err);
    if (st == ST_OK) st = data_internal_table(r->session, database_table_name(&name, f.oid), &f.table, r->err);
    if (st == ST_OK) st = survey_objects(r->session, &f, r->err);
    if (st == ST_OK) st = txn_run(r->session, TXN_READ_COMMITTED, finish_in_transaction, &f, r->err);
    arena_deinit(&f.arena);
    map_deinit(&f.schemas);
    buf_deinit(&f.views);
    return st;
}
