/* schema_catalogs.c - the catalogs that describe a database's own objects: pg_class, pg_attribute and so on.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/support.h"
#include "sql/bind/stored/stored_calls.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/database_comment.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/indexes/operator_classes.h"
#include "sql/catalog/links.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/settings/newer_sql.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/state/view_defaults.h"
#include "sql/continuous/view_change.h"
#include "sql/system/addresses.h"
#include "sql/system/catalogs/built_in_catalogs.h"
#include "sql/system/catalogs/class_catalogs.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/catalogs/column_statistics.h"
#include "sql/system/catalogs/large_object_catalogs.h"
#include "sql/system/catalogs/policy_catalogs.h"
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/system/definitions/partition_conditions.h"
#include "sql/system/lookup.h"
#include "sql/system/system.h"
#include "sql/system/system_internal.h"

static void add_namespace(struct system_scan *scan, uint32_t oid)
{
    row_begin(scan);
    row_int(scan, "oid", oid);
    row_text(scan, "nspname", schema_namespace_name(&scan->txn->names, oid));
    const struct relation *object = schema_object(&scan->txn->names, oid);
    row_int(scan, "nspowner", relation_owner_oid(scan, object));
    if (object != NULL) row_schema_grants(scan, object);
    row_end(scan);
}

bool pg_namespace_rows(struct system_scan *scan)
{
    add_namespace(scan, OID_NAMESPACE_CATALOG);
    add_namespace(scan, OID_NAMESPACE_INFORMATION);
    if (shows_own_schema(scan)) add_namespace(scan, OID_NAMESPACE_CAIRN);
    for (size_t o = 0; o < scan->object_count; o++)
        if (scan->objects[o]->kind == OBJECT_NAMESPACE) add_namespace(scan, scan->objects[o]->oid);
    return !scan->failed;
}

/* pg_dump refreshes a populated view after it has created it, which would write the rows of one that stores none twice. */
static bool is_populated(const struct relation *object)
{
    return !object->unpopulated && !object->continuous.rules.discards_rows;
}

static void begin_class(struct system_scan *scan, const struct relation *object, uint32_t oid, const char *name)
{
    row_begin(scan);
    row_int(scan, "oid", oid);
    row_text(scan, "relname", name);
    row_int(scan, "relnamespace", object->namespace_oid);
    row_int(scan, "relowner", relation_owner_oid(scan, object));
    row_set(scan, "reltuples", value_float(-1));
    row_char(scan, "relpersistence", object->temporary ? 't' : object->unlogged ? 'u' : 'p');
    row_int(scan, "relispopulated", is_populated(object));
    row_char(scan, "relreplident", 'n');
}

static size_t count_constraints(const struct relation *table, enum constraint_kind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < table->constraint_count; i++) count += table->constraints[i].kind == kind;
    return count;
}

/* PostgreSQL enforces foreign keys with triggers, and psql looks for foreign keys only where relhastriggers is set. */
static bool is_in_foreign_key(struct system_scan *scan, const struct relation *table)
{
    const struct relation *child;
    if (count_constraints(table, CONSTRAINT_FOREIGN) > 0) return true;
    for (uint32_t after = 0;
         (child = schema_next_linked(&scan->txn->names, link_of_id(LINK_PARENT, table->oid), &after)) != NULL;)
        for (size_t i = 0; i < child->constraint_count; i++)
            if (child->constraints[i].kind == CONSTRAINT_FOREIGN && child->constraints[i].parent_oid == table->oid)
                return true;
    return false;
}

enum { READING_OPTIONS = 6 };

/* A dump has no rows of a continuous view, which is built again from what its sources still hold. If that can't give the same rows, the
 * dump gets an option that CREATE refuses. A failure to find out must not fail every query of pg_class. */
static const char *lost_input_of(struct system_scan *scan, const struct relation *view)
{
    const char *source = NULL;
    struct sql_error unknown = {0};
    if (view_warns_of_loss(view) || !row_wants(scan, "reloptions")) return NULL;
    return view_change_find_loss(scan->txn, view, view, scan->context.arena, &source, &unknown) ? source : "unknown";
}

static size_t list_reading_options(struct system_scan *scan, const struct relation *view, struct value *texts)
{
    struct arena *arena = scan->context.arena;
    const struct view_reading *reading = &view->continuous.reading;
    const char *start = reading->start_ends != NULL ? reading->start_ends : reading->start_at;
    const char *lost = lost_input_of(scan, view);
    size_t count = 0;
    if (reading->idle_timeout_us != 0)
        texts[count++] = value_string(
            arena_printf(arena, "idle_timeout=%.15g ms", (double)reading->idle_timeout_us / 1000));
    if (start != NULL) texts[count++] = value_string(arena_printf(arena, "start_at=%s", start));
    if (lost != NULL) texts[count++] = value_string(arena_printf(arena, "lost_input=%s", lost));
    if (reading->skips_errors) texts[count++] = value_string("on_error=skip");
    if (reading->refuses_loss) texts[count++] = value_string("on_lost_input=fail");
    if (view_warns_of_loss(view)) texts[count++] = value_string("on_lost_input=warn");
    if (reading->is_paused) texts[count++] = value_string("paused=true");
    return count;
}

enum { VIEW_RULE_OPTIONS_MAX = 6 };

/* Returns how many it has written. Tables have their schema, as pg_dump restores them without a search_path. */
static size_t show_view_rules(struct system_scan *scan, const struct relation *view, struct value *out)
{
    const struct view_rules *rules = &view->continuous.rules;
    struct arena *arena = scan->context.arena;
    struct buf text = {0};
    size_t count = 0;
    for (size_t i = 0; i < rules->lookup_count; i++) {
        const struct relation *table = schema_object(&scan->txn->names, rules->lookup_oids[i]);
        if (table == NULL) continue;
        buf_put_text(&text, text.n == 0 ? "lookup=" : ", ");
        sql_quote_identifier(bytes_str(schema_namespace_name(&scan->txn->names, table->namespace_oid)), &text);
        buf_put_u8(&text, '.');
        sql_quote_identifier(bytes_str(table->name), &text);
    }
    if (text.n != 0) out[count++] = value_string(arena_string(arena, buf_view(&text)));
    buf_clear(&text);
    for (size_t k = 0; k < rules->upsert_key_count; k++) {
        buf_put_text(&text, k == 0 ? "topic_key=" : ", ");
        sql_quote_identifier(bytes_str(view->columns[relation_column_by_number(view, rules->upsert_keys[k])].name),
                             &text);
    }
    if (text.n != 0) out[count++] = value_string(arena_string(arena, buf_view(&text)));
    buf_deinit(&text);
    if (rules->upsert_key_count != 0) out[count++] = value_string("topic_format=upsert");
    if (rules->emits_final) out[count++] = value_string("emit=final");
    if (rules->discards_rows) out[count++] = value_string("store_rows=off");
    if (rules->retention_us != 0)
        out[count++] = value_string(arena_printf(arena, "retention=%.15g ms", (double)rules->retention_us / 1000));
    return count;
}

static void set_continuous_options(struct system_scan *scan, const struct relation *view)
{
    const struct continuous_options *options = &view->continuous;
    const struct view_sinks *sinks = &options->sinks;
    struct arena *arena = scan->context.arena;
    struct value texts[11 + READING_OPTIONS + VIEW_RULE_OPTIONS_MAX] = {
        value_string("continuous=true"),
        value_string(arena_printf(arena, "checkpoint_interval=%.15g ms", (double)options->interval_us / 1000))};
    size_t count = 2;
    if (options->watermark_us >= 0)
        texts[count++] = value_string(arena_printf(arena, "watermark=%.15g ms", (double)options->watermark_us / 1000));
    count += list_reading_options(scan, view, texts + count);
    if (options->spread_rows != 0)
        texts[count++] = value_string(arena_printf(arena, "spread_rows=%lld", (long long)options->spread_rows));
    if (options->stop_fails_readers) texts[count++] = value_string("when_stopped=fail");
    if (view_warns_when_stopped(view)) texts[count++] = value_string("when_stopped=warn");
    if (sinks->topic != NULL) texts[count++] = value_string(arena_printf(arena, "topic=%s", sinks->topic));
    if (sinks->key_number != 0)
        texts[count++] = value_string(arena_printf(
            arena, "topic_key=%s", view->columns[relation_column_by_number(view, sinks->key_number)].name));
    if (sinks->files != NULL) {
        texts[count++] = value_string(arena_printf(arena, "files=%s", sinks->files));
        texts[count++] = value_string(
            arena_printf(arena, "files_interval=%.15g ms", (double)sinks->files_interval_us / 1000));
    }
    if (sinks->skips_rejected) texts[count++] = value_string("on_sink_error=skip");
    if (sinks->are_off) texts[count++] = value_string("sinks=off");
    count += show_view_rules(scan, view, texts + count);
    row_array(scan, "reloptions", texts, count);
}

/* How many partitions have the parent's index; with `complete`, also in all their own partitions. */
static size_t count_partition_indexes(struct system_scan *scan, const struct relation *parent,
                                      const struct index *index, bool complete)
{
    size_t count = 0;
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_at(&scan->txn->names, parent, i);
        const struct index *own = partition != NULL ? partition_index(partition, index) : NULL;
        count += own != NULL &&
                 (!complete || count_partition_indexes(scan, partition, own, true) == partition_count(partition));
    }
    return count;
}

static void row_estimate(struct system_scan *scan, const struct relation *object)
{
    double rows = object->kind == OBJECT_SEQUENCE ? 1 : -1;
    if (object->kind == OBJECT_TABLE && row_wants(scan, "reltuples") &&
        !sampled_rows(&scan->context, object->oid, &rows))
        scan->failed = true;
    row_set(scan, "reltuples", value_float((float)rows));
}

bool pg_class_rows(struct system_scan *scan)
{
    struct map grants = {0};
    find_relation_grants(scan, &grants);
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (!object_has_columns(object)) continue;
        int kind = object->kind != OBJECT_VIRTUAL ? (int)relation_shown_kind(object) : object->oid < 12000 ? 'r' : 'v';
        begin_class(scan, object, object->oid, object->name);
        row_int(scan, "reltype", object_type_oid(object));
        row_int(scan, "relam", kind == 'r' || kind == 'm' ? OID_HEAP : 0);
        row_int(scan, "relfilenode", relation_is_partitioned(object) ? 0 : object->storage_id);
        row_int(scan, "relhasindex", object->index_count > 0);
        row_char(scan, "relkind", relation_is_partitioned(object) ? 'p' : kind);
        if (relation_is_partitioned(object)) row_int(scan, "relam", 0);
        row_int(scan, "relhassubclass", partition_count(object) + object->heirs.count > 0);
        row_int(scan, "relispartition", partition_parent_oid(object) != 0);
        if (partition_parent_oid(object) != 0 && row_wants(scan, "relpartbound"))
            row_text(scan, "relpartbound", partition_bound_text(&scan->context, object));
        row_int(scan, "relrowsecurity", object->row_security);
        row_int(scan, "relforcerowsecurity", object->forces_row_security);
        row_view_options(scan, object);
        row_int(scan, "relnatts", object->column_count != 0 ? object->columns[object->column_count - 1].number : 0);
        row_int(scan, "relhasrules", has_rule(object));
        row_estimate(scan, object);
        row_int(scan, "relchecks", (int64_t)count_constraints(object, CONSTRAINT_CHECK));
        if (row_wants(scan, "relhastriggers"))
            row_int(scan, "relhastriggers", object->trigger_count > 0 || is_in_foreign_key(scan, object));
        row_char(scan, "relreplident", kind == 'r' || kind == 'm' ? table_identity_letter(object) : 'n');
        row_relation_grants(scan, &grants, object);
        row_placement_options(scan, object);
        if (object->continuous.state_id != 0) set_continuous_options(scan, object);
        row_end(scan);
        for (size_t i = 0; i < object->index_count; i++) {
            const struct index *index = &object->indexes[i];
            begin_class(scan, object, index->oid, index->name);
            row_int(scan, "relam", index_methods[index->method].oid);
            row_char(scan, "relkind", relation_is_partitioned(object) ? 'I' : 'i');
            if (row_wants(scan, "relispartition"))
                row_int(scan, "relispartition", partition_parent_index(&scan->txn->names, object, index) != NULL);
            if (!relation_is_partitioned(object))
                row_int(scan, "relfilenode", index->storage_id != 0 ? index->storage_id : index->oid);
            if (row_wants(scan, "relhassubclass"))
                row_int(scan, "relhassubclass", count_partition_indexes(scan, object, index, false) > 0);
            row_int(scan, "relnatts", (int64_t)(index->key_count + index->included_count));
            struct value *options;
            size_t option_count = option_list(scan->context.arena, index->options, &options);
            if (option_count != 0) row_array(scan, "reloptions", options, option_count);
            row_end(scan);
        }
    }
    map_deinit(&grants);
    return !scan->failed;
}

static void row_missing_value(struct system_scan *scan, const struct column *column)
{
    struct reader in = reader_of(column->missing);
    struct value value, text;
    if (!value_decode(scan->context.arena, column->type, &in, &value) || value.null) return;
    row_int(scan, "atthasmissing", true);
    if (!row_wants(scan, "attmissingval")) return;
    if (value_cast(&scan->context, column->type, TYPE_TEXT, -1, CAST_EXPLICIT, value, &text))
        row_array(scan, "attmissingval", &text, 1);
    else scan->failed = true;
}

static void add_attribute(struct system_scan *scan, uint32_t relation_oid, const struct column *column, int number,
                          bool dropped)
{
    int length = type_length(column->type);
    row_begin(scan);
    row_int(scan, "attrelid", relation_oid);
    row_text(scan, "attname", column->name);
    row_int(scan, "atttypid", dropped ? 0 : type_declared(column->type, column->typmod));
    row_int(scan, "attstattarget", dropped ? 0 : -1);
    row_int(scan, "attlen", length);
    row_int(scan, "attnum", number);
    row_int(scan, "attndims", type_is_array(column->type));
    row_int(scan, "attcacheoff", -1);
    row_int(scan, "atttypmod", modifier_declared(column->typmod));
    row_int(scan, "attbyval", type_is_by_value(column->type));
    row_char(scan, "attalign", type_alignment(column->type));
    row_char(scan, "attstorage", type_storage(column->type));
    row_int(scan, "attnotnull", column->not_null);
    row_int(scan, "atthasdef", column_shows_default(column));
    const struct relation *table = dropped ? NULL : schema_view_object(scan->txn->names.view, relation_oid);
    row_char(scan, "attidentity", (table != NULL ? column_with_identity(scan->txn, table, column) : column)->identity);
    row_char(scan, "attgenerated", column->generated_sql != NULL ? 's' : 0);
    row_int(scan, "attisdropped", dropped);
    bool is_inherited = table != NULL && partition_parent_oid(table) != 0;
    if (table != NULL) row_column_grants(scan, table, number);
    int parents = table != NULL ? inheritance_count(&scan->txn->names, table, INHERITED_COLUMN, column->name) : 0;
    row_int(scan, "attislocal", !is_inherited && (parents == 0 || !column->only_inherited));
    row_int(scan, "attinhcount", is_inherited + parents);
    if (column->missing.p != NULL) row_missing_value(scan, column);
    row_int(scan, "attcollation", column_collation(column));
    row_end(scan);
}

/* A call is named after its function. Stored text has every operator in parentheses. */
static const char *expression_name(struct arena *arena, const char *sql)
{
    size_t length = strspn(sql, "abcdefghijklmnopqrstuvwxyz0123456789_.");
    if (length == 0 || sql[length] != '(') return "expr";
    const char *name = arena_string(arena, bytes_of(sql, length)), *dot = strrchr(name, '.');
    return dot != NULL ? dot + 1 : name;
}

static void add_index_attributes(struct system_scan *scan, const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < index->key_count + index->included_count; i++) {
        int position = i < index->key_count ? index->keys[i].column : index->included[i - index->key_count];
        struct column column = {.typmod = -1};
        if (position < 0) column.type = index->keys[i].type;
        else
            column = (struct column){.name = table->columns[position].name,
                                     .type = table->columns[position].type,
                                     .typmod = table->columns[position].typmod};
        if (position < 0) column.name = expression_name(scan->context.arena, index->keys[i].expression_sql);
        if (i < index->key_count) column.collation = key_collation(table, &index->keys[i]);
        add_attribute(scan, index->oid, &column, (int)i + 1, false);
    }
}

/* pg_dump expects a row for every number, so dropped columns have one too. */
bool pg_attribute_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (!object_has_columns(object)) continue;
        int number = 1;
        for (size_t i = 0; i < object->column_count; i++, number++) {
            for (; number < object->columns[i].number; number++) {
                struct column dropped = {
                    .name = arena_printf(scan->context.arena, "........pg.dropped.%d........", number),
                    .type = TYPE_INT4,
                    .typmod = -1};
                add_attribute(scan, object->oid, &dropped, number, true);
            }
            add_attribute(scan, object->oid, &object->columns[i], number, false);
        }
        for (size_t i = 0; i < object->index_count; i++) add_index_attributes(scan, object, &object->indexes[i]);
    }
    return !scan->failed;
}

bool pg_attrdef_rows(struct system_scan *scan)
{
    uint32_t oid = OID_FIRST_DEFAULT;
    for (size_t o = 0, position = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        oid += lookup_skipped_defaults(scan, o, &position);
        for (size_t i = 0; object_has_columns(object) && i < object->column_count; i++) {
            const char *definition = default_definition(&scan->context, &object->columns[i]);
            if (definition == NULL) continue;
            row_begin(scan);
            row_int(scan, "oid", oid++);
            row_int(scan, "adrelid", object->oid);
            row_int(scan, "adnum", object->columns[i].number);
            row_text(scan, "adbin", definition);
            row_end(scan);
        }
    }
    return !scan->failed;
}

enum { OPTION_DESCENDING = 1, OPTION_NULLS_FIRST = 2 };

static void add_index(struct system_scan *scan, const struct relation *table, const struct index *index)
{
    struct arena *arena = scan->context.arena;
    size_t keys = index->key_count, total = keys + index->included_count;
    struct value *numbers = ARENA_ARRAY(arena, struct value, total), *options = ARENA_ARRAY(arena, struct value, keys);
    struct value *collations = ARENA_ARRAY(arena, struct value, keys);
    struct value *classes = ARENA_ARRAY(arena, struct value, keys);
    const char *expressions = NULL;
    for (size_t i = 0; i < keys; i++) {
        const struct index_key *key = &index->keys[i];
        options[i].i = (key->descending ? OPTION_DESCENDING : 0) | (key->nulls_first ? OPTION_NULLS_FIRST : 0);
        struct index_class class;
        classes[i].i = index_class_of(arena, index, key, &class) ? class.oid : 0;
        collations[i].i = key_collation(table, key);
        if (key->column >= 0) {
            numbers[i].i = table->columns[key->column].number;
            continue;
        }
        const char *definition = expression_definition(&scan->context, key->expression_sql);
        expressions = expressions == NULL ? definition : arena_printf(arena, "%s, %s", expressions, definition);
    }
    for (size_t i = keys; i < total; i++) numbers[i].i = table->columns[index->included[i - keys]].number;
    row_begin(scan);
    row_int(scan, "indexrelid", index->oid);
    row_int(scan, "indrelid", table->oid);
    row_int(scan, "indnatts", (int64_t)total);
    row_int(scan, "indnkeyatts", (int64_t)keys);
    row_int(scan, "indisunique", index->unique || index_deferrable_key(table, index) != NULL);
    row_int(scan, "indnullsnotdistinct", index->nulls_not_distinct);
    const struct constraint *primary = relation_primary_constraint(table);
    row_int(scan, "indisprimary", index->primary || (primary != NULL && primary->index_oid == index->oid));
    const struct constraint *exclusion = exclusion_of_index(table, index);
    row_int(scan, "indisexclusion", exclusion != NULL);
    row_int(scan, "indimmediate",
            exclusion != NULL ? !exclusion->deferrable : index_deferrable_key(table, index) == NULL);
    row_int(scan, "indisclustered", index->clustered);
    row_int(scan, "indisvalid",
            index->valid && count_partition_indexes(scan, table, index, true) == partition_count(table));
    row_int(scan, "indisready", true);
    row_int(scan, "indislive", true);
    row_int(scan, "indisreplident", table->identity_index_oid == index->oid);
    row_array(scan, "indkey", numbers, total);
    row_array(scan, "indcollation", collations, keys);
    row_array(scan, "indclass", classes, keys);
    row_array(scan, "indoption", options, keys);
    row_text(scan, "indexprs", expressions);
    if (index->predicate_sql != NULL)
        row_text(scan, "indpred", expression_definition(&scan->context, index->predicate_sql));
    row_end(scan);
}

bool pg_index_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        for (size_t i = 0; i < object->index_count; i++) add_index(scan, object, &object->indexes[i]);
    }
    return !scan->failed;
}

static void row_exclusion(struct system_scan *scan, const struct relation *table, const struct constraint *exclusion)
{
    const struct index *index = schema_index(&scan->txn->names, exclusion->index_oid, NULL);
    struct value numbers[INDEX_KEYS_MAX], operators[INDEX_KEYS_MAX];
    for (size_t i = 0; i < index->key_count; i++) {
        const struct index_key *key = &index->keys[exclusion_key_of(exclusion, i)];
        numbers[i] = value_int(key->column >= 0 ? table->columns[key->column].number : 0);
        operators[i] = value_int(operator_oid(scan, exclusion->operators[i], key->type, key->type));
    }
    row_array(scan, "conkey", numbers, index->key_count);
    row_array(scan, "conexclop", operators, index->key_count);
}

/* The equalities of a foreign key: of the parent's columns and the child's, and of each side with itself. */
static void row_equalities(struct system_scan *scan, const struct relation *table, const struct constraint *key)
{
    static const struct {
        const char *column;
        size_t left, right;
    } lists[] = {{"conpfeqop", 0, 1}, {"conppeqop", 0, 0}, {"conffeqop", 1, 1}};
    const struct relation *parent = schema_object(&scan->txn->names, key->parent_oid);
    struct value *operators = ARENA_ARRAY(scan->context.arena, struct value, key->column_count);
    for (size_t list = 0; parent != NULL && list < ARRAY_COUNT(lists); list++) {
        if (!row_wants(scan, lists[list].column)) continue;
        for (size_t i = 0; i < key->column_count; i++) {
            uint32_t types[] = {parent->columns[relation_column_by_number(parent, key->parent_numbers[i])].type,
                                table->columns[key->columns[i]].type};
            operators[i] = value_int(operator_oid(scan, "=", types[lists[list].left], types[lists[list].right]));
        }
        row_array(scan, lists[list].column, operators, key->column_count);
    }
}

static void add_constraint(struct system_scan *scan, const struct relation *table, const struct constraint *constraint)
{
    bool foreign = constraint->kind == CONSTRAINT_FOREIGN, check = constraint->kind == CONSTRAINT_CHECK;
    size_t count = constraint->column_count;
    struct value *numbers = ARENA_ARRAY(scan->context.arena, struct value, count);
    row_begin(scan);
    row_int(scan, "oid", constraint->oid);
    row_text(scan, "conname", constraint->name);
    row_int(scan, "connamespace", table->namespace_oid);
    row_char(scan, "contype", constraint->kind);
    row_int(scan, "condeferrable", constraint->deferrable);
    row_int(scan, "condeferred", constraint->initially_deferred);
    row_int(scan, "convalidated", constraint->validated || !(foreign || check));
    row_int(scan, table->kind == OBJECT_DOMAIN ? "contypid" : "conrelid", table->oid);
    row_int(scan, "conindid", constraint->index_oid);
    row_int(scan, "confrelid", constraint->parent_oid);
    row_char(scan, "confupdtype", foreign ? (int)constraint->on_update : ' ');
    row_char(scan, "confdeltype", foreign ? (int)constraint->on_delete : ' ');
    row_char(scan, "confmatchtype", !foreign ? ' ' : constraint->match_full ? 'f' : 's');
    const struct constraint *above = partition_parent_constraint(&scan->txn->names, table, constraint);
    int parents = inheritance_count(&scan->txn->names, table, INHERITED_CHECK, constraint->name);
    row_int(scan, "conislocal", above == NULL && (parents == 0 || !constraint->only_inherited));
    row_int(scan, "coninhcount", above != NULL ? 1 : parents);
    row_int(scan, "conparentid", above != NULL && !check ? above->oid : 0);
    row_int(scan, "connoinherit", check ? constraint->no_inherit : above == NULL);
    for (size_t i = 0; i < count; i++) numbers[i].i = table->columns[constraint->columns[i]].number;
    if (count > 0) row_array(scan, "conkey", numbers, count);
    for (size_t i = 0; i < count && foreign; i++) numbers[i].i = constraint->parent_numbers[i];
    if (foreign) row_array(scan, "confkey", numbers, count);
    if (foreign) row_equalities(scan, table, constraint);
    size_t set_count = 0;
    for (size_t i = 0; i < count && constraint->set_columns != 0; i++)
        if ((constraint->set_columns >> i & 1) != 0)
            numbers[set_count++].i = table->columns[constraint->columns[i]].number;
    if (set_count > 0) row_array(scan, "confdelsetcols", numbers, set_count);
    if (constraint->kind == CONSTRAINT_EXCLUSION) row_exclusion(scan, table, constraint);
    if (check) row_text(scan, "conbin", expression_definition(&scan->context, constraint->check_sql));
    row_end(scan);
}

bool pg_constraint_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        for (size_t i = 0; i < object->constraint_count; i++) add_constraint(scan, object, &object->constraints[i]);
        add_trigger_constraints(scan, object);
    }
    return !scan->failed;
}

bool pg_sequence_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        const struct sequence *sequence = &object->sequence;
        if (object->kind != OBJECT_SEQUENCE) continue;
        row_begin(scan);
        row_int(scan, "seqrelid", object->oid);
        row_int(scan, "seqtypid", sequence->type);
        row_int(scan, "seqstart", sequence->start);
        row_int(scan, "seqincrement", sequence->increment);
        row_int(scan, "seqmax", sequence->max);
        row_int(scan, "seqmin", sequence->min);
        row_int(scan, "seqcache", sequence->cache);
        row_int(scan, "seqcycle", sequence->cycle);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_enum_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        for (size_t i = 0; i < object->label_count; i++) {
            row_begin(scan);
            row_int(scan, "oid", object->label_oids[i]);
            row_int(scan, "enumtypid", object->oid);
            row_set(scan, "enumsortorder", value_float((float)object->labels[i].order));
            row_text(scan, "enumlabel", object->labels[i].name);
            row_end(scan);
        }
    }
    return !scan->failed;
}

/* Of PostgreSQL's tree of the query, this has the part that tools read: the column of a table that each result comes from. */
static void set_rule_action(struct system_scan *scan, const struct relation *view)
{
    struct arena scratch = {0};
    struct buf tree = {0};
    struct query_description query = stored_query_describe(&scan->context, view->view_sql, &scratch);
    buf_printf(&tree, "({QUERY :commandType 1 :targetList %s", view->column_count != 0 ? "(" : "<>");
    for (size_t i = 0; i < view->column_count; i++) {
        struct query_column source = i < query.column_count ? query.columns[i] : (struct query_column){0};
        buf_printf(&tree, "{TARGETENTRY :resno %zu :resorigtbl %u :resorigcol %d :resjunk false}%s", i + 1,
                   source.relation_oid, source.column_number, i + 1 < view->column_count ? " " : ")");
    }
    buf_put_text(&tree, "})");
    row_text(scan, "ev_action", arena_string(scan->context.arena, buf_view(&tree)));
    buf_deinit(&tree);
    arena_deinit(&scratch);
    if (!sql_keep_going(&scan->context)) scan->failed = true;
}

/* In PostgreSQL, a view's query is its rule _RETURN. Here the rule has the oid of its view. */
bool pg_rewrite_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        if (!has_rule(scan->objects[o])) continue;
        row_begin(scan);
        row_int(scan, "oid", scan->objects[o]->oid);
        row_text(scan, "rulename", "_RETURN");
        row_int(scan, "ev_class", scan->objects[o]->oid);
        row_char(scan, "ev_type", '1');
        row_char(scan, "ev_enabled", 'O');
        row_int(scan, "is_instead", true);
        row_text(scan, "ev_qual", "<>");
        if (row_wants(scan, "ev_action")) set_rule_action(scan, scan->objects[o]);
        row_end(scan);
    }
    return !scan->failed;
}

static void add_description(struct system_scan *scan, struct address of, const char *comment)
{
    if (comment == NULL) return;
    row_begin(scan);
    row_int(scan, "objoid", of.oid);
    row_int(scan, "classoid", of.catalog);
    row_int(scan, "objsubid", of.column);
    row_text(scan, "description", comment);
    row_end(scan);
}

bool pg_description_rows(struct system_scan *scan)
{
    if (!add_large_object_descriptions(scan)) return false;
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        uint32_t catalog = object->kind == OBJECT_NAMESPACE   ? OID_PG_NAMESPACE
                           : object->kind == OBJECT_POLICY    ? OID_PG_POLICY
                           : object->kind == OBJECT_COLLATION ? OID_PG_COLLATION
                           : object->kind == OBJECT_EXTENSION ? OID_PG_EXTENSION
                           : object->kind == OBJECT_ROUTINE   ? OID_PG_PROC
                                                              : address_of(object).catalog;
        add_description(scan, (struct address){catalog, address_of(object).oid, 0}, object_comment(object));
        for (size_t i = 0; i < object->statistics_count; i++)
            add_description(scan, (struct address){OID_PG_STATISTIC_EXT, object->statistics[i].oid, 0},
                            object->statistics[i].comment);
        for (size_t i = 0; i < object->trigger_count; i++)
            add_description(scan, (struct address){OID_PG_TRIGGER, object->triggers[i].oid, 0},
                            object->triggers[i].comment);
        for (size_t i = 0; i < object->column_count; i++)
            add_description(scan, (struct address){OID_PG_CLASS, object->oid, object->columns[i].number},
                            object->columns[i].comment);
        for (size_t i = 0; i < object->index_count; i++)
            add_description(scan, (struct address){catalog, object->indexes[i].oid, 0}, object->indexes[i].comment);
        for (size_t i = 0; i < object->constraint_count; i++)
            add_description(scan, (struct address){OID_PG_CONSTRAINT, object->constraints[i].oid, 0},
                            object->constraints[i].comment);
    }
    return !scan->failed;
}

bool pg_shdescription_rows(struct system_scan *scan)
{
    enum { OID_PG_DATABASE = 1262 };
    struct database_entry *databases;
    size_t count;
    if (!database_list(scan->txn, scan->context.arena, &databases, &count, scan->context.error)) return false;
    for (size_t i = 0; i < count; i++) {
        const char *comment;
        if (!database_comment_read(&scan->context, databases[i].oid, &comment)) return false;
        if (comment == NULL) continue;
        row_begin(scan);
        row_int(scan, "objoid", databases[i].oid);
        row_int(scan, "classoid", OID_PG_DATABASE);
        row_text(scan, "description", comment);
        row_end(scan);
    }
    return !scan->failed;
}

/* ---- PostgreSQL's views of them ---- */

static void begin_named(struct system_scan *scan, const struct relation *object, const char *name_column)
{
    row_begin(scan);
    row_text(scan, "schemaname", schema_namespace_name(&scan->txn->names, object->namespace_oid));
    row_text(scan, name_column, object->name);
}

bool pg_tables_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (relation_shown_kind(object) != OBJECT_TABLE) continue;
        begin_named(scan, object, "tablename");
        row_text(scan, "tableowner", role_name(&scan->context, relation_owner_oid(scan, object)));
        row_int(scan, "hasindexes", object->index_count > 0);
        row_int(scan, "hasrules", false);
        row_int(scan, "hastriggers", object->trigger_count > 0 || is_in_foreign_key(scan, object));
        row_int(scan, "rowsecurity", object->row_security);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_views_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (object->kind != OBJECT_VIEW) continue;
        begin_named(scan, object, "viewname");
        row_text(scan, "viewowner", role_name(&scan->context, relation_owner_oid(scan, object)));
        row_text(scan, "definition", view_definition(&scan->context, object, false));
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_matviews_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if (relation_shown_kind(object) != OBJECT_MATERIALIZED_VIEW) continue;
        begin_named(scan, object, "matviewname");
        row_text(scan, "matviewowner", role_name(&scan->context, relation_owner_oid(scan, object)));
        row_int(scan, "hasindexes", object->index_count > 0);
        row_int(scan, "ispopulated", is_populated(object));
        row_text(scan, "definition", view_definition(&scan->context, object, false));
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_indexes_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        for (size_t i = 0; i < object->index_count; i++) {
            begin_named(scan, object, "tablename");
            row_text(scan, "indexname", object->indexes[i].name);
            row_text(scan, "indexdef", index_definition(&scan->context, object, &object->indexes[i], false));
            row_end(scan);
        }
    }
    return !scan->failed;
}

static bool may_see_last_value(struct system_scan *scan, const struct relation *sequence)
{
    struct sql_error ignored;
    return privileges_check_relation(scan->txn, sequence, MAY_READ, &ignored) ||
           privileges_check_relation(scan->txn, sequence, MAY_INSERT, &ignored);
}

bool pg_sequences_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        const struct sequence *sequence = &object->sequence;
        struct sequence_position at;
        if (object->kind != OBJECT_SEQUENCE) continue;
        if (!sequence_position(scan->txn, object, &at, scan->context.error)) return false;
        begin_named(scan, object, "sequencename");
        row_text(scan, "sequenceowner", role_name(&scan->context, relation_owner_oid(scan, object)));
        row_int(scan, "data_type", sequence->type);
        row_int(scan, "start_value", sequence->start);
        row_int(scan, "min_value", sequence->min);
        row_int(scan, "max_value", sequence->max);
        row_int(scan, "increment_by", sequence->increment);
        row_int(scan, "cycle", sequence->cycle);
        row_int(scan, "cache_size", sequence->cache);
        if (at.called && may_see_last_value(scan, object)) row_int(scan, "last_value", at.last_value);
        row_end(scan);
    }
    return !scan->failed;
}
