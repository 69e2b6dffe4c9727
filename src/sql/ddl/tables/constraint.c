/* constraint.c - adds primary keys, unique and check constraints, and foreign keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/links.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/ddl/indexes/exclusion.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/types/collation.h"

struct constraint *constraint_find(const struct relation *table, const char *name)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].name != NULL && strcmp(table->constraints[i].name, name) == 0)
            return &table->constraints[i];
    return NULL;
}

bool constraint_require(struct ddl *ddl, const struct relation *table, const char *name, struct constraint **out)
{
    *out = constraint_find(table, name);
    return *out != NULL ||
           sql_fail(ddl->err, "42704", "constraint \"%s\" of relation \"%s\" does not exist", name, table->name);
}

static void add_column(struct relation *table, struct constraint *constraint, int column)
{
    int *added = OBJECT_APPEND(table, constraint->columns, constraint->column_count);
    *added = column;
}

static void name_if_unnamed(struct ddl *ddl, struct relation *table, struct constraint *constraint, const char *columns,
                            const char *label)
{
    if (constraint->name == NULL)
        constraint->name = object_text(table, ddl_choose_name(ddl, table->namespace_oid, table->name, columns, label));
}

static bool add_check(struct ddl *ddl, struct relation *table, struct constraint *constraint,
                      const PgQuery__Constraint *node)
{
    const struct row_expression_description *description;
    struct row_expression_options options = {table, "check constraints", TYPE_BOOL, -1, NULL};
    constraint->kind = CONSTRAINT_CHECK;
    constraint->no_inherit = node->is_no_inherit;
    constraint->edition = (uint8_t)ddl->txn->context.edition;
    if (!expression_store(ddl, table, node->raw_expr, options, &constraint->check_sql, &description)) return false;
    for (size_t i = 0; i < table->column_count; i++)
        if (description->used_columns[i]) add_column(table, constraint, (int)i);
    name_if_unnamed(ddl, table, constraint,
                    constraint->column_count == 1 ? table->columns[constraint->columns[0]].name : NULL, "check");
    return ddl_store(ddl, table);
}

/* A table may declare a check that it has from a parent, and then keeps it if the parent drops it. */
static bool declare_inherited(struct ddl *ddl, struct relation *table, struct constraint *check,
                              const PgQuery__Constraint *node)
{
    struct row_expression_options options = {table, "check constraints", TYPE_BOOL, -1, NULL};
    const char *text;
    if (!expression_store(ddl, table, node->raw_expr, options, &text, NULL)) return false;
    if (strcmp(text, check->check_sql) != 0 || (!check->validated && !node->skip_validation))
        return sql_fail(ddl->err, "42710", "constraint \"%s\" for relation \"%s\" already exists", check->name,
                        table->name);
    check->only_inherited = false;
    return ddl_store(ddl, table);
}

/* ---- primary keys and unique constraints ---- */

static bool is_plain_unique(const struct index *index)
{
    for (size_t i = 0; i < index->key_count; i++)
        if (index->keys[i].column < 0 || index->keys[i].collation != 0) return false;
    return index->unique && index->valid && index->predicate_sql == NULL;
}

/* `id int PRIMARY KEY UNIQUE` makes one index. */
static bool is_redundant(const struct relation *table, const struct index *index)
{
    for (const struct index *other = table->indexes; other < index; other++) {
        bool same = other->unique && other->key_count == index->key_count &&
                    other->nulls_not_distinct == index->nulls_not_distinct &&
                    other->included_count + index->included_count == 0 && index->buckets == 0 && index->local_id == 0;
        for (size_t i = 0; same && i < index->key_count; i++) same = other->keys[i].column == index->keys[i].column;
        if (same) return true;
    }
    return false;
}

static bool is_referenced_through(const struct relation *child, uint32_t index_oid)
{
    for (size_t i = 0; i < child->constraint_count; i++)
        if (child->constraints[i].kind == CONSTRAINT_FOREIGN && child->constraints[i].index_oid == index_oid)
            return true;
    return false;
}

/* A deferrable key has an index that allows duplicates, so the entries are built anew. The index is the table's last. */
static bool make_index_deferrable(struct ddl *ddl, struct relation *table, struct index *index)
{
    size_t count;
    const struct relation *const *children = schema_linked(&ddl->txn->names, ddl->arena,
                                                           link_of_id(LINK_PARENT, table->oid), &count);
    bool is_needed = is_referenced_through(table, index->oid) || table->identity_index_oid == index->oid;
    for (size_t i = 0; i < count; i++) is_needed |= is_referenced_through(children[i], index->oid);
    if (is_needed || index->buckets != 0 || index->local_id != 0)
        return sql_unsupported(
            ddl->err,
            "DEFERRABLE with an index that is hashed, local, a replica identity or referenced by a foreign key");
    for (size_t i = 0; i < index->key_count; i++) {
        struct column *column = &table->columns[index->keys[i].column];
        if (index->primary && !column->not_null)
            return sql_unsupported(ddl->err, "a DEFERRABLE primary key with USING INDEX on a column without NOT NULL");
    }
    index->primary = index->unique = false;
    return catalog_new_oid(ddl->txn, &index->storage_id, ddl->err) && placement_check(ddl, table) &&
           index_finish(ddl, table);
}

static bool adopt_index(struct ddl *ddl, struct relation *table, struct constraint *constraint, const char *index_name)
{
    size_t at = 0;
    while (at < table->index_count && strcmp(table->indexes[at].name, index_name) != 0) at++;
    if (at == table->index_count) return sql_fail(ddl->err, "42704", "index \"%s\" does not exist", index_name);
    struct index index = table->indexes[at];
    if (!is_plain_unique(&index))
        return sql_fail(ddl->err, "42809", "\"%s\" is not a valid unique index on plain columns", index_name);
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].index_oid == index.oid && table->constraints[i].kind != CONSTRAINT_FOREIGN)
            return sql_fail(ddl->err, "55000", "index \"%s\" is already associated with a constraint", index_name);
    /* In a group an index may be local without being asked to. A primary key is written anew, with the rows. */
    if (constraint->kind == CONSTRAINT_PRIMARY && table_is_in_group(table)) index.local_id = 0;
    if (constraint->kind == CONSTRAINT_PRIMARY && (index.buckets != 0 || index.local_id != 0))
        return sql_unsupported(ddl->err, "making a hashed or local index the primary key");
    if (constraint->name == NULL) constraint->name = index.name;
    index.name = constraint->name;
    index.primary = constraint->kind == CONSTRAINT_PRIMARY;
    constraint->index_oid = index.oid;
    for (size_t i = 0; i < index.key_count; i++) add_column(table, constraint, index.keys[i].column);
    OBJECT_REMOVE(table->indexes, table->index_count, at);
    table->indexes[table->index_count++] = index;
    if (constraint->deferrable) return make_index_deferrable(ddl, table, &table->indexes[table->index_count - 1]);
    return index.primary ? index_finish(ddl, table) : ddl_store(ddl, table);
}

static bool add_key(struct ddl *ddl, struct relation *table, struct constraint *constraint,
                    const PgQuery__Constraint *node, const char *column)
{
    bool primary = node->contype == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY;
    constraint->kind = primary ? CONSTRAINT_PRIMARY : CONSTRAINT_UNIQUE;
    if (primary && relation_primary_constraint(table) != constraint)
        return sql_fail(ddl->err, "42P16", "multiple primary keys for table \"%s\" are not allowed", table->name);
    constraint->deferrable = node->deferrable;
    constraint->initially_deferred = node->initdeferred;
    if (*node->indexname != 0) return adopt_index(ddl, table, constraint, node->indexname);
    struct index *index = index_append(ddl, table);
    if (index == NULL) return false;
    index->primary = primary && !node->deferrable;
    index->unique = !node->deferrable; /* see storage/constraints/foreign.c */
    index->nulls_not_distinct = node->nulls_not_distinct;
    for (size_t i = 0; i < (column != NULL ? 1 : node->n_keys); i++) {
        const char *name = column != NULL ? column : string_of(node->keys[i]);
        if (!index_add_column_key(ddl, table, index, name)) return false;
        for (size_t k = 0; k < i; k++)
            if (index->keys[k].column == index->keys[i].column)
                return sql_fail(ddl->err, "42701", "column \"%s\" appears twice in %s constraint", name,
                                primary ? "primary key" : "unique");
        add_column(table, constraint, index->keys[i].column);
        table->columns[index->keys[i].column].not_null |= primary;
    }
    for (size_t i = 0; i < node->n_including; i++)
        if (!index_add_included(ddl, table, index, string_of(node->including[i]))) return false;
    if (!index_apply_options(ddl, table, index, node->options, node->n_options)) return false;
    if (!primary && constraint->name == NULL && table->oid == ddl->empty_table && !node->deferrable &&
        is_redundant(table, index))
        return true;
    name_if_unnamed(ddl, table, constraint, primary ? NULL : index_key_names(ddl, table, index),
                    primary ? "pkey" : "key");
    index->name = constraint->name;
    constraint->index_oid = index->oid;
    /* CREATE TABLE checks this at its end, once it has placed the table. */
    bool is_new = table->oid == ddl->empty_table;
    return (index->primary || is_new || placement_check(ddl, table)) && index_finish(ddl, table);
}

/* ---- foreign keys ---- */

static bool is_integer(uint32_t type) { return type == TYPE_INT2 || type == TYPE_INT4 || type == TYPE_INT8; }

/* The parent's index says which keys are equal. The fields of a composite type have the same collations on both sides. */
static bool check_collations(struct ddl *ddl, const struct column *from, const struct column *to)
{
    const char *of_child, *of_parent;
    if (!type_is_collatable(to->type)) return true;
    if (!collation_find_recipe(ddl, from->type, from->collation, KEY_FOR_INDEX, &of_child) ||
        !collation_find_recipe(ddl, to->type, to->collation, KEY_FOR_INDEX, &of_parent))
        return false;
    if (of_child != NULL && (of_parent == NULL || strcmp(of_child, of_parent) != 0))
        return sql_unsupported(ddl->err,
                               "a foreign key with a nondeterministic collation that the referenced column lacks");
    return true;
}

bool foreign_check_types(struct ddl *ddl, const struct relation *table, const struct constraint *foreign)
{
    const struct relation *parent = foreign->parent_oid == table->oid ? table : ddl_object(ddl, foreign->parent_oid);
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    for (size_t i = 0; i < foreign->column_count; i++) {
        const struct column *from = &table->columns[foreign->columns[i]],
                            *to = &parent->columns[relation_column_by_number(parent, foreign->parent_numbers[i])];
        if (!check_collations(ddl, from, to)) return false;
        if (from->type == to->type || (is_integer(from->type) && is_integer(to->type)) ||
            cast_allowed(from->type, to->type, CAST_IMPLICIT))
            continue;
        sql_error_set(ddl->err, "42804", "foreign key constraint \"%s\" cannot be implemented", foreign->name);
        return sql_detail(ddl->err, "Key columns \"%s\" and \"%s\" are of incompatible types: %s and %s.", from->name,
                          to->name, type_format(&context, from->type, -1), type_format(&context, to->type, -1));
    }
    return true;
}

static bool find_key_column(struct ddl *ddl, const struct relation *table, const char *name, int *out)
{
    *out = relation_find_column(table, name);
    return *out >= 0 ||
           sql_fail(ddl->err, "42703", "column \"%s\" referenced in foreign key constraint does not exist", name);
}

static bool has_exactly_these_keys(const struct index *index, const int *columns, size_t count)
{
    uint64_t found = 0;
    if (!is_plain_unique(index) || index->key_count != count) return false;
    for (size_t i = 0; i < count; i++) {
        size_t k = 0;
        while (k < count && (index->keys[k].column != columns[i] || (found >> k & 1) != 0)) k++;
        if (k == count) return false;
        found |= UINT64_C(1) << k;
    }
    return true;
}

static bool find_parent_key(struct ddl *ddl, struct relation *table, struct constraint *constraint,
                            const struct relation *parent, const PgQuery__Constraint *node)
{
    const struct index *primary = relation_primary(parent);
    if (node->n_pk_attrs == 0 && primary == NULL && relation_primary_constraint(parent) != NULL)
        return sql_fail(ddl->err, "55000", "cannot use a deferrable primary key for referenced table \"%s\"",
                        parent->name);
    if (node->n_pk_attrs == 0 && primary == NULL)
        return sql_fail(ddl->err, "42704", "there is no primary key for referenced table \"%s\"", parent->name);
    size_t count = node->n_pk_attrs > 0 ? node->n_pk_attrs : primary->key_count;
    int *columns = ARENA_ARRAY(ddl->arena, int, count);
    constraint->parent_numbers = ARENA_ARRAY(object_arena(table), int16_t, count);
    for (size_t i = 0; i < count; i++) {
        if (node->n_pk_attrs == 0) columns[i] = primary->keys[i].column;
        else if (!find_key_column(ddl, parent, string_of(node->pk_attrs[i]), &columns[i])) return false;
        constraint->parent_numbers[i] = parent->columns[columns[i]].number;
    }
    bool *named = ARENA_ARRAY(ddl->arena, bool, parent->column_count);
    for (size_t i = 0; i < count; i++) named[columns[i]] = true;
    if (!privileges_cover_columns(ddl->txn, parent, MAY_REFERENCE, named) &&
        !privileges_check_grants(ddl->txn, parent, MAY_REFERENCE, ddl->err))
        return false;
    for (size_t i = 0; i < parent->index_count && constraint->index_oid == 0; i++)
        if (has_exactly_these_keys(&parent->indexes[i], columns, count)) constraint->index_oid = parent->indexes[i].oid;
    if (constraint->index_oid == 0)
        return sql_fail(ddl->err, "42830",
                        "there is no unique constraint matching given keys for referenced table \"%s\"", parent->name);
    return count == constraint->column_count ||
           sql_fail(ddl->err, "42830", "number of referencing and referenced columns for foreign key disagree");
}

/* The parent is stored again even if it lists the child already, so that its writers' guards notice the new key. */
void foreign_add_child(struct ddl *ddl, struct relation *parent, uint32_t child_oid)
{
    if (parent->child_count >= CHILDREN_LISTED_MAX) return;
    size_t kept = 0;
    for (size_t i = 0; i < parent->child_count; i++)
        if (parent->children[i] != child_oid && ddl_object(ddl, parent->children[i]) != NULL)
            parent->children[kept++] = parent->children[i];
    parent->child_count = kept;
    uint32_t *added = OBJECT_APPEND(parent, parent->children, parent->child_count);
    *added = child_oid;
}

static bool sets_columns(enum foreign_action action)
{
    return action == FOREIGN_SET_NULL || action == FOREIGN_SET_DEFAULT;
}

static bool read_set_columns(struct ddl *ddl, const struct relation *table, struct constraint *constraint,
                             const PgQuery__Constraint *node)
{
    for (size_t i = 0; i < node->n_fk_del_set_cols; i++) {
        const char *name = string_of(node->fk_del_set_cols[i]);
        int position;
        size_t at = 0;
        if (!find_key_column(ddl, table, name, &position)) return false;
        while (at < constraint->column_count && constraint->columns[at] != position) at++;
        if (at == constraint->column_count)
            return sql_fail(ddl->err, "42P10", "column \"%s\" in ON DELETE SET must be part of the foreign key", name);
        constraint->set_columns |= UINT32_C(1) << at;
    }
    return true;
}

static bool add_foreign(struct ddl *ddl, struct relation *table, struct constraint *constraint,
                        const PgQuery__Constraint *node, const char *column)
{
    const struct relation *found;
    if (!ddl_find_granted(ddl, node->pktable, OBJECT_TABLE, MAY_REFERENCE, &found)) return false;
    if (found->temporary != table->temporary)
        return sql_fail(ddl->err, "42P16", "a foreign key can't connect a temporary and a permanent table");
    if (found->on_commit == 'd' && table->on_commit == 0)
        return sql_unsupported(ddl->err,
                               "a foreign key to an ON COMMIT DELETE ROWS table from one that keeps its rows");
    struct relation *parent = found->oid == table->oid ? table : ddl_edit_referenced(ddl, found->oid);
    if (parent == NULL) return false;
    constraint->kind = CONSTRAINT_FOREIGN;
    constraint->parent_oid = parent->oid;
    constraint->on_delete = (enum foreign_action)node->fk_del_action[0];
    constraint->on_update = (enum foreign_action)node->fk_upd_action[0];
    constraint->match_full = node->fk_matchtype[0] == 'f';
    constraint->deferrable = node->deferrable;
    constraint->initially_deferred = node->initdeferred;
    const char *names = NULL;
    for (size_t i = 0; i < (column != NULL ? 1 : node->n_fk_attrs); i++) {
        const char *name = column != NULL ? column : string_of(node->fk_attrs[i]);
        int position;
        if (!find_key_column(ddl, table, name, &position)) return false;
        bool set_by_action = sets_columns(constraint->on_delete) || sets_columns(constraint->on_update) ||
                             constraint->on_update == FOREIGN_CASCADE;
        if (set_by_action && table->columns[position].generated_sql != NULL)
            return sql_fail(ddl->err, "42601", "invalid action for foreign key constraint containing generated column");
        add_column(table, constraint, position);
        names = i == 0 ? name : arena_printf(ddl->arena, "%s_%s", names, name);
    }
    name_if_unnamed(ddl, table, constraint, names, "fkey");
    if (!find_parent_key(ddl, table, constraint, parent, node) || !read_set_columns(ddl, table, constraint, node))
        return false;
    foreign_add_child(ddl, parent, table->oid);
    return (parent == table || ddl_store(ddl, parent)) && ddl_store(ddl, table);
}

bool constraint_add(struct ddl *ddl, uint32_t table_oid, const PgQuery__Constraint *node, const char *column)
{
    struct relation *table = ddl_edit(ddl, table_oid);
    if (table == NULL) return false;
    struct constraint *existing = *node->conname != 0 ? constraint_find(table, node->conname) : NULL;
    if (existing != NULL && existing->only_inherited && node->contype == PG_QUERY__CONSTR_TYPE__CONSTR_CHECK &&
        !node->is_no_inherit)
        return declare_inherited(ddl, table, existing, node);
    if (existing != NULL) {
        bool has_index = node->contype == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY ||
                         node->contype == PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE;
        if (has_index && schema_view_find(ddl->txn->names.view, table->namespace_oid, node->conname) != NULL)
            return sql_fail(ddl->err, "42P07", "relation \"%s\" already exists", node->conname);
        return sql_fail(ddl->err, "42710", "constraint \"%s\" for relation \"%s\" already exists", node->conname,
                        table->name);
    }
    if (node->is_no_inherit && relation_is_partitioned(table))
        return sql_fail(ddl->err, "42P16", "cannot add NO INHERIT constraint to partitioned table \"%s\"", table->name);
    struct constraint *constraint = OBJECT_APPEND(table, table->constraints, table->constraint_count);
    if (!catalog_new_oid(ddl->txn, &constraint->oid, ddl->err)) return false;
    if (*node->conname != 0) constraint->name = object_text(table, node->conname);
    constraint->validated = !node->skip_validation || table_oid == ddl->empty_table;
    switch (node->contype) {
    case PG_QUERY__CONSTR_TYPE__CONSTR_CHECK: return add_check(ddl, table, constraint, node);
    case PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY:
    case PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE: return add_key(ddl, table, constraint, node, column);
    case PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN: return add_foreign(ddl, table, constraint, node, column);
    default: return exclusion_add(ddl, table, constraint, node);
    }
}
