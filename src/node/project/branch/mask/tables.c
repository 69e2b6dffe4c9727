/* tables.c - masks the tables of one database.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   stage the masked rows of each listed table ─► TRUNCATE all tables ─► write the staged rows back ─► check foreign keys
 *
 * An UPDATE would have to name all that it changes. This way a value is in the branch only if a rule has produced it. Every expression sees
 * the original rows, no unique key is violated in passing, and indexes and generated columns are computed anew. */
#include <inttypes.h>

#include "cql/exec/cql_catalog.h"
#include "dynamo/definition.h"
#include "node/project/branch/mask/mask_internal.h"
#include "sql/catalog/partitions/partitions.h"

enum { LARGE_OBJECTS_PER_PAGE = 1000 };

struct table_plan {
    const char *subject, *staged, *query;
    const char *insert; /* NULL for a table of CQL */
    const struct cql_refill *cql;
};

struct foreign_check {
    const char *subject, *name, *parent, *query;
};

struct database_plan {
    struct buf tables; /* struct table_plan */
    struct buf checks; /* struct foreign_check */
    struct buf names;  /* of all tables, for TRUNCATE */
};

/* ---- names and rules ---- */

bool mask_object_of_table(struct masking *m, const struct relation *table, struct mask_object *out)
{
    if (table->kind != OBJECT_TABLE || table->view_sql != NULL || partition_parent_oid(table) != 0) return false;
    struct sql_txn *txn = sql_session_txn(m->build->session);
    const char *schema = arena_strdup(&m->arena, schema_namespace_name(mask_names(m), table->namespace_oid));
    *out = (struct mask_object){MASK_TABLE, m->database, schema, arena_strdup(&m->arena, table->name)};
    if (strcmp(m->database, SQL_DEFAULT_DATABASE) != 0) return true;
    const struct cql_table *cql = cql_table_of(txn, table);
    if (cql != NULL) *out = (struct mask_object){MASK_CQL, NULL, schema, arena_strdup(&m->arena, cql->name)};
    if (cql != NULL) return cql->base == NULL;
    if (strcmp(schema, DYNAMO_SCHEMA) != 0) return cql_keyspace_of(table) == NULL;
    struct dynamo_table items;
    if (mask_read_dynamo_table(m, table, &items))
        *out = (struct mask_object){MASK_DYNAMODB, .name = arena_string(&m->arena, items.name)};
    return table->name[0] != ':'; /* the engine's own table of request tokens */
}

bool mask_read_dynamo_table(struct masking *m, const struct relation *table, struct dynamo_table *out)
{
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(sql_session_txn(m->build->session), &m->arena, &ignored);
    return table->comment != NULL && definition_read_stored(&context, bytes_str(table->comment), out) &&
           definition_bind(out, table);
}

bool mask_rule_of_column(struct masking *m, const struct mask_entry *entry, const char *column,
                         const struct mask_rule **out)
{
    *out = mask_rule_named(entry, bytes_str(column));
    return *out != NULL ||
           sql_fail(&m->err, "42703", "its column \"%s\" is not listed: add keep, replace or drop for it", column);
}

static void put_listed(struct buf *list, const char *item) { buf_printf(list, "%s%s", list->n != 0 ? ", " : "", item); }

/* A partitioned table stands for its partitions, but a table that inherits is listed on its own. */
static const char *own_rows(struct masking *m, const struct relation *table)
{
    return arena_printf(&m->arena, "%s%s", relation_is_partitioned(table) ? "" : "ONLY ", mask_relation_name(m, table));
}

/* ---- a table of SQL ---- */

static bool plan_column(struct masking *m, const struct column *column, const struct mask_entry *entry,
                        struct buf *names, struct buf *values)
{
    const struct mask_rule *rule = mask_rule_named(entry, bytes_str(column->name));
    if (column->generated_sql != NULL)
        return rule == NULL || rule->verb == MASK_KEEP ||
               sql_fail(&m->err, "428C9", "its column \"%s\" is generated: mask the columns that it is computed from",
                        column->name);
    if (!mask_rule_of_column(m, entry, column->name, &rule)) return false;
    if (rule->verb == MASK_DROP && column->not_null)
        return column->default_sql != NULL ||
               sql_fail(&m->err, "23502", "its column \"%s\" is NOT NULL and has no default: keep or replace it",
                        column->name);
    const char *name = mask_identifier(m, column->name);
    put_listed(names, name);
    put_listed(values, rule->verb == MASK_KEEP ? name : rule->verb == MASK_DROP ? "NULL" : mask_expression(m, rule));
    return true;
}

/* The staged table has the types of the columns, so a replacement is converted as in an assignment. */
static bool plan_sql_table(struct masking *m, const struct relation *table, const struct mask_entry *entry,
                           struct table_plan *plan)
{
    struct buf name_list = {0}, value_list = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < table->column_count; i++)
        ok = plan_column(m, &table->columns[i], entry, &name_list, &value_list);
    for (size_t i = 0; ok && i < entry->rule_count; i++)
        if (relation_find_column(table, entry->rules[i].name) < 0)
            mask_notice(m, "line %u of the mask lists the column \"%s\", which %s does not have", entry->rules[i].line,
                        entry->rules[i].name, plan->subject);
    const char *names = mask_take_text(m, &name_list), *values = mask_take_text(m, &value_list);
    const char *rows = own_rows(m, table);
    plan->query = arena_printf(&m->arena, "SELECT %s FROM %s WITH NO DATA; INSERT INTO %s SELECT %s FROM %s", names,
                               rows, plan->staged, values, rows);
    plan->insert = arena_printf(&m->arena, "INSERT INTO %s %s%s%s OVERRIDING SYSTEM VALUE SELECT * FROM %s",
                                mask_relation_name(m, table), names[0] != 0 ? "(" : "", names, names[0] != 0 ? ")" : "",
                                plan->staged);
    return ok;
}

/* ---- a table of DynamoDB ---- */

/* An item is DynamoDB's JSON, in which each attribute is an object that names its type. */
static const char *masked_attribute(struct masking *m, const struct mask_rule *rule)
{
    const char *old = arena_printf(&m->arena, "(item -> %s::text)", mask_literal(m, rule->name));
    if (rule->verb == MASK_KEEP) return old;
    return arena_printf(
        &m->arena,
        "CASE WHEN %s IS NOT NULL THEN (SELECT CASE jsonb_typeof(j) WHEN 'string' THEN jsonb_build_object('S', j) "
        "WHEN 'number' THEN jsonb_build_object('N', trim_scale(j::numeric)::text) "
        "WHEN 'boolean' THEN jsonb_build_object('BOOL', j) ELSE j END "
        "FROM (SELECT to_jsonb(result) AS j FROM (SELECT %s AS result "
        "FROM (SELECT coalesce(%s ->> 'S', %s ->> 'N', %s ->> 'B', %s ->> 'BOOL') AS value) AS attribute) AS r) AS j) END",
        old, mask_expression(m, rule), old, old, old, old);
}

static bool plan_dynamo_table(struct masking *m, const struct relation *table, const struct mask_entry *entry,
                              struct table_plan *plan)
{
    struct dynamo_table items;
    struct buf item = {0};
    bool is_read = mask_read_dynamo_table(m, table, &items);
    ASSERT(is_read);
    for (size_t i = 0; i < items.primary.key_count; i++) {
        struct bytes key = items.primary.keys[i].name;
        if (mask_verb_of(mask_rule_named(entry, key)) == MASK_DROP)
            return sql_fail(&m->err, "42703", "its key \"%s\" must be kept or replaced", arena_string(&m->arena, key));
    }
    for (const struct mask_rule *rule = entry->rules; rule < entry->rules + entry->rule_count; rule++)
        if (rule->verb != MASK_DROP)
            buf_printf(&item, "%sjsonb_build_object(%s::text, %s)", item.n != 0 ? " || " : "",
                       mask_literal(m, rule->name), masked_attribute(m, rule));
    plan->query = arena_printf(&m->arena, "SELECT jsonb_strip_nulls(%s) AS item FROM %s", mask_take_text(m, &item),
                               own_rows(m, table));
    plan->insert = arena_printf(&m->arena, "INSERT INTO %s (item) SELECT * FROM %s", mask_relation_name(m, table),
                                plan->staged);
    return true;
}

/* ---- foreign keys ---- */

static void plan_foreign_key(struct masking *m, const struct relation *table, const struct constraint *key,
                             struct buf *checks)
{
    const struct relation *parent = schema_object(mask_names(m), key->parent_oid);
    struct buf given = {0}, equal = {0};
    for (size_t i = 0; i < key->column_count; i++) {
        const char *column = mask_identifier(m, table->columns[key->columns[i]].name);
        int position = relation_column_by_number(parent, key->parent_numbers[i]);
        buf_printf(&given, "c.%s IS NOT NULL AND ", column);
        buf_printf(&equal, "%sp.%s = c.%s", i != 0 ? " AND " : "", mask_identifier(m, parent->columns[position].name),
                   column);
    }
    struct foreign_check check = {
        arena_printf(&m->arena, "table %s of database %s", mask_relation_name(m, table), m->database),
        arena_strdup(&m->arena, key->name), mask_relation_name(m, parent),
        arena_printf(&m->arena, "SELECT FROM %s AS c WHERE %sNOT EXISTS (SELECT FROM %s AS p WHERE %s) LIMIT 1",
                     own_rows(m, table), mask_take_text(m, &given), own_rows(m, parent), mask_take_text(m, &equal))};
    buf_put(checks, &check, sizeof check);
}

static bool check_foreign_key(struct masking *m, const struct foreign_check *check)
{
    uint64_t orphans;
    m->subject = check->subject;
    return mask_count_rows(m, check->query, &orphans) &&
           (orphans == 0 ||
            sql_fail(&m->err, "23503", "its foreign key \"%s\" no longer holds: list %s, and mask both sides alike",
                     check->name, check->parent));
}

/* ---- large objects ---- */

struct large_page {
    const struct mask_entry *entry;
    struct buf statements;
    uint64_t last; /* the oid */
};

static bool note_unlisted_object(void *ctx, const struct sql_result_shape *shape, const struct value *values,
                                 struct sql_error *err)
{
    struct large_page *page = ctx;
    if (!bytes_to_u64(value_view(values[0]), &page->last)) return sql_fail(err, "XX000", "an oid is no number");
    if (mask_verb_of(mask_apply_patterns(page->entry, value_view(values[0]))) == MASK_DROP)
        buf_printf(&page->statements, "SELECT pg_catalog.lo_unlink(%" PRIu64 "::oid);", page->last);
    return true;
}

static bool drop_large_objects(struct masking *m)
{
    struct mask_object object = {MASK_LARGE_OBJECTS, m->database};
    struct arena arena = {0};
    struct large_page page = {mask_list_find(&m->build->list, object)};
    bool ok = true;
    m->subject = mask_describe(m, object);
    for (uint64_t after = UINT64_MAX; ok && page.last != after; arena_reset(&arena)) {
        after = page.last;
        ok = mask_read(m,
                       arena_printf(&arena,
                                    "SELECT o.oid::text FROM pg_catalog.pg_largeobject_metadata AS o "
                                    "WHERE o.oid > %" PRIu64 "::oid ORDER BY o.oid LIMIT %d",
                                    after, LARGE_OBJECTS_PER_PAGE),
                       (struct row_taker){note_unlisted_object, &page});
        buf_put_u8(&page.statements, 0);
        ok = ok && mask_query(m, (const char *)page.statements.p);
        buf_clear(&page.statements);
    }
    buf_deinit(&page.statements);
    arena_deinit(&arena);
    return ok;
}

/* ---- all of them ---- */

static bool plan_object(struct masking *m, const struct relation *table, void *ctx)
{
    struct database_plan *all = ctx;
    struct mask_object object;
    if (table->continuous.sinks.topic != NULL)
        buf_put(&m->sink_topics, &(const char *){arena_strdup(&m->arena, table->continuous.sinks.topic)},
                sizeof(const char *));
    if (table->kind != OBJECT_TABLE || table->view_sql != NULL) return true;
    if (partition_parent_oid(table) == 0) put_listed(&all->names, mask_relation_name(m, table));
    for (const struct constraint *key = table->constraints; key < table->constraints + table->constraint_count; key++)
        if (key->kind == CONSTRAINT_FOREIGN && key->validated && !table->foreign_keys_disabled &&
            partition_parent_constraint(mask_names(m), table, key) == NULL)
            plan_foreign_key(m, table, key, &all->checks);
    const struct mask_entry *entry = mask_object_of_table(m, table, &object) ? mask_list_find(&m->build->list, object)
                                                                             : NULL;
    if (entry == NULL) return true;
    m->subject = mask_describe(m, object);
    struct table_plan plan = {m->subject, arena_printf(&m->arena, "%s.t%u", m->stage, table->oid)};
    bool ok = object.kind == MASK_TABLE ? plan_sql_table(m, table, entry, &plan)
              : object.kind == MASK_DYNAMODB
                  ? plan_dynamo_table(m, table, entry, &plan)
                  : mask_plan_cql_table(m, cql_table_of(sql_session_txn(m->build->session), table), entry, &plan.query,
                                        &plan.cql);
    buf_put(&all->tables, &plan, sizeof plan);
    return ok;
}

static bool rewrite_tables(struct masking *m, const struct table_plan *plans, size_t count, const char *all_names)
{
    bool ok = mask_query(m, arena_printf(&m->arena, "CREATE SCHEMA %s", m->stage));
    for (const struct table_plan *plan = plans; ok && plan < plans + count; plan++) {
        m->subject = plan->subject;
        ok = mask_query(m, arena_printf(&m->arena, "CREATE TABLE %s AS %s", plan->staged, plan->query));
    }
    if (ok) m->subject = NULL;
    ok = ok && mask_query(m, arena_printf(&m->arena, "TRUNCATE %s", all_names));
    for (const struct table_plan *plan = plans; ok && plan < plans + count; plan++) {
        m->subject = plan->subject;
        ok = plan->insert != NULL ? mask_query(m, plan->insert) : mask_refill_cql_table(m, plan->cql, plan->staged);
    }
    return ok && mask_query(m, arena_printf(&m->arena, "DROP SCHEMA %s CASCADE", m->stage));
}

bool mask_tables(struct masking *m)
{
    struct database_plan plan = {0};
    bool ok = mask_each_object(m, plan_object, &plan);
    const char *names = mask_take_text(m, &plan.names);
    if (ok && names[0] != 0)
        ok = rewrite_tables(m, BUF_ITEMS(plan.tables, struct table_plan), BUF_COUNT(plan.tables, struct table_plan),
                            names);
    for (size_t i = 0; ok && i < BUF_COUNT(plan.checks, struct foreign_check); i++)
        ok = check_foreign_key(m, &BUF_ITEMS(plan.checks, struct foreign_check)[i]);
    buf_deinit(&plan.tables);
    buf_deinit(&plan.checks);
    return ok && drop_large_objects(m);
}
