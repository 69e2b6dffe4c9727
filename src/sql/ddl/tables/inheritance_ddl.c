/* inheritance_ddl.c - makes and ends the links between a table and its parents.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/tables/inheritance_ddl.h"

#include "sql/catalog/grant_changes.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/routines/routine.h"

/* ---- columns and checks ---- */

static bool same_text(const char *a, const char *b) { return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0; }

bool heir_check_column(struct ddl *ddl, const struct relation *heir, const struct column *of_parent)
{
    int position = relation_find_column(heir, of_parent->name);
    if (position < 0) return sql_fail(ddl->err, "42804", "child table is missing column \"%s\"", of_parent->name);
    const struct column *own = &heir->columns[position];
    if (own->type != of_parent->type || own->typmod != of_parent->typmod)
        return sql_fail(ddl->err, "42804", "child table \"%s\" has different type for column \"%s\"", heir->name,
                        own->name);
    if (own->collation != of_parent->collation)
        return sql_fail(ddl->err, "42P21", "child table \"%s\" has different collation for column \"%s\"", heir->name,
                        own->name);
    return same_text(own->generated_sql, of_parent->generated_sql) ||
           sql_fail(ddl->err, "42804", "column \"%s\" must be generated in child table \"%s\" as it is in the parent",
                    own->name, heir->name);
}

static bool is_passed_on(const struct constraint *constraint)
{
    return constraint->kind == CONSTRAINT_CHECK && !constraint->no_inherit;
}

static bool check_alike(struct ddl *ddl, const struct relation *heir, const struct constraint *of_parent,
                        const char *sqlstate)
{
    const struct constraint *own = constraint_find(heir, of_parent->name);
    if (own == NULL) return sql_fail(ddl->err, "42804", "child table is missing constraint \"%s\"", of_parent->name);
    if (own->kind != CONSTRAINT_CHECK || !same_text(own->check_sql, of_parent->check_sql))
        return sql_fail(ddl->err, sqlstate, "child table \"%s\" has different definition for check constraint \"%s\"",
                        heir->name, own->name);
    return (!own->no_inherit && own->validated >= of_parent->validated) ||
           sql_fail(ddl->err, "42P17", "constraint \"%s\" conflicts with %s constraint on child table \"%s\"",
                    own->name, own->no_inherit ? "non-inherited" : "NOT VALID", heir->name);
}

static bool take_check(struct ddl *ddl, uint32_t oid, const struct relation *parent, const struct constraint *from)
{
    struct relation *table = ddl_edit(ddl, oid);
    struct constraint *check = table != NULL ? constraint_copy_from_parent(ddl, table, from, from->name) : NULL;
    if (check == NULL) return false;
    check->only_inherited = true;
    check->validated |= oid == ddl->empty_table;
    for (size_t i = 0; i < check->column_count; i++) {
        check->columns[i] = relation_find_column(table, parent->columns[from->columns[i]].name);
        if (check->columns[i] < 0) return sql_txn_stale(ddl->txn, ddl->err);
    }
    return ddl_store(ddl, table);
}

static bool take_checks(struct ddl *ddl, uint32_t oid, const struct relation *parent)
{
    for (size_t i = 0; i < parent->constraint_count; i++) {
        const struct constraint *from = &parent->constraints[i];
        const struct relation *heir = ddl_object(ddl, oid);
        if (is_passed_on(from) && !(constraint_find(heir, from->name) != NULL ? check_alike(ddl, heir, from, "42710")
                                                                              : take_check(ddl, oid, parent, from)))
            return false;
    }
    return sql_txn_poll(ddl->txn, ddl->err);
}

bool heirs_follow_checks(struct ddl *ddl, uint32_t oid)
{
    const struct relation *table = ddl_object(ddl, oid);
    struct oid_list family = table_whole_family(&ddl->txn->names, ddl->arena, table);
    for (size_t i = 1; i < family.count; i++)
        if (!take_checks(ddl, family.items[i], table)) return false;
    return true;
}

/* ---- links ---- */

static void add_oid(struct relation *table, struct oid_list *list, uint32_t oid)
{
    uint32_t *added = OBJECT_APPEND(table, list->items, list->count);
    *added = oid;
}

static void remove_oid(struct oid_list *list, uint32_t oid)
{
    for (size_t i = list->count; i-- > 0;)
        if (list->items[i] == oid) OBJECT_REMOVE(list->items, list->count, i);
}

/* An heir that comes or goes is locked itself, so the parent's writers may go on. Each of their later statements notices the parent's
 * new version, as it would a GRANT. But a SERIALIZABLE reader validates the list only of a table that had heirs when it read
 * (old_snapshot.c), so the first heir that other sessions can see changes the parent as any DDL does. */
static bool is_first_lasting_heir(struct ddl *ddl, const struct relation *parent, const struct relation *heir)
{
    return !heir->temporary && table_lasting_family(&ddl->txn->names, ddl->arena, parent).count == 1;
}

static bool list_heir(struct ddl *ddl, uint32_t parent_oid, const struct relation *heir, bool is_heir)
{
    enum ddl_reach reach = ddl->txn->run->ddl_reach;
    ddl->txn->run->ddl_reach = DDL_STOPS_LOCKERS;
    ddl->beside_writers = !is_heir || !is_first_lasting_heir(ddl, ddl_object(ddl, parent_oid), heir);
    struct relation *parent = ddl_edit(ddl, parent_oid);
    if (parent != NULL && is_heir) add_oid(parent, &parent->heirs, heir->oid);
    else if (parent != NULL) remove_oid(&parent->heirs, heir->oid);
    bool ok = parent != NULL && ddl_store(ddl, parent);
    ddl->beside_writers = false;
    ddl->txn->run->ddl_reach = reach;
    return ok;
}

/* Keeps the parent's definition as it is, and new continuous views away. */
static bool lock_parent(struct ddl *ddl, const struct relation *parent)
{
    enum ddl_reach reach = ddl->txn->run->ddl_reach;
    ddl->txn->run->ddl_reach = DDL_STOPS_LOCKERS;
    bool ok = catalog_lock_beside_writers(ddl->txn, parent, ddl->err);
    ddl->txn->run->ddl_reach = reach;
    return ok && catalog_refresh(ddl->txn, ddl->err);
}

/* The state of a continuous view would lack the heir's rows. */
static bool check_not_followed(struct ddl *ddl, const struct relation *source)
{
    size_t count;
    const struct relation *const *users = schema_linked(&ddl->txn->names, ddl->arena,
                                                        link_of_id(LINK_USES, source->oid), &count);
    if (!sql_check_stack(ddl->err) || !sql_txn_poll(ddl->txn, ddl->err)) return false;
    for (size_t i = 0; i < count; i++) {
        if (!view_names(users[i], source->oid)) continue;
        if (users[i]->continuous.state_id != 0)
            return sql_fail(ddl->err, "0A000",
                            "inheriting from a table that continuous view \"%s\" reads is not supported",
                            users[i]->name);
        if (users[i]->kind == OBJECT_VIEW && !check_not_followed(ddl, users[i])) return false;
    }
    return true;
}

static bool add_parent(struct ddl *ddl, struct relation *table, const struct relation *parent)
{
    if (parent->partitioning != NULL || table->partitioning != NULL)
        return sql_fail(ddl->err, "42809", "a partitioned table or a partition cannot take part in inheritance");
    if (parent->temporary && !table->temporary)
        return sql_fail(ddl->err, "42809", "cannot inherit from temporary relation \"%s\"", parent->name);
    if (relation_holds_cql_rows(ddl->txn, parent) || relation_holds_cql_rows(ddl->txn, table))
        return sql_unsupported(ddl->err, "inheritance with a CQL table");
    if (oid_list_has(table->inherits, parent->oid))
        return sql_fail(ddl->err, "42P07", "relation \"%s\" would be inherited from more than once", parent->name);
    add_oid(table, &table->inherits, parent->oid);
    return lock_parent(ddl, parent) && check_not_followed(ddl, parent);
}

/* The locks on all ancestors keep two statements from closing a circle together. */
static bool add_heir(struct ddl *ddl, uint32_t parent_oid, uint32_t oid)
{
    struct sql_names *names = &ddl->txn->names;
    struct oid_list above = table_ancestry(names, ddl->arena, ddl_object(ddl, parent_oid));
    if (oid_list_has(above, oid)) return sql_fail(ddl->err, "42P07", "circular inheritance not allowed");
    if (!list_heir(ddl, parent_oid, ddl_object(ddl, oid), true)) return false;
    for (size_t i = 0; i < above.count; i++) {
        const struct relation *ancestor = ddl_object(ddl, above.items[i]);
        if (i > 0 && !catalog_lock(ddl->txn, ancestor, DATA_SHARE, ddl->err)) return false;
        if (ancestor->inherits.count == 0 && table_whole_family(names, ddl->arena, ancestor).count > HEIRS_MAX + 1)
            return sql_fail(ddl->err, "54000", "at most %d tables can inherit from \"%s\"", HEIRS_MAX, ancestor->name);
    }
    return true;
}

/* What no parent passes on any more is the table's own. */
static void own_orphans(struct ddl *ddl, struct relation *table)
{
    struct sql_names *names = &ddl->txn->names;
    for (size_t i = 0; i < table->column_count; i++)
        table->columns[i].only_inherited &= inheritance_count(names, table, INHERITED_COLUMN, table->columns[i].name) !=
                                            0;
    for (size_t i = 0; i < table->constraint_count; i++)
        table->constraints[i].only_inherited &= inheritance_count(names, table, INHERITED_CHECK,
                                                                  table->constraints[i].name) != 0;
}

bool inheritance_attach(struct ddl *ddl, uint32_t oid, uint32_t parent_oid)
{
    const struct relation *parent = ddl_object(ddl, parent_oid);
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL) return false;
    own_orphans(ddl, table);
    if (!add_parent(ddl, table, parent) || !add_heir(ddl, parent_oid, oid)) return false;
    for (size_t i = 0; i < parent->column_count; i++) {
        const struct column *column = &parent->columns[i];
        if (!heir_check_column(ddl, table, column)) return false;
        if (column->not_null && !table->columns[relation_find_column(table, column->name)].not_null)
            return sql_fail(ddl->err, "42804", "column \"%s\" in child table must be marked NOT NULL", column->name);
    }
    for (size_t i = 0; i < parent->constraint_count; i++)
        if (is_passed_on(&parent->constraints[i]) && !check_alike(ddl, table, &parent->constraints[i], "42804"))
            return false;
    return ddl_store(ddl, table);
}

bool inheritance_detach(struct ddl *ddl, uint32_t oid, uint32_t parent_oid)
{
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL) return false;
    if (!oid_list_has(table->inherits, parent_oid))
        return sql_fail(ddl->err, "42P01", "relation \"%s\" is not a parent of relation \"%s\"",
                        ddl_object(ddl, parent_oid)->name, table->name);
    remove_oid(&table->inherits, parent_oid);
    own_orphans(ddl, table);
    return ddl_store(ddl, table) && list_heir(ddl, parent_oid, table, false);
}

bool inheritance_before_drop(struct ddl *ddl, const struct relation *object)
{
    for (size_t i = 0; i < object->heirs.count; i++) {
        const struct relation *heir = ddl_object(ddl, object->heirs.items[i]);
        if (heir != NULL && !(may_cascade(ddl, ddl_describe(ddl, object), ddl_describe(ddl, heir), heir->oid) &&
                              drop_object(ddl, heir->oid)))
            return false;
    }
    struct oid_list dropping = {BUF_ITEMS(ddl->dropping, uint32_t), BUF_COUNT(ddl->dropping, uint32_t)};
    for (size_t i = 0; i < object->inherits.count; i++)
        if (!oid_list_has(dropping, object->inherits.items[i]) &&
            !list_heir(ddl, object->inherits.items[i], object, false))
            return false;
    return true;
}

/* ---- CREATE TABLE ---- */

/* column_append merges the table's own definition of a column into the one that this has made. */
bool inheritance_begin_create(struct ddl *ddl, struct relation *table, const PgQuery__CreateStmt *node)
{
    for (size_t i = 0; node->partbound == NULL && i < node->n_inh_relations; i++) {
        const struct relation *parent;
        if (!ddl_find(ddl, node->inh_relations[i]->range_var, OBJECT_TABLE, false, &parent) ||
            !add_parent(ddl, table, parent))
            return false;
        for (size_t k = 0; k < parent->column_count; k++) {
            const struct column *from = &parent->columns[k];
            if (relation_find_column(table, from->name) >= 0) continue;
            struct column *column = column_append(ddl, table, from->name, from->type, from->typmod);
            if (column == NULL) return false;
            column->collation = from->collation;
            column->only_inherited = true;
        }
    }
    return true;
}

/* DEFAULT NULL leaves no trace in the column, but overrides the parents' defaults. */
static bool declares_default(const PgQuery__CreateStmt *node, const char *name)
{
    for (size_t i = 0; i < node->n_table_elts; i++) {
        if (!NODE_IS(node->table_elts[i], COLUMN_DEF)) continue;
        const PgQuery__ColumnDef *definition = node->table_elts[i]->column_def;
        for (size_t k = 0; k < definition->n_constraints && strcmp(definition->colname, name) == 0; k++)
            if (definition->constraints[k]->constraint->contype == PG_QUERY__CONSTR_TYPE__CONSTR_DEFAULT) return true;
    }
    return false;
}

static bool merge_column(struct ddl *ddl, struct relation *table, struct column *column, bool has_default)
{
    for (size_t i = 0; i < table->inherits.count; i++) {
        const struct relation *parent = ddl_object(ddl, table->inherits.items[i]);
        int position = relation_find_column(parent, column->name);
        if (position < 0) continue;
        const struct column *from = &parent->columns[position];
        column->not_null |= from->not_null;
        if (from->generated_sql != NULL && has_default)
            return sql_fail(ddl->err, "42611", "column \"%s\" inherits from generated column but specifies default",
                            column->name);
        if (column->generated_sql == NULL) column->generated_sql = object_text(table, from->generated_sql);
        if (has_default || from->default_sql == NULL || from->identity != 0) continue;
        if (column->default_sql != NULL && !same_text(column->default_sql, from->default_sql))
            return sql_fail(ddl->err, "42611", "column \"%s\" inherits conflicting default values", column->name);
        column->default_sql = object_text(table, from->default_sql);
    }
    return true;
}

bool inheritance_merge_columns(struct ddl *ddl, struct relation *table, const PgQuery__CreateStmt *node)
{
    for (size_t i = 0; table->inherits.count != 0 && i < table->column_count; i++) {
        struct column *column = &table->columns[i];
        if (!merge_column(ddl, table, column, column->default_sql != NULL || declares_default(node, column->name)) ||
            !sql_txn_poll(ddl->txn, ddl->err))
            return false;
    }
    return true;
}

bool inheritance_finish_create(struct ddl *ddl, uint32_t oid)
{
    const struct relation *table = ddl_object(ddl, oid);
    if (table->inherits.count != 0 && table->partitioning != NULL)
        return sql_fail(ddl->err, "42P17", "cannot create partitioned table as inheritance child");
    for (size_t i = 0; i < table->inherits.count; i++) {
        const struct relation *parent = ddl_object(ddl, table->inherits.items[i]);
        for (size_t k = 0; k < parent->column_count; k++)
            if (!heir_check_column(ddl, table, &parent->columns[k])) return false;
        if (!take_checks(ddl, oid, parent) || !add_heir(ddl, parent->oid, oid)) return false;
    }
    return true;
}
