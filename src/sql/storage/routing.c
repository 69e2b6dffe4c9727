/* routing.c - passes the locks and changes of a table with PARTITION BY on to its partitions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/routing.h"

#include "base/mem.h"
#include "scalar/expr/builder.h"
#include "sql/storage/across.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/triggers.h"

const struct relation *table_of_key(struct sql_txn *txn, struct bytes key)
{
    const struct relation *table;
    for (uint32_t after = 0;
         key.n >= PREFIX_BYTES &&
         (table = schema_next_linked(&txn->names, link_of_id(LINK_STORAGE, get_be32(key.p)), &after)) != NULL;)
        if (table->kind == OBJECT_TABLE && table->storage_id == get_be32(key.p)) return table;
    return NULL;
}

bool routed_lock_rows(struct sql_txn *txn, struct table_row *rows, size_t count, enum row_lock_mode mode,
                      enum row_lock_wait wait, struct arena *arena, enum row_lock_outcome *outcomes,
                      struct sql_error *err)
{
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && get_be32(rows[end].key.p) == get_be32(rows[first].key.p)) end++;
        const struct relation *table = table_of_key(txn, rows[first].key);
        if (table == NULL) return sql_txn_stale(txn, err);
        if (!table_lock_rows(txn, table, rows + first, end - first, mode, wait, arena, outcomes + first, err))
            return false;
    }
    return true;
}

/* ---- changes ---- */

struct router {
    struct sql_txn *txn;
    const struct relation *parent;
    struct map writers; /* by the oid of a partition that has rows */
    struct buf scratch;
    bool rewriting;
    const struct column *random_column;
};

struct router *router_new(struct sql_txn *txn, const struct relation *parent)
{
    struct router router = {txn, parent};
    return mem_copy(&router, sizeof router);
}

void router_set_rewriting(struct router *router) { router->rewriting = true; }

void router_set_random_column(struct router *router, const struct column *column) { router->random_column = column; }

void router_free(struct router *router)
{
    uint64_t oid;
    void *writer;
    if (router == NULL) return;
    for (size_t at = 0; map_each(&router->writers, &at, &oid, &writer);) table_writer_close(writer);
    map_deinit(&router->writers);
    buf_deinit(&router->scratch);
    mem_free(router);
}

/* Gives the row, followed by the values of the parent's key expressions if it has any. */
static bool with_key_values(struct sql_txn *txn, const struct relation *parent, const struct value *row,
                            struct arena *arena, const struct value **out, struct sql_error *err)
{
    size_t count = partition_expression_count(parent);
    *out = row;
    if (count == 0) return true;
    struct value *longer = ARENA_ARRAY(arena, struct value, parent->column_count + count);
    *out = memcpy(longer, row, parent->column_count * sizeof *row);
    for (size_t i = 0; i < count; i++) {
        struct partition_expression *key = &parent->partitioning->expressions[i];
        struct row_expression_options options = {.relation = parent, .clause = "partition key expressions"};
        if (key->sql == NULL) continue;
        if ((key->bound == NULL &&
             !row_expression_parse(txn, key->sql, &options, object_arena(parent), &key->bound, err)) ||
            !row_expression_eval(txn, key->bound, row, arena, &longer[parent->column_count + i], err))
            return false;
    }
    return true;
}

static bool fail_unknown_region(struct sql_txn *txn, const struct relation *parent, const struct value *row,
                                struct sql_error *err)
{
    int position = partition_key_column(parent, 0);
    const struct column *column = &parent->columns[position];
    if (row[position].null)
        return sql_fail(err, "23502", "null value in column \"%s\", which names the region of a row of \"%s\"",
                        column->name, parent->name);
    struct sql_context context = sql_txn_local_context(txn, &txn->arena, err);
    const char *value = value_describe(&context, column->type, row[position]);
    sql_error_set(err, "23514", "table \"%s\" has no region \"%.64s\"", parent->name, value);
    return sql_hint(err,
                    "After a region has joined the cluster, run ALTER TABLE ... SET LOCALITY REGIONAL BY ROW again.");
}

static bool route(struct router *router, const struct value *row, const struct relation **out, struct sql_error *err)
{
    for (*out = router->parent; relation_is_partitioned(*out);) {
        const struct relation *parent = *out;
        const struct value *keyed;
        struct arena arena = {0};
        bool ok = with_key_values(router->txn, parent, row, &arena, &keyed, err);
        if (ok) *out = partition_for_row(&router->txn->names, parent, keyed, &router->scratch);
        arena_deinit(&arena);
        if (!ok) return false;
        if (*out == NULL) catalog_guard(router->txn, parent);
        if (*out == NULL && table_is_by_region(parent)) return fail_unknown_region(router->txn, parent, row, err);
        if (*out == NULL) return sql_fail(err, "23514", "no partition of relation \"%s\" found for row", parent->name);
    }
    return true;
}

/* A COPY or a transaction block can't be run again, so it must not open a partition that a load is about to give new storage. */
static bool await_load(struct router *router, const struct relation **table, struct sql_error *err)
{
    struct sql_txn *txn = router->txn;
    const struct schema_view *view = txn->names.view;
    bool is_copy = txn->run->irrevocable && txn->storage->streaming;
    if (!(is_copy ? load_await : storage_await_loads_in_block)(txn, *table, err)) return false;
    if (!is_copy && txn->names.view == view) return true;
    *table = schema_object(&txn->names, (*table)->oid);
    bool same_parent = schema_object(&txn->names, router->parent->oid) == router->parent;
    return (*table != NULL && same_parent) || sql_txn_stale(txn, err);
}

static bool writer_of(struct router *router, const struct relation *table, struct table_writer **out,
                      struct sql_error *err)
{
    if (table == NULL) {
        sql_txn_stale(router->txn, err);
        return false;
    }
    *out = map_get(&router->writers, table->oid);
    if (*out != NULL) return true;
    if (!await_load(router, &table, err) || !table_writer_open_authorized(router->txn, table, out, err)) return false;
    map_set(&router->writers, table->oid, *out);
    writer_set_random_column(*out, router->random_column);
    if (router->rewriting) writer_set_rewriting(*out);
    else triggers_route(router->txn, router->parent, table);
    return true;
}

bool router_fire_before(struct router *router, const struct table_row *old, struct value *values, struct arena *arena,
                        bool *out_kept, struct sql_error *err)
{
    const struct relation *table = old != NULL ? table_of_key(router->txn, old->key) : NULL, *after;
    struct table_writer *writer;
    if ((old == NULL && !route(router, values, &table, err)) || !writer_of(router, table, &writer, err) ||
        !table_fire_before(writer, old, values, arena, out_kept, err))
        return false;
    if (old != NULL || !*out_kept || table->trigger_count == 0) return true;
    return (route(router, values, &after, err) && after->oid == table->oid) ||
           sql_fail(err, "0A000",
                    "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported");
}

/* A row moves by a DELETE and an INSERT, with their triggers. If one of the first keeps the row, it stays as it was. */
bool router_change(struct router *router, const struct table_row *old, struct value *values, struct sql_error *err)
{
    const struct relation *from = old != NULL ? table_of_key(router->txn, old->key) : NULL, *to = NULL;
    struct table_writer *writer;
    if (values != NULL && !route(router, values, &to, err)) return false;
    if (old == NULL) return writer_of(router, to, &writer, err) && table_insert(writer, values, err);
    if (!writer_of(router, from, &writer, err)) return false;
    if (to == NULL) return table_delete(writer, old, err);
    if (from->oid == to->oid) return table_update(writer, old, values, err);
    uint64_t skipped = table_writer_rows_skipped(writer);
    table_forget_fired(writer);
    if (!table_move_out(writer, old, (struct row_move){to, values}, err)) return false;
    if (table_writer_rows_skipped(writer) != skipped) return true;
    if (!storage_note_key_change(router->txn, from, err) || !writer_of(router, to, &writer, err)) return false;
    table_forget_fired(writer);
    return table_insert(writer, values, err);
}

static bool find_conflict_in(struct router *router, const struct relation *table, const struct index *index,
                             const struct value *values, bool for_update, struct arena *arena, struct table_row *out,
                             struct sql_error *err)
{
    struct table_writer *writer;
    return writer_of(router, table, &writer, err) &&
           (partition_index(table, index) == NULL ||
            writer_find_conflict(writer, partition_index(table, index), values, for_update, arena, out, err));
}

/* A row that is found needs no lock in any other region. See across.h. */
static bool find_conflict_across(struct router *router, const struct relation *target, const struct index *index,
                                 const struct value *values, bool for_update, struct arena *arena,
                                 struct table_row *out, struct sql_error *err)
{
    static const uint8_t no_row[PREFIX_BYTES];
    const struct relation *holder;
    enum entry_kind kind;
    if (partition_index(target, index) == NULL) return true;
    if (!index_entry(router->txn, target, partition_index(target, index), values, bytes_of(no_row, sizeof no_row),
                     arena, &router->scratch, &kind, err))
        return false;
    if (kind != ENTRY_UNIQUE) return true;
    struct bytes key = buf_view(&router->scratch);
    if (!across_find(router->txn, router->parent, index, &key, 1, DATA_LATEST, &holder, err) ||
        (holder != NULL && !find_conflict_in(router, holder, index, values, for_update, arena, out, err)))
        return false;
    for (size_t i = 0; out->values == NULL && i < partition_count(router->parent); i++)
        if (!find_conflict_in(router, partition_at(&router->txn->names, router->parent, i), index, values, for_update,
                              arena, out, err))
            return false;
    return true;
}

bool router_find_conflict(struct router *router, struct value *values, const struct index *const *arbiters,
                          size_t arbiter_count, bool for_update, struct arena *arena, struct table_row *out,
                          struct sql_error *err)
{
    const struct relation *table;
    struct table_writer *writer;
    if (!route(router, values, &table, err) || !writer_of(router, table, &writer, err)) return false;
    const struct relation *parent = router->parent;
    *out = (struct table_row){0};
    if (table_is_by_region(parent) && !writer_complete_row(writer, values, arena, err)) return false;
    for (size_t i = 0; table_is_by_region(parent) && i < (arbiter_count > 0 ? arbiter_count : parent->index_count);
         i++) {
        const struct index *index = arbiter_count > 0 ? arbiters[i] : &parent->indexes[i];
        if (index_crosses_regions(parent, index) &&
            !find_conflict_across(router, table, index, values, for_update, arena, out, err))
            return false;
        if (out->values != NULL) return pending_make_room(router->txn, err);
    }
    const struct index **own = ARENA_ARRAY(arena, const struct index *, arbiter_count);
    for (size_t i = 0; i < arbiter_count; i++)
        if ((own[i] = partition_index(table, arbiters[i])) == NULL)
            return sql_fail(err, "42P10", "partition \"%s\" has no index for \"%s\"", table->name, arbiters[i]->name);
    return table_find_conflict(writer, values, own, arbiter_count, for_update, arena, out, err);
}

bool router_finish(struct router *router, struct sql_error *err)
{
    uint64_t oid;
    void *writer;
    for (size_t at = 0; map_each(&router->writers, &at, &oid, &writer);)
        if (!table_writer_finish(writer, err)) return false;
    return true;
}

/* ---- what a partition may hold ---- */

uint32_t partition_root_oid(struct sql_txn *txn, const struct relation *table)
{
    const struct relation *parent;
    while (partition_parent_oid(table) != 0 &&
           (parent = schema_object(&txn->names, partition_parent_oid(table))) != NULL)
        table = parent;
    return table->oid;
}

void partition_guard_ancestors(struct sql_txn *txn, const struct relation *table)
{
    while (partition_parent_oid(table) != 0 &&
           (table = schema_object(&txn->names, partition_parent_oid(table))) != NULL)
        catalog_guard(txn, table);
}

bool partition_check_row(struct sql_txn *txn, const struct relation *table, const struct value *row,
                         struct buf *scratch, struct sql_error *err)
{
    for (const struct relation *part = table, *parent; partition_parent_oid(part) != 0; part = parent) {
        const struct partition_bound *bound = &part->partitioning->bound;
        parent = schema_object(&txn->names, partition_parent_oid(part));
        if (parent == NULL) return sql_txn_stale(txn, err);
        const struct value *keyed;
        struct arena arena = {0};
        bool ok = with_key_values(txn, parent, row, &arena, &keyed, err),
             whole = ok && partition_key_of(parent, keyed, scratch);
        const struct relation *routed = ok && bound->is_default ? partition_for_row(&txn->names, parent, keyed, scratch)
                                                                : NULL;
        arena_deinit(&arena);
        if (!ok) return false;
        if (routed != NULL ? routed->oid != part->oid
                           : !partition_bound_holds(parent->partitioning->strategy, bound, buf_view(scratch), whole))
            return sql_fail(err, "23514", "a row of relation \"%s\" violates its partition constraint", table->name);
    }
    return true;
}
