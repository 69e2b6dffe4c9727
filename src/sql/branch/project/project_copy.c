/* project_copy.c - see project_copy.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   list the tables ─► hold ─► choose the moment ─► list them again ─► buckets, keys, databases, functions, documents, topics
 *
 * The copies keep their names, oids and ids, and no row has the id of a table, so rows need no translation. Two tables are left out.
 * Jobs belong to the source, and only continuous views get new ones. Without the records of suffixed branches, their parts
 * are ordinary objects in the copy. */
#include "sql/branch/project/project_copy.h"

#include "base/mutation.h"
#include "blob/files/bucket_copy.h"
#include "blob/rows.h"
#include "data/bulk/table_copy.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/changes/project_holds.h"
#include "data/projects.h"
#include "document/collection.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_project_hold.h"
#include "model/kv/kv_functions.h"
#include "router/admin/table_change.h"
#include "sql/branch/project/mask_list.h"
#include "sql/branch/project/project_copy_internal.h"
#include "sql/branch/row_copy.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/storage/bulk/load_memory.h"
#include "topic/topic.h"

/* These are the target's, so they end with it if this node fails. */
#define KEYS_HOLD  "branch.keys"
#define FILES_HOLD "branch.files"
enum { PINNED_IN_TIME_MS = 60000 }; /* with such a retention, the reader's pin keeps the history without a hold */

void publisher_begin(struct branching *b)
{
    data_see(b->publisher, data_token(b->across));
    txn_begin(b->publisher, (struct txn_options){0});
}

enum status publisher_end(struct branching *b, enum status st)
{
    data_see(b->publisher, data_token(b->across));
    if (st == ST_OK) st = txn_commit(b->publisher, &b->work->err);
    txn_abort(b->publisher);
    return st;
}

static enum status name_what_is_too_old(struct branching *b, const struct branch_part *part, enum status st)
{
    return st == ST_TOO_OLD ? part_lacks_moment(b->work, part) : st;
}

static void add_part(struct branching *b, struct buf *parts, enum branch_kind kind, struct bytes name, uint32_t id)
{
    const char *kept = arena_string(&b->work->arena, name);
    struct branch_part part = {kind, kept, kept, id, id};
    buf_put(parts, &part, sizeof part);
}

/* ---- buckets ---- */

struct bucket_listing {
    struct branching *branching;
    struct buf *parts;
};

static void note_bucket(void *ctx, const char *name, const struct bucket *bucket)
{
    const struct bucket_listing *listing = ctx;
    add_part(listing->branching, listing->parts, BRANCH_BUCKET, bytes_str(name), 0);
}

enum status list_buckets(struct branching *b, struct buf *out, uint32_t *out_table)
{
    struct blob_client client = {b->work->engine->options.files, b->work->session};
    if (data_internal_table_find(data_of(b->reader), BLOB_TABLE, out_table) != ST_OK) return ST_OK;
    enum status st = bucket_list(&client, note_bucket, &(struct bucket_listing){b, out});
    if (st != ST_OK) b->work->err = client.err;
    return st;
}

static enum status show_bucket(struct blob_client *client, void *copy) { return bucket_copy_show(client, copy); }

/* A sink names its directory as /bucket/path, or with a scheme. */
static bool lies_in_directory(const char *directory, const char *bucket, struct bytes path)
{
    const char *scheme_end = strstr(directory, "://");
    if (scheme_end != NULL) directory = scheme_end + strlen("://");
    directory += strspn(directory, "/");
    if (!bytes_equal(bytes_of(directory, strcspn(directory, "/")), bytes_str(bucket))) return false;
    directory += strlen(bucket);
    struct bytes prefix = bytes_str(directory + strspn(directory, "/"));
    while (prefix.n != 0 && prefix.p[prefix.n - 1] == '/') prefix.n--;
    return prefix.n == 0 || (path.n > prefix.n && path.p[prefix.n] == '/' && memcmp(path.p, prefix.p, prefix.n) == 0);
}

struct listed_files {
    const struct branching *branching;
    const char *bucket;
    const struct mask_entry *entry;
};

static bool is_file_wanted(const void *ctx, struct bytes path, bool is_repeat)
{
    const struct listed_files *files = ctx;
    const struct buf *directories = &files->branching->sink_directories;
    for (size_t i = 0; i < BUF_COUNT(*directories, const char *); i++)
        if (lies_in_directory(BUF_ITEMS(*directories, const char *)[i], files->bucket, path)) return false;
    if (files->branching->purpose == COPY_BEFORE_SCRIPT) return true;
    return mask_verb_of((is_repeat ? mask_rule_matching : mask_apply_patterns)(files->entry, path)) != MASK_DROP;
}

static enum status copy_bucket(struct branching *b, struct branch_part *part)
{
    struct blob_client client = {data_servers(data_of(b->publisher))->files, b->publisher};
    struct bucket_copy copy = {part->source, part->name, b->branch->id, b->reader, b->txn->data};
    struct listed_files files = {b, part->source};
    if (copy_is_before_mask(b->purpose)) {
        files.entry = mask_list_find(b->list, (struct mask_object){MASK_BUCKET, .name = part->source});
        copy.wants_file = is_file_wanted;
        copy.ctx = &files;
    }
    enum status st = bucket_copy_check_source(&client, &copy);
    if (st == ST_NOT_FOUND && b->is_of_the_past) return ST_OK; /* it is newer */
    if (st == ST_OK) st = bucket_copy_fill(&client, &copy);
    if (st == ST_OK) st = blob_transact(&client, BLOB_LATEST, show_bucket, &copy);
    if (st != ST_OK) b->work->err = client.err;
    return st;
}

/* ---- key-value tables ---- */

/* Only the default project can have any but the last. */
static const char *why_not_branched(const struct catalog *catalog, const struct catalog_table *table)
{
    if (table->is.by.kind == EVERYWHERE) return "is a multi-master table, which a project can't hold";
    if (definition_replication(&table->is) == REPLICATION_PRIMARY)
        return "has primary replication, which a project can't have";
    if (keys_have_parts(table->is.by)) return "is a round-robin or salted table, which a project can't hold";
    if (table->salted_count != 0) return "has salted keys, which a project can't hold";
    return catalog_successor(catalog, table) != NULL ? "is being repartitioned" : NULL;
}

static enum status check_is_branchable(struct branching *b, const struct catalog_table *table)
{
    const char *why = why_not_branched(gate_catalog(branch_work_gate(b->work)), table);
    if (why == NULL) return ST_OK;
    return error_set(&b->work->err, ST_UNSUPPORTED, "no branch was made, because key-value table \"%s\" %s",
                     table->is.name, why);
}

static bool is_key_listed(const void *entry, struct bytes key, bool is_repeat)
{
    return mask_verb_of((is_repeat ? mask_rule_matching : mask_apply_patterns)(entry, key)) != MASK_DROP;
}

/* The copy is hidden while it is filled, so that the import does not count as a restore. */
static enum status copy_keys(struct branching *b, struct branch_part *part)
{
    struct error *err = &b->work->err;
    uint32_t from = (uint32_t)part->source_id, to = 0;
    const struct catalog_table *source = gate_table(branch_work_gate(b->work), from);
    if (source == NULL) return error_set(err, ST_NOT_FOUND, "key-value table \"%s\" was dropped", part->source);
    if (b->is_of_the_past && b->branch->moment < source->is.extra[TABLE_EXTRA_COPIED_AT])
        return error_set(err, ST_NOT_FOUND, "key-value table \"%s\" did not exist at that time", part->source);
    enum status st = check_is_branchable(b, source);
    if (st != ST_OK) return st;
    struct table_change show = {TABLE_ALTER, source->is, TABLE_GIVEN_SHOWN};
    uint64_t *extra = show.definition.extra;
    extra[TABLE_EXTRA_PROJECT] = data_project(data_of(b->publisher));
    extra[TABLE_EXTRA_BRANCH] = 0;
    extra[TABLE_EXTRA_HIDDEN] = 1;
    extra[TABLE_EXTRA_COPIED_AT] = b->branch->moment;
    struct export_reader reader = {b->across, from, MUTATION("project_copy_reads_newest_keys") ? 0 : b->branch->moment};
    if (b->purpose == COPY_BEFORE_LIST) {
        reader.wants_key = is_key_listed;
        reader.ctx = mask_list_find(b->list, (struct mask_object){MASK_KEYS, .name = part->source});
    }
    st = branching_create_like(b, from, show.definition, &to);
    if (st == ST_OK && (reader.wants_key == NULL || reader.ctx != NULL))
        st = data_copy_records(&reader, to, b->txn->data, err);
    export_reader_deinit(&reader);
    if (st == ST_OK) st = data_table_time(b->across, to, &extra[TABLE_EXTRA_COPIED_AT], err);
    data_see(b->across, extra[TABLE_EXTRA_COPIED_AT]);
    return st == ST_OK ? data_change_table(b->across, &show, err) : st;
}

/* ---- SQL databases ---- */

static enum status find_database(struct data_session *s, uint64_t oid, uint32_t *out_table)
{
    struct database_table_name name;
    return data_internal_table_find(data_of(s), database_table_name(&name, (uint32_t)oid), out_table);
}

enum status list_databases(struct branching *b, struct buf *out)
{
    struct catalog_key key;
    const struct data_row *rows;
    size_t count;
    uint32_t registry;
    enum status st;
    add_part(b, out, BRANCH_DATABASE, BYTES_LIT(SQL_DEFAULT_DATABASE), OID_DEFAULT_DATABASE);
    add_part(b, out, BRANCH_DATABASE, BYTES_LIT("postgres"), OID_POSTGRES_DATABASE);
    if (find_database(b->reader, OID_DEFAULT_DATABASE, &registry) != ST_OK) return ST_OK;
    struct data_cursor *cursor = data_scan(b->reader, registry, catalog_range(&key, PREFIX_DATABASE), 0, 0);
    while ((st = data_next(cursor, &rows, &count, &b->work->err)) == ST_OK && count != 0)
        for (const struct data_row *row = rows; row < rows + count; row++)
            if (row->value.n == 4)
                add_part(b, out, BRANCH_DATABASE, bytes_of(row->key.p + 4, row->key.n - 4), get_be32(row->value.p));
    data_cursor_close(cursor);
    return name_what_is_too_old(b, &(struct branch_part){BRANCH_DATABASE, SQL_DEFAULT_DATABASE}, st);
}

/* A database has no table before its first use, and none after its drop. */
static enum status check_is_unused(struct branching *b, const struct branch_part *part)
{
    uint32_t oid;
    enum status st = database_registry_find(b->work->session, part->source, &oid, &b->work->err);
    return st == ST_NOT_FOUND || (st == ST_OK && oid != part->source_id) ? ST_TOO_OLD : st;
}

/* DynamoDB's streams are enabled in the copied definitions, and record nothing without their hold. */
static enum status start_streams(struct branching *b, uint32_t from, uint32_t to)
{
    struct catalog_hold hold;
    for (size_t at = 0; data_next_hold(data_of(b->reader), &at, &hold);) {
        if (hold.table != from || hold.need != HOLD_NEEDS_VERSIONS || hold.window_ms == 0) continue;
        hold.table = to;
        return data_hold_ensure(b->publisher, &hold, &b->work->err);
    }
    return ST_OK;
}

static enum status copy_database(struct branching *b, struct branch_part *part)
{
    uint32_t from, to = 0;
    if (find_database(b->reader, part->source_id, &from) != ST_OK) return check_is_unused(b, part);
    publisher_begin(b);
    enum status st = database_copy(b, part);
    if (st == ST_OK && find_database(b->publisher, part->id, &to) != ST_OK)
        st = error_set(&b->work->err, ST_STOPPED, "the branch was dropped meanwhile");
    if (st == ST_OK) st = database_note_restored(b->publisher, to, &b->work->err);
    st = publisher_end(b, st);
    return st == ST_OK ? start_streams(b, from, to) : st;
}

/* ---- the moment ---- */

/* Replaces b->tables, and `parts` by the buckets and the key-value tables. A table comes after the one that it is colocated with. */
static enum status list_sources(struct branching *b, struct buf *parts)
{
    uint32_t files = 0;
    buf_clear(&b->tables);
    buf_clear(parts);
    enum status st = data_catch_up(b->work->session, &b->work->err);
    if (st == ST_OK) st = list_buckets(b, parts, &files);
    if (st != ST_OK) return st;
    if (parts->n != 0) buf_put(&b->tables, &files, sizeof files);
    const struct catalog *catalog = gate_catalog(branch_work_gate(b->work));
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++) {
        if (definition_project(&table->is) != data_project(data_of(b->reader)) || !catalog_table_is_own(table) ||
            catalog_table_is_dropped(table) || table->is.extra[TABLE_EXTRA_HIDDEN] != 0)
            continue;
        if (table->id == TABLE_CATALOG || table->id == files) continue; /* they are the whole cluster's */
        buf_put(&b->tables, &table->id, sizeof table->id);
        if (!definition_is_shown(&table->is)) continue;
        if ((st = check_is_branchable(b, table)) != ST_OK) return st;
        add_part(b, parts, BRANCH_TABLE, bytes_str(table->is.name), table->id);
    }
    return ST_OK;
}

/* The reader's pin keeps the history of internal tables. All key-value tables share one hold. */
static enum status hold_table(struct branching *b, uint32_t id)
{
    struct gate *gate = branch_work_gate(b->work);
    const struct catalog_table *table = gate_table(gate, id);
    if (table == NULL) return ST_OK;
    if (catalog_is_database(gate_catalog(gate), table))
        return database_settle_sequences(b, database_oid_of_table(table->is.name));
    struct catalog_hold keys = {KEYS_HOLD, HOLD_NOTE_ALL_KEYS, id, HOLD_NEEDS_HISTORY};
    struct catalog_hold files = {FILES_HOLD, "branch", id, HOLD_NEEDS_HISTORY};
    if (definition_is_shown(&table->is))
        return table->is.retention_ms >= PINNED_IN_TIME_MS ? ST_OK
                                                           : data_hold_ensure(b->publisher, &keys, &b->work->err);
    return strcmp(table->is.name + 1, BLOB_TABLE) == 0 ? data_hold_ensure(b->publisher, &files, &b->work->err) : ST_OK;
}

static enum status drop_hold(struct branching *b, const char *name)
{
    bool exists = data_find_hold(data_of(b->publisher), name, &(struct catalog_hold){0});
    return exists ? data_hold_drop(b->publisher, name, &b->work->err) : ST_OK;
}

static enum status begin_reading(struct branching *b)
{
    enum status st = ST_OK;
    size_t count = BUF_COUNT(b->tables, uint32_t);
    txn_abort(b->reader);
    for (size_t i = 0; st == ST_OK && i < count; i++) st = hold_table(b, BUF_ITEMS(b->tables, uint32_t)[i]);
    if (st != ST_OK) return st;
    return txn_begin_at_moment(b->reader, BUF_ITEMS(b->tables, uint32_t), count, &b->branch->moment, &b->work->err);
}

/* A table may be created and written between the first listing and the moment. The second listing has it. */
static enum status choose_moment(struct branching *b, struct buf *out_parts)
{
    struct buf first = {0};
    enum status st = list_sources(b, out_parts);
    buf_put_bytes(&first, buf_view(&b->tables));
    if (st == ST_OK) st = begin_reading(b);
    if (st == ST_OK) st = list_sources(b, out_parts);
    if (st == ST_OK && !bytes_equal(buf_view(&first), buf_view(&b->tables))) st = begin_reading(b);
    data_see(b->across, b->branch->moment + 1);
    data_see(b->publisher, b->branch->moment + 1);
    buf_deinit(&first);
    return st;
}

/* ---- all of it ---- */

static enum status put_functions(struct data_session *publisher, void *reader, struct error *err)
{
    const struct data_row *rows = NULL;
    uint32_t source = 0, target = 0;
    enum status st = data_internal_table_open(reader, FUNCTION_TABLE, &source, err);
    if (st == ST_OK) st = data_internal_table(publisher, FUNCTION_TABLE, &target, err);
    if (st != ST_OK) return st;
    struct data_cursor *cursor = data_scan(reader, source, (struct data_range){0}, 0, 0);
    for (size_t count = 1; st == ST_OK && count != 0;) {
        st = data_next(cursor, &rows, &count, err);
        for (size_t i = 0; st == ST_OK && i < count; i++)
            st = data_put(publisher, target, rows[i].key, rows[i].value, err);
    }
    data_cursor_close(cursor);
    return st;
}

/* Redis's libraries fit one transaction. They have no retention, so a copy of the past gets the present ones, as it does roles. */
static enum status copy_functions(struct branching *b)
{
    uint32_t table;
    if (data_internal_table_find(data_of(b->reader), FUNCTION_TABLE, &table) != ST_OK) return ST_OK;
    struct data_session *reader = data_session_fork(b->reader);
    data_see(reader, b->branch->moment);
    enum status st = txn_run(b->publisher, TXN_READ_COMMITTED, put_functions, reader, &b->work->err);
    data_session_close(reader);
    return st;
}

static enum status copy_documents_and_topics(struct branching *b)
{
    uint32_t table;
    enum status st = ST_OK;
    if (data_internal_table_find(data_of(b->reader), DOCUMENT_TABLE, &table) == ST_OK)
        st = copy_all_documents(b, table);
    if (st == ST_TOO_OLD)
        return error_set(&b->work->err, st,
                         "that time is beyond the retention of collections, which cairn.set_collection_retention sets");
    if (st == ST_OK && data_internal_table_find(data_of(b->reader), TOPIC_TABLE, &table) == ST_OK)
        st = copy_all_topics(b, table);
    return name_what_is_too_old(b, &(struct branch_part){BRANCH_DATABASE, SQL_DEFAULT_DATABASE}, st);
}

static enum status copy_parts(struct branching *b, const struct buf *parts)
{
    static enum status (*const copiers[BRANCH_KINDS])(struct branching *, struct branch_part *) = {
        [BRANCH_BUCKET] = copy_bucket, [BRANCH_TABLE] = copy_keys, [BRANCH_DATABASE] = copy_database};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(*parts, struct branch_part); i++) {
        struct branch_part *part = &BUF_ITEMS(*parts, struct branch_part)[i];
        st = data_yield(b->txn->data, &b->work->err);
        if (st == ST_OK) st = data_yield(b->publisher, &b->work->err);
        if (st == ST_OK) st = name_what_is_too_old(b, part, copiers[part->kind](b, part));
    }
    return st;
}

/* Before a mask the databases come first, because their views say which files are derived. */
static enum status copy_all(struct branching *b)
{
    struct buf parts = {0}, databases = {0};
    bool is_before_mask = copy_is_before_mask(b->purpose);
    enum status st = choose_moment(b, &parts);
    if (st == ST_OK) st = list_databases(b, &databases);
    if (st == ST_OK) st = copy_parts(b, is_before_mask ? &databases : &parts);
    if (st == ST_OK) st = copy_parts(b, is_before_mask ? &parts : &databases);
    buf_deinit(&parts);
    buf_deinit(&databases);
    if (st == ST_OK) st = drop_hold(b, KEYS_HOLD);
    if (st == ST_OK) st = drop_hold(b, FILES_HOLD);
    if (st == ST_OK) st = copy_functions(b);
    return st == ST_OK ? copy_documents_and_topics(b) : st;
}

enum status project_copy(struct project_copy *copy, struct error *err)
{
    struct branch_work work;
    branch_work_init(&work, copy->txn->engine);
    ASSERT(data_project(copy->target) != PROJECT_DEFAULT && copy->target != data_of(work.session));
    struct branch branch = {"project", env_random_u64(work.engine->env) | 1, .moment = copy->moment};
    struct attempts so_far = {.clone_has_failed = copy->clone_has_failed};
    struct load_memory memory = load_take_memory(copy->txn);
    struct branching b = {.work = &work,
                          .branch = &branch,
                          .txn = copy->txn,
                          .reader = data_session_fork(work.session),
                          .publisher = data_session_open(copy->target, PRINCIPAL_NODE),
                          .load.memory_bytes = memory.bytes,
                          .is_of_the_past = copy->moment != 0,
                          .so_far = &so_far,
                          .across = data_session_open(data_of_default_project(copy->target), PRINCIPAL_NODE),
                          .purpose = copy->purpose,
                          .list = copy->list};
    if (copy->purpose == COPY_BEFORE_LIST) mask_forget_matches(copy->list); /* of an earlier attempt */
    enum status st = copy_all(&b);
    if (st != ST_OK) error_set(err, st, "%s", work.err.text);
    copy->moment = branch.moment;
    copy->clone_has_failed = so_far.clone_has_failed;
    copy->filled_at = MAX(data_token(b.across), data_token(b.publisher));
    data_session_close(b.reader);
    data_session_close(b.publisher);
    data_session_close(b.across);
    buf_deinit(&b.tables);
    buf_deinit(&b.sink_directories);
    load_give_memory(memory);
    branch_work_deinit(&work);
    return st;
}
