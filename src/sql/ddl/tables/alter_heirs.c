/* alter_heirs.c - ALTER TABLE on a table that has parents or heirs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A step may refresh the view of the schema in the middle of a statement, so the whole family is locked first. */
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/tables/inheritance_ddl.h"

#define COMMAND(kind) PG_QUERY__ALTER_TABLE_TYPE__AT_##kind

static const char *const part_names[] = {[INHERITED_COLUMN] = "column", [INHERITED_CHECK] = "constraint"};

static bool lock_family(struct ddl *ddl, const struct relation *table, struct oid_list *out)
{
    *out = table_whole_family(&ddl->txn->names, ddl->arena, table);
    for (size_t i = 0; out->count > 1 && i < out->count; i++) {
        const struct relation *member = ddl_object(ddl, out->items[i]);
        if (!ddl_check_owner(ddl, member) || !ddl_check_nothing_pending(ddl, member, "ALTER TABLE") ||
            !catalog_lock(ddl->txn, member, DATA_EXCLUSIVE, ddl->err))
            return false;
    }
    return true;
}

static bool fail_only(struct ddl *ddl)
{
    return sql_fail(ddl->err, "42P16", "this change must be made to the child tables too");
}

static bool fail_inherited(struct ddl *ddl, const struct relation *table, enum inherited_part part, const char *name)
{
    return sql_fail(ddl->err, "42P16", "%s \"%s\" of relation \"%s\" is inherited", part_names[part], name,
                    table->name);
}

static bool inherits_from_outside(struct ddl *ddl, const struct relation *heir, enum inherited_part part,
                                  const char *name, struct oid_list tables)
{
    for (size_t i = 0; i < heir->inherits.count; i++)
        if (!oid_list_has(tables, heir->inherits.items[i]) &&
            table_passes_on(ddl_object(ddl, heir->inherits.items[i]), part, name))
            return true;
    return false;
}

bool heirs_sharing(struct ddl *ddl, const struct relation *table, enum inherited_part part, const char *name,
                   bool recurse, struct oid_list *out)
{
    *out = (struct oid_list){arena_copy(ddl->arena, &table->oid, sizeof table->oid), 1};
    if (!table_passes_on(table, part, name)) return true;
    if (!recurse && table->heirs.count != 0) return fail_only(ddl);
    if (!lock_family(ddl, table, out)) return false;
    for (size_t i = 0; i < out->count; i++) {
        const struct relation *member = ddl_object(ddl, out->items[i]);
        if (inherits_from_outside(ddl, member, part, name, *out)) return fail_inherited(ddl, member, part, name);
    }
    return true;
}

static bool alter_each(struct ddl *ddl, struct oid_list tables, const PgQuery__AlterTableCmd *command)
{
    for (size_t i = 0; i < tables.count; i++)
        if (!alter_table_command(ddl, ddl_object(ddl, tables.items[i]), command, false) ||
            !sql_txn_poll(ddl->txn, ddl->err))
            return false;
    return true;
}

/* ---- adding ---- */

static bool take_column(struct ddl *ddl, uint32_t oid, const struct column *from)
{
    struct relation *heir = ddl_edit(ddl, oid);
    if (heir == NULL) return false;
    if (from->identity != 0)
        return sql_fail(ddl->err, "42P16", "cannot recursively add identity column to table that has child tables");
    if (relation_find_column(heir, from->name) >= 0) {
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "merging definition of column \"%s\" for child \"%s\"", from->name,
                       heir->name);
        return heir_check_column(ddl, heir, from);
    }
    struct column *column = views_follow_column(ddl, heir, heir->column_count, from->name)
                                ? column_copy_from_parent(ddl, heir, from)
                                : NULL;
    if (column == NULL) return false;
    column->only_inherited = true;
    return fill_new_column(ddl, heir, column) && sql_txn_poll(ddl->txn, ddl->err);
}

static bool add_column(struct ddl *ddl, const struct relation *table, const PgQuery__AlterTableCmd *command)
{
    struct oid_list family;
    if (!lock_family(ddl, table, &family) || !alter_table_command(ddl, table, command, false)) return false;
    const struct relation *altered = ddl_object(ddl, table->oid);
    for (size_t i = 1; altered->column_count > table->column_count && i < family.count; i++)
        if (!take_column(ddl, family.items[i], &altered->columns[table->column_count])) return false;
    return true;
}

/* Of a primary key, only NOT NULL is passed on. */
static bool add_constraint(struct ddl *ddl, const struct relation *table, const PgQuery__AlterTableCmd *command,
                           bool recurse)
{
    const PgQuery__Constraint *node = command->def->constraint;
    bool is_shared = node->contype == PG_QUERY__CONSTR_TYPE__CONSTR_CHECK && !node->is_no_inherit;
    bool is_primary = node->contype == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY && recurse;
    struct oid_list family = {0};
    if (is_shared && !recurse && table->heirs.count != 0) return fail_only(ddl);
    if (((is_shared || is_primary) && !lock_family(ddl, table, &family)) ||
        !alter_table_command(ddl, table, command, false))
        return false;
    for (size_t i = 0; is_primary && i < node->n_keys; i++)
        if (!alter_each(ddl, family,
                        &(PgQuery__AlterTableCmd){.subtype = COMMAND(SetNotNull), .name = node->keys[i]->string->sval}))
            return false;
    return !is_shared || heirs_follow_checks(ddl, table->oid);
}

/* ---- dropping ---- */

static bool *only_inherited(struct relation *table, enum inherited_part part, const char *name)
{
    return part == INHERITED_COLUMN ? &table->columns[relation_find_column(table, name)].only_inherited
                                    : &constraint_find(table, name)->only_inherited;
}

/* An heir keeps what it has declared itself, or has from another parent. After ONLY, it keeps the part as its own. */
static bool list_losers(struct ddl *ddl, const struct relation *table, enum inherited_part part, const char *name,
                        bool recurse, struct oid_list *losers)
{
    if (!sql_check_stack(ddl->err) || !sql_txn_poll(ddl->txn, ddl->err)) return false;
    losers->items = arena_grow(ddl->arena, losers->items, losers->count, sizeof table->oid);
    losers->items[losers->count++] = table->oid;
    for (size_t i = 0; i < table->heirs.count; i++) {
        if (ddl_object(ddl, table->heirs.items[i]) == NULL) continue;
        struct relation *heir = ddl_edit(ddl, table->heirs.items[i]);
        if (heir == NULL) return false;
        if (!table_passes_on(heir, part, name) || !*only_inherited(heir, part, name)) continue;
        if (!recurse) {
            *only_inherited(heir, part, name) = false;
            if (!ddl_store(ddl, heir)) return false;
        } else if (!oid_list_has(*losers, heir->oid) && !inherits_from_outside(ddl, heir, part, name, *losers) &&
                   !list_losers(ddl, heir, part, name, true, losers)) {
            return false;
        }
    }
    return true;
}

/* Heirs go first, as their defaults may use a sequence that is dropped with the parent's column. */
static bool drop_part(struct ddl *ddl, const struct relation *table, enum inherited_part part,
                      const PgQuery__AlterTableCmd *command, bool recurse)
{
    struct oid_list family;
    if (!table_passes_on(table, part, command->name)) return alter_table_command(ddl, table, command, false);
    if (inheritance_count(&ddl->txn->names, table, part, command->name) != 0)
        return fail_inherited(ddl, table, part, command->name);
    struct oid_list losers = {0};
    if (!lock_family(ddl, table, &family) || !list_losers(ddl, table, part, command->name, recurse, &losers))
        return false;
    for (size_t i = losers.count; i-- > 0;)
        if (!alter_each(ddl, (struct oid_list){&losers.items[i], 1}, command)) return false;
    return true;
}

bool heirs_alter(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool recurse,
                 bool is_only_command)
{
    const struct relation *table = ddl_object(ddl, oid);
    bool leaves_heirs_out = !recurse && table->heirs.count != 0;
    struct oid_list family;
    switch (command->subtype) {
    case COMMAND(AddColumn): return leaves_heirs_out ? fail_only(ddl) : add_column(ddl, table, command);
    case COMMAND(AddConstraint): return add_constraint(ddl, table, command, recurse);
    case COMMAND(DropColumn): return drop_part(ddl, table, INHERITED_COLUMN, command, recurse);
    case COMMAND(DropConstraint): return drop_part(ddl, table, INHERITED_CHECK, command, recurse);
    case COMMAND(DropExpression):
        return heirs_sharing(ddl, table, INHERITED_COLUMN, command->name, recurse, &family) &&
               alter_each(ddl, family, command);
    case COMMAND(ValidateConstraint):
        if (!table_passes_on(table, INHERITED_CHECK, command->name)) break;
        return leaves_heirs_out ? fail_only(ddl) : lock_family(ddl, table, &family) && alter_each(ddl, family, command);
    case COMMAND(ColumnDefault):
    case COMMAND(SetNotNull):
    case COMMAND(DropNotNull):
        if (recurse) return lock_family(ddl, table, &family) && alter_each(ddl, family, command);
        break;
    default: break;
    }
    return alter_table_command(ddl, table, command, is_only_command);
}
