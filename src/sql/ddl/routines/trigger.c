/* trigger.c - CREATE TRIGGER, and the changes of a table's triggers.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "sql/catalog/names/search_path.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/routine.h"

#define COMMAND(name) PG_QUERY__ALTER_TABLE_TYPE__AT_##name

bool trigger_edit(struct ddl *ddl, const PgQuery__RangeVar *table, const char *name, bool missing_ok,
                  struct relation **out_table, struct trigger **out)
{
    const struct relation *found;
    *out = NULL;
    if (!ddl_find(ddl, table, 0, missing_ok, &found)) return false;
    if (found == NULL) return true;
    if (trigger_named(found, name) == NULL) {
        if (missing_ok)
            sql_txn_notice(ddl->txn, "NOTICE", "00000", "trigger \"%s\" for relation \"%s\" does not exist, skipping",
                           name, found->name);
        return missing_ok ||
               sql_fail(ddl->err, "42704", "trigger \"%s\" for table \"%s\" does not exist", name, found->name);
    }
    *out_table = ddl_edit(ddl, found->oid);
    if (*out_table != NULL) *out = trigger_named(*out_table, name);
    return *out != NULL;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct trigger *)a)->name, ((const struct trigger *)b)->name);
}

/* ---- partitions have copies of their parent's row triggers ---- */

static const struct trigger *trigger_with_oid(const struct relation *table, uint32_t oid)
{
    for (size_t i = 0; table != NULL && i < table->trigger_count; i++)
        if (table->triggers[i].oid == oid) return &table->triggers[i];
    return NULL;
}

static bool copy_trigger(struct ddl *ddl, struct relation *table, const struct relation *parent,
                         const struct trigger *from)
{
    struct trigger made = {.name = object_text(table, from->name),
                           .routine_oid = from->routine_oid,
                           .type = from->type,
                           .state = from->state,
                           .when_sql = object_text(table, from->when_sql),
                           .is_constraint = from->is_constraint,
                           .deferrable = from->deferrable,
                           .initially_deferred = from->initially_deferred,
                           .parent_oid = from->oid};
    for (size_t i = 0; i < from->column_count; i++) {
        int position = partition_column(table, relation_column_by_number(parent, from->column_numbers[i]));
        *OBJECT_APPEND(table, made.column_numbers, made.column_count) = table->columns[position].number;
    }
    for (size_t i = 0; i < from->argument_count; i++)
        *OBJECT_APPEND(table, made.arguments, made.argument_count) = object_text(table, from->arguments[i]);
    for (size_t i = 0; i < table->trigger_count; i++) {
        struct trigger *own = &table->triggers[i];
        if (own->parent_oid != from->oid) continue;
        made.oid = own->oid;
        made.state = own->state;
        made.comment = own->comment;
        *own = made;
        return true;
    }
    if (!catalog_new_oid(ddl->txn, &made.oid, ddl->err)) return false;
    *OBJECT_APPEND(table, table->triggers, table->trigger_count) = made;
    return true;
}

bool partition_follow_triggers(struct ddl *ddl, const struct relation *parent, uint32_t oid)
{
    const struct relation *current = ddl_object(ddl, oid);
    size_t count = parent != NULL ? parent->trigger_count : 0;
    if (current == NULL || current->trigger_count + count == 0) return true;
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL) return false;
    for (size_t i = table->trigger_count; i-- > 0;)
        if (table->triggers[i].parent_oid != 0 && trigger_with_oid(parent, table->triggers[i].parent_oid) == NULL)
            OBJECT_REMOVE(table->triggers, table->trigger_count, i);
    for (size_t i = 0; i < count; i++)
        if ((parent->triggers[i].type & TRIGGER_ROW) != 0 && !copy_trigger(ddl, table, parent, &parent->triggers[i]))
            return false;
    return sql_txn_poll(ddl->txn, ddl->err) && trigger_store(ddl, table);
}

static bool store_with_partitions(struct ddl *ddl, struct relation *table)
{
    bool ok = ddl_store(ddl, table);
    for (size_t i = 0; ok && i < partition_count(table); i++)
        ok = partition_follow_triggers(ddl, table, table->partitioning->partitions[i]);
    return ok;
}

bool trigger_store(struct ddl *ddl, struct relation *table)
{
    if (table->trigger_count > 1) qsort(table->triggers, table->trigger_count, sizeof *table->triggers, by_name);
    for (size_t i = 1; i < table->trigger_count; i++)
        if (by_name(&table->triggers[i - 1], &table->triggers[i]) == 0)
            return sql_fail(ddl->err, "42710", "trigger \"%s\" for relation \"%s\" already exists",
                            table->triggers[i].name, table->name);
    return store_with_partitions(ddl, table);
}

bool drop_trigger(struct ddl *ddl, uint32_t table_oid, const char *name)
{
    struct relation *table = ddl_edit(ddl, table_oid);
    const struct trigger *trigger = table != NULL ? trigger_named(table, name) : NULL;
    if (trigger != NULL) OBJECT_REMOVE(table->triggers, table->trigger_count, trigger - table->triggers);
    return table != NULL && store_with_partitions(ddl, table);
}

bool trigger_using_column(struct ddl *ddl, const struct relation *table, int column, const struct trigger **out)
{
    *out = NULL;
    for (size_t i = 0; *out == NULL && i < table->trigger_count; i++) {
        const struct trigger *trigger = &table->triggers[i];
        bool used;
        if (!expression_uses_column(ddl, table, trigger->when_sql, column, &used)) return false;
        for (size_t k = 0; k < trigger->column_count; k++)
            used |= trigger->column_numbers[k] == table->columns[column].number;
        if (used) *out = trigger;
    }
    return true;
}

/* ---- ENABLE and DISABLE ---- */

static enum trigger_state state_of(const PgQuery__AlterTableCmd *command)
{
    switch (command->subtype) {
    case COMMAND(EnableTrig):
    case COMMAND(EnableTrigAll):
    case COMMAND(EnableTrigUser): return TRIGGER_ON_ORIGIN;
    case COMMAND(EnableAlwaysTrig): return TRIGGER_ALWAYS;
    case COMMAND(EnableReplicaTrig): return TRIGGER_ON_REPLICA;
    case COMMAND(DisableTrig):
    case COMMAND(DisableTrigAll):
    case COMMAND(DisableTrigUser): return TRIGGER_DISABLED;
    default: return 0;
    }
}

bool command_sets_trigger_state(const PgQuery__AlterTableCmd *command) { return state_of(command) != 0; }

/* On either side. They may protect the tables of other owners. */
static bool has_foreign_keys(struct ddl *ddl, const struct relation *table)
{
    uint32_t position = 0;
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_FOREIGN) return true;
    return schema_next_child(&ddl->txn->names, table, &position) != NULL;
}

bool set_trigger_state(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command)
{
    if (*command->name != 0 && trigger_named(table, command->name) == NULL)
        return sql_fail(ddl->err, "42704", "trigger \"%s\" for table \"%s\" does not exist", command->name,
                        table->name);
    if (command->subtype == COMMAND(DisableTrigAll) && has_foreign_keys(ddl, table) && !ddl_check_administrator(ddl))
        return false;
    if (command->subtype == COMMAND(DisableTrigAll) || command->subtype == COMMAND(EnableTrigAll))
        table->foreign_keys_disabled = state_of(command) == TRIGGER_DISABLED;
    for (size_t i = 0; i < table->trigger_count; i++)
        if (*command->name == 0 || strcmp(table->triggers[i].name, command->name) == 0)
            table->triggers[i].state = state_of(command);
    return ddl_store(ddl, table);
}

/* ---- CREATE TRIGGER ---- */

static bool check_kind(struct ddl *ddl, const struct relation *table, const PgQuery__CreateTrigStmt *node)
{
    bool instead = (node->timing & TRIGGER_INSTEAD) != 0, truncates = (node->events & TRIGGER_TRUNCATE) != 0;
    enum object_kind kind = relation_shown_kind(table);
    if (kind == OBJECT_TABLE ? instead : kind != OBJECT_VIEW || truncates || (node->row && !instead))
        return sql_fail(ddl->err, "42809", "%s \"%s\" cannot have this kind of trigger", ddl_kind_name(kind),
                        table->name);
    if (truncates && node->row) return sql_fail(ddl->err, "0A000", "TRUNCATE FOR EACH ROW triggers are not supported");
    if (instead && (!node->row || node->when_clause != NULL || node->n_columns != 0))
        return sql_fail(ddl->err, "0A000",
                        "INSTEAD OF triggers must be FOR EACH ROW, and cannot have WHEN conditions or column lists");
    return node->constrrel == NULL || sql_unsupported(ddl->err, "FROM in a constraint trigger");
}

static bool set_function(struct ddl *ddl, struct relation *table, struct trigger *trigger,
                         const PgQuery__CreateTrigStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->funcname, node->n_funcname);
    const struct relation *function = schema_find_routine(&ddl->txn->names, ddl->arena, name.schemaname, name.relname,
                                                          NULL, 0);
    for (size_t i = 0; i < node->n_args; i++)
        *OBJECT_APPEND(table, trigger->arguments, trigger->argument_count) = object_text(table,
                                                                                         string_of(node->args[i]));
    struct search_path path;
    search_path_init(&path, &ddl->txn->names, name.schemaname, NAME_OF_OTHER_OBJECT);
    trigger->routine_oid = routine_runner()->built_in_trigger_named(name.relname);
    if (trigger->routine_oid != 0 && search_path_place(&path, OID_NAMESPACE_CATALOG) <
                                         search_path_place(&path, function != NULL ? function->namespace_oid : 0))
        return true;
    if (function == NULL) return sql_fail(ddl->err, "42883", "function %s() does not exist", name.relname);
    if (function->routine->result != TYPE_TRIGGER)
        return sql_fail(ddl->err, "42P17", "function %s must return type trigger", name.relname);
    trigger->routine_oid = function->oid;
    return privileges_check_schema_of(ddl->txn, function, ddl->err) &&
           privileges_check_execute(ddl->txn, function, ddl->err) &&
           catalog_lock(ddl->txn, function, DATA_SHARE, ddl->err);
}

static bool set_transitions(struct ddl *ddl, struct relation *table, struct trigger *trigger,
                            const PgQuery__CreateTrigStmt *node)
{
    for (size_t i = 0; i < node->n_transition_rels; i++) {
        const PgQuery__TriggerTransition *transition = node->transition_rels[i]->trigger_transition;
        const char **name = transition->is_new ? &trigger->new_table : &trigger->old_table;
        if (!transition->is_table) return sql_unsupported(ddl->err, "ROW variable naming in the REFERENCING clause");
        if (table->kind == OBJECT_VIEW)
            return sql_fail(ddl->err, "42809", "triggers on views cannot have transition tables");
        if (node->row && table->partitioning != NULL)
            return sql_unsupported(ddl->err,
                                   "a ROW trigger with transition tables on a table with PARTITION BY or a partition");
        if (node->timing != 0)
            return sql_fail(ddl->err, "42P17", "transition table name can only be specified for an AFTER trigger");
        if (node->events == TRIGGER_TRUNCATE || (node->events & (node->events - 1)) != 0 || node->n_columns != 0)
            return sql_fail(
                ddl->err, "0A000",
                "transition tables cannot be specified for triggers with more than one event, with column lists, or on TRUNCATE");
        if (*name != NULL || node->events == (transition->is_new ? TRIGGER_DELETE : TRIGGER_INSERT))
            return sql_fail(ddl->err, "42P17", "%s TABLE cannot be specified for this event, or more than once",
                            transition->is_new ? "NEW" : "OLD");
        *name = object_text(table, transition->name);
    }
    return trigger->old_table == NULL || trigger->new_table == NULL ||
           strcmp(trigger->old_table, trigger->new_table) != 0 ||
           sql_fail(ddl->err, "42P17", "OLD TABLE name and NEW TABLE name cannot be the same");
}

static bool set_conditions(struct ddl *ddl, struct relation *table, struct trigger *trigger,
                           const PgQuery__CreateTrigStmt *node)
{
    for (size_t i = 0; i < node->n_columns; i++) {
        int column;
        if (!ddl_find_column(ddl, table, string_of(node->columns[i]), &column)) return false;
        for (size_t k = 0; k < i; k++)
            if (trigger->column_numbers[k] == table->columns[column].number)
                return sql_fail(ddl->err, "42701", "column \"%s\" specified more than once",
                                table->columns[column].name);
        *OBJECT_APPEND(table, trigger->column_numbers, trigger->column_count) = table->columns[column].number;
    }
    const struct row_expression_description *description;
    struct row_expression_options options = {table, "trigger WHEN conditions", TYPE_BOOL, -1, .of_trigger = true};
    if (node->when_clause == NULL) return true;
    if (!expression_store(ddl, table, node->when_clause, options, &trigger->when_sql, &description)) return false;
    for (size_t i = 0; i < 2 * table->column_count; i++) {
        bool is_new = i >= table->column_count;
        if (description->used_columns[i] &&
            (!node->row || (node->events & (is_new ? TRIGGER_DELETE : TRIGGER_INSERT)) != 0))
            return sql_fail(ddl->err, "42P17", "this trigger's WHEN condition cannot reference %s values",
                            is_new ? "NEW" : "OLD");
        if (description->used_columns[i] && is_new && node->timing == TRIGGER_BEFORE &&
            table->columns[i - table->column_count].generated_sql != NULL)
            return sql_fail(ddl->err, "42P17",
                            "BEFORE trigger's WHEN condition cannot reference NEW generated columns");
    }
    return true;
}

/* A copy keeps its own state when its parent's trigger changes, but not when that is replaced. */
static bool enable_copies(struct ddl *ddl, const struct relation *parent, uint32_t trigger_oid)
{
    if (!sql_check_stack(ddl->err)) return false;
    for (size_t i = 0; i < partition_count(parent); i++) {
        struct relation *table = ddl_edit(ddl, parent->partitioning->partitions[i]);
        uint32_t copy_oid = 0;
        if (table == NULL) return false;
        for (struct trigger *copy = table->triggers; copy < table->triggers + table->trigger_count; copy++) {
            if (copy->parent_oid != trigger_oid) continue;
            copy->state = TRIGGER_ON_ORIGIN;
            copy_oid = copy->oid;
        }
        if (!ddl_store(ddl, table) || (copy_oid != 0 && !enable_copies(ddl, table, copy_oid))) return false;
    }
    return true;
}

bool create_trigger(struct ddl *ddl, const PgQuery__CreateTrigStmt *node)
{
    const struct relation *found;
    if (!ddl_find_granted(ddl, node->relation, 0, MAY_TRIGGER, &found) || !check_kind(ddl, found, node)) return false;
    struct relation *table = ddl_edit(ddl, found->oid);
    if (table == NULL) return false;
    struct trigger made = {.name = object_text(table, node->trigname),
                           .type = (unsigned)(node->timing | node->events | (node->row ? TRIGGER_ROW : 0)),
                           .state = TRIGGER_ON_ORIGIN,
                           .is_constraint = node->isconstraint,
                           .deferrable = node->deferrable,
                           .initially_deferred = node->initdeferred};
    if (!set_transitions(ddl, table, &made, node) || !set_conditions(ddl, table, &made, node) ||
        !set_function(ddl, table, &made, node))
        return false;
    struct trigger *old = node->replace ? trigger_named(table, made.name) : NULL;
    if (old != NULL && !old->is_constraint && old->parent_oid == 0) {
        made.oid = old->oid;
        made.comment = old->comment;
        *old = made;
        if (!enable_copies(ddl, table, made.oid)) return false;
    } else {
        if (!catalog_new_oid(ddl->txn, &made.oid, ddl->err)) return false;
        *OBJECT_APPEND(table, table->triggers, table->trigger_count) = made;
    }
    return trigger_store(ddl, table);
}
