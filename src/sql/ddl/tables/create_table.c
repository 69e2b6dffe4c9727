/* create_table.c - CREATE TABLE, CREATE TABLE AS, and the definition of a column.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/names/user_types.h"
#include "sql/ddl/indexes/exclusion.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/placement/regional_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/tables/inheritance_ddl.h"
#include "sql/ddl/tables/statistics_ddl.h"
#include "sql/ddl/tables/tuning.h"
#include "sql/ddl/types/collation.h"
#include "sql/ddl/types/types.h"
#include "sql/storage/write/row_change.h"

#define CONSTRAINT_TYPE(kind) PG_QUERY__CONSTR_TYPE__CONSTR_##kind

/* The parser's bits for LIKE … INCLUDING. */
enum {
    LIKE_COMMENTS = 1,
    LIKE_CONSTRAINTS = 4,
    LIKE_DEFAULTS = 8,
    LIKE_GENERATED = 16,
    LIKE_IDENTITY = 32,
    LIKE_INDEXES = 64,
    LIKE_STATISTICS = 128
};

/* ---- columns ---- */

struct column *column_append(struct ddl *ddl, struct relation *table, const char *name, uint32_t type, int32_t typmod)
{
    int position = relation_find_column(table, name);
    if (position >= 0 && table->oid == ddl->empty_table && table->columns[position].only_inherited) {
        struct column *column = &table->columns[position]; /* inheritance_finish_create compares it with the parents' */
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "merging column \"%s\" with inherited definition", name);
        *column = (struct column){column->name, column->number, type, typmod};
        return column;
    }
    if (position >= 0) sql_error_set(ddl->err, "42701", "column \"%s\" specified more than once", name);
    else if (table->last_number >= RELATION_COLUMNS_MAX)
        sql_error_set(ddl->err, "54011", "tables can have at most %d columns", RELATION_COLUMNS_MAX);
    else if (ddl_use_type(ddl, table, name, (struct type_use){type, typmod})) {
        struct column *column = OBJECT_APPEND(table, table->columns, table->column_count);
        *column = (struct column){object_text(table, name), ++table->last_number,
                                  type == TYPE_UNKNOWN ? TYPE_TEXT : type, typmod};
        return column;
    }
    return NULL;
}

bool column_set_default(struct ddl *ddl, struct relation *table, struct column *column, PgQuery__Node *expression)
{
    column->default_sql = NULL;
    bool is_null = NODE_IS(expression, A_CONST) && expression->a_const->isnull;
    if (expression == NULL || (is_null && !modifier_is_domain(column->typmod)))
        return true; /* else it hides the domain's */
    struct row_expression_options options = {NULL, "DEFAULT expressions", column->type, column->typmod, column->name};
    return expression_store(ddl, table, expression, options, &column->default_sql, NULL);
}

bool column_set_identity(struct ddl *ddl, struct relation *table, struct column *column,
                         const PgQuery__Constraint *identity)
{
    if ((column->type != TYPE_INT2 && column->type != TYPE_INT4 && column->type != TYPE_INT8) || column->typmod != -1)
        return sql_fail(ddl->err, "22023", "identity column type must be smallint, integer, or bigint");
    column->identity = identity->generated_when[0];
    return create_owned_sequence(ddl, table, column, identity->options, identity->n_options);
}

static uint32_t serial_type(const PgQuery__TypeName *type)
{
    static const struct {
        const char *name;
        uint32_t type;
    } serials[] = {{"smallserial", TYPE_INT2}, {"serial2", TYPE_INT2},   {"serial", TYPE_INT4},
                   {"serial4", TYPE_INT4},     {"bigserial", TYPE_INT8}, {"serial8", TYPE_INT8}};
    for (size_t i = 0; type->n_names == 1 && type->n_array_bounds == 0 && i < ARRAY_COUNT(serials); i++)
        if (strcmp(string_of(type->names[0]), serials[i].name) == 0) return serials[i].type;
    return TYPE_NONE;
}

/* In PARTITION OF, a column without a type adds to the one that the parent has. */
static bool column_refine(struct ddl *ddl, struct relation *table, const PgQuery__ColumnDef *definition)
{
    int position;
    if (!ddl_find_column(ddl, table, definition->colname, &position)) return false;
    struct column *column = &table->columns[position];
    for (size_t i = 0; i < definition->n_constraints; i++) {
        const PgQuery__Constraint *constraint = definition->constraints[i]->constraint;
        PgQuery__ConstrType kind = constraint->contype;
        column->not_null = column->not_null || kind == CONSTRAINT_TYPE(NOTNULL);
        if (kind == CONSTRAINT_TYPE(IDENTITY) || kind == CONSTRAINT_TYPE(GENERATED) ||
            (kind == CONSTRAINT_TYPE(DEFAULT) && column->generated_sql != NULL))
            return sql_unsupported(ddl->err, "changing how a partition's column is generated");
        if (kind == CONSTRAINT_TYPE(DEFAULT) && !column_set_default(ddl, table, column, constraint->raw_expr))
            return false;
    }
    return true;
}

bool column_add(struct ddl *ddl, struct relation *table, const PgQuery__ColumnDef *definition)
{
    if (definition->type_name == NULL) return column_refine(ddl, table, definition);
    uint32_t type = serial_type(definition->type_name);
    int32_t typmod = -1;
    bool serial = type != TYPE_NONE, nullable = false, has_value = serial;
    if (!serial && !query_resolve_type(ddl->txn, definition->type_name, &type, &typmod, ddl->err)) return false;
    if (type == TYPE_UNKNOWN)
        return sql_fail(ddl->err, "42P16", "column \"%s\" has a pseudo-type", definition->colname);
    struct column *column = column_append(ddl, table, definition->colname, type, typmod);
    if (column == NULL || (serial && !create_owned_sequence(ddl, table, column, NULL, 0))) return false;
    const PgQuery__CollateClause *collate = definition->coll_clause;
    if (collate == NULL && !column_take_collation(ddl, column, domain_collation(&ddl->txn->names, typmod)))
        return false;
    if (collate != NULL && !ddl_collation_named(ddl, collate->collname, collate->n_collname, type, &column->collation))
        return false;
    for (size_t i = 0; i < definition->n_constraints; i++) {
        const PgQuery__Constraint *constraint = definition->constraints[i]->constraint;
        PgQuery__ConstrType kind = constraint->contype;
        nullable = nullable || kind == CONSTRAINT_TYPE(NULL);
        column->not_null = column->not_null || kind == CONSTRAINT_TYPE(NOTNULL);
        if (kind != CONSTRAINT_TYPE(DEFAULT) && kind != CONSTRAINT_TYPE(IDENTITY) && kind != CONSTRAINT_TYPE(GENERATED))
            continue;
        if (has_value)
            return sql_fail(ddl->err, "42601", "multiple default values specified for column \"%s\" of table \"%s\"",
                            column->name, table->name);
        has_value = true;
        if (kind == CONSTRAINT_TYPE(DEFAULT) && !column_set_default(ddl, table, column, constraint->raw_expr))
            return false;
        if (kind == CONSTRAINT_TYPE(IDENTITY) && !column_set_identity(ddl, table, column, constraint)) return false;
        if (kind == CONSTRAINT_TYPE(GENERATED)) column->generated_sql = ""; /* until all columns are known */
    }
    if (!nullable || !column->not_null) return true;
    return sql_fail(ddl->err, "42601", "conflicting NULL/NOT NULL declarations for column \"%s\" of table \"%s\"",
                    column->name, table->name);
}

bool column_set_generated(struct ddl *ddl, struct relation *table, const PgQuery__ColumnDef *definition)
{
    struct column *column = &table->columns[relation_find_column(table, definition->colname)];
    for (size_t i = 0; i < definition->n_constraints; i++) {
        const PgQuery__Constraint *constraint = definition->constraints[i]->constraint;
        if (constraint->contype != CONSTRAINT_TYPE(GENERATED)) continue;
        struct row_expression_options options = {table, "column generation expressions", column->type, column->typmod,
                                                 column->name};
        const struct row_expression_description *description;
        if (!expression_store(ddl, table, constraint->raw_expr, options, &column->generated_sql, &description))
            return false;
        if (!description->immutable) return sql_fail(ddl->err, "42P17", "generation expression is not immutable");
        for (size_t k = 0; k < table->column_count; k++)
            if (description->used_columns[k] && table->columns[k].generated_sql != NULL)
                return sql_fail(ddl->err, "42P17", "cannot use generated column \"%s\" in column generation expression",
                                table->columns[k].name);
    }
    return true;
}

/* ---- constraints ---- */

static enum constraint_round round_of(const PgQuery__Constraint *constraint)
{
    switch (constraint->contype) {
    case CONSTRAINT_TYPE(PRIMARY): return ROUND_PRIMARY;
    case CONSTRAINT_TYPE(UNIQUE):
    case CONSTRAINT_TYPE(EXCLUSION): return ROUND_OTHER_INDEX;
    case CONSTRAINT_TYPE(CHECK): return ROUND_CHECK;
    case CONSTRAINT_TYPE(FOREIGN): return ROUND_FOREIGN;
    default: return ROUND_NEVER;
    }
}

/* In a column's definition, DEFERRABLE and its kin are items of their own after the constraint that they belong to. */
bool column_add_constraints(struct ddl *ddl, uint32_t table_oid, const PgQuery__ColumnDef *definition,
                            enum constraint_round round)
{
    for (size_t i = 0; i < definition->n_constraints; i++) {
        PgQuery__Constraint constraint = *definition->constraints[i]->constraint;
        for (size_t k = i + 1; k < definition->n_constraints; k++) {
            PgQuery__ConstrType attribute = definition->constraints[k]->constraint->contype;
            if (attribute < CONSTRAINT_TYPE(ATTR_DEFERRABLE)) break;
            if (attribute == CONSTRAINT_TYPE(ATTR_DEFERRED)) constraint.initdeferred = true;
            if (attribute == CONSTRAINT_TYPE(ATTR_DEFERRED) || attribute == CONSTRAINT_TYPE(ATTR_DEFERRABLE))
                constraint.deferrable = true;
        }
        if (round_of(&constraint) == round && !constraint_add(ddl, table_oid, &constraint, definition->colname))
            return false;
    }
    return true;
}

/* Keys come first, so that a foreign key can refer to its own table. */
static bool constraints_add(struct ddl *ddl, uint32_t table_oid, PgQuery__Node *const *elements, size_t count)
{
    for (enum constraint_round round = ROUND_PRIMARY; round < ROUND_NEVER; round++) {
        for (size_t i = 0; i < count; i++) {
            const PgQuery__Node *element = elements[i];
            if (NODE_IS(element, COLUMN_DEF) && !column_add_constraints(ddl, table_oid, element->column_def, round))
                return false;
            if (NODE_IS(element, CONSTRAINT) && round_of(element->constraint) == round &&
                !constraint_add(ddl, table_oid, element->constraint, NULL))
                return false;
        }
    }
    return true;
}

/* ---- LIKE ---- */

static bool copy_columns(struct ddl *ddl, struct relation *table, const struct relation *source, uint32_t options)
{
    if (source->kind == OBJECT_SEQUENCE)
        return sql_fail(ddl->err, "42809", "relation \"%s\" is invalid in LIKE clause", source->name);
    for (size_t i = 0; i < source->column_count; i++) {
        const struct column *from = &source->columns[i];
        struct column *column = column_append(ddl, table, from->name, from->type, from->typmod);
        if (!column_take_collation(ddl, column, from->collation)) return false;
        column->not_null = from->not_null;
        if ((options & LIKE_COMMENTS) != 0) column->comment = object_text(table, from->comment);
        if ((options & LIKE_GENERATED) != 0) column->generated_sql = object_text(table, from->generated_sql);
        if ((options & LIKE_DEFAULTS) != 0 && from->identity == 0)
            column->default_sql = object_text(table, from->default_sql);
        if ((options & LIKE_IDENTITY) == 0 || from->identity == 0) continue;
        struct sequence sequence = owned_sequence(ddl, source->oid, from->number)->sequence;
        column->identity = from->identity;
        struct relation *own = create_owned_sequence(ddl, table, column, NULL, 0)
                                   ? ddl_edit(ddl, owned_sequence(ddl, table->oid, column->number)->oid)
                                   : NULL;
        if (own == NULL) return false;
        sequence.origin = sequence.start;
        sequence.owner_oid = table->oid;
        sequence.owner_number = column->number;
        own->sequence = sequence;
        if (!ddl_store(ddl, own)) return false;
    }
    return true;
}

static int *mapped_columns(const struct relation *table, const int *columns, size_t count, const int *positions)
{
    int *copy = ARENA_ARRAY(object_arena(table), int, count);
    for (size_t i = 0; i < count; i++) copy[i] = positions[columns[i]];
    return copy;
}

static bool copy_constraint(struct ddl *ddl, struct relation *table, const struct constraint *from,
                            const struct index *index, const int *positions, uint32_t options)
{
    struct constraint *constraint = OBJECT_APPEND(table, table->constraints, table->constraint_count);
    *constraint = (struct constraint){.name = object_text(table, index != NULL ? index->name : from->name),
                                      .kind = from->kind,
                                      .columns = mapped_columns(table, from->columns, from->column_count, positions),
                                      .column_count = from->column_count,
                                      .index_oid = index != NULL ? index->oid : 0,
                                      .check_sql = object_text(table, from->check_sql),
                                      .deferrable = from->deferrable,
                                      .initially_deferred = from->initially_deferred,
                                      .edition = from->edition,
                                      .no_inherit = from->no_inherit,
                                      .validated = true};
    if ((options & LIKE_COMMENTS) != 0 && index == NULL) constraint->comment = object_text(table, from->comment);
    if (from->kind == CONSTRAINT_EXCLUSION) exclusion_copy(table, constraint, from);
    return catalog_new_oid(ddl->txn, &constraint->oid, ddl->err);
}

static bool copy_index(struct ddl *ddl, uint32_t table_oid, const struct relation *source, const struct index *from,
                       const int *positions, uint32_t options)
{
    struct relation *table = ddl_edit(ddl, table_oid);
    struct index *index = table != NULL ? index_append(ddl, table) : NULL;
    if (index == NULL) return false;
    if ((options & LIKE_COMMENTS) != 0) index->comment = object_text(table, from->comment);
    index->primary = from->primary;
    index->unique = from->unique;
    index->method = from->method;
    index->inverted = from->inverted;
    index->buckets = from->buckets; /* `local` is not copied, as the partitioning is not */
    index->nulls_not_distinct = from->nulls_not_distinct;
    index->predicate_sql = object_text(table, from->predicate_sql);
    index->options = object_text(table, from->options);
    index->included = mapped_columns(table, from->included, from->included_count, positions);
    index->included_count = from->included_count;
    index->stores_included = from->stores_included;
    for (size_t i = 0; i < from->key_count; i++) {
        struct index_key *key = OBJECT_APPEND(table, index->keys, index->key_count);
        *key = from->keys[i];
        if (key->column >= 0) key->column = positions[key->column];
        key->expression_sql = object_text(table, key->expression_sql);
        key->operator_class = object_text(table, key->operator_class);
    }
    const struct constraint *constraint = constraint_find(source, from->name);
    if (constraint != NULL && constraint->index_oid != from->oid) constraint = NULL;
    bool primary = constraint != NULL && constraint->kind == CONSTRAINT_PRIMARY;
    if (primary && relation_primary_constraint(table) != NULL)
        return sql_fail(ddl->err, "42P16", "multiple primary keys for table \"%s\" are not allowed", table->name);
    const char *label = primary                                    ? "pkey"
                        : constraint == NULL                       ? "idx"
                        : constraint->kind == CONSTRAINT_EXCLUSION ? "excl"
                                                                   : "key";
    struct index written = *index; /* with its keys in the user's order */
    written.keys = ARENA_ARRAY(ddl->arena, struct index_key, index->key_count);
    const struct constraint *exclusion = exclusion_of_index(source, from);
    for (size_t i = 0; i < index->key_count; i++)
        written.keys[i] = index->keys[exclusion != NULL ? exclusion_key_of(exclusion, i) : i];
    index->name = object_text(table, ddl_choose_name(ddl, table->namespace_oid, table->name,
                                                     primary ? NULL : index_key_names(ddl, table, &written), label));
    return (constraint == NULL || copy_constraint(ddl, table, constraint, index, positions, options)) &&
           index_finish(ddl, table);
}

static bool copy_constraints(struct ddl *ddl, uint32_t table_oid, const PgQuery__TableLikeClause *like)
{
    const struct relation *source;
    if (!ddl_find_relation(ddl->txn, like->relation, false, &source, ddl->err)) return false;
    if (source->column_count == 0) return true;
    struct relation *table = ddl_edit(ddl, table_oid);
    if (table == NULL) return false;
    int *positions = ARENA_ARRAY(ddl->arena, int, source->column_count);
    for (size_t i = 0; i < source->column_count; i++)
        positions[i] = relation_find_column(table, source->columns[i].name);
    for (size_t i = 0; (like->options & LIKE_CONSTRAINTS) != 0 && i < source->constraint_count; i++)
        if (source->constraints[i].kind == CONSTRAINT_CHECK &&
            !copy_constraint(ddl, table, &source->constraints[i], NULL, positions, like->options))
            return false;
    if (!ddl_store(ddl, table)) return false;
    for (size_t i = 0; (like->options & LIKE_INDEXES) != 0 && i < source->index_count; i++)
        if (!copy_index(ddl, table_oid, source, &source->indexes[i], positions, like->options)) return false;
    return (like->options & LIKE_STATISTICS) == 0 ||
           statistics_copy(ddl, table_oid, source, (like->options & LIKE_COMMENTS) != 0);
}

/* ---- tables ---- */

/* *out is NULL if the table exists and that is fine. */
static bool begin_table(struct ddl *ddl, const PgQuery__RangeVar *name, bool if_not_exists,
                        PgQuery__OnCommitAction on_commit, struct relation **out)
{
    uint32_t namespace_oid;
    *out = NULL;
    if (!ddl_creation_namespace(ddl, name, &namespace_oid)) return sql_at(ddl->err, name->location);
    if (if_not_exists && ddl_already_there(ddl, namespace_oid, name->relname)) return true;
    struct relation *table = ddl_new(ddl, OBJECT_TABLE, namespace_oid, name->relname);
    if (table == NULL) return false;
    if (on_commit > PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_NOOP && !table->temporary)
        return sql_fail(ddl->err, "42P16", "ON COMMIT can only be used on temporary tables");
    if (on_commit == PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_DELETE_ROWS) table->on_commit = 'd';
    if (on_commit == PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_DROP) table->on_commit = 'x';
    tuning_set_persistence(table, name);
    ddl->empty_table = table->oid;
    *out = table;
    return true;
}

bool table_check_placement(struct ddl *ddl, const char *tablespace, const char *access_method)
{
    if (*tablespace != 0 && strcmp(tablespace, "pg_default") != 0) return sql_unsupported(ddl->err, "TABLESPACE");
    return *access_method == 0 || strcmp(access_method, "heap") == 0 ||
           sql_unsupported(ddl->err, "a table access method");
}

/* For PARTITION OF, whose list adds no columns. */
static bool check_refined_once(struct ddl *ddl, const struct relation *table, const PgQuery__CreateStmt *node)
{
    bool *seen = ARENA_ARRAY(ddl->arena, bool, table->column_count + 1);
    for (size_t i = 0; i < node->n_table_elts; i++) {
        const PgQuery__Node *element = node->table_elts[i];
        int position = NODE_IS(element, COLUMN_DEF) ? relation_find_column(table, element->column_def->colname) : -1;
        if (position >= 0 && seen[position])
            return sql_fail(ddl->err, "42701", "column \"%s\" specified more than once", element->column_def->colname);
        if (position >= 0) seen[position] = true;
    }
    return true;
}

bool create_table(struct ddl *ddl, const PgQuery__CreateStmt *node)
{
    if (node->of_typename != NULL) return sql_unsupported(ddl->err, "a typed table");
    struct relation *table;
    if (!table_check_placement(ddl, node->tablespacename, node->access_method) ||
        !ddl_check_table_options(ddl, node->options, node->n_options) ||
        !begin_table(ddl, node->relation, node->if_not_exists, node->oncommit, &table))
        return false;
    if (table == NULL) return true;
    if (!tuning_set_options(ddl, table, node->options, node->n_options, false)) return false;
    if (!inheritance_begin_create(ddl, table, node)) return false;
    if (node->partbound != NULL && !(partition_copy_columns(ddl, table, node) && check_refined_once(ddl, table, node)))
        return false;
    for (size_t i = 0; i < node->n_table_elts; i++) {
        const PgQuery__Node *element = node->table_elts[i];
        const struct relation *source;
        if (NODE_IS(element, COLUMN_DEF) && !column_add(ddl, table, element->column_def)) return false;
        if (NODE_IS(element, TABLE_LIKE_CLAUSE) &&
            (!ddl_find_relation(ddl->txn, element->table_like_clause->relation, false, &source, ddl->err) ||
             (source->kind != OBJECT_COMPOSITE && !privileges_check_grants(ddl->txn, source, MAY_READ, ddl->err)) ||
             !copy_columns(ddl, table, source, element->table_like_clause->options)))
            return false;
    }
    if (!inheritance_merge_columns(ddl, table, node)) return false;
    for (size_t i = 0; i < node->n_table_elts; i++)
        if (NODE_IS(node->table_elts[i], COLUMN_DEF) &&
            !column_set_generated(ddl, table, node->table_elts[i]->column_def))
            return false;
    bool by_region = regions_are_asked(node->options, node->n_options);
    if (by_region && !regions_begin_table(ddl, table, node)) return false;
    if (!by_region && node->partspec != NULL &&
        !(partition_check_options(ddl, node->options, node->n_options) &&
          partition_read_key(ddl, table, node->partspec)))
        return false;
    if (!ddl_store(ddl, table)) return false;
    for (size_t i = 0; i < node->n_table_elts; i++)
        if (NODE_IS(node->table_elts[i], TABLE_LIKE_CLAUSE) &&
            !copy_constraints(ddl, table->oid, node->table_elts[i]->table_like_clause))
            return false;
    if (!constraints_add(ddl, table->oid, node->table_elts, node->n_table_elts) ||
        !inheritance_finish_create(ddl, table->oid) || !partition_finish_create(ddl, table->oid, node))
        return false;
    if (by_region) return regions_finish_table(ddl, table->oid, node);
    if (!placement_is_asked(node->options, node->n_options)) return placement_inherit(ddl, table->oid);
    table = ddl_edit(ddl, table->oid);
    return table != NULL &&
           (node->partspec != NULL ? placement_hand_down(ddl, table, node->options, node->n_options, false)
                                   : placement_apply(ddl, table, node->options, node->n_options)) &&
           ddl_store(ddl, table);
}

bool table_fill(struct ddl *ddl, const struct relation *table, struct inner_query *query, double estimated_rows,
                uint64_t *out_rows)
{
    struct sql_txn *txn = ddl->txn;
    const struct sql_callbacks *callbacks = txn->engine->callbacks;
    const struct value *row;
    struct table_writer *writer;
    if (!callbacks->inner_start(query, ddl->err) || !table_writer_open(txn, table, &writer, ddl->err)) return false;
    table_writer_skip(writer, ROW_STEP_NULLS_OF_DOMAINS);
    txn->storage->streaming = true;
    progress_begin(txn, PROGRESS_FILL, table, NULL);
    progress_expect_rows(txn, estimated_rows);
    storage_offer_load(txn, table, NULL, LOAD_INTO_NEW);
    struct value *values = ARENA_ARRAY(ddl->arena, struct value, table->column_count + 1);
    bool ok;
    while ((ok = callbacks->inner_next(query, &row, ddl->err)) && row != NULL) {
        memcpy(values, row, table->column_count * sizeof *values);
        if (!(ok = table_insert(writer, values, ddl->err))) break;
        ++*out_rows;
    }
    ok = ok && table_writer_finish(writer, ddl->err);
    table_writer_close(writer);
    return ok;
}

static bool create_from_query(struct ddl *ddl, PgQuery__Node *select, const PgQuery__IntoClause *into,
                              bool if_not_exists)
{
    struct relation *table;
    struct inner_query *query;
    if (!table_check_placement(ddl, into->table_space_name, into->access_method) ||
        !ddl_check_table_options(ddl, into->options, into->n_options) ||
        !begin_table(ddl, into->rel, if_not_exists, into->on_commit, &table))
        return false;
    if (table == NULL) return true;
    const struct sql_callbacks *callbacks = ddl->txn->engine->callbacks;
    const struct query_description *description;
    if (!callbacks->inner_open(ddl->txn, select, NULL, &query, &description, ddl->err)) return false;
    bool ok = into->n_col_names <= description->column_count ||
              sql_fail(ddl->err, "42601", "too many column names were specified");
    for (size_t i = 0; ok && i < description->column_count; i++) {
        const struct query_column *column = &description->columns[i];
        ok = column_take_collation(ddl,
                                   column_append(ddl, table,
                                                 i < into->n_col_names ? string_of(into->col_names[i]) : column->name,
                                                 column->type, column->typmod),
                                   column->collation);
    }
    uint64_t rows = 0;
    ok = ok && tuning_set_options(ddl, table, into->options, into->n_options, false) &&
         placement_apply(ddl, table, into->options, into->n_options) && ddl_store(ddl, table) &&
         (into->skip_data || table_fill(ddl, table, query, description->estimated_rows, &rows));
    if (!into->skip_data) snprintf(ddl->tag, COMMAND_TAG_BYTES, "SELECT %" PRIu64, rows);
    callbacks->inner_close(query);
    return ok;
}

bool create_table_as(struct ddl *ddl, PgQuery__Node *node)
{
    if (NODE_IS(node, CREATE_TABLE_AS_STMT)) {
        const PgQuery__CreateTableAsStmt *create = node->create_table_as_stmt;
        if (create->objtype != OBJECT_TYPE(TABLE)) return create_materialized_view(ddl, create);
        return create_from_query(ddl, create->query, create->into, create->if_not_exists);
    }
    PgQuery__SelectStmt *first = node->select_stmt; /* SELECT INTO is a query while its clause is taken off */
    while (first->larg != NULL) first = first->larg;
    PgQuery__IntoClause *into = first->into_clause;
    first->into_clause = NULL;
    bool ok = create_from_query(ddl, node, into, false);
    first->into_clause = into;
    return ok;
}
