/* retype.c - ALTER COLUMN TYPE and SET EXPRESSION.
 * SPDX-License-Identifier: Apache-2.0
 *
 * All columns of a statement change in one pass, so every USING sees the old row, and no constraint sees a row that is half
 * converted.
 *
 * Rows and keys hold an integer in as many bytes as its value needs, whatever its type. So integer to bigint, like a longer varchar,
 * changes only the definition: see enum retyping. */
#include "sql/ddl/tables/retype.h"

#include "scalar/value/numeric.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/indexes/index_method.h"
#include "sql/ddl/replication/publication_ddl.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/tables/rewrite.h"
#include "sql/ddl/types/collation.h"
#include "sql/ddl/types/types.h"

typedef const struct row_expression *expression_pointer;

enum retyping {
    KEEPS_MEANING, /* the values stay, and so does all that is computed from them */
    KEEPS_VALUES, /* the values stay, but other operators and functions apply to them. Its constraints are proven again */
    CONVERTS,     /* the rows are rewritten, and the indexes that use the column */
    RENEWS_ALL,   /* the rows are rewritten, and all indexes */
};

struct retyped_column {
    enum retyping how;
    expression_pointer conversion; /* from CONVERTS on */
};

static bool check_type_can_change(struct ddl *ddl, const struct relation *table, int position)
{
    const struct relation *view;
    if (!views_check_routines(ddl, table, (size_t)position) || !view_using_column(ddl, table, position, &view))
        return false;
    if (view != NULL && view->routine != NULL)
        return sql_fail(ddl->err, "0A000", "cannot alter type of a column used by function %s", view->name);
    if (publication_using_column(ddl, table, position) != NULL)
        return sql_fail(ddl->err, "0A000",
                        "cannot alter type of a column used by a publication's row filter or column list");
    if (view != NULL) {
        sql_error_set(ddl->err, "0A000", "cannot alter type of a column used by a view or rule");
        return sql_detail(ddl->err, "rule _RETURN on %s depends on column \"%s\"", ddl_describe(ddl, view),
                          table->columns[position].name);
    }
    for (size_t i = 0; i < table->column_count; i++) {
        bool used;
        if (!expression_uses_column(ddl, table, table->columns[i].generated_sql, position, &used)) return false;
        if (used) return sql_fail(ddl->err, "0A000", "cannot alter type of a column used by a generated column");
    }
    return true;
}

static bool retype_index_keys(struct ddl *ddl, struct relation *table)
{
    for (size_t i = 0; i < table->index_count; i++) {
        for (size_t k = 0; k < table->indexes[i].key_count; k++) {
            struct index_key *key = &table->indexes[i].keys[k];
            struct row_expression_options options = {.relation = table, .clause = "index expressions"};
            const struct row_expression *expression;
            if (key->column < 0 &&
                !row_expression_parse(ddl->txn, key->expression_sql, &options, ddl->arena, &expression, ddl->err))
                return false;
            key->type = key->column >= 0 ? table->columns[key->column].type : row_expression_describe(expression)->type;
            if (table->indexes[i].method != INDEX_BTREE && !index_set_class(ddl, table, &table->indexes[i], key, NULL))
                return false;
            if (table->indexes[i].method == INDEX_BTREE && !type_is_ordered(key->type))
                return sql_fail(ddl->err, "42704", "the new type can't be a key of index \"%s\"",
                                table->indexes[i].name);
        }
    }
    return placement_check(ddl, table);
}

static bool retype_identity(struct ddl *ddl, const struct relation *table, const struct column *column,
                            PgQuery__TypeName *type)
{
    PgQuery__Node argument = PG_QUERY__NODE__INIT, option = PG_QUERY__NODE__INIT, *options[] = {&option};
    PgQuery__DefElem as = PG_QUERY__DEF_ELEM__INIT;
    argument.node_case = PG_QUERY__NODE__NODE_TYPE_NAME;
    argument.type_name = type;
    as.defname = "as";
    as.arg = &argument;
    option.def_elem = &as;
    return column->identity == 0 ||
           alter_sequence(ddl, owned_sequence(ddl, table->oid, column->number)->oid, options, 1);
}

static bool bind_conversion(struct ddl *ddl, const struct relation *old, const struct column *column,
                            PgQuery__Node *using, expression_pointer *out)
{
    struct row_expression_options options = {old, "transform expressions", column->type, column->typmod, column->name};
    const char *itself = ddl_qualified(ddl, "t", column->name) + strlen("t.");
    expression_pointer checked;
    PgQuery__Node *plain = NULL; /* it is bound as the user's own text, and so may use a user's cast */
    if (using == NULL && !sql_parse_expression(itself, ddl->arena, &plain, ddl->err)) return false;
    if (!row_expression_bind(ddl->txn, using != NULL ? using : plain, &options, ddl->arena, out, ddl->err)) {
        if (using == NULL) ddl->err->position = 0;
        if (using != NULL || strcmp(ddl->err->sqlstate, "42804") != 0) return false;
        struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
        sql_error_set(ddl->err, "42804", "column \"%s\" cannot be cast automatically to type %s", column->name,
                      type_format(&context, column->type, -1));
        return sql_hint(ddl->err, "You might need to specify \"USING %s::%s\".", itself,
                        type_format(&context, column->type, column->typmod));
    }
    return column->default_sql == NULL ||
           row_expression_parse(ddl->txn, column->default_sql, &options, ddl->arena, &checked, ddl->err) ||
           sql_fail(ddl->err, "42804", "default for column \"%s\" cannot be cast automatically to its new type",
                    column->name);
}

static bool has_same_type(const struct column *was, const struct column *column)
{
    return was->type == column->type && was->typmod == column->typmod;
}

static bool has_room_for_values(const struct column *was, const struct column *column)
{
    bool both_text = (was->type == TYPE_TEXT || was->type == TYPE_VARCHAR) &&
                     (column->type == TYPE_TEXT || column->type == TYPE_VARCHAR);
    bool both_numeric = was->type == TYPE_NUMERIC && column->type == TYPE_NUMERIC;
    if (has_same_type(was, column) || ((both_text || both_numeric) && column->typmod == -1)) return true;
    if (was->typmod < 0 || column->typmod < was->typmod) return false;
    return both_text || (both_numeric && numeric_modifier_scale(was->typmod) == numeric_modifier_scale(column->typmod));
}

static bool is_wider_number(const struct column *was, const struct column *column)
{
    return was->typmod == -1 && column->typmod == -1 && (type_is_integer(was->type) || was->type == TYPE_FLOAT4) &&
           cast_is_free(was->type, column->type);
}

/* Whether the entries of all indexes stay as they are when the column's type grows. An expression might give another result. */
static bool indexes_keep_entries(struct ddl *ddl, const struct relation *table, int position, bool *out)
{
    bool used = false;
    for (const struct index *index = table->indexes; !used && index < table->indexes + table->index_count; index++) {
        if (!expression_uses_column(ddl, table, index->predicate_sql, position, &used)) return false;
        for (const struct index_key *key = index->keys; !used && key < index->keys + index->key_count; key++) {
            if (!expression_uses_column(ddl, table, key->expression_sql, position, &used)) return false;
            used |= key->column == position && index->method != INDEX_BTREE;
        }
    }
    *out = !used;
    return true;
}

/* Django and others write `USING c::bigint`, which says no more than the new type. */
static bool only_casts_column(struct ddl *ddl, const struct column *column, const PgQuery__Node *using, bool *out)
{
    struct column cast = *column;
    if (NODE_IS(using, TYPE_CAST)) {
        if (!query_resolve_type(ddl->txn, using->type_cast->type_name, &cast.type, &cast.typmod, ddl->err))
            return false;
        using = using->type_cast->arg;
    }
    const PgQuery__ColumnRef *name = NODE_IS(using, COLUMN_REF) ? using->column_ref : NULL;
    *out = has_same_type(column, &cast) && name != NULL && name->n_fields == 1 && NODE_IS(name->fields[0], STRING) &&
           strcmp(string_of(name->fields[0]), column->name) == 0;
    return true;
}

static bool choose_retyping(struct ddl *ddl, const struct relation *old, int position, const struct column *column,
                            const PgQuery__Node *using, enum retyping *out)
{
    const struct column *was = &old->columns[position];
    bool keeps = true;
    /* That asks for a rewrite, which is how keys and values of older releases are brought up to date. */
    *out = using != NULL && has_same_type(was, column) ? RENEWS_ALL : CONVERTS;
    if (*out == RENEWS_ALL) return true;
    if (using != NULL && !only_casts_column(ddl, column, using, &keeps)) return false;
    if (!keeps || was->collation != column->collation) return true;
    if (has_room_for_values(was, column)) *out = KEEPS_MEANING;
    if (*out == KEEPS_MEANING || !is_wider_number(was, column) || column->generated_sql != NULL) return true;
    if (!indexes_keep_entries(ddl, old, position, &keeps)) return false;
    if (keeps) *out = KEEPS_VALUES;
    return true;
}

/* Gives a column of the edited table its new type. */
static bool retype_column(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command,
                          struct retyped_column *retyped)
{
    const struct relation *old = ddl_object(ddl, table->oid);
    const PgQuery__ColumnDef *definition = command->def->column_def;
    const PgQuery__CollateClause *collate = definition->coll_clause;
    const struct trigger *trigger;
    int position;
    if (!ddl_find_column(ddl, table, command->name, &position) || !trigger_using_column(ddl, old, position, &trigger))
        return false;
    struct column *column = &table->columns[position];
    if (!has_same_type(&old->columns[position], column))
        return sql_fail(ddl->err, "0A000", "cannot alter type of column \"%s\" twice", column->name);
    if (definition->raw_default != NULL && column->generated_sql != NULL)
        return sql_fail(ddl->err, "42611", "cannot specify USING when altering type of generated column");
    if (trigger != NULL)
        return sql_fail(ddl->err, "0A000", "cannot alter type of a column used in a trigger definition");
    if (!query_resolve_type(ddl->txn, definition->type_name, &column->type, &column->typmod, ddl->err) ||
        !check_type_can_change(ddl, old, position) ||
        !column_take_collation(ddl, column, domain_collation(&ddl->txn->names, column->typmod)) ||
        (collate != NULL &&
         !ddl_collation_named(ddl, collate->collname, collate->n_collname, column->type, &column->collation)) ||
        !ddl_use_type(ddl, table, column->name, (struct type_use){column->type, column->typmod}) ||
        !bind_conversion(ddl, old, column, definition->raw_default, &retyped[position].conversion) ||
        !choose_retyping(ddl, old, position, column, definition->raw_default, &retyped[position].how))
        return false;
    return retype_identity(ddl, table, column, definition->type_name);
}

/* ---- constraints over converted values ---- */

/* `owner` has the constraint, and may be the table itself. */
static bool sees_converted(const struct relation *owner, const struct constraint *constraint,
                           const struct relation *table, const struct retyped_column *retyped)
{
    bool sees = owner->oid == table->oid && constraint->kind == CONSTRAINT_EXCLUSION;
    for (size_t k = 0; k < constraint->column_count; k++) {
        sees |= owner->oid == table->oid && retyped[constraint->columns[k]].how != KEEPS_MEANING;
        if (constraint->kind == CONSTRAINT_FOREIGN && constraint->parent_oid == table->oid)
            sees |= retyped[relation_column_by_number(table, constraint->parent_numbers[k])].how != KEEPS_MEANING;
    }
    return sees;
}

/* As in PostgreSQL, they become new constraints. So they are proven again, and the keys that the transaction has noted for
 * them in the old types are not read again. */
static bool renew_constraints(struct ddl *ddl, struct relation *owner, const struct relation *table,
                              const struct retyped_column *retyped)
{
    for (size_t i = 0; i < owner->constraint_count; i++) {
        struct constraint *constraint = &owner->constraints[i];
        if (!sees_converted(owner, constraint, table, retyped)) continue;
        if (constraint->kind == CONSTRAINT_FOREIGN && !constraint->validated && /* no proof replaces its notes */
            !(ddl_check_nothing_pending(ddl, owner, "ALTER TABLE") &&
              ddl_check_nothing_pending(ddl, ddl_object(ddl, constraint->parent_oid), "ALTER TABLE")))
            return false;
        if (!catalog_new_oid(ddl->txn, &constraint->oid, ddl->err)) return false;
    }
    return true;
}

static bool renew_references(struct ddl *ddl, const struct relation *table, const struct retyped_column *retyped)
{
    uint32_t position = 0;
    for (const struct relation *found; (found = schema_next_child(&ddl->txn->names, table, &position)) != NULL;) {
        bool sees = false;
        for (size_t i = 0; found->oid != table->oid && i < found->constraint_count; i++)
            sees |= sees_converted(found, &found->constraints[i], table, retyped);
        if (!sees) continue;
        struct relation *child = ddl_edit(ddl, found->oid);
        if (child == NULL || !renew_constraints(ddl, child, table, retyped) || !ddl_store(ddl, child)) return false;
    }
    return true;
}

static bool renew_all(struct ddl *ddl, struct relation *table, const struct retyped_column *retyped)
{
    return renew_constraints(ddl, table, table, retyped) && renew_references(ddl, table, retyped);
}

/* ---- indexes that a rewrite can spare ---- */

/* A rewrite computes generated columns again. */
static bool column_stays(const struct relation *table, int position, const struct retyped_column *retyped)
{
    return position >= 0 && retyped[position].how < CONVERTS && table->columns[position].generated_sql == NULL;
}

static bool entries_stay(const struct relation *table, const struct index *was, const struct index *index,
                         const struct retyped_column *retyped)
{
    bool stay = index->method == INDEX_BTREE && index->valid && index->predicate_sql == NULL;
    for (size_t k = 0; k < index->key_count; k++)
        stay = stay && column_stays(table, index->keys[k].column, retyped) && index->keys[k].sort_locale == NULL &&
               was->keys[k].sort_locale == NULL;
    for (size_t k = 0; k < index->included_count; k++) stay = stay && column_stays(table, index->included[k], retyped);
    return stay;
}

/* NULL: none. Rows without a primary key get new keys, and the entries of a placed table may lie with its rows. */
static const bool *choose_kept_indexes(struct ddl *ddl, const struct relation *table,
                                       const struct retyped_column *retyped)
{
    const struct relation *old = ddl_object(ddl, table->oid);
    const struct index *primary = relation_primary(table);
    ASSERT(old->index_count == table->index_count);
    if (primary == NULL || table->placement.kind != PLACED_IN_DATABASE || table->move.storage_id != 0 ||
        relation_is_partitioned(table) || !entries_stay(table, relation_primary(old), primary, retyped))
        return NULL;
    bool *kept = ARENA_ARRAY(ddl->arena, bool, table->index_count);
    for (size_t i = 0; i < table->index_count; i++)
        kept[i] = !table->indexes[i].primary && entries_stay(table, &old->indexes[i], &table->indexes[i], retyped);
    return kept;
}

bool retype_columns(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *const *commands, size_t count)
{
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL) return false;
    expression_pointer *conversions = ARENA_ARRAY(ddl->arena, expression_pointer, table->column_count);
    struct retyped_column *retyped = ARENA_ARRAY(ddl->arena, struct retyped_column, table->column_count);
    enum retyping most = KEEPS_MEANING;
    for (size_t i = 0; i < count; i++)
        if (!retype_column(ddl, table, commands[i], retyped)) return false;
    for (size_t i = 0; i < table->column_count; i++) {
        most = MAX(most, retyped[i].how);
        if (retyped[i].how >= CONVERTS) conversions[i] = retyped[i].conversion;
    }
    if (!texts_retype(ddl, table) || !retype_index_keys(ddl, table)) return false;
    if (most != KEEPS_MEANING && !renew_all(ddl, table, retyped)) return false;
    if (most < CONVERTS) return ddl_store(ddl, table);
    for (size_t i = 0; i < table->index_count; i++) {
        const struct constraint *exclusion = exclusion_of_index(table, &table->indexes[i]);
        if (table->indexes[i].method != INDEX_BTREE) index_choose_layout(&table->indexes[i], exclusion);
        if (exclusion == NULL) index_report_limits(ddl, &table->indexes[i]);
        if (!index_choose_sort_keys(ddl, table, &table->indexes[i])) return false;
    }
    return table_rewrite_but_indexes(ddl, table, conversions,
                                     most == CONVERTS ? choose_kept_indexes(ddl, table, retyped) : NULL);
}

bool column_set_expression(struct ddl *ddl, struct relation *table, int position, PgQuery__Node *expression)
{
    struct column *column = &table->columns[position];
    if (column->generated_sql == NULL)
        return sql_fail(ddl->err, "55000", "column \"%s\" of relation \"%s\" is not a generated column", column->name,
                        table->name);
    PgQuery__Constraint generated = {.contype = PG_QUERY__CONSTR_TYPE__CONSTR_GENERATED, .raw_expr = expression};
    PgQuery__Node node = {.node_case = PG_QUERY__NODE__NODE_CONSTRAINT, .constraint = &generated}, *nodes[] = {&node};
    PgQuery__ColumnDef definition = {.colname = (char *)column->name, .n_constraints = 1, .constraints = nodes};
    struct row_expression_options options = {table, "column generation expressions", column->type, column->typmod,
                                             column->name};
    struct retyped_column *retyped = ARENA_ARRAY(ddl->arena, struct retyped_column, table->column_count);
    retyped[position].how = CONVERTS; /* the writer computes the values */
    return column_set_generated(ddl, table, &definition) &&
           row_expression_parse(ddl->txn, column->generated_sql, &options, ddl->arena, &retyped[position].conversion,
                                ddl->err) &&
           renew_all(ddl, table, retyped) && table_rewrite(ddl, table, NULL);
}
