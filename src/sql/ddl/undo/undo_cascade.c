/* undo_cascade.c - brings back what the drop of a table has taken along: the reverse of drop.c's drop_dependents.
 * SPDX-License-Identifier: Apache-2.0
 *
 * No list of that is stored. It is what depended on the table just before the commit, and was gone just after it. Whatever comes back
 * may have had dependents in turn.
 *
 * What a user has replaced since is left as it is. What also needs another dropped table waits for the undo of that one. A view or a
 * routine whose names would now mean something else stays away, as its use then fails plainly. The lack of a constraint or a policy
 * would show no error, so one that no longer fits its table fails the undo. */
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/rights/policy.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/undo/undo_internal.h"

struct cascade {
    struct undo *undo;
    struct ddl *ddl;
    struct ddl past;     /* for questions about the texts of the past */
    struct buf returned; /* of oids, in the order in which their dependents are looked for */
    struct map tried;    /* by oid */
    struct buf altered;  /* of oids: the tables that have got a constraint back */
};

static void leave_out(struct cascade *c, const char *kind, const char *name, const char *reason)
{
    sql_txn_notice(c->ddl->txn, "WARNING", "01000", "%s %s is left out: %s", kind, name, reason);
}

/* ---- whole objects ---- */

static bool is_lost_with_table(struct cascade *c, const struct relation *then)
{
    return !then->temporary && schema_object(&c->undo->after->names, then->oid) == NULL &&
           ddl_object(c->ddl, then->oid) == NULL;
}

static bool depends_on(struct cascade *c, const struct relation *user, const struct relation *object, bool *out)
{
    c->past.examined = user;
    *out = view_names(user, object->oid) || user->namespace_oid == object->oid ||
           (object_is_operation(user) && operator_needs(user->operation, object));
    return (*out || text_names_object(&c->past, object_statements(user), object, out)) &&
           (*out || user->routine == NULL || routine_needs(&c->past, user->routine, object, out)) &&
           (*out || user->kind == OBJECT_POLICY || undo_needs(c->undo, user, object, out));
}

static bool is_name_taken(struct cascade *c, const struct relation *then)
{
    struct sql_names *names = &c->ddl->txn->names;
    if (then->kind != OBJECT_ROUTINE && then->kind != OBJECT_OPERATOR)
        return schema_view_find(names->view, then->namespace_oid, then->name) != NULL;
    struct overload own = overload_of_object(c->ddl->arena, then);
    struct overloads all = overloads_named(names, c->ddl->arena, schema_namespace_name(names, then->namespace_oid),
                                           then->name, then->routine != NULL ? OVERLOAD_FUNCTION : OVERLOAD_OPERATOR);
    return overload_taking(all, own.types, own.type_count) != NULL;
}

static bool try_object(struct cascade *c, const struct relation *then);

enum obstacle { NO_OBSTACLE, NEED_IS_ALTERED, NEED_IS_GONE };

/* Brings back the objects that `user` needs and that were lost with it, and locks the others. */
static bool gather_needs(struct cascade *c, const struct relation *user, enum obstacle *out)
{
    const struct schema_view *view = c->undo->past->names.view;
    *out = NO_OBSTACLE;
    for (const struct relation *then = schema_view_next(view, 0); then != NULL && *out != NEED_IS_GONE;
         then = schema_view_next(view, then->oid)) {
        bool needed = false;
        if (then != user && !depends_on(c, user, then, &needed)) return false;
        if (!needed) continue;
        bool is_table = relation_shown_kind(then) == OBJECT_TABLE;
        if (!is_table && is_lost_with_table(c, then) && !try_object(c, then)) return false;
        const struct relation *now = ddl_object(c->ddl, then->oid);
        if (now == NULL) *out = NEED_IS_GONE;
        else if (!undo_has_same_name(c->undo, now, then)) *out = NEED_IS_ALTERED;
        else if (!catalog_lock(c->ddl->txn, now, DATA_SHARE, c->ddl->err)) return false;
    }
    return sql_txn_poll(c->ddl->txn, c->ddl->err);
}

static bool try_object(struct cascade *c, const struct relation *then)
{
    struct ddl *ddl = c->ddl;
    const char *kind = ddl_kind_name(relation_shown_kind(then)), *reason = NULL;
    enum obstacle obstacle = NO_OBSTACLE;
    bool is_same = true;
    if (map_set(&c->tried, then->oid, c) != NULL) return true;
    if (fiber_stack_left() < FIBER_STACK_BYTES / 4) return sql_fail(ddl->err, "54001", "stack depth limit exceeded");
    if (then->continuous.state_id != 0) reason = "its state is gone, so create it again";
    else if (then->kind == OBJECT_CAST || then->kind == OBJECT_RANGE || then->extension_oid != 0 ||
             relation_shown_kind(then) == OBJECT_TABLE)
        reason = "create it again, or undo its own drop";
    else if (!gather_needs(c, then, &obstacle)) return false;
    else if (obstacle == NEED_IS_GONE) reason = "it needs another object that is gone";
    else if (is_name_taken(c, then)) reason = "its name is taken";
    if (reason == NULL && obstacle == NO_OBSTACLE && object_statements(then) != NULL &&
        !undo_has_same_meaning(c->undo, then, &is_same))
        return false;
    if (reason == NULL && (obstacle == NEED_IS_ALTERED || !is_same)) {
        if (then->kind == OBJECT_POLICY)
            return sql_fail(ddl->err, "55000",
                            "policy \"%s\" went with the table, and names what has been altered since", then->name);
        reason = "it names what has been altered since";
    }
    if (reason != NULL) {
        leave_out(c, kind, then->name, reason);
        return true;
    }
    buf_put(&c->returned, &then->oid, sizeof then->oid);
    return (then->kind != OBJECT_POLICY || policy_touch_table(ddl, then->namespace_oid)) &&
           undo_store_again(c->undo, then);
}

/* ---- parts of other tables ---- */

/* `then` is the table that had it. */
static bool add_constraint(struct cascade *c, const struct relation *then, const struct constraint *had)
{
    struct ddl *ddl = c->ddl;
    const struct relation *now = ddl_object(ddl, then->oid), *after = schema_object(&c->undo->after->names, then->oid);
    if (now == NULL || relation_constraint(now, had->oid) != NULL ||
        (after != NULL && relation_constraint(after, had->oid) != NULL))
        return true;
    int *columns = ARENA_ARRAY(ddl->arena, int, had->column_count);
    const char *reason = constraint_find(now, had->name) != NULL ? "its name is taken" : NULL;
    for (size_t i = 0; i < had->column_count; i++) {
        columns[i] = relation_column_by_number(now, then->columns[had->columns[i]].number);
        if (columns[i] < 0) reason = "its column has been dropped";
    }
    if (reason != NULL) {
        leave_out(c, "constraint", had->name, reason);
        return true;
    }
    for (size_t i = 0; had->check_sql != NULL && i < had->column_count; i++) {
        const struct column *was = &then->columns[had->columns[i]], *is = &now->columns[columns[i]];
        if (strcmp(was->name, is->name) != 0 || was->type != is->type)
            return sql_fail(ddl->err, "55000",
                            "constraint \"%s\" went with the table, and names columns that have been altered since",
                            had->name);
    }
    struct relation *table = ddl_edit(ddl, then->oid);
    if (table == NULL) return false;
    struct constraint *constraint = OBJECT_APPEND(table, table->constraints, table->constraint_count);
    *constraint = *had;
    constraint->name = object_text(table, had->name);
    constraint->comment = object_text(table, had->comment);
    constraint->check_sql = object_text(table, had->check_sql);
    constraint->columns = arena_copy(object_arena(table), columns, had->column_count * sizeof *columns);
    buf_put(&c->altered, &then->oid, sizeof then->oid);
    if (had->kind != CONSTRAINT_FOREIGN) return ddl_store(ddl, table);
    constraint->parent_numbers = arena_copy(object_arena(table), had->parent_numbers,
                                            had->column_count * sizeof *had->parent_numbers);
    struct relation *parent = had->parent_oid == table->oid ? table : ddl_edit(ddl, had->parent_oid);
    if (parent == NULL) return false;
    foreign_add_child(ddl, parent, table->oid);
    return (parent == table || ddl_store(ddl, parent)) && ddl_store(ddl, table);
}

/* The drop of a partition also takes the foreign keys to the tables above it. */
static bool add_foreign_keys(struct cascade *c, const struct relation *table)
{
    struct sql_names *past = &c->undo->past->names;
    for (const struct relation *parent = table; parent != NULL; parent = partition_parent(past, parent)) {
        uint32_t position = 0;
        for (const struct relation *child; (child = schema_next_child(past, parent, &position)) != NULL;)
            for (size_t i = 0; i < child->constraint_count; i++) {
                const struct constraint *had = &child->constraints[i];
                if (had->parent_oid == parent->oid && undo_has_parent(c->ddl, child, had) &&
                    !add_constraint(c, child, had))
                    return false;
            }
    }
    return true;
}

static bool add_default(struct cascade *c, const struct relation *then, const struct column *had)
{
    const struct relation *now = ddl_object(c->ddl, then->oid);
    int position = relation_column_by_number(now, had->number);
    if (position < 0 || now->columns[position].default_sql != NULL || now->columns[position].identity != 0) return true;
    if (now->columns[position].type != had->type) {
        leave_out(c, "the default of column", had->name, "its type has been altered since");
        return true;
    }
    struct relation *table = ddl_edit(c->ddl, then->oid);
    if (table == NULL) return false;
    table->columns[position].default_sql = object_text(table, had->default_sql);
    return ddl_store(c->ddl, table);
}

/* Defaults and checks come back. The other parts that can name a table's sequence or a routine are only reported. */
static bool add_parts(struct cascade *c, const struct relation *user, const struct relation *object)
{
    const struct relation *after = schema_object(&c->undo->after->names, user->oid);
    bool named;
    c->past.examined = user;
    for (size_t i = 0; i < user->column_count; i++)
        if (!text_names_object(&c->past, user->columns[i].default_sql, object, &named) ||
            (named && !add_default(c, user, &user->columns[i])))
            return false;
    for (size_t i = 0; i < user->constraint_count; i++)
        if (!text_names_object(&c->past, user->constraints[i].check_sql, object, &named) ||
            (named && !add_constraint(c, user, &user->constraints[i])))
            return false;
    if (after->column_count >= user->column_count && after->index_count >= user->index_count &&
        after->trigger_count >= user->trigger_count)
        return true;
    if (!undo_needs(c->undo, user, object, &named)) return false;
    if (named) leave_out(c, "a generated column, an index or a trigger of", user->name, "create it again");
    return true;
}

/* ---- all of it ---- */

static bool add_dependents(struct cascade *c, const struct relation *object)
{
    size_t count;
    const struct relation *const *users = schema_dependents(&c->undo->past->names, c->ddl->arena, object, &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *user = users[i];
        bool depends;
        if (is_lost_with_table(c, user)) {
            if (relation_shown_kind(user) == OBJECT_TABLE) continue;
            if (!depends_on(c, user, object, &depends) || (depends && !try_object(c, user))) return false;
        } else if (ddl_object(c->ddl, user->oid) != NULL && schema_object(&c->undo->after->names, user->oid) != NULL &&
                   !add_parts(c, user, object)) {
            return false;
        }
    }
    return object->kind != OBJECT_TABLE || add_foreign_keys(c, object);
}

static void list_tables_and_their_sequences(struct cascade *c)
{
    const struct schema_view *view = c->undo->past->names.view;
    struct oid_list tables = {BUF_ITEMS(c->undo->tables, uint32_t), BUF_COUNT(c->undo->tables, uint32_t)};
    buf_put_bytes(&c->returned, buf_view(&c->undo->tables));
    for (const struct relation *then = schema_view_next(view, 0); then != NULL;
         then = schema_view_next(view, then->oid))
        if (then->kind == OBJECT_SEQUENCE && oid_list_has(tables, then->sequence.owner_oid))
            buf_put(&c->returned, &then->oid, sizeof then->oid);
}

bool undo_cascade(struct undo *undo)
{
    struct ddl *ddl = undo->ddl;
    struct cascade c = {undo, ddl, {.txn = undo->past, .arena = ddl->arena, .err = ddl->err}};
    bool ok = true;
    list_tables_and_their_sequences(&c);
    for (size_t i = 0; ok && i < BUF_COUNT(c.returned, uint32_t); i++)
        ok = add_dependents(&c, schema_object(&undo->past->names, BUF_ITEMS(c.returned, uint32_t)[i]));
    for (size_t i = 0; ok && i < BUF_COUNT(c.altered, uint32_t); i++) /* for partitions that are newer than the drop */
        ok = partitions_follow(ddl, BUF_ITEMS(c.altered, uint32_t)[i], true);
    buf_deinit(&c.returned);
    buf_deinit(&c.altered);
    map_deinit(&c.tried);
    return ok;
}
