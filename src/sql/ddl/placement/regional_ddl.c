/* regional_ddl.c - gives tables a home, and makes and unmakes the partitions of a table by region.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A table gets another home by moving to a new Cairn table (repartition.c), so the change is part of its transaction, and a Cairn
 * table is global for all its life or never. */
#include "sql/ddl/placement/regional_ddl.h"

#include "data/homes.h"
#include "model/catalog/catalog_home.h"
#include "router/gate/gate.h"
#include "scalar/func/func.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/replication/publication.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/tables/inheritance_ddl.h"
#include "sql/storage/constraints/across.h"

#define COMMAND(kind)  PG_QUERY__ALTER_TABLE_TYPE__AT_##kind
#define DEFAULT_COLUMN "crdb_region"

static const char *const field_names[HOME_FIELD_COUNT] = {
    [HOME_FIELD_REGION] = "home", [HOME_FIELD_SURVIVE] = "survive", [HOME_FIELD_READ_REPLICAS] = "read_replicas"};

struct options {
    PgQuery__Node *const *items;
    size_t count;
};

static const PgQuery__DefElem *find_option(struct options options, const char *name)
{
    for (size_t i = 0; i < options.count; i++)
        if (strcmp(options.items[i]->def_elem->defname, name) == 0) return options.items[i]->def_elem;
    return NULL;
}

bool regions_are_asked(PgQuery__Node *const *options, size_t count)
{
    return find_option((struct options){options, count}, "home_column") != NULL;
}

bool home_is_asked(PgQuery__Node *const *options, size_t count)
{
    for (size_t field = 0; field < HOME_FIELD_COUNT; field++)
        if (find_option((struct options){options, count}, field_names[field]) != NULL) return true;
    return regions_are_asked(options, count);
}

/* *out is NULL if the option is not there. */
static bool read_text(struct ddl *ddl, struct options options, const char *name, const char **out)
{
    const PgQuery__DefElem *given = find_option(options, name);
    *out = given != NULL ? option_text(given, ddl->arena) : NULL;
    for (size_t i = 0; given != NULL && i < options.count; i++)
        if (options.items[i]->def_elem != given && strcmp(options.items[i]->def_elem->defname, name) == 0)
            return sql_fail(ddl->err, "22023", "parameter \"%s\" specified more than once", name);
    return given == NULL || *out != NULL || sql_fail(ddl->err, "22023", "parameter \"%s\" needs a value", name);
}

/* A table that is given a region ceases to be global, unless the options say both. */
static bool read_home(struct ddl *ddl, struct options options, struct home *home)
{
    if (find_option(options, "home") != NULL && home->read_replicas == READ_REPLICAS_GLOBAL)
        home->read_replicas = READ_REPLICAS_UNSET;
    for (enum home_field field = 0; field < HOME_FIELD_COUNT; field++) {
        const char *text;
        struct error why;
        if (!read_text(ddl, options, field_names[field], &text)) return false;
        if (text != NULL && home_set(home, field, text, &why) != ST_OK)
            return sql_fail(ddl->err, "22023", "%s", why.text);
    }
    return true;
}

bool home_read_options(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count)
{
    struct sql_txn *txn = ddl->txn;
    struct home home = table->placement.home;
    if (regions_are_asked(options, count)) return sql_unsupported(ddl->err, "REGIONAL BY ROW in this statement");
    if (!read_home(ddl, (struct options){options, count}, &home)) return false;
    if (!home_is_set(&home)) {
        if (table_has_home(table)) table->placement = (struct placement){0};
        return true;
    }
    enum status st = data_check_home(txn->side, txn->database->table, &home, &txn->data_error);
    if (st == ST_DENIED) return sql_fail(ddl->err, "55000", "%s", txn->data_error.text);
    table->placement = (struct placement){.kind = PLACED_AT_HOME, .partitions = 1, .home = home};
    return sql_txn_ok(txn, st, ddl->err);
}

bool home_check_partition(struct ddl *ddl, const struct relation *table)
{
    const struct relation *parent = partition_parent(&ddl->txn->names, table);
    if (parent == NULL || !table_is_by_region(parent) ||
        (table->placement.home.region[0] != 0 && !table_is_global(table)))
        return true;
    sql_error_set(ddl->err, "42P17", "\"%s\" is a partition of a table that is REGIONAL BY ROW, and needs a region",
                  table->name);
    return sql_hint(ddl->err, "Give it LOCALITY REGIONAL BY TABLE IN a region.");
}

/* ---- statements that are written here ---- */

static const char *quoted(struct ddl *ddl, const char *text)
{
    struct buf literal = {0};
    sql_quote_literal(bytes_str(text), &literal);
    const char *copy = arena_string(ddl->arena, buf_view(&literal));
    buf_deinit(&literal);
    return copy;
}

static bool parse(struct ddl *ddl, const char *text, PgQuery__Node **out)
{
    PgQuery__ParseResult *parsed;
    if (!sql_parse(bytes_str(text), ddl->arena, &parsed, ddl->err)) return false;
    *out = parsed->stmts[0]->stmt;
    return true;
}

static bool parse_command(struct ddl *ddl, const char *text, const PgQuery__AlterTableCmd **out)
{
    PgQuery__Node *node;
    if (!parse(ddl, arena_printf(ddl->arena, "ALTER TABLE t %s", text), &node)) return false;
    *out = node->alter_table_stmt->cmds[0]->alter_table_cmd;
    return true;
}

static bool parse_new_column(struct ddl *ddl, const PgQuery__AlterTableCmd **out)
{
    return parse_command(ddl, "ADD " DEFAULT_COLUMN " text NOT NULL DEFAULT pg_catalog.gateway_region()", out);
}

static const char *goal_text(struct ddl *ddl, const struct home *home)
{
    return arena_printf(ddl->arena, "survive = %s, read_replicas = %s",
                        quoted(ddl, home_show(home, HOME_FIELD_SURVIVE)),
                        quoted(ddl, home_show(home, HOME_FIELD_READ_REPLICAS)));
}

/* ---- making partitions ---- */

static bool read_column(struct ddl *ddl, struct options options, const char **out, struct home *goal)
{
    if (!ddl_check_administrator(ddl) || !read_text(ddl, options, "home_column", out) || !read_home(ddl, options, goal))
        return false;
    goal->region[0] = 0;
    if (goal->read_replicas == READ_REPLICAS_GLOBAL && find_option(options, "read_replicas") == NULL)
        goal->read_replicas = READ_REPLICAS_UNSET;
    for (size_t i = 0; i < options.count; i++) {
        const PgQuery__DefElem *given = options.items[i]->def_elem;
        const char *text = option_text(given, ddl->arena);
        bool names_region = strcmp(given->defname, "home") == 0 && text != NULL && strcmp(text, "default") != 0;
        if (!home_is_asked(options.items + i, 1) || names_region)
            return sql_fail(ddl->err, "0A000", "parameter \"%s\" is not supported with REGIONAL BY ROW",
                            given->defname);
    }
    return goal->read_replicas != READ_REPLICAS_GLOBAL ||
           sql_fail(ddl->err, "22023", "a table can't be both GLOBAL and REGIONAL BY ROW");
}

static bool set_key(struct ddl *ddl, struct relation *table, const char *column)
{
    PgQuery__Node *node;
    int position;
    if (!ddl_find_column(ddl, table, column, &position)) return false;
    uint32_t type = table->columns[position].type;
    const struct relation *labels = type >= TYPE_FIRST_USER ? ddl_object(ddl, type) : NULL;
    if (type != TYPE_TEXT && type != TYPE_VARCHAR && (labels == NULL || labels->kind != OBJECT_ENUM))
        return sql_fail(ddl->err, "42804", "column \"%s\" can't name a region: it must be text or an enum", column);
    const char *name = ddl_qualified(ddl, "t", column) + strlen("t.");
    return parse(ddl, arena_printf(ddl->arena, "CREATE TABLE t () PARTITION BY LIST (%s)", name), &node) &&
           partition_read_key(ddl, table, node->create_stmt->partspec);
}

static bool needs_partition(struct ddl *ddl, const struct relation *parent, const char *region)
{
    for (size_t i = 0; i < partition_count(parent); i++)
        if (strcmp(partition_at(&ddl->txn->names, parent, i)->placement.home.region, region) == 0) return false;
    uint32_t type = partition_key_type(parent, 0);
    const struct relation *labels = type >= TYPE_FIRST_USER ? ddl_object(ddl, type) : NULL;
    for (size_t i = 0; labels != NULL && i < labels->label_count; i++)
        if (strcmp(labels->labels[i].name, region) == 0) return true;
    return type == TYPE_TEXT || type == TYPE_VARCHAR;
}

static bool add_partition(struct ddl *ddl, const struct relation *parent, const char *region, const struct home *goal)
{
    const char *schema = schema_namespace_name(&ddl->txn->names, parent->namespace_oid);
    char *label = arena_strdup(ddl->arena, region);
    for (char *dash; (dash = strchr(label, '-')) != NULL;) *dash = '_';
    const char *name = ddl_choose_name(ddl, parent->namespace_oid, parent->name, NULL, label);
    const char *text = arena_printf(ddl->arena,
                                    "CREATE TABLE %s PARTITION OF %s FOR VALUES IN (%s) WITH (home = %s, %s)",
                                    ddl_qualified(ddl, schema, name), ddl_qualified(ddl, schema, parent->name),
                                    quoted(ddl, region), quoted(ddl, region), goal_text(ddl, goal));
    uint32_t empty_table = ddl->empty_table;
    PgQuery__Node *node;
    bool ok = parse(ddl, text, &node) && create_table(ddl, node->create_stmt);
    struct relation *partition = ok ? ddl_edit(ddl, ddl->empty_table) : NULL;
    ddl->empty_table = empty_table;
    ddl->err->position = 0;
    if (partition == NULL) return false;
    object_take_owner_of(partition, parent);
    return ddl_store(ddl, partition);
}

/* Makes one for each region of the cluster that has none. */
static bool add_partitions(struct ddl *ddl, uint32_t oid, const struct home *goal)
{
    struct catalog_regions regions;
    catalog_regions(gate_catalog(data_gate(data_of(ddl->txn->data))), 0, &regions);
    for (unsigned i = 0; i < regions.count; i++) regions.at[i].name = arena_strdup(ddl->arena, regions.at[i].name);
    for (unsigned i = 0; i < regions.count; i++)
        if (regions.at[i].name[0] != 0 && needs_partition(ddl, ddl_object(ddl, oid), regions.at[i].name) &&
            !add_partition(ddl, ddl_object(ddl, oid), regions.at[i].name, goal))
            return false;
    if (partition_count(ddl_object(ddl, oid)) != 0) return true;
    sql_error_set(ddl->err, "55000", "the cluster has no region that a row of \"%s\" could name",
                  ddl_object(ddl, oid)->name);
    return sql_hint(ddl->err, "Start the nodes with --region.");
}

bool regions_begin_table(struct ddl *ddl, struct relation *table, const PgQuery__CreateStmt *node)
{
    const PgQuery__AlterTableCmd *add;
    const char *column;
    struct home goal = {0};
    if (!read_column(ddl, (struct options){node->options, node->n_options}, &column, &goal)) return false;
    if (table->temporary || node->partbound != NULL)
        return sql_unsupported(ddl->err, "REGIONAL BY ROW for a temporary table or a partition");
    if (strcmp(column, DEFAULT_COLUMN) == 0 && relation_find_column(table, column) < 0 &&
        !(parse_new_column(ddl, &add) && column_add(ddl, table, add->def->column_def)))
        return false;
    if (node->partspec != NULL && home_is_set(&goal))
        return sql_unsupported(ddl->err, "a survival goal or read replicas on a table with PARTITION BY");
    if (!(node->partspec != NULL ? partition_read_key(ddl, table, node->partspec) : set_key(ddl, table, column)))
        return false;
    table->partitioning->by_region = true;
    return (table->partitioning->strategy == BY_LIST &&
            partition_key_column(table, 0) == relation_find_column(table, column)) ||
           sql_fail(ddl->err, "42P17", "a table that is REGIONAL BY ROW can only have PARTITION BY LIST (%s)", column);
}

/* With PARTITION BY, the user makes the partitions. */
bool regions_finish_table(struct ddl *ddl, uint32_t oid, const PgQuery__CreateStmt *node)
{
    const char *column;
    struct home goal = {0};
    return node->partspec != NULL ||
           (read_column(ddl, (struct options){node->options, node->n_options}, &column, &goal) &&
            add_partitions(ddl, oid, &goal));
}

/* ---- ALTER TABLE ---- */

static bool keep_row(void *ctx, const struct value *old_values, struct value *new_values, struct arena *scratch,
                     struct sql_error *err)
{
    memcpy(new_values, old_values, ((const struct relation *)ctx)->column_count * sizeof *new_values);
    return true;
}

static bool check_convertible(struct ddl *ddl, const struct relation *table)
{
    if (table_has_inheritance(table)) return sql_unsupported(ddl->err, "REGIONAL BY ROW with inheritance");
    if (table->temporary || partition_parent_oid(table) != 0 || relation_has_exclusion(table) ||
        table_published_actions(&ddl->txn->names, table) != 0)
        return sql_unsupported(ddl->err, "changing REGIONAL BY ROW for a partition, a temporary or published table, or "
                                         "one with an exclusion constraint");
    return repartition_check_unfollowed(ddl, table) && repartition_check_movable(ddl, table);
}

static bool convert_to_regions(struct ddl *ddl, uint32_t oid, struct options options)
{
    const PgQuery__AlterTableCmd *add;
    const char *column;
    struct home goal = ddl_object(ddl, oid)->placement.home;
    if (!check_convertible(ddl, ddl_object(ddl, oid)) || !read_column(ddl, options, &column, &goal)) return false;
    ASSERT(column != NULL); /* see locality_handles */
    if (strcmp(column, DEFAULT_COLUMN) == 0 && relation_find_column(ddl_object(ddl, oid), column) < 0 &&
        !(parse_new_column(ddl, &add) && alter_table_command(ddl, ddl_object(ddl, oid), add, false)))
        return false;
    const struct relation *old = ddl_object(ddl, oid);
    struct relation *table = ddl_edit(ddl, oid);
    if (table == NULL || !set_key(ddl, table, column)) return false;
    table->partitioning->by_region = true;
    table->placement = (struct placement){0};
    return placement_check(ddl, table) && table_renew_storage(ddl, table) && ddl_store(ddl, table) &&
           partitions_follow(ddl, oid, false) && add_partitions(ddl, oid, &goal) &&
           storage_rewrite(ddl->txn, old, ddl_object(ddl, oid), keep_row, table, ddl->err);
}

static struct home goal_of(struct ddl *ddl, const struct relation *parent)
{
    struct home goal = {0};
    if (partition_count(parent) != 0) goal = partition_at(&ddl->txn->names, parent, 0)->placement.home;
    goal.region[0] = 0;
    return goal;
}

static bool convert_from_regions(struct ddl *ddl, uint32_t oid, struct options options)
{
    const struct relation *old = ddl_object(ddl, oid);
    struct relation *table = check_convertible(ddl, old) ? ddl_edit(ddl, oid) : NULL;
    if (table == NULL) return false;
    for (size_t i = 0; i < partition_count(old); i++)
        if (ddl_edit(ddl, old->partitioning->partitions[i]) == NULL) return false; /* which locks it */
    table->partitioning = NULL;
    table->placement = (struct placement){.kind = PLACED_AT_HOME, .home = goal_of(ddl, old)};
    if (!placement_change(ddl, table, options.items, options.count) || !table_renew_storage(ddl, table) ||
        !ddl_store(ddl, table) || !storage_rewrite(ddl->txn, old, table, keep_row, table, ddl->err))
        return false;
    buf_put(&ddl->dropping, &oid, sizeof oid); /* so that its partitions leave it alone */
    for (size_t i = 0; i < partition_count(old); i++)
        if (!drop_object(ddl, old->partitioning->partitions[i])) return false;
    ddl->dropping.n = 0;
    return true;
}

static bool alter_regions(struct ddl *ddl, uint32_t oid, struct options options, bool is_only)
{
    const struct relation *parent = ddl_object(ddl, oid);
    const PgQuery__AlterTableCmd *set;
    const char *column;
    struct home goal = goal_of(ddl, parent);
    if (!read_column(ddl, options, &column, &goal)) return false;
    if (column != NULL && relation_find_column(parent, column) != partition_key_column(parent, 0))
        return sql_unsupported(ddl->err, "giving a table that is REGIONAL BY ROW another column for its region");
    if (!parse_command(ddl, arena_printf(ddl->arena, "SET (%s)", goal_text(ddl, &goal)), &set)) return false;
    bool sets_goal = find_option(options, "survive") != NULL || find_option(options, "read_replicas") != NULL;
    for (size_t i = 0; sets_goal && ddl_object(ddl, oid) != NULL && i < partition_count(ddl_object(ddl, oid)); i++) {
        const struct relation *partition = partition_at(&ddl->txn->names, ddl_object(ddl, oid), i);
        const struct home *has = &partition->placement.home;
        if ((has->survive != goal.survive || has->read_replicas != goal.read_replicas) &&
            !repartition_table(ddl, partition, set->def->list, false, is_only))
            return false;
    }
    return column == NULL || ddl_object(ddl, oid) == NULL || add_partitions(ddl, oid, &goal);
}

bool locality_handles(const struct relation *table, const PgQuery__AlterTableCmd *command)
{
    bool resets = command->subtype == COMMAND(ResetRelOptions);
    if (table->kind != OBJECT_TABLE || (!resets && command->subtype != COMMAND(SetRelOptions))) return false;
    const PgQuery__List *list = command->def->list;
    return home_is_asked(list->items, list->n_items) &&
           (resets || table_is_by_region(table) || regions_are_asked(list->items, list->n_items));
}

/* RESET is SET with the value 'default'. */
static bool reset_options(struct ddl *ddl, uint32_t oid, const PgQuery__List *list, bool is_only)
{
    const PgQuery__AlterTableCmd *set;
    const char *text = NULL;
    for (size_t i = 0; i < list->n_items; i++) {
        const char *name = regions_are_asked(list->items + i, 1) ? "home" : list->items[i]->def_elem->defname;
        if (!home_is_asked(list->items + i, 1))
            return sql_unsupported(ddl->err, "resetting a table's locality together with other parameters");
        text = arena_printf(ddl->arena, "%s%s%s = 'default'", i > 0 ? text : "", i > 0 ? ", " : "", name);
    }
    return parse_command(ddl, arena_printf(ddl->arena, "SET (%s)", text), &set) &&
           partitions_alter(ddl, oid, set, true, is_only);
}

bool locality_alter(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool is_only)
{
    const struct relation *table = ddl_object(ddl, oid);
    struct options options = {command->def->list->items, command->def->list->n_items};
    struct home asked = {0};
    if (command->subtype == COMMAND(ResetRelOptions)) return reset_options(ddl, oid, command->def->list, is_only);
    if (!ddl_check_administrator(ddl) || !read_home(ddl, options, &asked)) return false;
    if (!table_is_by_region(table))
        return relation_is_partitioned(table) ? sql_unsupported(ddl->err, "this ALTER of a table with PARTITION BY")
                                              : convert_to_regions(ddl, oid, options);
    bool leaves = find_option(options, "home_column") == NULL &&
                  (find_option(options, "home") != NULL || asked.read_replicas == READ_REPLICAS_GLOBAL);
    for (size_t i = 0; leaves && i < options.count; i++)
        if (!home_is_asked(options.items + i, 1))
            return sql_unsupported(ddl->err, "ending REGIONAL BY ROW together with other parameters");
    return leaves ? convert_from_regions(ddl, oid, options) : alter_regions(ddl, oid, options, is_only);
}

/* ---- after a statement ---- */

static bool had_key(const struct relation *old_parent, const struct index *index)
{
    for (size_t i = 0; old_parent != NULL && table_is_by_region(old_parent) && i < old_parent->index_count; i++)
        if (old_parent->indexes[i].oid == index->oid) return true;
    return false;
}

static bool has_same_entries(const struct relation *old, const struct relation *partition, const struct index *index)
{
    const struct index *was = old != NULL ? partition_index(old, index) : NULL;
    return was != NULL && partition_parent_oid(old) == partition_parent_oid(partition) &&
           old->storage_id == partition->storage_id && was->storage_id == partition_index(partition, index)->storage_id;
}

static bool has_uuid(const struct relation *table, const struct index *index)
{
    for (size_t k = 0; k < index->key_count; k++)
        if (index->keys[k].column >= 0 && table->columns[index->keys[k].column].type == TYPE_UUID) return true;
    return false;
}

static bool check_keys(struct ddl *ddl, const struct schema_view *before, const struct relation *parent)
{
    const struct relation *old_parent = schema_view_object(before, parent->oid);
    for (const struct index *index = parent->indexes; index != NULL && index < parent->indexes + parent->index_count;
         index++) {
        if (!index_crosses_regions(parent, index)) continue;
        bool is_new = !had_key(old_parent, index);
        for (size_t i = 0; i < partition_count(parent); i++) {
            const struct relation *partition = partition_at(&ddl->txn->names, parent, i);
            if (partition_index(partition, index) != NULL &&
                (is_new || !has_same_entries(schema_view_object(before, partition->oid), partition, index)) &&
                !across_check_rows(ddl->txn, parent, index, partition, ddl->err))
                return false;
        }
        if (is_new)
            sql_txn_notice(ddl->txn, "NOTICE", "00000",
                           "unique key \"%s\" lacks the column \"%s\", so each new value is checked in every region%s",
                           index->name, parent->columns[partition_key_column(parent, 0)].name,
                           has_uuid(parent, index) ? ", unless gen_random_uuid() makes it" : "");
    }
    return true;
}

bool regions_finish_statement(struct ddl *ddl, const struct schema_view *before, struct catalog_mark began)
{
    const struct buf *changes = &ddl->txn->catalog.changes;
    struct map checked = {0};
    bool ok = true;
    for (size_t i = began.changes / sizeof(struct catalog_change); ok && i < BUF_COUNT(*changes, struct catalog_change);
         i++) {
        const struct relation *table = ddl_object(ddl, BUF_ITEMS(*changes, struct catalog_change)[i].oid);
        if (table == NULL || table->partitioning == NULL) continue;
        const struct relation *parent = table_is_by_region(table) ? table : partition_parent(&ddl->txn->names, table);
        ok = home_check_partition(ddl, table) &&
             (parent == NULL || !table_is_by_region(parent) || map_set(&checked, parent->oid, ddl) != NULL ||
              check_keys(ddl, before, parent));
    }
    map_deinit(&checked);
    return ok;
}
