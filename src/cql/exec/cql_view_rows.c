/* cql_view_rows.c - keeps the rows of materialized views, in the transaction that changes their base table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A view's row is a function of one stored row of the base, whatever the time. So the lock on that row orders all changes of it, and
 * a view needs no tombstones: timestamps have been compared in the base. Its marker alone says how long it lives. */
#include "base/mem.h"
#include "base/mutation.h"
#include "cql/exec/cql_internal.h"
#include "scalar/expr/heavy.h"

enum { CHANGES_MAX = 256, CHANGE_BYTES_MAX = 4 << 20 }; /* that wait for one round trip */

struct view_change {
    struct bytes position;
    struct value *values; /* NULL: it is deleted */
};

struct kept_view {
    const struct cql_view *view;
    const struct cql_table *table;
    size_t *sources; /* for each of its columns, that of the base */
    struct operand *operands;
    struct view_change *changes;
    size_t change_count;
};

struct cql_views {
    struct cql_request *request;
    const struct cql_table *base;
    struct arena arena; /* of the changes */
    bool is_new;        /* the view has no rows yet, and nobody else sees it */
    size_t count;
    struct kept_view at[];
};

static struct cql_views *views_new(struct cql_request *request, const struct cql_table *base)
{
    struct cql_views *views = mem_zalloc(sizeof *views + base->view_count * sizeof *views->at);
    views->request = request;
    views->base = base;
    arena_init(&views->arena, CQL_REQUEST_MEMORY_MAX);
    heavy_charge(&request->context, &views->arena);
    return views;
}

/* Passes over a view whose table an administrator has dropped through SQL. */
static bool add_view(struct cql_views *views, const struct cql_view *view)
{
    struct cql_request *request = views->request;
    struct scope scope = cql_scope(request, NULL);
    struct kept_view kept = {view, cql_find_view(request->txn, views->base, view)};
    if (kept.table == NULL) return true;
    kept.sources = ARENA_ARRAY(&request->arena, size_t, kept.table->column_count);
    for (size_t i = 0; i < kept.table->column_count; i++)
        if (!cql_require_column(views->base, kept.table->columns[i].name, &kept.sources[i], scope.context.error))
            return false;
    if (!cql_evaluate_operands(&scope, view->where, view->where_count, &kept.operands)) return false;
    views->at[views->count++] = kept;
    return sql_txn_poll(request->txn, scope.context.error);
}

bool cql_views_open(struct cql_request *request, const struct cql_table *base, struct cql_views **out)
{
    *out = base->view_count > 0 ? views_new(request, base) : NULL;
    for (size_t i = 0; i < base->view_count; i++)
        if (!add_view(*out, &base->views[i])) return false;
    return true;
}

void cql_views_close(struct cql_views *views)
{
    if (views == NULL) return;
    arena_deinit(&views->arena);
    mem_free(views);
}

/* ---- the row of a view ---- */

static bool is_selected(struct scope *scope, const struct kept_view *kept, bool *out)
{
    *out = true;
    for (size_t i = 0; i < kept->table->key_count; i++) *out = *out && scope->row[kept->sources[i]].value.p != NULL;
    for (size_t i = 0; *out && i < kept->view->where_count; i++) {
        const struct predicate *predicate = &kept->view->where[i];
        /* As in Cassandra, IS NOT NULL means nothing outside the view's key. */
        if (predicate->op != OP_IS_NOT_NULL && !cql_predicate_holds(scope, predicate, &kept->operands[i], true, out))
            return false;
    }
    return true;
}

static int64_t expiry_of(const struct cql_table *base, const struct kept_view *kept, const struct cql_row *row)
{
    for (size_t i = 0; i < kept->table->key_count; i++)
        if (kept->sources[i] >= base->key_count) return row->cells[kept->sources[i]].expiry;
    int64_t expiry = row->marked ? row->marker_expiry : -1;
    for (size_t i = base->key_count; i < base->column_count; i++)
        if (row->cells[i].value.p != NULL) expiry = cql_later_expiry(expiry, row->cells[i].expiry);
    return expiry;
}

/* Leaves `out` zero if the view has no row for it. The cells outside the key point into `stored`. */
static bool derive_row(struct cql_views *views, const struct kept_view *kept, const struct value *stored,
                       struct view_change *out)
{
    struct arena *arena = &views->arena;
    const struct cql_table *table = kept->table;
    struct cql_row row = cql_row_read(arena, views->base, stored, 0);
    struct scope scope = cql_scope(views->request, NULL);
    bool selected = false;
    scope.context.arena = arena;
    scope.row = row.cells;
    *out = (struct view_change){0};
    if (stored == NULL || !cql_row_is_live(views->base, &row)) return true;
    if (!is_selected(&scope, kept, &selected)) return false;
    if (!selected) return true;
    struct bytes *key = ARENA_ARRAY(arena, struct bytes, table->key_count);
    struct value *values = out->values = ARENA_ARRAY(arena, struct value, STORED_CELLS + table->column_count);
    for (size_t i = 0; i < table->column_count; i++) {
        if (i < table->key_count) key[i] = row.cells[kept->sources[i]].value;
        values[STORED_CELLS + i] = i < table->key_count
                                       ? cql_cell_store(arena, table->columns[i].type, (struct cql_cell){key[i]})
                                       : stored[STORED_CELLS + kept->sources[i]];
    }
    if (!cql_position_of(&scope.context, table, key, &out->position)) return false;
    int64_t expiry = expiry_of(views->base, kept, &row);
    values[STORED_POSITION] = value_bytes(out->position);
    values[STORED_MARKER] = value_int(expiry);
    values[STORED_EXPIRY] = expiry != 0 ? value_int(expiry) : value_null();
    return true;
}

static bool is_same_row(const struct cql_table *table, const struct value *a, const struct value *b)
{
    for (size_t i = STORED_CELLS; i < STORED_CELLS + table->column_count; i++)
        if (a[i].null != b[i].null || (!a[i].null && !bytes_equal(value_view(a[i]), value_view(b[i])))) return false;
    return a[STORED_MARKER].i == b[STORED_MARKER].i;
}

/* ---- changes ---- */

static bool write_changes(struct cql_views *views, struct kept_view *kept)
{
    struct cql_request *request = views->request;
    struct sql_error *err = request->context.error;
    size_t count = kept->change_count;
    struct bytes *positions = ARENA_ARRAY(&views->arena, struct bytes, count);
    struct table_row *old = ARENA_ARRAY(&views->arena, struct table_row, count);
    struct table_writer *writer = NULL;
    for (size_t i = 0; i < count; i++) positions[i] = kept->changes[i].position;
    bool ok = (views->is_new ||
               cql_lock_positions(request, kept->table, positions, count, ROW_LOCK_UPDATE, &views->arena, old)) &&
              table_writer_open_authorized(request->txn, kept->table->relation, &writer, err);
    for (size_t i = 0; ok && i < count; i++) ok = cql_replace_row(writer, &old[i], kept->changes[i].values, err);
    ok = ok && table_writer_finish(writer, err) && sql_txn_poll(request->txn, err);
    table_writer_close(writer);
    kept->changes = NULL;
    kept->change_count = 0;
    return ok;
}

bool cql_views_flush(struct cql_views *views)
{
    if (views == NULL) return true;
    for (size_t i = 0; i < views->count; i++)
        if (views->at[i].change_count > 0 && !write_changes(views, &views->at[i])) return false;
    arena_reset(&views->arena);
    return true;
}

static bool note_change(struct cql_views *views, struct kept_view *kept, const struct value *old_values,
                        const struct value *new_values)
{
    struct arena *arena = &views->arena;
    struct view_change old, new;
    if (!derive_row(views, kept, old_values, &old) || !derive_row(views, kept, new_values, &new)) return false;
    bool stays = old.values != NULL && new.values != NULL &&bytes_equal(old.position, new.position);
    if (old.values != NULL && !stays && !MUTATION("cql_view_keeps_former_row"))
        *CQL_APPEND(arena, kept->changes, kept->change_count) = (struct view_change){old.position};
    if (new.values == NULL || (stays && is_same_row(kept->table, old.values, new.values))) return true;
    for (size_t i = STORED_CELLS + kept->table->key_count; i < STORED_CELLS + kept->table->column_count; i++)
        if (!new.values[i].null) new.values[i] = value_bytes(cql_copy(arena, value_view(new.values[i])));
    *CQL_APPEND(arena, kept->changes, kept->change_count) = new;
    return true;
}

bool cql_views_note(struct cql_views *views, const struct value *old_values, const struct value *new_values)
{
    for (size_t i = 0; views != NULL && i < views->count; i++) {
        struct kept_view *kept = &views->at[i];
        if (!note_change(views, kept, old_values, new_values) ||
            !arena_check(&views->arena, 0, views->request->context.error))
            return false;
        if ((kept->change_count >= CHANGES_MAX || views->arena.bytes > CHANGE_BYTES_MAX) && !cql_views_flush(views))
            return false;
    }
    return true;
}

bool cql_fill_view(struct cql_request *request, const struct cql_table *base, const struct cql_view *view)
{
    struct sql_error *err = request->context.error;
    struct cql_views *views = views_new(request, base);
    struct table_scan *scan = NULL;
    views->is_new = true;
    txn_statement(sql_txn_data(request->txn));
    bool ok = add_view(views, view) &&
              table_scan_open(request->txn, &(struct table_scan_options){base->relation}, &scan, err);
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, err) && sql_txn_poll(request->txn, err);
        for (size_t i = 0; ok && i < count; i++) ok = cql_views_note(views, NULL, rows[i].values);
    }
    table_scan_close(scan);
    ok = ok && cql_views_flush(views);
    cql_views_close(views);
    return ok;
}
