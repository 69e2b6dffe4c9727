/* undo.c - CALL cairn.undo('name'), which brings back a table that was dropped or truncated.
 * SPDX-License-Identifier: Apache-2.0
 *
 * What was dropped comes back under its old oids, so that stored definitions refer to each other as they did. Storage ids are new,
 * because the old ones are garbage, and the rows are copied from the history. The last step of DDL then proves every rule for them.
 *
 * Stored text follows renames only while its object exists. So each name in what comes back must still mean what it meant, or
 * the undo is refused. */
#include "sql/ddl/undo/undo.h"

#include "sql/bind/routines/routine_body.h"
#include "sql/bind/stored/stored_query.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/ddl/indexes/index_method.h"
#include "sql/ddl/partitions/ageing_ddl.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/prove.h"
#include "sql/ddl/tables/inheritance_ddl.h"
#include "sql/ddl/undo/undo_internal.h"
#include "sql/storage/bulk/past.h"
#include "sql/storage/write/journaling.h"

static bool find_loss(void *ctx, const struct loss *loss)
{
    struct undo *undo = ctx;
    size_t length = strlen(loss->schema);
    bool has_schema = strncmp(undo->name, loss->schema, length) == 0 && undo->name[length] == '.';
    if (strcmp(has_schema ? undo->name + length + 1 : undo->name, loss->table->name) != 0) return true;
    undo->oid = loss->table->oid;
    undo->dropped = loss->dropped;
    undo->at = loss->at;
    return false;
}

/* For every object that may come back. */
static bool read_later_grants(struct undo *undo)
{
    struct sql_txn *txn = undo->ddl->txn;
    const struct schema_view *view = undo->past->names.view;
    for (const struct relation *then = schema_view_next(view, 0); then != NULL;
         then = schema_view_next(view, then->oid)) {
        const struct relation *now = ddl_object(undo->ddl, then->oid);
        if (now == NULL || now->version != then->version || now != schema_view_object(txn->catalog.base, now->oid))
            later_grants_want(&undo->later, then->oid);
    }
    struct data_session *reader = data_session_fork(txn->side);
    enum status st = later_grants_read(&undo->later, reader, txn->database->table, undo->at - 1, &txn->data_error);
    data_session_close(reader);
    return sql_txn_ok(txn, st, undo->ddl->err);
}

static struct relation *copy_of(struct undo *undo, const struct relation *object)
{
    struct relation *copy = object_copy(object);
    later_grants_apply(&undo->later, copy);
    buf_put(&undo->ddl->copies, &copy, sizeof(struct relation *));
    return copy;
}

/* ---- what a table needs ---- */

/* Stores a copy of a sequence, with a new counter that stands where the old one stood. */
static bool store_sequence(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    struct sql_txn *txn = ddl->txn;
    struct relation *sequence = copy_of(undo, then);
    struct catalog_key key;
    struct bytes counter = catalog_key(&key, PREFIX_SEQUENCE, then->storage_id);
    struct data_value stored;
    if (!catalog_new_oid(txn, &sequence->storage_id, ddl->err)) return false;
    uint32_t table = txn->database->table;
    enum status st = data_get(undo->past->data, table, &counter, 1, DATA_NO_LOCK, 0, &stored, &txn->data_error);
    if (st == ST_OK && stored.found)
        st = data_put(txn->side, table, catalog_key(&key, PREFIX_SEQUENCE, sequence->storage_id), stored.value,
                      &txn->data_error);
    return sql_txn_ok(txn, st, ddl->err) && ddl_store(ddl, sequence);
}

static bool texts_name(struct ddl *ddl, const struct relation *user, const struct relation *object, bool *out)
{
    struct buf texts = {0};
    for (size_t i = 0; i < user->column_count; i++) {
        buf_put(&texts, &user->columns[i].default_sql, sizeof(char *));
        buf_put(&texts, &user->columns[i].generated_sql, sizeof(char *));
    }
    for (size_t i = 0; i < user->constraint_count; i++)
        buf_put(&texts, &user->constraints[i].check_sql, sizeof(char *));
    for (size_t i = 0; i < user->index_count; i++) {
        buf_put(&texts, &user->indexes[i].predicate_sql, sizeof(char *));
        for (size_t k = 0; k < user->indexes[i].key_count; k++)
            buf_put(&texts, &user->indexes[i].keys[k].expression_sql, sizeof(char *));
    }
    for (size_t i = 0; i < partition_expression_count(user); i++)
        buf_put(&texts, &user->partitioning->expressions[i].sql, sizeof(char *));
    for (size_t i = 0; i < user->statistics_count; i++)
        for (size_t k = 0; k < user->statistics[i].expression_count; k++)
            buf_put(&texts, &user->statistics[i].expressions[k], sizeof(char *));
    bool ok = true;
    ddl->examined = user;
    for (size_t i = 0; ok && !*out && i < BUF_COUNT(texts, const char *); i++)
        ok = text_names_object(ddl, BUF_ITEMS(texts, const char *)[i], object, out);
    buf_deinit(&texts);
    return ok;
}

static bool is_listed_as_dependent(struct undo *undo, const struct relation *user, const struct relation *object)
{
    size_t count;
    const struct relation *const *users = schema_dependents(&undo->past->names, undo->ddl->arena, object, &count);
    for (size_t i = 0; i < count; i++)
        if (users[i] == user) return true;
    return false;
}

/* Both are of the past, and so are the names in their texts. For a policy it errs on the side of yes. */
bool undo_needs(struct undo *undo, const struct relation *user, const struct relation *object, bool *out)
{
    struct ddl *ddl = undo->ddl;
    *out = user->namespace_oid == object->oid ||
           (object->kind == OBJECT_SEQUENCE && object->sequence.owner_oid == user->oid);
    for (size_t i = 0; i < user->column_count; i++)
        *out |= column_has_type_of(&user->columns[i], object) || user->columns[i].collation == object->oid;
    for (size_t i = 0; i < user->statistics_count; i++) *out |= user->statistics[i].namespace_oid == object->oid;
    for (size_t i = 0; i < user->trigger_count; i++) *out |= user->triggers[i].routine_oid == object->oid;
    for (size_t i = 0; i < user->index_count; i++) {
        for (size_t k = 0; k < user->indexes[i].key_count; k++)
            *out |= user->indexes[i].keys[k].collation == object->oid;
        *out |= object->kind == OBJECT_EXTENSION && index_needs_extension(ddl, &user->indexes[i], object->name);
    }
    if (*out || object->kind == OBJECT_NAMESPACE || object->kind == OBJECT_POLICY ||
        object->kind == OBJECT_PUBLICATION || !is_listed_as_dependent(undo, user, object))
        return true;
    *out = user->kind == OBJECT_POLICY && object->kind != OBJECT_EXTENSION;
    struct ddl then = {.txn = undo->past, .arena = ddl->arena, .err = ddl->err};
    return texts_name(&then, user, object, out);
}

static bool bring_back(struct undo *undo, const struct relation *then);

static bool bring_back_needs(struct undo *undo, const struct relation *user)
{
    const struct schema_view *view = undo->past->names.view;
    if (fiber_stack_left() < FIBER_STACK_BYTES / 4)
        return sql_fail(undo->ddl->err, "54001", "stack depth limit exceeded");
    map_set(&undo->visited, user->oid, undo);
    for (const struct relation *object = schema_view_next(view, 0); object != NULL;
         object = schema_view_next(view, object->oid)) {
        bool needed = false;
        if (map_get(&undo->visited, object->oid) == NULL && !undo_needs(undo, user, object, &needed)) return false;
        if (needed && !bring_back(undo, object)) return false;
    }
    return sql_txn_poll(undo->ddl->txn, undo->ddl->err);
}

bool undo_has_same_name(struct undo *undo, const struct relation *now, const struct relation *then)
{
    const char *schema = schema_namespace_name(&undo->ddl->txn->names, now->namespace_oid),
               *schema_then = schema_namespace_name(&undo->past->names, then->namespace_oid);
    return strcmp(now->name, then->name) == 0 && now->namespace_oid == then->namespace_oid &&
           (schema == NULL || schema_then == NULL || strcmp(schema, schema_then) == 0);
}

static bool has_same_definition(const struct relation *now, const struct relation *then)
{
    struct buf first = {0}, second = {0};
    object_encode(now, &first);
    object_encode(then, &second);
    bool same = bytes_equal(buf_view(&first), buf_view(&second));
    buf_deinit(&first);
    buf_deinit(&second);
    return same;
}

/* An object that is still there must mean what it meant. One that is gone comes back too, unless it has rows or reads some. */
static bool bring_back(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    const struct relation *now = ddl_object(ddl, then->oid);
    bool is_type = then->kind == OBJECT_ENUM || then->kind == OBJECT_DOMAIN || then->kind == OBJECT_COMPOSITE;
    if (now == NULL && then->kind == OBJECT_NAMESPACE && schema_find_namespace(&ddl->txn->names, then->name) != 0)
        return sql_fail(ddl->err, "42P06", "another schema has taken the name \"%s\"", then->name);
    if (now != NULL && (!undo_has_same_name(undo, now, then) || (is_type && !has_same_definition(now, then))))
        return sql_fail(ddl->err, "55000", "the table needs %s \"%s\", which has been altered since",
                        ddl_kind_name(then->kind), then->name);
    if (now != NULL)
        return catalog_lock(ddl->txn, now, DATA_SHARE, ddl->err) && (!is_type || bring_back_needs(undo, then));
    if (then->kind == OBJECT_TABLE || then->kind == OBJECT_RANGE ||
        (then->view_sql != NULL && then->kind != OBJECT_POLICY))
        return sql_fail(ddl->err, "55000", "the table needs %s \"%s\", which has been dropped",
                        ddl_kind_name(then->kind), then->name);
    if (object_statements(then) != NULL) buf_put(&undo->queries, &then->oid, sizeof then->oid);
    return bring_back_needs(undo, then) &&
           (then->kind == OBJECT_SEQUENCE ? store_sequence(undo, then) : ddl_store(ddl, copy_of(undo, then)));
}

/* ---- the columns that stored queries name ---- */

static void put_dependencies(const struct query_description *description, struct buf *out)
{
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *used = &description->dependencies[i];
        if (!used->direct) continue;
        buf_printf(out, "%u(", used->relation->oid);
        for (size_t k = 0; k < used->relation->column_count; k++) {
            const struct column *column = &used->relation->columns[k];
            if (!used->used_columns[k] && (used->inserted_columns == NULL || !used->inserted_columns[k]) &&
                (used->updated_columns == NULL || !used->updated_columns[k]))
                continue;
            buf_printf(out, "%d %u %u ", column->number, column->type, column->collation);
            buf_put_lp(out, bytes_str(column->name));
        }
    }
}

/* Appends what the names in the object's query mean in a transaction: relations, and the numbers and types of columns. */
static bool put_meaning(struct ddl *ddl, struct sql_txn *txn, const struct relation *object, struct buf *out)
{
    if (object->routine != NULL) {
        struct sql_context context = sql_txn_local_context(txn, ddl->arena, ddl->err);
        struct resolved_body body;
        if (!routine_body_resolve_again(&context, object, (struct column_rename){0}, &body)) return false;
        put_dependencies(&body.description, out);
        return true;
    }
    PgQuery__ParseResult *tree;
    struct query *query;
    if (!sql_parse(bytes_str(object->view_sql), ddl->arena, &tree, ddl->err) ||
        !query_prepare(txn, tree->stmts[0]->stmt, &STORED_QUERY_DESCRIBED, &query, ddl->err))
        return false;
    put_dependencies(query_describe(query), out);
    query_unref(query);
    return true;
}

bool undo_has_same_meaning(struct undo *undo, const struct relation *then, bool *out)
{
    struct ddl *ddl = undo->ddl;
    struct buf meant = {0}, means = {0};
    bool bound = put_meaning(ddl, undo->past, then, &meant) && put_meaning(ddl, ddl->txn, then, &means);
    *out = bound && bytes_equal(buf_view(&meant), buf_view(&means));
    buf_deinit(&meant);
    buf_deinit(&means);
    return bound || strncmp(ddl->err->sqlstate, "42", 2) == 0;
}

static bool check_meaning(struct undo *undo, uint32_t oid)
{
    struct ddl *ddl = undo->ddl;
    const struct relation *object = schema_object(&undo->past->names, oid);
    bool same;
    if (!undo_has_same_meaning(undo, object, &same)) return false;
    if (same) return true;
    sql_error_set(ddl->err, "55000", "the table needs %s \"%s\", which names columns that have been altered since",
                  ddl_kind_name(object->kind), object->name);
    return sql_hint(ddl->err, "Give them their earlier names, or read the rows with cairn.as_of.");
}

static bool check_meanings(struct undo *undo)
{
    for (size_t i = 0; i < BUF_COUNT(undo->queries, uint32_t); i++)
        if (!check_meaning(undo, BUF_ITEMS(undo->queries, uint32_t)[i])) return false;
    return true;
}

/* ---- foreign keys ---- */

bool undo_has_parent(struct ddl *ddl, const struct relation *table, const struct constraint *foreign)
{
    const struct relation *parent;
    return foreign->parent_oid == table->oid || schema_index(&ddl->txn->names, foreign->index_oid, &parent) != NULL;
}

/* For a table that is being edited. A key is left out if what it referred to is gone. The undo of its parent adds it again, but
 * only if one commit has dropped both tables. */
static bool link_to_parents(struct undo *undo, struct relation *table)
{
    struct ddl *ddl = undo->ddl;
    table->child_count = 0;
    for (size_t i = table->constraint_count; i-- > 0;) {
        const struct constraint *foreign = &table->constraints[i];
        if (foreign->kind != CONSTRAINT_FOREIGN) continue;
        const struct relation *later_loss = schema_object(&undo->after->names, foreign->parent_oid);
        if (later_loss != NULL && ddl_object(ddl, foreign->parent_oid) == NULL) {
            sql_error_set(ddl->err, "55000", "table \"%s\" refers to \"%s\": bring that back first", table->name,
                          later_loss->name);
            return sql_hint(ddl->err, "Or read its rows with cairn.as_of.");
        }
        if (!undo_has_parent(ddl, table, foreign)) {
            sql_txn_notice(ddl->txn, "WARNING", "01000",
                           "constraint %s is left out: the key that it referred to is gone", foreign->name);
            OBJECT_REMOVE(table->constraints, table->constraint_count, i);
            continue;
        }
        struct relation *parent = foreign->parent_oid == table->oid ? table : ddl_edit(ddl, foreign->parent_oid);
        if (parent == NULL) return false;
        foreign_add_child(ddl, parent, table->oid);
        if (parent != table && !ddl_store(ddl, parent)) return false;
    }
    return true;
}

/* ---- tables with partitions ---- */

/* Runs a step for a table of the past, and then for its partitions or heirs of that time. */
static bool each_table(struct undo *undo, const struct relation *then,
                       bool (*step)(struct undo *undo, const struct relation *then))
{
    bool ok = step(undo, then);
    for (size_t i = 0; ok && i < partition_count(then); i++)
        ok = each_table(undo, partition_at(&undo->past->names, then, i), step);
    for (size_t i = 0; ok && then->oid == undo->oid && i < undo->heirs.count; i++)
        ok = step(undo, schema_object(&undo->past->names, undo->heirs.items[i]));
    return ok;
}

static bool copy_rows(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    if (undo->dropped && then->view_sql == NULL && !journaling_note_truncation(ddl->txn, &then->oid, 1, 0, ddl->err))
        return false;
    if (relation_is_partitioned(then)) return true;
    if (!ddl_touch(ddl, then->oid)) return false;
    prove_note_foreign_rows(ddl, then->oid);
    return past_copy_rows(ddl->txn, undo->past, then, ddl_object(ddl, then->oid), undo->dropped, ddl->err);
}

/* ---- DROP TABLE ---- */

/* A table that it was colocated with, as that is now; NULL if none is left. */
static const struct relation *colocated_table(struct undo *undo, const struct relation *then)
{
    const struct schema_view *view = undo->past->names.view;
    if (then->placement.kind != PLACED_BY_HASH) return NULL;
    for (const struct relation *other = schema_view_next(view, 0); other != NULL;
         other = schema_view_next(view, other->oid)) {
        const struct relation *now = ddl_object(undo->ddl, other->oid);
        if (other->placement.group_oid == then->placement.group_oid && now != NULL &&
            now->placement.kind == PLACED_BY_HASH && table_is_in_group(now) == table_is_in_group(then) &&
            now->placement.key_count == then->placement.key_count)
            return now;
    }
    return NULL;
}

/* The table that was named stands alone at first, even if it was a partition. */
static bool define_again(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    if (ddl_object(ddl, then->oid) != NULL)
        return sql_fail(ddl->err, "42P07", "table \"%s\" has been brought back already", then->name);
    buf_put(&undo->tables, &then->oid, sizeof then->oid);
    struct relation *table = copy_of(undo, then);
    table->cache_id = 0;
    table->followed = false;
    table->inherits = table->heirs = (struct oid_list){0};
    for (size_t i = table->statistics_count; i-- > 0;) {
        const struct statistics_object *object = &table->statistics[i];
        if (statistics_named(&ddl->txn->names, object->namespace_oid, object->name).object == NULL) continue;
        sql_txn_notice(ddl->txn, "WARNING", "42710", "statistics object \"%s\" is left out: its name is taken",
                       object->name);
        OBJECT_REMOVE(table->statistics, table->statistics_count, i);
    }
    table->truncations++; /* for subscribers, which are not told of a drop: see replication/row_changes.c */
    object_forget_move(table);
    if (then->oid == undo->oid && table->partitioning != NULL) {
        table->partitioning->parent_oid = 0;
        table->partitioning->bound = (struct partition_bound){0};
        if (!relation_is_partitioned(table)) table->partitioning = NULL;
    }
    if (!bring_back_needs(undo, then) || !table_renew_storage(ddl, table) ||
        !placement_renew(ddl, table, colocated_table(undo, then)) || !link_to_parents(undo, table) ||
        !ddl_store(ddl, table))
        return false;
    uint32_t position = 0;
    for (const struct relation *policy; (policy = policy_next(&undo->past->names, then, &position)) != NULL;)
        if (!bring_back(undo, policy)) return false;
    return true;
}

/* After the rows are copied, as for CREATE TABLE AS: the new cache then begins with all of them. */
static bool cache_again(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    if (then->cache_id == 0) return true;
    struct relation *table = ddl_edit(ddl, then->oid);
    return table != NULL && catalog_new_oid(ddl->txn, &table->cache_id, ddl->err) && ddl_store(ddl, table);
}

static bool inherit_again(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    if (then->inherits.count == 0) return true;
    for (size_t i = 0; i < then->inherits.count; i++)
        if (ddl_object(ddl, then->inherits.items[i]) != NULL &&
            !inheritance_attach(ddl, then->oid, then->inherits.items[i]))
            return false;
    struct relation *table = ddl_edit(ddl, then->oid);
    if (table == NULL) return false;
    if (table->inherits.count < then->inherits.count) return true; /* all that it has stays its own */
    for (size_t i = 0; i < table->column_count; i++) table->columns[i].only_inherited = then->columns[i].only_inherited;
    for (size_t i = 0; i < table->constraint_count; i++) {
        const struct constraint *had = constraint_find(then, table->constraints[i].name);
        table->constraints[i].only_inherited = had != NULL && had->only_inherited;
    }
    return ddl_store(ddl, table);
}

bool undo_store_again(struct undo *undo, const struct relation *then)
{
    if (then->kind == OBJECT_TABLE) return define_again(undo, then) && copy_rows(undo, then) && cache_again(undo, then);
    if (then->kind != OBJECT_VIEW) return bring_back(undo, then);
    return bring_back_needs(undo, then) && ddl_store(undo->ddl, copy_of(undo, then));
}

static bool undo_drop(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    const struct relation *parent = partition_parent(&undo->past->names, then);
    if (parent != NULL && ddl_object(ddl, parent->oid) == NULL)
        return sql_fail(ddl->err, "55000", "table \"%s\" was a partition of \"%s\": bring that back first", then->name,
                        parent->name);
    return each_table(undo, then, define_again) && check_meanings(undo) && each_table(undo, then, copy_rows) &&
           each_table(undo, then, cache_again) && each_table(undo, then, inherit_again) &&
           (parent == NULL || (partition_attach_as(ddl, then->oid, parent->oid, then->partitioning->bound.shown) &&
                               ageing_spare_partition(ddl, then->oid))) &&
           undo_cascade(undo);
}

/* ---- TRUNCATE ---- */

static bool has_same_columns(const struct relation *a, const struct relation *b)
{
    bool same = a->column_count == b->column_count;
    for (size_t i = 0; same && i < a->column_count; i++)
        same = a->columns[i].number == b->columns[i].number && a->columns[i].type == b->columns[i].type &&
               a->columns[i].typmod == b->columns[i].typmod;
    return same;
}

/* After RESTART IDENTITY, a sequence would hand out the numbers of the rows that are back. */
static bool undo_restarts(struct undo *undo, const struct relation *truncated)
{
    struct ddl *ddl = undo->ddl;
    const struct relation *table = ddl_object(ddl, truncated->oid);
    for (size_t i = 0; i < table->column_count; i++) {
        const struct relation *now = owned_sequence(ddl, table->oid, table->columns[i].number);
        const struct relation *then = now != NULL ? schema_object(&undo->past->names, now->oid) : NULL;
        if (then == NULL || now->version != undo->at) continue;
        if (!catalog_lock(ddl->txn, now, DATA_EXCLUSIVE, ddl->err) || !store_sequence(undo, then)) return false;
    }
    return true;
}

static bool has_same_partitions(struct undo *undo, const struct relation *now, const struct relation *then)
{
    bool same = partition_parent_oid(now) == partition_parent_oid(then) &&
                partition_count(now) == partition_count(then);
    for (size_t i = 0; same && i < partition_count(now); i++)
        same = now->partitioning->partitions[i] == then->partitioning->partitions[i];
    /* The rows must still belong here. That depends on the bounds above, and for a default on all that lie beside it. */
    while (same && partition_parent_oid(now) != 0) {
        bool is_default = now->partitioning->bound.is_default;
        same = strcmp(now->partitioning->bound.shown, then->partitioning->bound.shown) == 0;
        now = partition_parent(&undo->ddl->txn->names, now);
        then = partition_parent(&undo->past->names, then);
        same = same && partition_parent_oid(now) == partition_parent_oid(then) &&
               (!is_default || now->version <= undo->at);
    }
    return same;
}

static bool check_unchanged(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    const struct relation *table = ddl_object(ddl, then->oid);
    if (table == NULL) return sql_fail(ddl->err, "42P01", "table \"%s\" has been dropped since", then->name);
    if (!catalog_lock(ddl->txn, table, DATA_EXCLUSIVE, ddl->err)) return false;
    if (table->followed || table->cache_id != 0 || table->move.storage_id != 0)
        sql_unsupported(ddl->err, "undoing TRUNCATE with a continuous view or a cache");
    else if (!has_same_columns(table, then) || !has_same_partitions(undo, table, then))
        sql_error_set(ddl->err, "55000", "the columns or partitions of table \"%s\" have changed since", table->name);
    else return true;
    return sql_hint(ddl->err, "Add the earlier rows with INSERT ... SELECT ... FROM cairn.past(NULL::table, time).");
}

static bool undo_truncation(struct undo *undo, const struct relation *then)
{
    return each_table(undo, then, check_unchanged) && each_table(undo, then, copy_rows) &&
           each_table(undo, then, undo_restarts);
}

/* They are those that the same commit has dropped or emptied: TRUNCATE ONLY spares them. */
static void find_lost_heirs(struct undo *undo, const struct relation *then)
{
    struct ddl *ddl = undo->ddl;
    if (then->heirs.count == 0) return;
    struct oid_list family = table_lasting_family(&undo->past->names, ddl->arena, then);
    undo->heirs.items = family.items;
    for (size_t i = 1; i < family.count; i++) {
        uint32_t oid = family.items[i];
        const struct relation *left = schema_object(&undo->after->names, oid), *now = ddl_object(ddl, oid);
        bool was_emptied = left != NULL && left->truncations != schema_object(&undo->past->names, oid)->truncations;
        if (undo->dropped ? left == NULL && now == NULL : was_emptied && now != NULL)
            undo->heirs.items[undo->heirs.count++] = oid;
    }
}

bool undo_run(struct ddl *ddl, const PgQuery__FuncCall *call)
{
    const PgQuery__AConst *name = call->n_args == 1 && NODE_IS(call->args[0], A_CONST) ? call->args[0]->a_const : NULL;
    if (name == NULL || name->val_case != PG_QUERY__A__CONST__VAL_SVAL)
        return sql_fail(ddl->err, "42883", "cairn.undo takes one constant: the name of a table");
    struct undo undo = {.ddl = ddl, .name = name->sval->sval};
    if (!past_each_loss(ddl->txn, find_loss, &undo, ddl->err)) return false;
    if (undo.oid == 0) {
        sql_error_set(ddl->err, "42P01", "no table \"%.130s\" was dropped or truncated within the retention",
                      undo.name);
        return sql_hint(ddl->err, "cairn.undoable() lists those that were.");
    }
    if ((undo.past = past_open(ddl->txn, undo.at - 1, ddl->err)) == NULL) return false;
    const struct relation *then = schema_object(&undo.past->names, undo.oid);
    bool ok = (undo.after = past_open(ddl->txn, undo.at, ddl->err)) != NULL && read_later_grants(&undo);
    if (ok) find_lost_heirs(&undo, then);
    ok = ok && (undo.dropped ? undo_drop(&undo, then) : undo_truncation(&undo, then));
    later_grants_deinit(&undo.later);
    past_close(undo.after);
    past_close(undo.past);
    map_deinit(&undo.visited);
    buf_deinit(&undo.queries);
    buf_deinit(&undo.tables);
    return ok;
}
