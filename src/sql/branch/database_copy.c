/* database_copy.c - copies the definitions and rows that a SQL database had at a moment.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Oids and storage ids mean something only within a database, so keys and rows are copied as they are, by clones or by scans into bulk runs. The
 * definitions are read first, and say which storage ids are in use. The few rows that must differ in the copy are left out of
 * the runs, and written by the publishing transaction. */
#include <stdio.h>
#include <stdlib.h>

#include "data/txn/compatible.h"
#include "data/txn/counter.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/branch/branch_internal.h"
#include "sql/branch/later_policies.h"
#include "sql/branch/row_copy.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/replication/subscription.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/schema_log.h"
#include "sql/replication/conninfo.h"
#include "sql/storage/large_objects.h"

struct database_copy {
    struct branching *branching;
    const struct branch_part *part;
    struct error *err;
    uint32_t from, to;        /* the databases' own tables */
    struct map storage_ids;   /* a set: those that the copied objects use */
    struct buf storage_list;  /* uint32_t: the same */
    struct map erasable;      /* a set: 1 + the home_oid of each table that has garbage among the keys to be copied */
    struct map garbage;       /* a set: the storage ids whose keys are garbage in placed tables */
    struct map kinds;         /* the enum placement_kind of each placed table, by its home_oid */
    enum placement_kind kind; /* of the one that is being copied */
    struct map schemas;       /* their names, by oid */
    struct buf homes;         /* uint32_t: for each placed table its group_oid, and then its home_oid */
    struct buf
        sampled_apart; /* uint32_t: the home_oid and the storage id of each table whose statistics lie among its rows */
    struct buf views;  /* the stored continuous views, each lp */
    struct buf granted; /* in a branch of the past, the other objects that can have grants, each lp */
    struct later_grants later;
    struct later_policies policies;
    struct data_session *present; /* for reads outside the branch's moment, also during a scan */
    bool has_locale, has_subscriptions, has_public;
};

/* The copy then has the oid of its source, and the default database keeps what it knows about the others. */
static bool is_of_whole_project(const struct database_copy *copy) { return copy->branching->across != NULL; }
static bool is_masked(const struct database_copy *copy) { return copy->branching->purpose != COPY_WHOLE; }

/* ---- which keys are copied ---- */

static void note_storage(struct database_copy *copy, uint32_t storage_id)
{
    if (storage_id != 0 && map_set(&copy->storage_ids, storage_id, copy) == NULL)
        buf_put(&copy->storage_list, &storage_id, sizeof storage_id);
}

static void note_placement(struct database_copy *copy, const struct placement *placement)
{
    const uint32_t oids[] = {placement->group_oid, placement->home_oid};
    if (placement->kind == PLACED_IN_DATABASE) return;
    buf_put(&copy->homes, oids, sizeof oids);
    map_set(&copy->kinds, placement->home_oid, (void *)(uintptr_t)placement->kind);
}

static void note_object(struct database_copy *copy, const struct relation *object)
{
    /* What waits for a sink after a mask was computed from masked rows, and a view that stores no rows has it nowhere else. */
    bool keeps_sinks = !copy_is_before_mask(copy->branching->purpose);
    const uint32_t ids[] = {object->storage_id, object->move.storage_id, object->cache_id, object->continuous.state_id,
                            keeps_sinks ? object->continuous.sinks.state_id : 0};
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++) note_storage(copy, ids[i]);
    for (size_t i = 0; i < object->index_count; i++) {
        note_storage(copy, object->indexes[i].storage_id);
        note_storage(copy, object->indexes[i].move_storage_id);
    }
    note_placement(copy, &object->placement);
    if (table_has_home(object))
        buf_put(&copy->sampled_apart, (uint32_t[]){object->placement.home_oid, object->storage_id},
                2 * sizeof(uint32_t));
    if (object->move.storage_id != 0) note_placement(copy, &object->move.placement);
    if (object->kind == OBJECT_NAMESPACE)
        map_set(&copy->schemas, object->oid, arena_strdup(&copy->branching->work->arena, object->name));
    copy->has_locale |= object->oid == COLLATION_DEFAULT;
}

static enum status take_object(struct database_copy *copy, struct bytes stored, bool *out_is_copied, struct error *err)
{
    if (stored.n == 0) return ST_OK; /* the schema public, if it was dropped */
    struct relation *object = object_decode(stored);
    if (object == NULL) return error_set(err, ST_CORRUPT, "a definition of the database can't be decoded");
    *out_is_copied = !object->temporary && object->continuous.state_id == 0;
    if (!object->temporary) note_object(copy, object);
    if (!object->temporary && !*out_is_copied) buf_put_lp(&copy->views, stored);
    if (copy->branching->is_of_the_past && !object->temporary && privileges_all_on(object->kind) != 0) {
        later_grants_want(&copy->later, object->oid);
        if (*out_is_copied) buf_put_lp(&copy->granted, stored);
        *out_is_copied = false;
    }
    if (copy->branching->is_of_the_past && !object->temporary && object->kind == OBJECT_POLICY) {
        later_policies_note(&copy->policies, object, stored);
        buf_put_lp(&copy->granted, stored);
        *out_is_copied = false;
    }
    object_unref(object);
    return ST_OK;
}

static bool is_space_left_out(const struct database_copy *copy, uint32_t space)
{
    if (space >= OID_FIRST_USER) return map_get(&copy->storage_ids, space) == NULL;
    return space == PREFIX_KEY_CHANGED || space == PREFIX_SCHEMA_LOG || space == PREFIX_PROGRESS ||
           space == PREFIX_NOTIFICATION || space == PREFIX_DROPPED_DATABASE || space == PREFIX_FENCES ||
           (space == PREFIX_STATISTICS && is_masked(copy));
}

/* Placed tables are copied whole, so their garbage comes along, and the copy collects it. Garbage is erased without history, so the
 * replicas of a clone might each find another part of it. The storage of an index counts as garbage while it is being built. */
static bool take_garbage(struct database_copy *copy, const struct data_row *row)
{
    _Static_assert(PREFIX_OBJECT < PREFIX_GARBAGE, "the storage ids are known by now");
    uint32_t home_oid = row->value.n >= PLACEMENT_GARBAGE_BYTES ? get_be32(row->value.p) : 0;
    if (home_oid != 0 || map_get(&copy->storage_ids, get_be32(row->key.p + 4)) != NULL)
        map_set(&copy->erasable, 1 + (uint64_t)home_oid, copy);
    if (home_oid != 0) map_set(&copy->garbage, get_be32(row->key.p + 4), copy);
    return home_oid != 0;
}

/* The value that a key has in the source now. It is valid until the next call. */
static enum status read_present(struct database_copy *copy, struct bytes key, struct data_value *out, struct error *err)
{
    return data_get(copy->present, copy->from, &key, 1, DATA_NO_LOCK, DATA_LATEST, out, err);
}

/* In a branch of the past, it loses the grants that were revoked since. */
static enum status take_large_object(struct database_copy *copy, const struct data_row *row, bool *out_is_copied,
                                     struct error *err)
{
    if (!copy->branching->is_of_the_past || get_be32(row->key.p + 4) != LARGE_HEADERS) return ST_OK;
    struct relation *then = large_header_definition(row->value), *now = NULL;
    if (then == NULL) return error_set(err, ST_CORRUPT, "a large object can't be decoded");
    struct data_value present = {0};
    *out_is_copied = then->grant_count == (privileges_owner_grant(then) != NULL ? 1u : 0u);
    enum status st = *out_is_copied ? ST_OK : read_present(copy, row->key, &present, err);
    if (st == ST_OK && !*out_is_copied) {
        struct buf header = {0};
        now = large_header_definition(present.value);
        past_grants_keep_held(then, now);
        buf_put(&header, row->value.p, sizeof(uint64_t)); /* its size */
        object_encode(then, &header);
        st = data_put(copy->branching->publisher, copy->to, row->key, buf_view(&header), err);
        buf_deinit(&header);
    }
    object_unref(then);
    object_unref(now);
    return st;
}

/* The keys of outside buckets never are. */
static bool are_defaults_copied(const struct database_copy *copy, uint32_t kind)
{
    switch (kind) {
    case DEFAULT_PRIVILEGES: return !copy->branching->is_of_the_past;
    case DEFAULT_DATABASE_GRANTS: return is_of_whole_project(copy) && !copy->branching->is_of_the_past;
    case DEFAULT_COMMENT:
    case DEFAULT_SETTINGS: return is_of_whole_project(copy);
    case DEFAULT_AGEING_MARK:
    case DEFAULT_BRANCH_NAMES: return true; /* or the copy of a suffixed branch would write to that one's parent */
    default: return false;
    }
}

static enum status take_catalog_row(struct database_copy *copy, const struct data_row *row, bool *out_is_copied,
                                    struct error *err)
{
    *out_is_copied = true;
    switch (get_be32(row->key.p)) {
    case PREFIX_OBJECT:
        copy->has_public |= get_be32(row->key.p + 4) == OID_NAMESPACE_PUBLIC;
        return take_object(copy, row->value, out_is_copied, err);
    case PREFIX_LARGE_OBJECT: return take_large_object(copy, row, out_is_copied, err);
    case PREFIX_GARBAGE: *out_is_copied = take_garbage(copy, row); break;
    case PREFIX_DEFAULTS: *out_is_copied = are_defaults_copied(copy, get_be32(row->key.p + 4)); break;
    case PREFIX_SUBSCRIPTION:
        copy->has_subscriptions = true;
        *out_is_copied = false;
        break;
    default: *out_is_copied = is_of_whole_project(copy) || !database_registry_has_key(row->key); break;
    }
    return ST_OK;
}

static enum status filter_own_row(void *ctx, const struct data_row *row, struct buf *resume, struct error *err)
{
    struct database_copy *copy = ctx;
    uint32_t space = get_be32(row->key.p);
    bool is_copied = !is_space_left_out(copy, space);
    if (!is_copied && space != UINT32_MAX) {
        buf_put_be32(resume, space + 1);
        return ST_OK;
    }
    enum status st = space < OID_FIRST_USER ? take_catalog_row(copy, row, &is_copied, err) : ST_OK;
    if (is_copied) return st;
    buf_put_bytes(resume, row->key);
    buf_put_u8(resume, 0);
    return st;
}

/* No client reads garbage, but a split could make one of its keys a boundary. A hashed table's boundaries are hashes. */
static enum status filter_placed_row(void *ctx, const struct data_row *row, struct buf *resume, struct error *err)
{
    const struct database_copy *copy = ctx;
    if (copy->kind == PLACED_BY_HASH || row->key.n < 4 || get_be32(row->key.p) < OID_FIRST_USER) return ST_OK;
    uint32_t storage_id = get_be32(copy->kind == PLACED_BY_RANGE ? row->key.p + row->key.n - 4 : row->key.p);
    if (map_get(&copy->garbage, storage_id) == NULL || map_get(&copy->storage_ids, storage_id) != NULL) return ST_OK;
    buf_put_bytes(resume, row->key);
    buf_put_u8(resume, 0);
    return ST_OK;
}

/* ---- tables ---- */

static int compare_ids(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

/* The id 0 stands for either end of the table. */
static void put_bound(uint32_t storage_id, struct buf *out)
{
    uint8_t key[4];
    put_be32(key, storage_id);
    buf_put_lp(out, bytes_of(key, storage_id != 0 ? sizeof key : 0));
}

static void put_storage_ranges(struct database_copy *copy, struct buf *out)
{
    uint32_t *ids = BUF_ITEMS(copy->storage_list, uint32_t);
    size_t count = BUF_COUNT(copy->storage_list, uint32_t);
    if (count != 0) qsort(ids, count, sizeof *ids, compare_ids);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || ids[i - 1] + 1 != ids[i]) put_bound(ids[i], out);
        if (i + 1 == count || ids[i] + 1 != ids[i + 1]) put_bound(ids[i] + 1, out);
    }
}

static enum status clone_rows(struct database_copy *copy, const struct range_copy *rows, uint32_t home_oid)
{
    struct branching *b = copy->branching;
    struct buf ranges = {0};
    if (map_get(&copy->erasable, 1 + (uint64_t)home_oid) != NULL) return branching_copy_rows(b, rows);
    if (home_oid == 0) {
        put_storage_ranges(copy, &ranges);
    } else {
        put_bound(0, &ranges);
        put_bound(0, &ranges);
    }
    enum status st = branching_clone_rows(b, rows, buf_view(&ranges));
    buf_deinit(&ranges);
    return st;
}

/* The definitions are never cloned, as they say what else is. */
static enum status copy_own_rows(struct database_copy *copy, struct range_copy rows, bool is_cloned)
{
    struct branching *b = copy->branching;
    uint8_t after_catalog[4];
    put_be32(after_catalog, OID_FIRST_USER);
    copy->to = rows.load.table;
    copy->from = rows.from;
    rows.filter = filter_own_row;
    rows.ctx = copy;
    rows.ordered_below = bytes_of(after_catalog, sizeof after_catalog);
    if (is_cloned) rows.range.hi = rows.ordered_below;
    enum status st = branching_copy_rows(b, &rows);
    rows.range = (struct data_range){.lo = rows.ordered_below};
    return st == ST_OK && is_cloned ? clone_rows(copy, &rows, 0) : st;
}

/* As the cluster's catalog has it. A home_oid of 0 stands for the database's own table. */
static void name_table(char out[TABLE_NAME_MAX + 1], uint64_t database_oid, uint32_t home_oid)
{
    struct database_table_name own;
    int length = snprintf(out, TABLE_NAME_MAX + 1, "%c%s", TABLE_INTERNAL_MARK,
                          database_table_name(&own, (uint32_t)database_oid));
    if (home_oid != 0) snprintf(out + length, TABLE_NAME_MAX + 1 - (size_t)length, ".%u", home_oid);
}

/* Statistics are never read in the past, so deleting them is enough. */
static enum status delete_statistics(struct database_copy *copy, uint32_t home_oid, uint32_t table)
{
    const uint32_t *ids = BUF_ITEMS(copy->sampled_apart, uint32_t);
    struct catalog_key key;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(copy->sampled_apart, uint32_t); i += 2)
        if (ids[i] == home_oid)
            st = data_delete(copy->branching->publisher, table, catalog_key(&key, PREFIX_STATISTICS, ids[i + 1]),
                             copy->err);
    return st;
}

static enum status copy_table(struct database_copy *copy, uint32_t home_oid, uint32_t group_oid)
{
    struct branching *b = copy->branching;
    struct branch_work *work = b->work;
    char source_name[TABLE_NAME_MAX + 1];
    uint32_t from;
    bool is_cloned = false;
    name_table(source_name, copy->part->source_id, home_oid);
    enum status st = data_internal_table_open(work->session, source_name + 1, &from, copy->err);
    if (st != ST_OK) return st == ST_NOT_FOUND && home_oid != 0 ? ST_TOO_OLD : st; /* it has been dropped since */
    const struct catalog_table *source = gate_table(branch_work_gate(work), from);
    struct table_definition definition = source->is;
    name_table(definition.name, copy->part->id, home_oid);
    if (definition.colocated[0] != 0) name_table(definition.colocated, copy->part->id, group_oid);
    struct range_copy rows;
    st = branching_create_table(b, source, definition, &rows, &is_cloned);
    if (st != ST_OK) return st;
    if (home_oid == 0) return copy_own_rows(copy, rows, is_cloned);
    if (copy_is_after_mask(b->purpose)) {
        copy->kind = (enum placement_kind)(uintptr_t)map_get(&copy->kinds, home_oid);
        rows.filter = copy->kind != PLACED_IN_DATABASE ? filter_placed_row : NULL;
        rows.ctx = copy;
    }
    st = is_cloned ? clone_rows(copy, &rows, home_oid) : branching_copy_rows(b, &rows);
    return st == ST_OK && is_masked(copy) ? delete_statistics(copy, home_oid, rows.load.table) : st;
}

static enum status copy_placed_tables(struct database_copy *copy)
{
    const uint32_t *oids = BUF_ITEMS(copy->homes, uint32_t);
    struct map copied = {0};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(copy->homes, uint32_t); i++)
        if (map_set(&copied, oids[i], copy) == NULL) st = copy_table(copy, oids[i], oids[i - i % 2]);
    map_deinit(&copied);
    return st;
}

/* ---- what differs in the copy ---- */

/* `since` is from the note of the row that it was decoded from, or 0. The hash in a placed table's marker covers that note. */
static enum status put_object(struct database_copy *copy, const struct relation *object, uint64_t since)
{
    struct catalog_key key;
    struct buf stored = {0};
    if (since != 0) compatible_note_put(&stored, since);
    object_encode(object, &stored);
    enum status st = data_put(copy->branching->publisher, copy->to, catalog_key(&key, PREFIX_OBJECT, object->oid),
                              buf_view(&stored), copy->err);
    buf_deinit(&stored);
    return st;
}

/* The schema has no row until it is changed, which may have been by a later REVOKE. */
static void take_original_public(struct database_copy *copy)
{
    struct relation *public = schema_original_public();
    struct buf stored = {0};
    object_encode(public, &stored);
    buf_put_lp(&copy->granted, buf_view(&stored));
    later_grants_want(&copy->later, public->oid);
    buf_deinit(&stored);
    object_unref(public);
}

/* The present policies may name columns and functions that did not exist then. So a table whose policies have changed gets none, and
 * with that it shows its rows to nobody whom policies bind. */
static void secure_as_now(struct database_copy *copy, struct relation *then)
{
    const struct relation *now = later_grants_form(&copy->later, then->oid);
    if (now == NULL || !now->row_security) return;
    if (!then->row_security || later_policies_differ(&copy->policies, then->oid))
        sql_txn_notice(
            copy->branching->txn, "NOTICE", "00000",
            "the row-level security of table \"%s\" has changed since that time, so the branch hides its rows "
            "from ordinary users until you create policies there",
            then->name);
    then->row_security = true;
    then->forces_row_security |= now->forces_row_security;
}

/* A branch of the past takes these as they are now, so that it gives no access that was taken away since. */
static enum status put_present_defaults(struct database_copy *copy, enum default_kind kind)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, kind);
    struct data_value present;
    enum status st = read_present(copy, key, &present, copy->err);
    return st == ST_OK && present.found ? data_put(copy->branching->publisher, copy->to, key, present.value, copy->err)
                                        : st;
}

/* They lose the grants that were revoked after the branch's moment, and the row policies that were changed since. */
static enum status put_granted_objects(struct database_copy *copy)
{
    struct branching *b = copy->branching;
    if (b->is_of_the_past && !copy->has_public) take_original_public(copy);
    enum status st = later_grants_read(&copy->later, copy->present, copy->from, b->branch->moment, copy->err);
    if (st == ST_OK && b->is_of_the_past)
        st = later_policies_read(&copy->policies, copy->present, copy->from, copy->err);
    for (struct reader in = reader_of(buf_view(&copy->granted)); st == ST_OK && reader_left(&in) != 0;) {
        struct bytes stored = reader_lp(&in);
        struct relation *object = object_decode(stored);
        later_grants_apply(&copy->later, object);
        if (object->kind == OBJECT_TABLE) secure_as_now(copy, object);
        if (object->kind != OBJECT_POLICY || !later_policies_differ(&copy->policies, object->namespace_oid))
            st = put_object(copy, object, compatible_since(stored));
        object_unref(object);
        if (st == ST_OK) st = data_yield(b->txn->data, copy->err);
    }
    return st;
}

/* A view keeps its state, and gets a job of its own. That finds no change feed since its checkpoint, and so compares all rows once. */
static enum status start_view(struct database_copy *copy, struct bytes stored)
{
    struct branch_work *work = copy->branching->work;
    struct relation *view = object_decode(stored);
    const char *schema = map_get(&copy->schemas, view->namespace_oid);
    const char *name = arena_printf(&work->arena, "%s.%s", schema != NULL ? schema : "public", view->name);
    later_grants_apply(&copy->later, view);
    if (!is_of_whole_project(copy) || copy->branching->purpose == COPY_BEFORE_SCRIPT)
        view->continuous.sinks.are_off = view->continuous.sinks.state_id != 0;
    if (copy_is_before_mask(copy->branching->purpose) && view->continuous.sinks.files != NULL)
        buf_put(&copy->branching->sink_directories,
                &(const char *){arena_strdup(&work->arena, view->continuous.sinks.files)}, sizeof(const char *));
    enum status st = work->engine->options.start_view(copy->branching->publisher, copy->part->name, view->oid, name,
                                                      &view->continuous.job, copy->err);
    if (st == ST_OK) st = put_object(copy, view, compatible_since(stored));
    object_unref(view);
    return st;
}

/* Without a stored locale, a database has one that depends on its oid. */
static enum status store_locale(struct database_copy *copy)
{
    struct collation_definition locale;
    struct sql_error cause;
    if (!locale_of_database(copy->branching->txn, &copy->branching->work->arena, (uint32_t)copy->part->source_id,
                            &locale, &cause))
        return error_set(copy->err, ST_UNAVAILABLE, "%s", cause.message);
    struct relation *object = locale_object(&locale);
    enum status st = put_object(copy, object, 0);
    object_unref(object);
    return st;
}

/* As in a dump, it has no tables until it is refreshed. */
static bool put_detached(const struct subscription_store *to, const struct subscription *source)
{
    struct conninfo info;
    if (!conninfo_parse(source->connection, to->arena, &info, to->err)) return false;
    info.values[CONNINFO_PASSWORD] = info.values[CONNINFO_PASSWORD_FILE] = NULL;
    return subscription_put(
        to, &(struct subscription){source->oid, source->name, conninfo_format(&info, false, to->arena), .slot = "",
                                   source->synchronous_commit, source->publications, source->publication_count,
                                   source->flags, .error = "", .sqlstate = ""});
}

static enum status detach_subscriptions(struct database_copy *copy)
{
    struct branching *b = copy->branching;
    struct sql_error cause;
    struct subscription_store from = {b->txn, b->reader, copy->from, &b->work->arena, &cause};
    struct subscription_store to = {b->txn, b->publisher, copy->to, &b->work->arena, &cause};
    struct subscription *all;
    size_t count;
    bool ok = subscription_list(&from, &all, &count);
    for (size_t i = 0; ok && i < count; i++) ok = put_detached(&to, &all[i]);
    return ok ? ST_OK
              : error_set(copy->err, ST_UNAVAILABLE, "the subscriptions can't be copied: %.300s", cause.message);
}

/* A sequence that was in use a moment ago has a ceiling in its key, and its copy would begin with a gap. */
enum status database_settle_sequences(struct branching *b, uint32_t database_oid)
{
    struct branch_work *work = b->work;
    struct database_table_name name;
    struct catalog_key key;
    const struct data_row *rows;
    size_t count;
    uint32_t table;
    enum status st = data_internal_table(work->session, database_table_name(&name, database_oid), &table, &work->err);
    if (st != ST_OK || b->is_of_the_past) return st;
    struct data_cursor *cursor = data_scan(work->session, table, catalog_range(&key, PREFIX_SEQUENCE), DATA_KEYS_ONLY,
                                           0);
    while ((st = data_next(cursor, &rows, &count, &work->err)) == ST_OK && count > 0)
        for (size_t i = 0; i < count; i++) data_counter_settle(work->session, table, rows[i].key);
    data_cursor_close(cursor);
    return st;
}

enum status database_copy(struct branching *b, struct branch_part *part)
{
    struct database_copy copy = {b, part, &b->work->err, .present = data_session_fork(b->work->session)};
    enum status st = copy_table(&copy, 0, 0);
    if (st == ST_OK) st = copy_placed_tables(&copy);
    if (st == ST_OK) st = put_granted_objects(&copy);
    if (st == ST_OK && b->is_of_the_past) st = put_present_defaults(&copy, DEFAULT_PRIVILEGES);
    if (st == ST_OK && b->is_of_the_past) st = put_present_defaults(&copy, DEFAULT_DATABASE_GRANTS);
    for (struct reader in = reader_of(buf_view(&copy.views)); st == ST_OK && reader_left(&in) != 0;)
        st = start_view(&copy, reader_lp(&in));
    if (st == ST_OK && !copy.has_locale && !is_of_whole_project(&copy)) st = store_locale(&copy);
    if (st == ST_OK && copy.has_subscriptions && is_of_whole_project(&copy)) st = detach_subscriptions(&copy);
    map_deinit(&copy.storage_ids);
    buf_deinit(&copy.storage_list);
    map_deinit(&copy.erasable);
    map_deinit(&copy.garbage);
    map_deinit(&copy.kinds);
    map_deinit(&copy.schemas);
    buf_deinit(&copy.homes);
    buf_deinit(&copy.sampled_apart);
    buf_deinit(&copy.views);
    buf_deinit(&copy.granted);
    later_grants_deinit(&copy.later);
    later_policies_deinit(&copy.policies);
    data_session_close(copy.present);
    return st;
}
