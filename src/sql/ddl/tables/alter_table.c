/* alter_table.c - ALTER TABLE.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/ddl/ddl_internal.h"
#include "sql/ddl/indexes/index_functions.h"
#include "sql/ddl/indexes/index_method.h"
#include "sql/ddl/partitions/ageing_ddl.h"
#include "sql/ddl/partitions/concurrent_detach.h"
#include "sql/ddl/partitions/descendant_waits.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/prove.h"
#include "sql/ddl/replication/publication_ddl.h"
#include "sql/ddl/rights/grant_warnings.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/rights/policy.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/tables/inheritance_ddl.h"
#include "sql/ddl/tables/retype.h"
#include "sql/ddl/tables/tuning.h"
#include "sql/ddl/types/types.h"
#include "sql/parse/lower_commands.h"

#define COMMAND(kind) PG_QUERY__ALTER_TABLE_TYPE__AT_##kind

/* ---- columns ---- */

static bool compute_last_column(struct ddl *ddl, struct relation *table, const struct row_expression *expression)
{
    typedef const struct row_expression *expression_pointer;
    expression_pointer *computed = ARENA_ARRAY(ddl->arena, expression_pointer, table->column_count);
    computed[table->column_count - 1] = expression;
    return table_rewrite(ddl, table, computed);
}

/* A default that is the same for all rows is noted in the column, and no row is touched. */
bool fill_new_column(struct ddl *ddl, struct relation *table, struct column *column)
{
    const struct row_expression *expression = NULL;
    struct row_expression_options options = {NULL, "DEFAULT expressions", column->type, column->typmod, column->name};
    const char *text = column_default_sql(&ddl->txn->names, column);
    if (column->default_sql == NULL) options.holder = schema_domain(&ddl->txn->names, column->typmod);
    if (text != NULL && !row_expression_parse(ddl->txn, text, &options, ddl->arena, &expression, ddl->err))
        return false;
    if (column->generated_sql != NULL || (expression != NULL && row_expression_describe(expression)->is_volatile))
        return compute_last_column(ddl, table, expression);
    struct value value = value_null();
    if (expression != NULL && !row_expression_eval(ddl->txn, expression, NULL, ddl->arena, &value, ddl->err))
        return modifier_is_domain(column->typmod) && /* which may refuse the value only if there is a row */
               strncmp(ddl->err->sqlstate, "23", 2) == 0 && compute_last_column(ddl, table, expression);
    if (!value.null) {
        struct buf stored = {0};
        value_encode(column->type, value, &stored);
        column->missing = bytes_of(arena_copy(object_arena(table), stored.p, stored.n), stored.n);
        buf_deinit(&stored);
    }
    return ddl_store(ddl, table);
}

/* Its constraints follow in later phases. */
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
           fill_new_column(ddl, table, &table->columns[table->column_count - 1]);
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
    case COMMAND(DropNotNull): return drop_not_null(ddl, table, position);
    case COMMAND(SetNotNull):
        if (column->not_null) return true;
        column->not_null = true;
        return ddl_store(ddl, table);
    case COMMAND(ColumnDefault):
        if (sql_marked(command->def, MARK_EXPRESSION) != NULL)
            return column_set_expression(ddl, table, position, sql_marked(command->def, MARK_EXPRESSION));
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
        return ddl_store(ddl, table);
    }
    if (constraint->kind != CONSTRAINT_FOREIGN)
        return sql_fail(ddl->err, "42809", "constraint \"%s\" of relation \"%s\" is not a foreign key constraint", name,
                        table->name);
    constraint->deferrable = command->def->constraint->deferrable;
    constraint->initially_deferred = command->def->constraint->initdeferred;
    return ddl_store(ddl, table);
}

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
    return (!cached || catalog_new_oid(ddl->txn, &table->cache_id, ddl->err)) && ddl_store(ddl, table);
}

static bool keep_options(struct ddl *ddl, uint32_t oid, const PgQuery__List *options, bool resets)
{
    if (!tuning_has_options(options->items, options->n_items)) return true; /* storing it would end a move */
    struct relation *table = ddl_edit(ddl, oid);
    return table != NULL && tuning_set_options(ddl, table, options->items, options->n_items, resets) &&
           ddl_store(ddl, table);
}

static bool change_placement(struct ddl *ddl, uint32_t oid, const PgQuery__List *options, bool resets, bool is_only)
{
    const struct relation *found = ddl_object(ddl, oid);
    if (!relation_is_partitioned(found) || table_is_by_region(found))
        return repartition_table(ddl, found, options, resets, is_only);
    struct relation *parent = ddl_edit(ddl, oid);
    if (partition_count(found) != 0)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "the existing partitions of \"%s\" stay as they are", found->name);
    return parent != NULL && placement_hand_down(ddl, parent, options->items, options->n_items, resets) &&
           ddl_store(ddl, parent);
}

static bool set_options(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool is_only)
{
    const PgQuery__List *options = command->def->list;
    bool resets = command->subtype == COMMAND(ResetRelOptions), places = false;
    PgQuery__List others;
    if (ddl_object(ddl, oid)->continuous.state_id != 0) {
        if (!continuous_alter_options(ddl, oid, options, resets, &others)) return false;
        options = &others;
    }
    for (size_t i = 0; i < options->n_items; i++) {
        if (placement_is_asked(options->items + i, 1)) places = true;
        else is_only = false;
    }
    return ddl_check_table_options(ddl, options->items, options->n_items) && keep_options(ddl, oid, options, resets) &&
           table_apply_cache_option(ddl, oid, options->items, options->n_items, resets) &&
           (!places || change_placement(ddl, oid, options, resets, is_only)) &&
           ageing_apply_options(ddl, oid, options->items, options->n_items, resets);
}

static bool change_parents(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command)
{
    const struct relation *parent;
    if (command->subtype == COMMAND(AddInherit))
        return ddl_find(ddl, command->def->range_var, OBJECT_TABLE, false, &parent) &&
               inheritance_attach(ddl, oid, parent->oid);
    return ddl_find_relation(ddl->txn, command->def->range_var, false, &parent, ddl->err) &&
           inheritance_detach(ddl, oid, parent->oid);
}

static bool fail_kind(struct ddl *ddl, const struct relation *found)
{
    return sql_fail(ddl->err, "0A000", "this ALTER of %s \"%s\" is not supported",
                    ddl_kind_name(relation_shown_kind(found)), found->name);
}

static bool run_command(struct ddl *ddl, const struct relation *found, const PgQuery__AlterTableCmd *command,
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
    if (!sets_view_default && (sets_options ? found->kind : relation_shown_kind(found)) != OBJECT_TABLE)
        return fail_kind(ddl, found);
    if (sets_options) return set_options(ddl, found->oid, command, is_only);
    if (command->subtype == COMMAND(AttachPartition))
        return partition_attach(ddl, found->oid, command->def->partition_cmd);
    if (command->subtype == COMMAND(DetachPartition))
        return partition_detach(ddl, found->oid, command->def->partition_cmd);
    struct relation *table = ddl_edit(ddl, found->oid);
    if (table == NULL) return false;
    ddl->cascade = command->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    if (command_sets_trigger_state(command)) return set_trigger_state(ddl, table, command);
    switch (command->subtype) {
    case COMMAND(AddColumn): return add_column(ddl, table, command);
    case COMMAND(DropColumn):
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
        warn_exempt_from_policies(ddl->txn, table);
        return ddl_store(ddl, table) && policy_touch_table(ddl, table->oid);
    case COMMAND(EnableRowSecurity):
    case COMMAND(DisableRowSecurity):
        table->row_security = command->subtype == COMMAND(EnableRowSecurity);
        if (table->row_security && relation_holds_cql_rows(ddl->txn, table))
            return sql_unsupported(ddl->err, "row-level security on a CQL table");
        warn_exempt_from_policies(ddl->txn, table);
        return ddl_store(ddl, table) && policy_touch_table(ddl, table->oid);
    case COMMAND(ReplicaIdentity): return set_replica_identity(ddl, table, command->def->replica_identity_stmt);
    case COMMAND(AddInherit):
    case COMMAND(DropInherit): return change_parents(ddl, table->oid, command);
    default: break;
    }
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(&pg_query__alter_table_type__descriptor,
                                                                           (int)command->subtype);
    return sql_fail(ddl->err, "0A000", "the ALTER TABLE action %s is not supported",
                    value != NULL ? value->name + strlen("AT_") : "");
}

/* VALIDATE then reads a snapshot, which has to be newer than the constraint; and it can't search regions in one. */
static bool concerns_no_writer(struct ddl *ddl, const struct relation *table, const PgQuery__AlterTableCmd *command)
{
    switch (command->subtype) {
    case COMMAND(ValidateConstraint): {
        const struct constraint *constraint = constraint_find(table, command->name);
        const struct relation *parent = constraint != NULL && constraint->kind == CONSTRAINT_FOREIGN
                                            ? ddl_object(ddl, constraint->parent_oid)
                                            : NULL;
        return ddl->txn->settings->isolation == SQL_READ_COMMITTED && (parent == NULL || !table_is_by_region(parent));
    }
    case COMMAND(SetRelOptions):
    case COMMAND(ResetRelOptions):
        for (size_t i = 0; i < command->def->list->n_items; i++) {
            const char *name = command->def->list->items[i]->def_elem->defname;
            if (strcmp(name, "fillfactor") != 0 && strncmp(name, "autovacuum_", strlen("autovacuum_")) != 0)
                return false;
        }
        return true;
    case COMMAND(SetStatistics):
    case COMMAND(SetOptions):
    case COMMAND(ResetOptions):
    case COMMAND(ClusterOn):
    case COMMAND(DropCluster): return true;
    default: return false;
    }
}

bool alter_table_command(struct ddl *ddl, const struct relation *found, const PgQuery__AlterTableCmd *command,
                         bool is_only)
{
    ddl->beside_writers = concerns_no_writer(ddl, found, command);
    bool ok = run_command(ddl, found, command, is_only);
    ddl->beside_writers = false;
    return ok;
}

/* ---- phases ---- */

/* PostgreSQL runs the actions of a statement in this order, and those of one phase as they were written. */
enum phase {
    PHASE_DROP,
    PHASE_RETYPE,
    PHASE_DROP_SOURCE, /* a column that USING reads: PostgreSQL reads it after its drop */
    PHASE_ADD_COLUMN,
    PHASE_NOT_NULL,
    PHASE_ADOPT_INDEX,
    PHASE_ADD_INDEX,
    PHASE_ADD_OTHER,
    PHASE_REST,
};

static enum phase phase_of(const PgQuery__AlterTableCmd *command)
{
    switch (command->subtype) {
    case COMMAND(DropColumn):
    case COMMAND(DropConstraint):
    case COMMAND(DropNotNull):
    case COMMAND(DropExpression):
    case COMMAND(DropIdentity): return PHASE_DROP;
    case COMMAND(AlterColumnType): return PHASE_RETYPE;
    case COMMAND(AddColumn): return PHASE_ADD_COLUMN;
    case COMMAND(SetNotNull): return PHASE_NOT_NULL;
    case COMMAND(ColumnDefault): return command->def != NULL ? PHASE_ADD_OTHER : PHASE_DROP;
    case COMMAND(AddIdentity): return PHASE_ADD_OTHER;
    case COMMAND(AddConstraint): {
        const PgQuery__Constraint *constraint = command->def->constraint;
        if (constraint->contype == PG_QUERY__CONSTR_TYPE__CONSTR_CHECK ||
            constraint->contype == PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN)
            return PHASE_ADD_OTHER;
        return *constraint->indexname != 0 ? PHASE_ADOPT_INDEX : PHASE_ADD_INDEX;
    }
    default: return PHASE_REST;
    }
}

struct action {
    const PgQuery__AlterTableCmd *command;
    enum phase phase;
    bool added_column; /* it was not skipped for IF NOT EXISTS */
};

struct alteration {
    uint32_t oid;
    bool recurses;
    bool is_only; /* the statement has one action */
    struct action *actions;
    size_t count;
    const PgQuery__AlterTableCmd **retypes;
    size_t retype_count;
};

static bool plan_actions(struct ddl *ddl, PgQuery__Node *const *commands, struct alteration *it)
{
    typedef const PgQuery__AlterTableCmd *command_pointer;
    it->actions = ARENA_ARRAY(ddl->arena, struct action, it->count);
    it->retypes = ARENA_ARRAY(ddl->arena, command_pointer, it->count);
    for (size_t i = 0; i < it->count; i++) {
        command_pointer command = commands[i]->alter_table_cmd;
        it->actions[i] = (struct action){command, phase_of(command)};
        if (command->subtype == COMMAND(AlterColumnType)) it->retypes[it->retype_count++] = command;
    }
    for (struct action *action = it->actions; action < it->actions + it->count; action++) {
        bool is_read = false;
        for (size_t k = 0; action->command->subtype == COMMAND(DropColumn) && !is_read && k < it->retype_count; k++)
            if (strcmp(it->retypes[k]->name, action->command->name) != 0 &&
                !syntax_names_column(ddl, it->retypes[k]->def->column_def->raw_default, action->command->name,
                                     &is_read))
                return false;
        if (is_read) action->phase = PHASE_DROP_SOURCE;
        if (!sql_txn_poll(ddl->txn, ddl->err)) return false;
    }
    return true;
}

/* Adds the constraints of two rounds that stood in the definitions of new columns. */
static bool add_column_constraints(struct ddl *ddl, const struct alteration *it, enum constraint_round first)
{
    for (const struct action *action = it->actions; action < it->actions + it->count; action++) {
        if (!action->added_column) continue;
        const PgQuery__ColumnDef *definition = action->command->def->column_def;
        if (!column_add_constraints(ddl, it->oid, definition, first) ||
            !column_add_constraints(ddl, it->oid, definition, first + 1) || !partitions_follow(ddl, it->oid, true) ||
            !heirs_follow_checks(ddl, it->oid))
            return false;
    }
    return true;
}

static bool run_phase(struct ddl *ddl, const struct alteration *it, enum phase phase)
{
    if (phase == PHASE_RETYPE) {
        if (it->retype_count == 0) return true;
        if (relation_shown_kind(ddl_object(ddl, it->oid)) != OBJECT_TABLE)
            return fail_kind(ddl, ddl_object(ddl, it->oid));
        return partitions_retype(ddl, it->oid, it->retypes, it->retype_count, it->recurses);
    }
    if ((phase == PHASE_ADD_INDEX && !add_column_constraints(ddl, it, ROUND_PRIMARY)) ||
        (phase == PHASE_ADD_OTHER && !add_column_constraints(ddl, it, ROUND_CHECK)))
        return false;
    for (struct action *action = it->actions; action < it->actions + it->count; action++) {
        if (action->phase != phase) continue;
        size_t columns = ddl_object(ddl, it->oid)->column_count;
        if (!partitions_alter(ddl, it->oid, action->command, it->recurses, it->is_only)) return false;
        action->added_column = phase == PHASE_ADD_COLUMN && ddl_object(ddl, it->oid)->column_count > columns;
    }
    return true;
}

static bool run_phases(struct ddl *ddl, const struct alteration *it)
{
    for (enum phase phase = PHASE_DROP; phase <= PHASE_REST; phase++)
        if (!run_phase(ddl, it, phase)) return false;
    return true;
}

/* Whether an action of an early phase needs the new column or constraint of `adder`. */
static bool needs_addition(struct ddl *ddl, const struct relation *table, const struct action *action,
                           const PgQuery__AlterTableCmd *adder, bool *out)
{
    const PgQuery__AlterTableCmd *command = action->command;
    *out = false;
    if (action->phase >= PHASE_ADD_COLUMN || command->missing_ok) return true;
    if (command->subtype == COMMAND(DropConstraint)) {
        *out = adder->subtype == COMMAND(AddConstraint) && strcmp(adder->def->constraint->conname, command->name) == 0;
        for (size_t i = 0; *out && i < table->constraint_count; i++)
            *out = strcmp(table->constraints[i].name, command->name) != 0;
        return true;
    }
    if (adder->subtype != COMMAND(AddColumn)) return true;
    const char *name = adder->def->column_def->colname;
    bool is_needed = strcmp(command->name, name) == 0;
    if (!is_needed && action->phase == PHASE_RETYPE &&
        !syntax_names_column(ddl, command->def->column_def->raw_default, name, &is_needed))
        return false;
    *out = is_needed && relation_find_column(table, name) < 0;
    return true;
}

/* `ADD c int DEFAULT 0, ALTER c DROP DEFAULT` can't run in phases, so PostgreSQL refuses it. Programs written for Cairn have such
 * statements. Their actions run one by one, as written. */
static bool needs_written_order(struct ddl *ddl, const struct relation *table, const struct alteration *it, bool *out)
{
    *out = false;
    for (size_t i = 1; i < it->count && !*out; i++) {
        for (size_t k = 0; k < i && !*out; k++)
            if (!needs_addition(ddl, table, &it->actions[i], it->actions[k].command, out)) return false;
        if (!sql_txn_poll(ddl->txn, ddl->err)) return false;
    }
    return true;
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
    if (table == NULL) return true;
    if (first->subtype == COMMAND(DetachPartitionFinalize))
        return detach_finalize(ddl, table->oid, first->def->partition_cmd);
    if (first->subtype == COMMAND(DetachPartition) && first->def->partition_cmd->concurrent &&
        ddl->txn->settings->locks_as_postgresql && relation_is_partitioned(table))
        return detach_then_wait(ddl, table->oid, first->def->partition_cmd);
    struct alteration it = {table->oid, node->relation->inh, node->n_cmds == 1, .count = node->n_cmds};
    bool is_in_written_order, changes_descendants = false, reaches_partitions = false;
    if (!plan_actions(ddl, node->cmds, &it) || !needs_written_order(ddl, table, &it, &is_in_written_order))
        return false;
    for (size_t i = 0; it.recurses && i < it.count; i++) {
        changes_descendants |= it.actions[i].phase != PHASE_REST;
        reaches_partitions |= changes_descendants || it.actions[i].command->subtype == COMMAND(ValidateConstraint);
    }
    if (!(reaches_partitions ? partitions_check_nothing_pending : ddl_check_nothing_pending)(ddl, table, "ALTER TABLE"))
        return false;
    if (changes_descendants && !descendants_await_large_commits(ddl->txn, table, ddl->err)) return false;
    /* Writers lock a parent before its partitions, but most actions begin with those. */
    for (size_t i = 0; relation_is_partitioned(table) && i < it.count; i++)
        if (it.actions[i].phase != PHASE_REST && !catalog_lock(ddl->txn, table, DATA_EXCLUSIVE, ddl->err)) return false;
    if (!is_in_written_order) return run_phases(ddl, &it);
    for (size_t i = 0; i < it.count; i++) {
        struct alteration one = {it.oid, it.recurses, .count = 1};
        if (!plan_actions(ddl, node->cmds + i, &one) || !run_phases(ddl, &one)) return false;
    }
    return true;
}
