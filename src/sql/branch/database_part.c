/* database_part.c - a SQL database as a part of a branch: its name, and what the default database keeps about it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The copy's tables are named by a new oid, so no client finds them until the publishing commit gives that oid a name. */
#include "data/txn/counter.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/branch/branch_internal.h"
#include "sql/catalog/database_registry.h"
#include "sql/catalog/defaults.h"

static enum status open_source(struct branch_work *work, const struct branch_part *part, uint32_t *out_table)
{
    struct database_table_name name;
    return data_internal_table(work->session, database_table_name(&name, (uint32_t)part->source_id), out_table,
                               &work->err);
}

static enum status open_database(struct branching *b, struct branch_part *part)
{
    struct branch_work *work = b->work;
    uint32_t source_oid = 0, oid = 0, own_table;
    if (strlen(part->name) > DATABASE_NAME_MAX)
        return error_set(&work->err, ST_INVALID, "the name of database \"%s\" would be longer than %d bytes",
                         part->name, DATABASE_NAME_MAX);
    enum status st = database_registry_find(work->session, part->source, &source_oid, &work->err);
    part->source_id = source_oid;
    if (st == ST_OK) st = open_source(work, part, &own_table);
    if (st == ST_OK) st = database_registry_new_oid(work->session, &oid, &work->err);
    part->id = oid;
    const struct catalog *catalog = gate_catalog(branch_work_gate(work));
    for (const struct catalog_table *table = catalog->tables;
         st == ST_OK && table < catalog->tables + catalog->table_count; table++)
        if (definition_is_internal(&table->is) &&
            definition_project(&table->is) == data_project(data_of(work->session)) &&
            database_oid_of_table(table->is.name) == source_oid)
            buf_put(&b->tables, &table->id, sizeof table->id);
    return st;
}

/* A sequence that was in use a moment ago has a ceiling in its key, and its copy would begin with a gap. */
static enum status settle_sequences(struct branching *b, struct branch_part *part)
{
    struct branch_work *work = b->work;
    struct catalog_key key;
    const struct data_row *rows;
    size_t count;
    uint32_t table;
    enum status st = open_source(work, part, &table);
    if (st != ST_OK || b->is_of_the_past) return st;
    struct data_cursor *cursor = data_scan(work->session, table, catalog_range(&key, PREFIX_SEQUENCE), DATA_KEYS_ONLY,
                                           0);
    while ((st = data_next(cursor, &rows, &count, &work->err)) == ST_OK && count > 0)
        for (size_t i = 0; i < count; i++) data_counter_settle(work->session, table, rows[i].key);
    data_cursor_close(cursor);
    return st;
}

/* An undo gives a database a name anew, and perhaps another. */
static enum status find_earlier_name(struct branching *b, const struct branch_part *part, uint32_t registry,
                                     bool *out_found)
{
    struct catalog_key key;
    const struct data_row *rows;
    size_t count;
    enum status st;
    struct data_cursor *cursor = data_scan(b->reader, registry, catalog_range(&key, PREFIX_DATABASE), 0, 0);
    while ((st = data_next(cursor, &rows, &count, &b->work->err)) == ST_OK && count > 0)
        for (size_t i = 0; i < count; i++)
            *out_found = *out_found || (rows[i].value.n == 4 && get_be32(rows[i].value.p) == part->source_id);
    data_cursor_close(cursor);
    return st;
}

/* Before it had its name, the source may itself have been a copy that was half filled. */
static enum status check_existed(struct branching *b, const struct branch_part *part)
{
    struct branch_work *work = b->work;
    struct buf storage = {0};
    struct data_value named = {0};
    uint32_t registry;
    database_registry_key(part->source, &storage);
    struct bytes key = buf_view(&storage);
    enum status st = database_registry_open(work->session, &registry, &work->err);
    if (st == ST_OK) st = data_get(work->session, registry, &key, 1, DATA_NO_LOCK, DATA_LATEST, &named, &work->err);
    buf_deinit(&storage);
    if (st != ST_OK || named.version <= b->branch->moment) return st;
    bool had_name = false;
    st = find_earlier_name(b, part, registry, &had_name);
    if (st == ST_TOO_OLD)
        return error_set(
            &work->err, ST_NOT_FOUND,
            "database \"%s\" did not exist at that time, or has been dropped and brought back since, which only the retention of database \"" SQL_DEFAULT_DATABASE
            "\" can tell",
            part->source);
    if (st != ST_OK || had_name) return st;
    return error_set(&work->err, ST_NOT_FOUND, "database \"%s\" did not exist at that time", part->source);
}

static enum status probe_database(struct branching *b, struct branch_part *part)
{
    struct catalog_key key;
    const struct data_row *rows;
    size_t count;
    uint32_t table;
    enum status st = b->is_of_the_past ? check_existed(b, part) : ST_OK;
    if (st == ST_OK) st = open_source(b->work, part, &table);
    if (st != ST_OK || !b->is_of_the_past) return st;
    struct data_cursor *cursor = data_scan(b->reader, table, catalog_range(&key, PREFIX_OBJECT), DATA_KEYS_ONLY, 1);
    st = data_next(cursor, &rows, &count, &b->work->err);
    data_cursor_close(cursor);
    return st;
}

/* ---- its name ---- */

static enum status publish_database(struct branching *b, struct branch_part *part)
{
    enum status st = database_registry_name(b->publisher, part->name, (uint32_t)part->id, &b->work->err);
    if (st != ST_OK || branch_is_template(b->branch)) return st;
    return defaults_copy_database(b->publisher, (uint32_t)part->source_id, (uint32_t)part->id, &b->work->err);
}

static enum status remove_database(struct branch_work *work, const struct branch *branch,
                                   const struct branch_part *part)
{
    uint32_t oid = (uint32_t)part->id, named;
    ASSERT(oid >= OID_FIRST_USER);
    if (branch->state == BRANCH_ABANDONED) return database_drop_tables(work->session, oid, &work->err);
    enum status st = database_registry_find(work->session, part->name, &named, &work->err);
    if (st == ST_OK && named == oid) st = database_remove(work->session, part->name, named, &work->err);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    /* Branches come and go too quickly to leave this to the end of the retention, except after a failure. */
    (void)!defaults_forget_database(data_of(work->session), oid, &(struct error){0});
    return ST_OK;
}

static bool has_database(const struct branch *branch, uint32_t oid)
{
    for (size_t i = 0; i < branch->part_count; i++)
        if (branch->parts[i].kind == BRANCH_DATABASE && branch->parts[i].id == oid) return true;
    return false;
}

/* The copy of a template gets no grants, so collections of its name do not matter. */
enum status check_database_name(struct branch_work *work, const struct branch *branch, const struct branch_part *part)
{
    uint32_t oid;
    enum status st = database_registry_find(work->session, part->name, &oid, &work->err);
    if (st == ST_OK && !has_database(branch, oid)) return part_name_is_taken(work, BRANCH_DATABASE, part->name);
    if (st != ST_NOT_FOUND) return st;
    return branch->state == BRANCH_CREATING && !branch_is_template(branch) ? check_no_collections(work, part->name)
                                                                           : ST_OK;
}

const struct part_class database_part = {ON_DATABASE,
                                         open_database,
                                         settle_sequences,
                                         probe_database,
                                         .copy = database_copy,
                                         .publish = publish_database,
                                         .remove = remove_database,
                                         .check_name = check_database_name};
