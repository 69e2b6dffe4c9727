/* statistics_ddl.c - defines statistics objects. Each has the owner of its table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/tables/statistics_ddl.h"

#include "sql/catalog/objects/statistics_objects.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/routine.h"
#include "sql/parse/grammar.h"
#include "sql/parse/lower_commands.h"

enum { OBJECTS_PER_TABLE_MAX = 256, TARGET_MAX = 10000 };

/* These names have no rows in the catalog. Whoever takes one locks a key that is never written, and then looks again. */
static bool take_name(struct ddl *ddl, struct relation *table, struct statistics_object *object, uint32_t namespace_oid,
                      const char *name)
{
    struct sql_txn *txn = ddl->txn;
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_NAME, link_of_name(LINK_CONSTRAINT_NAME, namespace_oid, name));
    struct data_value unused;
    if (!catalog_lock(txn, ddl_object(ddl, namespace_oid), DATA_SHARE, ddl->err) ||
        !sql_txn_ok(
            txn,
            data_get(txn->data, txn->database->table, &key, 1, DATA_EXCLUSIVE, DATA_LATEST, &unused, &txn->data_error),
            ddl->err) ||
        !catalog_refresh(txn, ddl->err))
        return false;
    if (statistics_named(&txn->names, namespace_oid, name).object != NULL)
        return sql_fail(ddl->err, "42710", "statistics object \"%s\" already exists", name);
    object->namespace_oid = namespace_oid;
    object->name = object_text(table, name);
    return true;
}

/* ---- creating ---- */

static struct statistics_object *append_object(struct ddl *ddl, struct relation *table)
{
    if (table == NULL) return NULL;
    if (table->statistics_count == OBJECTS_PER_TABLE_MAX) {
        sql_error_set(ddl->err, "54000", "a table can have at most %d statistics objects", OBJECTS_PER_TABLE_MAX);
        return NULL;
    }
    struct statistics_object *object = OBJECT_APPEND(table, table->statistics, table->statistics_count);
    object->target = -1;
    object->numbers = ARENA_ARRAY(object_arena(table), int16_t, STATISTICS_KEYS_MAX);
    object->expressions = ARENA_ARRAY(object_arena(table), const char *, STATISTICS_KEYS_MAX);
    return catalog_new_oid(ddl->txn, &object->oid, ddl->err) ? object : NULL;
}

static bool add_column(struct ddl *ddl, const struct relation *table, struct statistics_object *object,
                       const char *name)
{
    int position;
    if (!ddl_find_column(ddl, table, name, &position)) return false;
    if (!type_is_ordered(table->columns[position].type))
        return sql_fail(ddl->err, "0A000", "column \"%s\" cannot be used in statistics because its type has no order",
                        name);
    int16_t number = table->columns[position].number;
    size_t at = object->column_count++;
    for (; at > 0 && object->numbers[at - 1] > number; at--) object->numbers[at] = object->numbers[at - 1];
    object->numbers[at] = number;
    return at == 0 || object->numbers[at - 1] != number ||
           sql_fail(ddl->err, "42701", "duplicate column name in statistics definition");
}

static bool add_key(struct ddl *ddl, const struct relation *table, struct statistics_object *object,
                    const PgQuery__StatsElem *key)
{
    if (key->expr == NULL) return add_column(ddl, table, object, key->name);
    if (NODE_IS(key->expr, COLUMN_REF) && key->expr->column_ref->n_fields == 1 &&
        NODE_IS(key->expr->column_ref->fields[0], STRING))
        return add_column(ddl, table, object, string_of(key->expr->column_ref->fields[0]));
    const char *text;
    if (!expression_store(ddl, table, key->expr, (struct row_expression_options){table, "statistics expressions"},
                          &text, NULL))
        return false;
    for (size_t i = 0; i < object->expression_count; i++)
        if (strcmp(object->expressions[i], text) == 0)
            return sql_fail(ddl->err, "42701", "duplicate expression in statistics definition");
    object->expressions[object->expression_count++] = text;
    return true;
}

static bool define(struct ddl *ddl, const struct relation *table, struct statistics_object *object,
                   const PgQuery__CreateStatsStmt *node)
{
    if (node->n_exprs > STATISTICS_KEYS_MAX)
        return sql_fail(ddl->err, "54011", "cannot have more than %d columns in statistics", STATISTICS_KEYS_MAX);
    for (size_t i = 0; i < node->n_exprs; i++)
        if (!add_key(ddl, table, object, node->exprs[i]->stats_elem)) return false;
    if (node->n_exprs == 1 && object->column_count == 1)
        return sql_fail(ddl->err, "42P17", "extended statistics require at least 2 columns");
    if (node->n_exprs == 1)
        return node->n_stat_types == 0 ||
               sql_fail(ddl->err, "0A000", "statistics on a single expression cannot have kinds");
    for (size_t i = 0; i < node->n_stat_types; i++) {
        const char *name = string_of(node->stat_types[i]);
        size_t kind = 0;
        while (kind < STATISTICS_KINDS && strcmp(statistics_kinds[kind].name, name) != 0) kind++;
        if (kind == STATISTICS_KINDS) return sql_fail(ddl->err, "42601", "unrecognized statistics kind \"%s\"", name);
        object->kinds |= 1u << kind;
    }
    if (object->kinds == 0) object->kinds = ALL_STATISTICS_KINDS;
    return true;
}

/* As PostgreSQL does. `keys` has an underscore before each column's name, and `expr` for an expression. */
static const char *choose_name(struct ddl *ddl, const struct relation *table, const char *keys)
{
    const char *name = ddl_choose_name(ddl, table->namespace_oid, table->name, keys + 1, "stat");
    for (unsigned n = 1; statistics_named(&ddl->txn->names, table->namespace_oid, name).object != NULL; n++)
        name = ddl_choose_name(ddl, table->namespace_oid, table->name, keys + 1, arena_printf(ddl->arena, "stat%u", n));
    return name;
}

static PgQuery__RangeVar default_name(struct ddl *ddl, const struct relation *table,
                                      const PgQuery__CreateStatsStmt *node)
{
    PgQuery__RangeVar name = *node->relations[0]->range_var;
    const char *keys = "";
    for (size_t i = 0; i < MIN(node->n_exprs, (size_t)STATISTICS_KEYS_MAX); i++) {
        const PgQuery__StatsElem *key = node->exprs[i]->stats_elem;
        keys = arena_printf(ddl->arena, "%s_%s", keys, key->expr == NULL ? key->name : "expr");
    }
    name.schemaname = arena_strdup(ddl->arena, schema_namespace_name(&ddl->txn->names, table->namespace_oid));
    name.relname = arena_strdup(ddl->arena, choose_name(ddl, table, keys));
    return name;
}

static bool create(struct ddl *ddl, const PgQuery__CreateStatsStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->defnames, node->n_defnames);
    const struct relation *found;
    uint32_t namespace_oid;
    if (node->n_relations != 1 || !NODE_IS(node->relations[0], RANGE_VAR))
        return sql_fail(ddl->err, "0A000", "only a single relation is allowed in CREATE STATISTICS");
    if (!ddl_find(ddl, node->relations[0]->range_var, 0, false, &found)) return false;
    if (strcmp(name.relname, MARK_NO_NAME) == 0) name = default_name(ddl, found, node);
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid)) return false;
    if (found->kind != OBJECT_TABLE)
        return sql_fail(ddl->err, "42809", "cannot define statistics for relation \"%s\"", found->name);
    if (node->if_not_exists && statistics_named(&ddl->txn->names, namespace_oid, name.relname).object != NULL) {
        sql_txn_notice(ddl->txn, "NOTICE", "42710", "statistics object \"%s\" already exists, skipping", name.relname);
        return true;
    }
    struct relation *table = ddl_edit(ddl, found->oid);
    struct statistics_object *object = append_object(ddl, table);
    if (object == NULL || !take_name(ddl, table, object, namespace_oid, name.relname) ||
        !define(ddl, table, object, node))
        return false;
    sql_txn_notice(ddl->txn, "NOTICE", "00000", "statistics object \"%s\" is kept, but the planner does not use it",
                   name.relname);
    return ddl_store(ddl, table);
}

bool statistics_copy(struct ddl *ddl, uint32_t table_oid, const struct relation *source, bool with_comments)
{
    for (size_t i = 0; i < source->statistics_count; i++) {
        const struct statistics_object *from = &source->statistics[i];
        struct relation *table = ddl_edit(ddl, table_oid);
        struct statistics_object *object = append_object(ddl, table);
        if (object == NULL) return false;
        const char *keys = "";
        object->kinds = from->kinds;
        object->comment = with_comments ? object_text(table, from->comment) : NULL;
        for (size_t k = 0; k < from->column_count; k++) {
            const char *column = source->columns[relation_column_by_number(source, from->numbers[k])].name;
            if (!add_column(ddl, table, object, column)) return false;
            keys = arena_printf(ddl->arena, "%s_%s", keys, column);
        }
        for (size_t k = 0; k < from->expression_count; k++) {
            object->expressions[object->expression_count++] = object_text(table, from->expressions[k]);
            keys = arena_printf(ddl->arena, "%s_expr", keys);
        }
        if (!take_name(ddl, table, object, table->namespace_oid, choose_name(ddl, table, keys)) ||
            !ddl_store(ddl, table))
            return false;
    }
    return true;
}

/* ---- dropping ---- */

static bool drop(struct ddl *ddl, uint32_t table_oid, uint32_t oid)
{
    struct relation *table = ddl_edit(ddl, table_oid);
    for (size_t i = table != NULL ? table->statistics_count : 0; i-- > 0;)
        if (table->statistics[i].oid == oid) OBJECT_REMOVE(table->statistics, table->statistics_count, i);
    return table != NULL && ddl_store(ddl, table);
}

bool statistics_drop_with_column(struct ddl *ddl, const struct relation *table, int column)
{
    for (size_t i = 0; i < table->statistics_count; i++) {
        const struct statistics_object *object = &table->statistics[i];
        bool uses = false;
        for (size_t k = 0; k < object->column_count; k++) uses |= object->numbers[k] == table->columns[column].number;
        for (size_t k = 0; !uses && k < object->expression_count; k++)
            if (!expression_uses_column(ddl, table, object->expressions[k], column, &uses)) return false;
        if (uses && !drop(ddl, table->oid, object->oid)) return false;
    }
    return true;
}

bool statistics_drop_dependents(struct ddl *ddl, const struct relation *table, const struct relation *dropped)
{
    for (size_t i = 0; i < table->statistics_count; i++) {
        const struct statistics_object *object = &table->statistics[i];
        bool uses = object->namespace_oid == dropped->oid;
        for (size_t k = 0; !uses && k < object->expression_count; k++)
            if (!text_names_object(ddl, object->expressions[k], dropped, &uses)) return false;
        if (!uses) continue;
        const char *dependent = arena_printf(ddl->arena, "statistics object %s", object->name);
        if (!may_cascade(ddl, ddl_describe(ddl, dropped), dependent, table->oid) || !drop(ddl, table->oid, object->oid))
            return false;
    }
    return true;
}

/* ---- statements ---- */

static bool find(struct ddl *ddl, const PgQuery__List *path, bool missing_ok, struct found_statistics *out)
{
    struct sql_names *names = &ddl->txn->names;
    PgQuery__RangeVar name = ddl_name_of(path->items, path->n_items);
    *out = *name.schemaname != 0 ? statistics_named(names, schema_find_namespace(names, name.schemaname), name.relname)
                                 : statistics_on_path(names, name.relname);
    if (out->object != NULL) return ddl_check_owner(ddl, out->table);
    if (missing_ok)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "statistics object \"%s\" does not exist, skipping", name.relname);
    return missing_ok || sql_fail(ddl->err, "42704", "statistics object \"%s\" does not exist", name.relname);
}

/* Of the statements that alter many kinds of objects: the name, if it is that of a statistics object. */
static const PgQuery__List *altered_name(const PgQuery__Node *node)
{
    const PgQuery__ObjectType type = OBJECT_TYPE(STATISTIC_EXT);
    if (NODE_IS(node, COMMENT_STMT) && node->comment_stmt->objtype == type) return node->comment_stmt->object->list;
    if (NODE_IS(node, RENAME_STMT) && node->rename_stmt->rename_type == type) return node->rename_stmt->object->list;
    if (NODE_IS(node, ALTER_OWNER_STMT) && node->alter_owner_stmt->object_type == type)
        return node->alter_owner_stmt->object->list;
    if (NODE_IS(node, ALTER_OBJECT_SCHEMA_STMT) && node->alter_object_schema_stmt->object_type == type)
        return node->alter_object_schema_stmt->object->list;
    return NULL;
}

static bool alter(struct ddl *ddl, struct relation *table, struct statistics_object *object, const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_COMMENT_STMT:
        object->comment = *node->comment_stmt->comment != 0 ? object_text(table, node->comment_stmt->comment) : NULL;
        return true;
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return take_name(ddl, table, object, object->namespace_oid, node->rename_stmt->newname);
    case PG_QUERY__NODE__NODE_ALTER_STATS_STMT:
        object->target = MIN(grammar_statistics_target(node->alter_stats_stmt), TARGET_MAX);
        return object->target >= -1 || sql_fail(ddl->err, "22023", "statistics target %d is too low", object->target);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT:
        if (table->owner != NULL &&
            strcmp(table->owner, ddl_role_name(ddl->txn, node->alter_owner_stmt->newowner)) != 0)
            sql_txn_notice(ddl->txn, "WARNING", "0A000", "statistics object \"%s\" keeps the owner of its table",
                           object->name);
        return true;
    default: break;
    }
    PgQuery__RangeVar name = ddl_name_of(NULL, 0);
    uint32_t to;
    name.schemaname = node->alter_object_schema_stmt->newschema;
    return ddl_creation_namespace(ddl, &name, &to) &&
           (to == object->namespace_oid || take_name(ddl, table, object, to, object->name));
}

const char *statistics_statement_tag(const PgQuery__Node *node)
{
    if (NODE_IS(node, CREATE_STATS_STMT)) return "CREATE STATISTICS";
    if (NODE_IS(node, DROP_STMT) && node->drop_stmt->remove_type == OBJECT_TYPE(STATISTIC_EXT))
        return "DROP STATISTICS";
    if (!NODE_IS(node, ALTER_STATS_STMT) && altered_name(node) == NULL) return NULL;
    return NODE_IS(node, COMMENT_STMT) ? "COMMENT" : "ALTER STATISTICS";
}

bool statistics_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    struct found_statistics found;
    ASSERT(node != NULL);
    if (NODE_IS(node, CREATE_STATS_STMT)) return create(ddl, node->create_stats_stmt);
    if (NODE_IS(node, DROP_STMT)) {
        for (size_t i = 0; i < node->drop_stmt->n_objects; i++)
            if (!find(ddl, node->drop_stmt->objects[i]->list, node->drop_stmt->missing_ok, &found) ||
                (found.object != NULL && !drop(ddl, found.table->oid, found.object->oid)))
                return false;
        return true;
    }
    const PgQuery__List *name = altered_name(node);
    const PgQuery__AlterStatsStmt *set = node->alter_stats_stmt;
    if (name != NULL
            ? !find(ddl, name, false, &found)
            : !find(ddl, &(PgQuery__List){.n_items = set->n_defnames, .items = set->defnames}, set->missing_ok, &found))
        return false;
    if (found.object == NULL) return true;
    struct relation *table = ddl_edit(ddl, found.table->oid);
    return table != NULL && alter(ddl, table, &table->statistics[found.object - found.table->statistics], node) &&
           ddl_store(ddl, table);
}
