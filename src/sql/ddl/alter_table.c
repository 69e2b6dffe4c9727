/* alter_table.c - ALTER TABLE.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/exclusions.h"
#include "sql/catalog/privileges.h"
#include "sql/catalog/user_types.h"
#include "sql/ddl/collation.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/index_method.h"
#include "sql/ddl/owners.h"
#include "sql/ddl/partition_ddl.h"
#include "sql/ddl/policy.h"
#include "sql/ddl/publication_ddl.h"
#include "sql/ddl/routine.h"
#include "sql/ddl/tuning.h"
#include "sql/ddl/types.h"
#include "sql/storage/cached_table.h"

#define COMMAND(kind) PG_QUERY__ALTER_TABLE_TYPE__AT_##kind

/* ---- rewriting ---- */

bool table_renew_storage(struct ddl *ddl, struct relation *table)
{
    return catalog_renew_storage(ddl->txn, table, ddl->err);
}

/* The new definition has the old one's columns, and perhaps one more at the end. */
struct conversion {
    struct sql_txn *txn;
    size_t old_count, new_count;
    int column;
    const struct row_expression *expression;
};

static bool convert_row(void *ctx, const struct value *old_values, struct value *new_values, struct arena *scratch,
                        struct sql_error *err)
{
    const struct conversion *conversion = ctx;
    for (size_t i = 0; i < conversion->new_count; i++)
        new_values[i] = i < conversion->old_count ? old_values[i] : value_null();
    return conversion->expression == NULL || row_expression_eval(conversion->txn, conversion->expression, old_values,
                                                                 scratch, &new_values[conversion->column], err);
}

bool table_rewrite(struct ddl *ddl, struct relation *table, int column, const struct row_expression *expression)
{
    const struct relation *old = ddl_object(ddl, table->oid);
    struct conversion conversion = {ddl->txn, old->column_count, table->column_count, column, expression};
    return placement_check(ddl, table) && table_renew_storage(ddl, table) && ddl_store(ddl, table) &&
           storage_rewrite(ddl->txn, old, table, convert_row, &conversion, ddl->err);
}

/* ---- columns ---- */

/* A default that is the same for all rows is noted in the column, and no row is touched. */
bool fill_new_column(struct ddl *ddl, struct relation *table, struct column *column)
{
    const struct row_expression *expression = NULL;
    struct row_expression_options options = {NULL, "DEFAULT expressions", column->type, column->typmod, column->name};
    const char *text = column_default_sql(&ddl->txn->names, column);
    if (text != NULL && !row_expression_parse(ddl->txn, text, &options, ddl->arena, &expression, ddl->err))
        return false;
    if (column->generated_sql != NULL || (expression != NULL && row_expression_describe(expression)->is_volatile))
        return table_rewrite(ddl, table, (int)table->column_count - 1, expression);
    struct value value = value_null();
    if (expression != NULL && !row_expression_eval(ddl->txn, expression, NULL, ddl->arena, &value, ddl->err))
        return modifier_is_domain(column->typmod) && /* which may refuse the value only if there is a row */
               strncmp(ddl->err->sqlstate, "23", 2) == 0 &&
               table_rewrite(ddl, table, (int)table->column_count - 1, expression);
    if (!value.null) {
        struct buf stored = {0};
        value_encode(column->type, value, &stored);
        column->missing = bytes_of(arena_copy(object_arena(table), stored.p, stored.n), stored.n);
        buf_deinit(&stored);
    }
    return ddl_store(ddl, table) &&
           (!value.null || !column->not_null || storage_validate_rows(ddl->txn, table, ddl->err));
}

static bool add_column(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command)
{
    const PgQuery__ColumnDef *definition = command->def->column_def;
    if (relation_find_column(table, definition->colname) >= 0) {
        if (!command->missing_ok)
            return sql_fail(ddl->err, "42701", "column \"%s\" of relation \"%s\" already exists", definition->colname,
                            table->name);
        sql_txn_notice(ddl->txn, "NOTICE", "42701", "column \"%s\" of relation \"%s\" already exists, skipping",
                       definition->colname, table->name);
        return true;
    }
    return views_follow_column(ddl, table, table->column_count, definition->colname) &&
           column_add(ddl, table, definition) && column_set_generated(ddl, table, definition) &&
           fill_new_column(ddl, table, &table->columns[table->column_count - 1]) &&
           constraints_add(ddl, table->oid, &command->def, 1);
}

static bool check_type_can_change(struct ddl *ddl, const struct relation *table, int position)
{
    const struct relation *view;
    if (!views_check_routines(ddl, table, (size_t)position) || !view_using_column(ddl, table, position, &view))
        return false;
    if (view != NULL && view->routine != NULL)
        return sql_fail(ddl->err, "0A000", "cannot alter type of a column used by function %s", view->name);
    if (view != NULL) {
        sql_error_set(ddl->err, "0A000", "cannot alter type of a column used by a view or rule");
        return sql_detail(ddl->err, "View %s depends on column \"%s\".", view->name, table->columns[position].name);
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

/* Checks the foreign keys of `child` that have this column of `table` on either side. */
static bool recheck_foreign_keys(struct ddl *ddl, const struct relation *child, const struct relation *table,
                                 int position)
{
    for (size_t i = 0; child != NULL && i < child->constraint_count; i++) {
        const struct constraint *foreign = &child->constraints[i];
        bool involved = false;
        for (size_t k = 0; foreign->kind == CONSTRAINT_FOREIGN && k < foreign->column_count; k++)
            involved = involved || (child->oid == table->oid && foreign->columns[k] == position) ||
                       (foreign->parent_oid == table->oid &&
                        foreign->parent_numbers[k] == table->columns[position].number);
        if (child->oid == table->oid &&
            (foreign->kind == CONSTRAINT_EXCLUSION || (constraint_is_key(foreign) && foreign->deferrable)) &&
            !constraint_validate(ddl, child, foreign))
            return false;
        if (involved && (!foreign_check_types(ddl, child, foreign) || !constraint_validate(ddl, child, foreign)))
            return false;
    }
    return true;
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

/* In PostgreSQL every USING of a statement sees the old row; here the changes are made one after the other. */
static bool fail_retyped(struct ddl *ddl)
{
    return sql_unsupported(ddl->err, "USING with a column whose type the same statement changes");
}

static bool note_retyped(struct ddl *ddl, const struct relation *table, int position,
                         const struct row_expression *conversion)
{
    for (size_t i = 0; i < BUF_COUNT(ddl->retyped, int16_t); i++) {
        int earlier = relation_column_by_number(table, BUF_ITEMS(ddl->retyped, int16_t)[i]);
        if (earlier >= 0 && row_expression_describe(conversion)->used_columns[earlier]) return fail_retyped(ddl);
    }
    buf_put(&ddl->retyped, &table->columns[position].number, sizeof(int16_t));
    return true;
}

static bool alter_type(struct ddl *ddl, struct relation *table, int position, const PgQuery__ColumnDef *definition)
{
    const struct relation *old = ddl_object(ddl, table->oid);
    struct column *column = &table->columns[position];
    const struct column *was = &old->columns[position];
    const struct trigger *trigger;
    if (!trigger_using_column(ddl, old, position, &trigger)) return false;
    if (trigger != NULL)
        return sql_fail(ddl->err, "0A000", "cannot alter type of a column used in a trigger definition");
    if (!query_resolve_type(ddl->txn, definition->type_name, &column->type, &column->typmod, ddl->err) ||
        !check_type_can_change(ddl, old, position))
        return false;
    const PgQuery__CollateClause *collate = definition->coll_clause;
    if (!column_take_collation(ddl, column, domain_collation(&ddl->txn->names, column->typmod))) return false;
    if (collate != NULL &&
        !ddl_collation_named(ddl, collate->collname, collate->n_collname, column->type, &column->collation))
        return false;
    if (!ddl_use_type(ddl, table, column->name, (struct type_use){column->type, column->typmod})) return false;
    const struct row_expression *conversion, *checked;
    struct row_expression_options options = {old, "transform expressions", column->type, column->typmod, column->name};
    const char *itself = ddl_qualified(ddl, "t", column->name) + strlen("t.");
    if (definition->raw_default != NULL
            ? !row_expression_bind(ddl->txn, definition->raw_default, &options, ddl->arena, &conversion, ddl->err)
            : !row_expression_parse(ddl->txn, itself, &options, ddl->arena, &conversion, ddl->err)) {
        if (definition->raw_default != NULL && ddl->retyped.n != 0 && strcmp(ddl->err->sqlstate, "42883") == 0)
            return fail_retyped(ddl);
        if (definition->raw_default != NULL || strcmp(ddl->err->sqlstate, "42804") != 0) return false;
        struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
        sql_error_set(ddl->err, "42804", "column \"%s\" cannot be cast automatically to type %s", column->name,
                      type_format(&context, column->type, -1));
        return sql_hint(ddl->err, "You might need to specify \"USING %s::%s\".", itself,
                        type_format(&context, column->type, column->typmod));
    }
    if (column->default_sql != NULL &&
        !row_expression_parse(ddl->txn, column->default_sql, &options, ddl->arena, &checked, ddl->err))
        return sql_fail(ddl->err, "42804", "default for column \"%s\" cannot be cast automatically to its new type",
                        column->name);
    if (!note_retyped(ddl, old, position, conversion) || !texts_retype(ddl, table) || !retype_index_keys(ddl, table) ||
        !retype_identity(ddl, table, column, definition->type_name))
        return false;
    bool both_text = (was->type == TYPE_TEXT || was->type == TYPE_VARCHAR) &&
                     (column->type == TYPE_TEXT || column->type == TYPE_VARCHAR);
    bool wider = both_text && (column->typmod == -1 || (was->typmod >= 0 && column->typmod >= was->typmod));
    if (definition->raw_default == NULL && was->collation == column->collation &&
        (wider || (was->type == column->type && was->typmod == column->typmod)))
        return ddl_store(ddl, table);
    for (size_t i = 0; i < table->index_count; i++) {
        if (!table->indexes[i].unique && exclusion_of_index(table, &table->indexes[i]) == NULL)
            index_choose_layout(ddl, &table->indexes[i]);
        if (!index_choose_sort_keys(ddl, table, &table->indexes[i])) return false;
    }
    if (!table_rewrite(ddl, table, position, conversion) || !recheck_foreign_keys(ddl, table, table, position))
        return false;
    uint32_t next = 0;
    for (const struct relation *child; (child = schema_next_child(&ddl->txn->names, table, &next)) != NULL;)
        if (child->oid != table->oid && !recheck_foreign_keys(ddl, child, table, position)) return false;
    return true;
}

static bool drop_not_null(struct ddl *ddl, struct relation *table, int position)
{
    const struct constraint *primary = relation_primary_constraint(table);
    struct column *column = &table->columns[position];
    if (column->identity != 0)
        return sql_fail(ddl->err, "42601", "column \"%s\" of relation \"%s\" is an identity column", column->name,
                        table->name);
    for (size_t i = 0; primary != NULL && i < primary->column_count; i++)
        if (primary->columns[i] == position)
            return sql_fail(ddl->err, "42P16", "column \"%s\" is in a primary key", column->name);
    column->not_null = false;
    return ddl_store(ddl, table);
}

static bool alter_identity(struct ddl *ddl, struct relation *table, struct column *column,
                           const PgQuery__AlterTableCmd *command)
{
    if (command->subtype == COMMAND(AddIdentity)) {
        if (!column->not_null || column->default_sql != NULL)
            return sql_fail(
                ddl->err, "55000",
                "column \"%s\" of relation \"%s\" must be NOT NULL and have no default before identity can be added",
                column->name, table->name);
        return column_set_identity(ddl, table, column, command->def->constraint) && ddl_store(ddl, table);
    }
    if (column->identity == 0)
        return command->missing_ok ||
               sql_fail(ddl->err, "55000", "column \"%s\" of relation \"%s\" is not an identity column", column->name,
                        table->name);
    uint32_t sequence_oid = owned_sequence(ddl, table->oid, column->number)->oid;
    if (command->subtype == COMMAND(DropIdentity)) {
        column->identity = 0;
        column->default_sql = NULL;
        return ddl_store(ddl, table) && drop_object(ddl, sequence_oid);
    }
    const PgQuery__List *options = command->def->list;
    for (size_t i = 0; i < options->n_items; i++)
        if (strcmp(options->items[i]->def_elem->defname, "generated") == 0)
            column->identity = (char)options->items[i]->def_elem->arg->integer->ival;
    return ddl_store(ddl, table) && alter_sequence(ddl, sequence_oid, options->items, options->n_items);
}

static bool alter_column(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command)
{
    int position;
    if (command->subtype == COMMAND(DropColumn) && command->missing_ok &&
        relation_find_column(table, command->name) < 0) {
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "column \"%s\" of relation \"%s\" does not exist, skipping",
                       command->name, table->name);
        return true;
    }
    if (!ddl_find_column(ddl, table, command->name, &position)) return false;
    struct column *column = &table->columns[position];
    switch (command->subtype) {
    case COMMAND(DropColumn): return drop_column(ddl, table->oid, command->name);
    case COMMAND(AlterColumnType): return alter_type(ddl, table, position, command->def->column_def);
    case COMMAND(DropNotNull): return drop_not_null(ddl, table, position);
    case COMMAND(SetNotNull):
        if (column->not_null) return true;
        column->not_null = true;
        return ddl_store(ddl, table) && storage_validate_rows(ddl->txn, table, ddl->err);
    case COMMAND(ColumnDefault):
        if (column->identity != 0 || column->generated_sql != NULL)
            return sql_fail(ddl->err, "42601", "column \"%s\" of relation \"%s\" is %s column", column->name,
                            table->name, column->identity != 0 ? "an identity" : "a generated");
        return column_set_default(ddl, table, column, command->def) && ddl_store(ddl, table);
    case COMMAND(DropExpression):
        if (column->generated_sql == NULL && !command->missing_ok)
            return sql_fail(ddl->err, "55000", "column \"%s\" of relation \"%s\" is not a stored generated column",
                            column->name, table->name);
        column->generated_sql = NULL;
        return ddl_store(ddl, table);
    case COMMAND(SetStatistics):
    case COMMAND(SetOptions):
    case COMMAND(ResetOptions):
    case COMMAND(SetCompression):
    case COMMAND(SetStorage): return true; /* they tune PostgreSQL's own storage */
    default: return alter_identity(ddl, table, column, command);
    }
}

/* ---- constraints ---- */

static bool alter_constraint(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command)
{
    const char *name = command->subtype == COMMAND(AlterConstraint) ? command->def->constraint->conname : command->name;
    struct constraint *constraint;
    if (command->missing_ok && constraint_find(table, name) == NULL) {
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "constraint \"%s\" of relation \"%s\" does not exist, skipping",
                       name, table->name);
        return true;
    }
    if (!constraint_require(ddl, table, name, &constraint)) return false;
    if (command->subtype == COMMAND(DropConstraint)) return drop_constraint(ddl, table->oid, constraint->oid);
    if (command->subtype == COMMAND(ValidateConstraint)) {
        if (constraint->validated) return true;
        constraint->validated = true;
        return ddl_store(ddl, table) && constraint_validate(ddl, table, constraint);
    }
    if (constraint->kind != CONSTRAINT_FOREIGN)
        return sql_fail(ddl->err, "42809", "constraint \"%s\" of relation \"%s\" is not a foreign key constraint", name,
                        table->name);
    constraint->deferrable = command->def->constraint->deferrable;
    constraint->initially_deferred = command->def->constraint->initdeferred;
    return ddl_store(ddl, table);
}

/* Each time that caching is turned on, the table gets new marks: the old ones have missed writes. */
bool table_apply_cache_option(struct ddl *ddl, uint32_t oid, PgQuery__Node *const *options, size_t count, bool resets)
{
    bool was_cached = ddl_object(ddl, oid)->cache_id != 0, cached = was_cached;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(options[i]->def_elem->defname, "cache") != 0) continue;
        if (!option_bool(options[i]->def_elem, ddl->arena, &cached, ddl->err)) return false;
        cached = cached && !resets;
    }
    if (cached == was_cached) return true;
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL) return false;
    table->cache_id = 0;
    return (!cached || catalog_new_oid(ddl->txn, &table->cache_id, ddl->err)) && ddl_store(ddl, table) &&
           cached_table_mark(ddl->txn, table, ddl->err);
}

static bool keep_options(struct ddl *ddl, uint32_t oid, const PgQuery__List *options, bool resets)
{
    if (!tuning_has_options(options->items, options->n_items)) return true; /* storing it would end a move */
    struct relation *table = ddl_edit(ddl, oid);
    return table != NULL && tuning_set_options(ddl, table, options->items, options->n_items, resets) &&
           ddl_store(ddl, table);
}

static bool set_options(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool is_only)
{
    const PgQuery__List *options = command->def->list;
    bool resets = command->subtype == COMMAND(ResetRelOptions), places = false;
    for (size_t i = 0; i < options->n_items; i++) {
        if (placement_is_asked(options->items + i, 1)) places = true;
        else is_only = false;
    }
    return ddl_check_table_options(ddl, options->items, options->n_items) && keep_options(ddl, oid, options, resets) &&
           table_apply_cache_option(ddl, oid, options->items, options->n_items, resets) &&
           (!places || repartition_table(ddl, ddl_object(ddl, oid), options, resets, is_only));
}

bool alter_table_command(struct ddl *ddl, const struct relation *found, const PgQuery__AlterTableCmd *command,
                         bool is_only)
{
    if (command->subtype == COMMAND(ChangeOwner)) return object_change_owner(ddl, found->oid, command->newowner);
    bool sets_options = command->subtype == COMMAND(SetRelOptions) || command->subtype == COMMAND(ResetRelOptions);
    if (sets_options && found->kind == OBJECT_VIEW) {
        struct relation *view = ddl_edit(ddl, found->oid);
        const PgQuery__List *options = command->def->list;
        return view != NULL &&
               view_apply_options(ddl, view, options->items, options->n_items,
                                  command->subtype == COMMAND(ResetRelOptions)) &&
               ddl_store(ddl, view);
    }
    if (tuning_handles(command) && (found->kind == OBJECT_TABLE ||
                                    (found->kind == OBJECT_SEQUENCE && *command->name == 0 && command->def == NULL))) {
        struct relation *object = ddl_edit(ddl, found->oid);
        return object != NULL && tuning_alter(ddl, object, command);
    }
    bool sets_view_default = command->subtype == COMMAND(ColumnDefault) && found->kind == OBJECT_VIEW;
    if (sets_view_default && !ddl_require_version_3(ddl, "a default of a view")) return false;
    if (!sets_view_default && (sets_options ? found->kind : relation_shown_kind(found)) != OBJECT_TABLE)
        return sql_fail(ddl->err, "0A000", "this ALTER of %s \"%s\" is not supported",
                        ddl_kind_name(relation_shown_kind(found)), found->name);
    if (sets_options) return set_options(ddl, found->oid, command, is_only);
    struct relation *table = ddl_edit(ddl, found->oid);
    if (table == NULL) return false;
    ddl->cascade = command->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    if (command_sets_trigger_state(command)) return set_trigger_state(ddl, table, command);
    switch (command->subtype) {
    case COMMAND(AddColumn): return add_column(ddl, table, command);
    case COMMAND(DropColumn):
    case COMMAND(AlterColumnType):
    case COMMAND(DropNotNull):
    case COMMAND(SetNotNull):
    case COMMAND(ColumnDefault):
    case COMMAND(DropExpression):
    case COMMAND(SetStatistics):
    case COMMAND(SetStorage):
    case COMMAND(SetOptions):
    case COMMAND(ResetOptions):
    case COMMAND(SetCompression):
    case COMMAND(AddIdentity):
    case COMMAND(SetIdentity):
    case COMMAND(DropIdentity): return alter_column(ddl, table, command);
    case COMMAND(AddConstraint): return constraint_add(ddl, table->oid, command->def->constraint, NULL);
    case COMMAND(DropConstraint):
    case COMMAND(ValidateConstraint):
    case COMMAND(AlterConstraint): return alter_constraint(ddl, table, command);
    case COMMAND(DropOids): return true; /* no table has them */
    case COMMAND(SetTableSpace): return table_check_placement(ddl, command->name, "");
    case COMMAND(SetAccessMethod): return table_check_placement(ddl, "", command->name);
    case COMMAND(ForceRowSecurity):
    case COMMAND(NoForceRowSecurity):
        table->forces_row_security = command->subtype == COMMAND(ForceRowSecurity);
        return ddl_require_version_3(ddl, "row-level security") && ddl_store(ddl, table);
    case COMMAND(EnableRowSecurity):
    case COMMAND(DisableRowSecurity):
        table->row_security = command->subtype == COMMAND(EnableRowSecurity);
        if (table->row_security && relation_holds_cql_rows(ddl->txn, table))
            return sql_unsupported(ddl->err, "row-level security on a CQL table");
        return ddl_require_version_3(ddl, "row-level security") && ddl_store(ddl, table);
    case COMMAND(ReplicaIdentity): return set_replica_identity(ddl, table, command->def->replica_identity_stmt);
    case COMMAND(AttachPartition): return partition_attach(ddl, table->oid, command->def->partition_cmd);
    case COMMAND(DetachPartition): return partition_detach(ddl, table->oid, command->def->partition_cmd);
    default: break;
    }
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(&pg_query__alter_table_type__descriptor,
                                                                           (int)command->subtype);
    return sql_fail(ddl->err, "0A000", "the ALTER TABLE action %s is not supported",
                    value != NULL ? value->name + strlen("AT_") : "");
}

bool alter_table(struct ddl *ddl, const PgQuery__AlterTableStmt *node)
{
    const struct relation *table;
    const PgQuery__AlterTableCmd *first = node->cmds[0]->alter_table_cmd;
    if (node->objtype == OBJECT_TYPE(INDEX) && first->subtype == COMMAND(AttachPartition))
        return partition_attach_index(ddl, node->relation, first->def->partition_cmd->name);
    if (node->objtype == OBJECT_TYPE(TYPE)) return alter_composite(ddl, node);
    if (node->objtype == OBJECT_TYPE(INDEX)) return alter_index(ddl, node);
    if (!ddl_find(ddl, node->relation, 0, node->missing_ok, &table)) return false;
    if (table != NULL && storage_has_deferred(ddl->txn, table->oid))
        return sql_fail(ddl->err, "55006", "cannot ALTER TABLE \"%s\" because it has pending trigger events",
                        table->name);
    for (size_t i = 0; table != NULL && i < node->n_cmds; i++)
        if (!partitions_alter(ddl, table->oid, node->cmds[i]->alter_table_cmd, node->relation->inh, node->n_cmds == 1))
            return false;
    return true;
}
