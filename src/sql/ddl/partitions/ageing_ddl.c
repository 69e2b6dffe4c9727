/* ageing_ddl.c - see ageing_ddl.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/partitions/ageing_ddl.h"

#include <inttypes.h>

#include "router/gate/gate.h"
#include "scalar/value/array.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/partitions/ageing_report.h"
#include "sql/catalog/partitions/partition_directory.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/ddl/partitions/ageing_steps.h"
#include "sql/ddl/partitions/partition_ddl.h"
#include "sql/ddl/prove.h"
#include "sql/ddl/rights/owners.h"
#include "sql/storage/scan/due_rows.h"
#include "sql/storage/sizes.h"

#define SPAN_MAX_US ((__int128)1000 * 366 * DAY_US)
enum { COUNTED_ROWS_MAX = 1000000, SIZED_PARTITIONS_MAX = 200, FIRST_PARTITIONS_MAX = 1 + AGEING_AHEAD_DEFAULT };

enum option { EVERY, KEEP, AHEAD, TTL_COLUMN, TTL_AFTER, TIME_ZONE, PAUSED, OPTION_COUNT };
static const char *const option_names[] = {
    "partition_every", "keep", "partitions_ahead", "ttl_column", "ttl_after", "ageing_time_zone", "ageing_paused"};

/* What one statement asks. */
struct asked {
    bool is_named[OPTION_COUNT];
    const char *texts[OPTION_COUNT]; /* NULL: it is reset */
    bool is_loaded;                  /* from a dump */
};

static enum option option_named(struct bytes name)
{
    enum option option = 0;
    while (option < OPTION_COUNT && !bytes_equal(bytes_str(option_names[option]), name)) option++;
    return option;
}

static enum option option_of(const PgQuery__DefElem *given)
{
    return *given->defnamespace == 0 ? option_named(bytes_str(given->defname)) : OPTION_COUNT;
}

bool ageing_is_asked(PgQuery__Node *const *options, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (option_of(options[i]->def_elem) != OPTION_COUNT) return true;
    return false;
}

/* ---- reading the options ---- */

static bool add_option(struct ddl *ddl, struct asked *asked, enum option option, const char *text)
{
    if (asked->is_named[option])
        return sql_fail(ddl->err, "22023", "parameter \"%s\" specified more than once", option_names[option]);
    asked->is_named[option] = true;
    asked->texts[option] = text;
    return true;
}

static bool read_span(struct ddl *ddl, const struct asked *asked, enum option option, struct interval *out)
{
    const char *text = asked->texts[option], *name = option_names[option];
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct value value;
    if (!asked->is_named[option]) return true;
    *out = (struct interval){0};
    if (text == NULL) return true;
    /* As an interval, `keep = 90` would mean seconds. */
    bool has_unit = text[strspn(text, "0123456789.+- ")] != 0;
    if (!has_unit || !interval_parse(&context, bytes_str(text), -1, &value))
        return sql_fail(ddl->err, "22023", "%s must be an interval with a unit, such as '7 days'", name);
    *out = interval_of(value);
    if (out->months < 0 || out->days < 0 || out->time_us < 0 || interval_span(*out) > SPAN_MAX_US ||
        (option != TTL_AFTER && interval_span(*out) < SECOND_US))
        return sql_fail(ddl->err, "22023", "%s must be between %s and 1000 years", name,
                        option == TTL_AFTER ? "0" : "1 second");
    return true;
}

static bool read_ahead(struct ddl *ddl, const char *text, uint32_t *out)
{
    uint64_t count = AGEING_AHEAD_DEFAULT;
    if (text != NULL && (!bytes_to_u64(bytes_str(text), &count) || count < 1 || count > AGEING_AHEAD_MAX))
        return sql_fail(ddl->err, "22023", "partitions_ahead must be a number from 1 to %d", AGEING_AHEAD_MAX);
    *out = (uint32_t)count;
    return true;
}

static bool read_zone(struct ddl *ddl, struct relation *table, const char *text)
{
    struct time_zone zone;
    if (text == NULL) text = sql_settings_get(ddl->txn->settings, "TimeZone", NULL);
    if (!time_zone_find(bytes_str(text), &zone))
        return sql_fail(ddl->err, "22023", "ageing_time_zone: time zone \"%.64s\" not recognized", text);
    table->ageing->zone_name = object_text(table, zone.name);
    return true;
}

static bool read_ttl_column(struct ddl *ddl, struct relation *table, const char *name)
{
    int column = -1;
    if (name != NULL && !ddl_find_column(ddl, table, name, &column)) return false;
    table->ageing->ttl_number = name != NULL ? table->columns[column].number : 0;
    return true;
}

/* Only the option itself ends a pause, so that a change of another one in a copy removes nothing. */
static void read_pause(struct ddl *ddl, struct ageing *ageing, const struct asked *asked)
{
    const char *text = asked->texts[PAUSED];
    if (asked->is_named[PAUSED]) {
        ageing->pause = text != NULL && strcmp(text, "true") == 0 ? AGEING_PAUSED_BY_OWNER : AGEING_RUNS;
        ageing->origin = ageing_origin(ddl->txn);
    }
    if (asked->is_loaded && ageing->pause == AGEING_RUNS) ageing->pause = AGEING_PAUSED_BY_LOAD;
    ageing->set_us = sql_txn_clock_us(ddl->txn);
}

/* An option that needs another goes when that is reset. */
static void reset_dependents(struct asked *asked)
{
    static const enum option needs[][2] = {{KEEP, EVERY}, {AHEAD, EVERY}, {TTL_AFTER, TTL_COLUMN}};
    for (size_t i = 0; i < ARRAY_COUNT(needs); i++)
        asked->is_named[needs[i][0]] |= asked->is_named[needs[i][1]] && asked->texts[needs[i][1]] == NULL;
}

static bool check_needs(struct ddl *ddl, const struct ageing *ageing, const struct asked *asked)
{
    bool has_every = interval_is_set(ageing->every), has_ttl = ageing->ttl_number != 0;
    for (enum option option = 0; option < OPTION_COUNT; option++) {
        const char *lacks = option == KEEP || option == AHEAD ? (has_every ? NULL : "partition_every")
                            : option == TTL_AFTER             ? (has_ttl ? NULL : "ttl_column")
                            : has_every || has_ttl            ? NULL
                                                              : "partition_every or ttl_column";
        if (asked->texts[option] == NULL || lacks == NULL) continue;
        sql_error_set(ddl->err, "22023", "the option %s needs %s", option_names[option], lacks);
        return option == KEEP &&
               sql_hint(ddl->err, "To delete single rows by their age, use ttl_column and ttl_after.");
    }
    return true;
}

static bool read_request(struct ddl *ddl, struct relation *table, const struct asked *asked)
{
    const char *const *texts = asked->texts;
    bool is_new = table->ageing == NULL;
    if (is_new) {
        table->ageing = ARENA_NEW(object_arena(table), struct ageing);
        *table->ageing = (struct ageing){.ahead = AGEING_AHEAD_DEFAULT, .origin = ageing_origin(ddl->txn)};
    }
    struct ageing *ageing = table->ageing;
    read_pause(ddl, ageing, asked);
    if ((is_new && !catalog_new_oid(ddl->txn, &ageing->policy_oid, ddl->err)) ||
        !read_span(ddl, asked, EVERY, &ageing->every) || !read_span(ddl, asked, KEEP, &ageing->keep) ||
        !read_span(ddl, asked, TTL_AFTER, &ageing->ttl_after) ||
        (asked->is_named[AHEAD] && !read_ahead(ddl, texts[AHEAD], &ageing->ahead)) ||
        (asked->is_named[TTL_COLUMN] && !read_ttl_column(ddl, table, texts[TTL_COLUMN])) ||
        ((is_new || asked->is_named[TIME_ZONE]) && !read_zone(ddl, table, texts[TIME_ZONE])) ||
        !check_needs(ddl, ageing, asked))
        return false;
    if (!interval_is_set(ageing->every) && ageing->ttl_number == 0) table->ageing = NULL;
    return true;
}

/* ---- what the options need ---- */

static bool check_every(struct ddl *ddl, const struct relation *table)
{
    const struct ageing *ageing = table->ageing;
    struct interval every = ageing->every;
    if (!relation_is_partitioned(table) || table->partitioning->strategy != BY_RANGE ||
        table->partitioning->key_count != 1 || table->partitioning->key_numbers[0] == 0 ||
        !type_is_time_scale(partition_key_type(table, 0)))
        return sql_fail(ddl->err, "42P17",
                        "partition_every needs a table with PARTITION BY RANGE on one column of type timestamptz, "
                        "timestamp or date");
    if ((every.months != 0) + (every.days != 0) + (every.time_us != 0) != 1 || every.time_us % SECOND_US != 0)
        return sql_fail(ddl->err, "22023", "partition_every must be a whole number of months, of days or of seconds");
    if (every.time_us != 0 && partition_key_type(table, 0) == TYPE_DATE)
        return sql_fail(ddl->err, "22023", "partition_every must be days or months, as the partition key is a date");
    uint64_t needed = (uint64_t)(interval_span(ageing->keep) / interval_span(every)) + ageing->ahead + 2;
    if (needed <= ageing_partitions_max(table)) return true;
    sql_error_set(ddl->err, "54000", "table \"%s\" would need %" PRIu64 " partitions, and can have %zu", table->name,
                  needed, ageing_partitions_max(table));
    return sql_hint(ddl->err, "Choose a longer partition_every, or a shorter keep.");
}

static bool check_ttl_column(struct ddl *ddl, const struct relation *table)
{
    int column = relation_column_by_number(table, table->ageing->ttl_number);
    if (column < 0) {
        sql_error_set(ddl->err, "2BP01", "cannot drop the ttl_column of table \"%s\"", table->name);
        return sql_hint(ddl->err, "Run ALTER TABLE ... RESET (ttl_column) first.");
    }
    return type_is_time_scale(table->columns[column].type) ||
           sql_fail(ddl->err, "42804", "ttl_column \"%s\" must have the type timestamptz, timestamp or date",
                    table->columns[column].name);
}

static bool check_options(struct ddl *ddl, const struct relation *table)
{
    return (!table_makes_partitions(table) || check_every(ddl, table)) &&
           (table->ageing->ttl_number == 0 || check_ttl_column(ddl, table));
}

/* A dump may bring the index after the options. */
static bool lacks_index(const struct relation *table)
{
    return table->ageing->ttl_number != 0 && table->ageing->pause == AGEING_RUNS &&
           ageing_index_on(table, relation_column_by_number(table, table->ageing->ttl_number)) == NULL;
}

static bool add_index(struct ddl *ddl, const struct relation *table)
{
    const char *column = table->columns[relation_column_by_number(table, table->ageing->ttl_number)].name;
    const char *schema = schema_namespace_name(&ddl->txn->names, table->namespace_oid);
    struct buf text = {0};
    PgQuery__ParseResult *parsed;
    buf_printf(&text, "CREATE INDEX ON %s (", ddl_qualified(ddl, schema, table->name));
    sql_quote_identifier(bytes_str(column), &text);
    buf_put_text(&text, table->placement.kind == PLACED_BY_HASH ? ") WITH (local)" : ")");
    bool ok = sql_parse(bytes_str(arena_string(ddl->arena, buf_view(&text))), ddl->arena, &parsed, ddl->err) &&
              create_index(ddl, parsed->stmts[0]->stmt->index_stmt);
    buf_deinit(&text);
    if (ok && table->oid != ddl->empty_table)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "an index on \"%s\" was created, as ttl_column needs one", column);
    return ok;
}

static bool has_ordinary_policy(struct ddl *ddl, const struct relation *table)
{
    const struct relation *policy;
    for (uint32_t at = 0; (policy = policy_next(&ddl->txn->names, table, &at)) != NULL;)
        if (strcmp(policy->name, AGEING_POLICY_NAME) == 0) return true;
    return false;
}

static bool check_can_age(struct ddl *ddl, const struct relation *table)
{
    struct error cause;
    if (table->view_sql != NULL || table->temporary || table_serves_another_protocol(ddl, table))
        return sql_unsupported(ddl->err, "ageing of a materialized view, or of a temporary, CQL or DynamoDB table,");
    if (has_ordinary_policy(ddl, table))
        return sql_fail(ddl->err, "42710", "ageing needs the name of policy \"%s\": rename that", AGEING_POLICY_NAME);
    return gate_require_version(data_gate(data_of(ddl->txn->data)), FEATURE_AGEING, "tables that age", &cause) ==
               ST_OK ||
           sql_fail(ddl->err, "0A000", "%s", cause.text);
}

/* ---- saying what will go ---- */

static bool add_bytes(struct ddl *ddl, const struct relation *table, uint64_t *sum)
{
    bool ok = table_add_bytes(ddl->txn, table, PART_ROWS | PART_INDEXES, sum, ddl->err);
    for (size_t i = 0; ok && i < partition_count(table); i++)
        ok = add_bytes(ddl, partition_at(&ddl->txn->names, table, i), sum);
    return ok;
}

static bool describe_due_partitions(struct ddl *ddl, const struct relation *table, struct buf *out)
{
    const struct relation *partition;
    uint64_t bytes = 0;
    double rows = 0;
    size_t count = 0;
    for (; (partition = ageing_oldest(&ddl->txn->names, table, count)) != NULL &&
           ageing_drop_time(table, partition) <= table->ageing->set_us;
         count++) {
        if (count >= SIZED_PARTITIONS_MAX) continue;
        uint64_t before = bytes;
        if (!add_bytes(ddl, partition, &bytes)) return false;
        if (bytes != before) rows += table_statistics(ddl->txn, partition).rows;
    }
    if (count != 0)
        buf_printf(out, "%zu partition%s with %s %.0f rows (%" PRIu64 " kB)", count, count == 1 ? "" : "s",
                   count > SIZED_PARTITIONS_MAX ? "over" : "about", rows, (bytes + 1023) / 1024);
    return true;
}

static bool describe_due_rows(struct ddl *ddl, const struct relation *table, struct buf *out)
{
    for (enum row_rule_kind kind = 0; kind < ROW_RULE_KINDS; kind++) {
        struct row_rule rule;
        struct due_summary due;
        if (!ageing_row_rule(&ddl->txn->names, table, kind, &rule)) continue;
        if (kind == BY_TTL_COLUMN && ageing_index_on(table, rule.column) == NULL) continue; /* it is paused */
        if (!due_rows_summarize(ddl->txn, &rule, row_rule_cutoff(&rule, table->ageing->set_us), COUNTED_ROWS_MAX, &due,
                                ddl->err))
            return false;
        if (due.count != 0)
            buf_printf(out, "%s%s%" PRIu64 " row%s%s", out->n != 0 ? ", and " : "",
                       due.count == COUNTED_ROWS_MAX ? "at least " : "", due.count, due.count == 1 ? "" : "s",
                       kind == BY_KEEP ? " of the default partition" : "");
    }
    return true;
}

static bool warn_of_removal(struct ddl *ddl, const struct relation *table)
{
    struct buf amount = {0};
    bool ok = describe_due_partitions(ddl, table, &amount) && describe_due_rows(ddl, table, &amount);
    bool runs = ageing_pause_of(ddl->txn, table) == AGEING_RUNS;
    if (ok && amount.n != 0)
        sql_txn_notice(ddl->txn, runs ? "WARNING" : "NOTICE", runs ? "01000" : "00000",
                       "ageing of table \"%s\" %s %.*s%s", table->name, runs ? "will remove" : "is paused, and keeps",
                       (int)amount.n, (const char *)amount.p, runs ? " at once" : " that it would remove");
    buf_deinit(&amount);
    return ok;
}

/* The upkeep will report the same, but by then nobody may be looking. */
static void warn_of_references(struct ddl *ddl, const struct relation *table)
{
    const struct relation *child;
    for (uint32_t at = 0; (child = schema_next_child(&ddl->txn->names, table, &at)) != NULL;)
        for (size_t i = 0; i < child->constraint_count; i++)
            if (child->constraints[i].parent_oid == table->oid && partition_parent_oid(child) == 0)
                sql_txn_notice(ddl->txn, "WARNING", "01000",
                               "no partition of \"%s\" can be dropped while constraint %s on table %s refers to it",
                               table->name, child->constraints[i].name, child->name);
}

/* ---- statements ---- */

/* The first inserts need not wait for the upkeep. A table with a default partition is left to that, as it may have rows to move. */
static bool make_first_partitions(struct ddl *ddl, uint32_t oid)
{
    const struct relation *table = ddl_object(ddl, oid);
    struct period gap = {.hi = TIMESTAMP_MINUS_INFINITY};
    if (!table_makes_partitions(table) || partition_directory_of(&ddl->txn->names, table)->fallback != NULL)
        return true;
    int64_t now_us = table->ageing->set_us;
    for (size_t i = 0;
         i < FIRST_PARTITIONS_MAX && ageing_next_gap(&ddl->txn->names, ddl_object(ddl, oid), now_us, gap.hi, &gap); i++)
        if (!ageing_add_partition(ddl, oid, gap)) return false;
    return true;
}

/* No writer has to know of the options. Whoever removes data locks the definition, and so waits for this or sees it. */
static bool change_options(struct ddl *ddl, uint32_t oid, const struct asked *asked)
{
    bool beside_writers = ddl->beside_writers;
    ddl->beside_writers = true;
    struct relation *table = ddl_edit(ddl, oid);
    bool ok = table != NULL && read_request(ddl, table, asked) &&
              (table->ageing == NULL || (check_can_age(ddl, table) && check_options(ddl, table))) &&
              ddl_store(ddl, table);
    ddl->beside_writers = beside_writers;
    return ok;
}

static bool apply(struct ddl *ddl, uint32_t oid, struct asked *asked)
{
    struct sql_txn *txn = ddl->txn;
    reset_dependents(asked);
    if (!change_options(ddl, oid, asked)) return false;
    const struct relation *table = ddl_object(ddl, oid);
    if (table->ageing == NULL) return true;
    if (!sql_txn_ok(txn, ageing_mark(txn->data, txn->database->table, &txn->data_error), ddl->err)) return false;
    if (asked->is_loaded) {
        sql_txn_notice(txn, "NOTICE", "00000",
                       "table \"%s\" loses no data by ageing until you run ALTER TABLE ... RESET (ageing_paused)",
                       table->name);
        return true;
    }
    if (asked->texts[KEEP] != NULL) warn_of_references(ddl, table);
    return (!lacks_index(table) || add_index(ddl, table)) &&
           (oid == ddl->empty_table || warn_of_removal(ddl, ddl_object(ddl, oid))) && make_first_partitions(ddl, oid);
}

bool ageing_apply_options(struct ddl *ddl, uint32_t oid, PgQuery__Node *const *options, size_t count, bool resets)
{
    struct asked asked = {0};
    if (!ageing_is_asked(options, count)) return true;
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *given = options[i]->def_elem;
        enum option option = option_of(given);
        const char *text = option_text(given, ddl->arena);
        bool is_on;
        if (option == OPTION_COUNT) continue;
        if (resets && given->arg != NULL)
            return sql_fail(ddl->err, "42601", "RESET must not include values for parameters");
        if (!resets && option == PAUSED) {
            if (!option_bool(given, ddl->arena, &is_on, ddl->err)) return false;
            text = is_on ? "true" : "false";
        }
        if (!resets && text == NULL)
            return sql_fail(ddl->err, "22023", "parameter \"%s\" needs a value", given->defname);
        if (!add_option(ddl, &asked, option, text)) return false;
    }
    return apply(ddl, oid, &asked);
}

bool ageing_policy_handles(struct ddl *ddl, const PgQuery__Node *node)
{
    if (NODE_IS(node, CREATE_POLICY_STMT))
        return strcmp(node->create_policy_stmt->policy_name, AGEING_POLICY_NAME) == 0;
    if (!NODE_IS(node, DROP_STMT) || node->drop_stmt->remove_type != OBJECT_TYPE(POLICY)) return false;
    const PgQuery__List *names = node->drop_stmt->objects[0]->list;
    PgQuery__RangeVar name = ddl_name_of(names->items, names->n_items - 1);
    const struct relation *table = schema_find_relation(&ddl->txn->names, name.schemaname, name.relname);
    return table != NULL && table->ageing != NULL &&
           strcmp(string_of(names->items[names->n_items - 1]), AGEING_POLICY_NAME) == 0;
}

/* The text of '{…}'::text[] IS NOT NULL; or NULL. */
static const char *list_in_policy(const PgQuery__CreatePolicyStmt *node)
{
    const PgQuery__Node *cast = NODE_IS(node->qual, NULL_TEST) ? node->qual->null_test->arg : NULL;
    const PgQuery__Node *literal = NODE_IS(cast, TYPE_CAST) ? cast->type_cast->arg : NULL;
    bool is_ours = NODE_IS(literal, A_CONST) && literal->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL &&
                   node->qual->null_test->nulltesttype == PG_QUERY__NULL_TEST_TYPE__IS_NOT_NULL && !node->permissive &&
                   node->with_check == NULL;
    return is_ours ? literal->a_const->sval->sval : NULL;
}

static bool load_policy(struct ddl *ddl, const PgQuery__CreatePolicyStmt *node)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct asked asked = {.is_loaded = true};
    const struct relation *table;
    struct value list;
    if (!ddl_find(ddl, node->table, OBJECT_TABLE, false, &table)) return false;
    if (table->ageing != NULL)
        return sql_fail(ddl->err, "42710", "policy \"%s\" for table \"%s\" already exists", node->policy_name,
                        table->name);
    if (list_in_policy(node) == NULL)
        return sql_fail(ddl->err, "42939", "the policy name \"%s\" is reserved for the options of ageing",
                        node->policy_name);
    if (!value_from_text(&context, TYPE_TEXT_ARRAY, -1, bytes_str(list_in_policy(node)), &list)) return false;
    for (size_t i = 0; i < array_count(list); i++) {
        const char *item = array_at(list, i).null ? "" : arena_string(ddl->arena, value_view(array_at(list, i)));
        size_t length = strcspn(item, "=");
        enum option option = option_named(bytes_of(item, length));
        if (option == OPTION_COUNT || item[length] == 0)
            return sql_fail(ddl->err, "22023", "\"%.64s\" is no option of ageing", item);
        if (!add_option(ddl, &asked, option, item + length + 1)) return false;
    }
    return apply(ddl, table->oid, &asked);
}

bool ageing_policy_run(struct ddl *ddl, const PgQuery__Node *node)
{
    if (NODE_IS(node, CREATE_POLICY_STMT)) return load_policy(ddl, node->create_policy_stmt);
    const PgQuery__List *names = node->drop_stmt->objects[0]->list;
    PgQuery__RangeVar name = ddl_name_of(names->items, names->n_items - 1);
    const struct relation *table;
    return ddl_find(ddl, &name, OBJECT_TABLE, false, &table) &&
           apply(ddl, table->oid, &(struct asked){.is_named = {[EVERY] = true, [TTL_COLUMN] = true}});
}

/* ---- other statements ---- */

static const struct relation *parent_that_would_drop(struct ddl *ddl, const struct relation *table)
{
    const struct relation *parent = partition_parent(&ddl->txn->names, table);
    return parent != NULL && ageing_drop_time(parent, table) <= sql_txn_clock_us(ddl->txn) &&
                   ageing_pause_of(ddl->txn, parent) == AGEING_RUNS
               ? parent
               : NULL;
}

bool ageing_spare_partition(struct ddl *ddl, uint32_t oid)
{
    const struct relation *parent = parent_that_would_drop(ddl, ddl_object(ddl, oid));
    if (parent == NULL) return true;
    sql_txn_notice(ddl->txn, "WARNING", "01000",
                   "ageing of table \"%s\" is now paused, as it would drop this partition again", parent->name);
    return change_options(ddl, parent->oid, &(struct asked){.is_named[PAUSED] = true, .texts[PAUSED] = "true"});
}

static bool finish_table(struct ddl *ddl, const struct relation *table)
{
    const struct relation *original = prove_original(ddl, table->oid);
    bool is_new_partition = original == NULL || partition_parent_oid(original) != partition_parent_oid(table);
    if (is_new_partition && parent_that_would_drop(ddl, table) != NULL)
        sql_txn_notice(ddl->txn, "WARNING", "01000",
                       "ageing will drop partition \"%s\" at once, as it is older than its parent's option keep",
                       table->name);
    if (table->ageing == NULL) return true;
    if (!check_options(ddl, table)) return false;
    if (!lacks_index(table) || original == NULL || original->ageing == NULL || lacks_index(original)) return true;
    sql_error_set(ddl->err, "2BP01", "table \"%s\" needs an index that begins with its ttl_column", table->name);
    return sql_hint(ddl->err, "Create another one first, or run ALTER TABLE ... RESET (ttl_column).");
}

bool ageing_finish_statement(struct ddl *ddl, struct catalog_mark began)
{
    const struct buf *changes = &ddl->txn->catalog.changes;
    for (size_t i = began.changes / sizeof(struct catalog_change); i < BUF_COUNT(*changes, struct catalog_change);
         i++) {
        const struct catalog_change *change = &BUF_ITEMS(*changes, struct catalog_change)[i];
        bool is_last = change->object != NULL && change->object == ddl_object(ddl, change->oid);
        if (is_last && change->object->kind == OBJECT_TABLE && !finish_table(ddl, change->object)) return false;
    }
    return true;
}
