/* cql_system.c - the tables of the keyspaces system and system_schema, from which drivers learn the nodes and the schema.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/hash.h"
#include "cql/exec/cql_internal.h"
#include "scalar/value/scalar.h"

struct system_rows {
    struct cql_request *request;
    struct sql_context *context;
    const struct cql_table *table;
    struct cql_cell *cells;
    size_t count;
};

static struct cql_option local_strategy = {"class", "org.apache.cassandra.locator.LocalStrategy"};
static struct cql_option local_replication = {"replication", NULL, &local_strategy, 1};
const struct cql_keyspace cql_system_keyspaces[2] = {{"system", {&local_replication, 1}},
                                                     {"system_schema", {&local_replication, 1}}};

bool cql_is_system_keyspace(const char *name)
{
    return strcmp(name, cql_system_keyspaces[0].name) == 0 || strcmp(name, cql_system_keyspaces[1].name) == 0;
}

/* ---- making rows. A column that the table lacks is passed over, as peers and peers_v2 share their code. ---- */

static void begin_row(struct system_rows *rows)
{
    rows->cells = arena_grow(rows->context->arena, rows->cells, rows->count++,
                             rows->table->column_count * sizeof *rows->cells);
}

static void set_value(struct system_rows *rows, const char *name, struct bytes value)
{
    int column = cql_find_column(rows->table, name);
    if (column >= 0)
        rows->cells[(rows->count - 1) * rows->table->column_count + (size_t)column].value = cql_copy(
            rows->context->arena, value);
}

static void set_text(struct system_rows *rows, const char *name, const char *text)
{
    int column = cql_find_column(rows->table, name);
    struct bytes value;
    if (column >= 0 && text != NULL && cql_is_native(rows->table->columns[column].type) &&
        cql_from_text(rows->context, rows->table->columns[column].type, bytes_str(text), &value))
        set_value(rows, name, value);
}

static void set_number(struct system_rows *rows, const char *name, int64_t number)
{
    set_text(rows, name, arena_printf(rows->context->arena, "%" PRId64, number));
}

/* Of a collection of texts; for a map, keys and values in turn. */
static void set_texts(struct system_rows *rows, const char *name, const char *const *texts, size_t count)
{
    struct arena *arena = rows->context->arena;
    const struct cql_type *type = rows->table->columns[cql_find_column(rows->table, name)].type;
    struct cql_items items = {ARENA_ARRAY(arena, struct bytes, count), count};
    for (size_t i = 0; i < count; i++) items.at[i] = bytes_str(texts[i]);
    cql_sort(arena, type, &items);
    set_value(rows, name, cql_join(arena, type, items));
}

static void set_options(struct system_rows *rows, struct cql_options options)
{
    for (const struct cql_option *option = options.at; option != NULL && option < options.at + options.count;
         option++) {
        const char **texts = NULL;
        size_t count = 0;
        for (size_t i = 0; i < option->entry_count; i++) {
            *CQL_APPEND(rows->context->arena, texts, count) = option->entries[i].name;
            *CQL_APPEND(rows->context->arena, texts, count) = option->entries[i].value;
        }
        int column = cql_find_column(rows->table, option->name);
        if (column >= 0 && rows->table->columns[column].type->kind == CQL_MAP)
            set_texts(rows, option->name, texts, count);
        else set_text(rows, option->name, option->value);
    }
}

/* ---- nodes ---- */

/* Every node reports the version that this one has just read: a change is in force everywhere when it commits. */
static void set_schema_version(struct system_rows *rows)
{
    size_t count;
    const struct relation *const *objects = schema_objects(&rows->request->txn->names, &count);
    uint64_t halves[2] = {count, 0};
    for (size_t i = 0; i < count; i++) halves[1] = hash_u64(halves[1] ^ objects[i]->version) + objects[i]->oid;
    set_value(rows, "schema_version", bytes_of(halves, sizeof halves));
}

/* The tokens only spread a driver's requests evenly; any node routes any key. */
static void add_node(struct system_rows *rows, const struct cql_node *node, size_t rank, size_t node_count)
{
    struct cql_peer peer = node->peer;
    static const char *const addresses[] = {"peer", "rpc_address", "native_address", "broadcast_address",
                                            "listen_address"};
    const char *token = arena_printf(rows->context->arena, "%" PRId64,
                                     (int64_t)(UINT64_MAX / node_count * rank + (uint64_t)INT64_MIN + 1));
    begin_row(rows);
    for (size_t i = 0; peer.address_size != 0 && i < ARRAY_COUNT(addresses); i++)
        set_value(rows, addresses[i], bytes_of(peer.address, peer.address_size));
    set_number(rows, "peer_port", peer.port);
    set_number(rows, "native_port", peer.port);
    if (peer.port != 0) set_number(rows, "rpc_port", peer.port);
    set_text(rows, "data_center", node->data_center);
    set_text(rows, "rack", node->rack);
    set_value(rows, "host_id", node->uuid);
    set_text(rows, "release_version", *rows->request->engine->options.major_version >= 4 ? "4.0.0" : "3.11.0");
    set_texts(rows, "tokens", &token, 1);
    set_schema_version(rows);
}

/* system.peers has no column for a port, so it lists only the nodes that listen on the same one as this. */
static void add_nodes(struct system_rows *rows, bool local)
{
    size_t count;
    struct cql_engine *engine = rows->request->engine;
    const struct cql_node *nodes = cql_list_nodes(engine->options.data, &engine->host_names, rows->request->network,
                                                  rows->context->arena, &count);
    bool any_port = cql_find_column(rows->table, "native_port") >= 0;
    uint16_t own_port = 0;
    for (size_t i = 0; i < count; i++)
        if (nodes[i].is_self) own_port = nodes[i].peer.port;
    for (size_t i = 0; i < count; i++) {
        bool reachable = nodes[i].peer.address_size != 0 && (any_port || nodes[i].peer.port == own_port);
        if (nodes[i].is_self == local && (local || reachable)) add_node(rows, &nodes[i], i, count);
    }
}

static void peer_rows(struct system_rows *rows) { add_nodes(rows, false); }

static void local_rows(struct system_rows *rows)
{
    add_nodes(rows, true);
    if (rows->count == 0) return;
    set_text(rows, "key", "local");
    set_text(rows, "bootstrapped", "COMPLETED");
    set_text(rows, "cluster_name", CQL_CLUSTER_NAME);
    set_text(rows, "cql_version", CQL_LANGUAGE_VERSION);
    set_number(rows, "native_protocol_version", CQL_PROTOCOL);
    set_text(rows, "partitioner", "org.apache.cassandra.dht.Murmur3Partitioner");
}

/* ---- the schema ---- */

static void each_keyspace(struct system_rows *rows, void (*add)(struct system_rows *, const struct cql_keyspace *))
{
    size_t count;
    const struct relation *const *objects = schema_objects(&rows->request->txn->names, &count);
    for (size_t i = 0; i < count; i++)
        if (cql_keyspace_of(objects[i]) != NULL) add(rows, cql_keyspace_of(objects[i]));
}

static void each_table(struct system_rows *rows, void (*add)(struct system_rows *, const struct cql_table *))
{
    const struct cql_table *table;
    for (table = rows->request->engine->system_tables; table->name != NULL; table++)
        if (cql_is_system_keyspace(table->keyspace)) add(rows, table);
    for (size_t at = 0; (table = cql_next_table(rows->request->txn, NULL, &at)) != NULL;) add(rows, table);
}

static void add_keyspace(struct system_rows *rows, const struct cql_keyspace *keyspace)
{
    begin_row(rows);
    set_text(rows, "keyspace_name", keyspace->name);
    set_text(rows, "durable_writes", "true");
    set_options(rows, keyspace->options);
}

static void add_types(struct system_rows *rows, const struct cql_keyspace *keyspace)
{
    for (size_t i = 0; i < keyspace->type_count; i++) {
        const struct cql_type *type = keyspace->types[i];
        const char **names = NULL;
        for (size_t count = 0; count < type->part_count;) {
            const char *name = cql_type_name(rows->context->arena, type->parts[count]);
            *CQL_APPEND(rows->context->arena, names, count) = name;
        }
        begin_row(rows);
        set_text(rows, "keyspace_name", keyspace->name);
        set_text(rows, "type_name", type->name);
        set_texts(rows, "field_names", type->field_names, type->part_count);
        set_texts(rows, "field_types", names, type->part_count);
    }
}

static void set_id(struct system_rows *rows, const char *name, const struct cql_table *table)
{
    uint64_t id[2] = {table->relation != NULL ? table->relation->oid : 0, hash64(bytes_str(table->name), 0)};
    set_value(rows, name, bytes_of(id, sizeof id));
}

static void begin_table_row(struct system_rows *rows, const struct cql_table *table)
{
    begin_row(rows);
    set_text(rows, "keyspace_name", table->keyspace);
    set_text(rows, "table_name", table->name);
}

static void add_table_or_view(struct system_rows *rows, const struct cql_table *table)
{
    static const char *const defaults[][2] = {
        {"bloom_filter_fp_chance", "0.01"}, {"comment", ""},
        {"crc_check_chance", "1"},          {"dclocal_read_repair_chance", "0"},
        {"default_time_to_live", "0"},      {"gc_grace_seconds", "864000"},
        {"max_index_interval", "2048"},     {"memtable_flush_period_in_ms", "0"},
        {"min_index_interval", "128"},      {"read_repair_chance", "0"},
        {"speculative_retry", "NONE"},
    };
    begin_table_row(rows, table);
    for (size_t i = 0; i < ARRAY_COUNT(defaults); i++) set_text(rows, defaults[i][0], defaults[i][1]);
    set_texts(rows, "caching", (const char *const[]){"keys", "ALL", "rows_per_partition", "NONE"}, 4);
    set_texts(rows, "compaction",
              (const char *const[]){"class", "org.apache.cassandra.db.compaction.LeveledCompactionStrategy"}, 2);
    set_texts(rows, "compression", (const char *const[]){"enabled", "false"}, 2);
    set_texts(rows, "extensions", NULL, 0);
    set_id(rows, "id", table);
    set_options(rows, table->options);
}

static void add_table(struct system_rows *rows, const struct cql_table *table)
{
    if (table->base != NULL) return;
    add_table_or_view(rows, table);
    set_texts(rows, "flags", (const char *const[]){"compound", "counter"}, table->has_counters ? 2 : 1);
}

static void add_views(struct system_rows *rows, const struct cql_table *base)
{
    for (size_t i = 0; i < base->view_count; i++) {
        const struct cql_view *view = &base->views[i];
        const struct cql_table *table = cql_find_view(rows->request->txn, base, view);
        struct buf where = {0};
        if (table == NULL) continue;
        add_table_or_view(rows, table);
        set_text(rows, "view_name", view->name);
        set_id(rows, "base_table_id", base);
        set_text(rows, "base_table_name", base->name);
        set_text(rows, "include_all_columns", view->selected_count == 0 ? "true" : "false");
        cql_put_where_text(base, view, &where);
        set_value(rows, "where_clause", cql_take(rows->context->arena, &where));
    }
}

static void add_built_view(struct system_rows *rows, const struct cql_table *table)
{
    if (table->base == NULL) return;
    begin_table_row(rows, table);
    set_text(rows, "view_name", table->name);
    set_text(rows, "status_replicated", "true");
}

static void add_columns(struct system_rows *rows, const struct cql_table *table)
{
    for (size_t i = 0; i < table->column_count; i++) {
        const struct cql_column *column = &table->columns[i];
        bool partition = i < table->partition_count, clustering = !partition && i < table->key_count;
        begin_table_row(rows, table);
        set_text(rows, "column_name", column->name);
        set_value(rows, "column_name_bytes", bytes_str(column->name));
        set_text(rows, "clustering_order", !clustering ? "none" : column->descending ? "desc" : "asc");
        set_text(rows, "kind",
                 partition           ? "partition_key"
                 : clustering        ? "clustering"
                 : column->is_static ? "static"
                                     : "regular");
        set_number(rows, "position", partition ? (int64_t)i : clustering ? (int64_t)(i - table->partition_count) : -1);
        set_text(rows, "type", cql_type_name(rows->context->arena, column->type));
    }
}

static void add_indexes(struct system_rows *rows, const struct cql_table *table)
{
    struct arena *arena = rows->context->arena;
    for (size_t i = 0; i < table->index_count; i++) {
        const struct cql_index *index = &table->indexes[i];
        struct cql_option own[] = {{"target", cql_index_target_text(arena, table, index)},
                                   {"class_name", index->class_name}};
        struct cql_options all = cql_merge_options(
            arena, (struct cql_options){index->options.entries, index->options.entry_count},
            (struct cql_options){own, index->kind != INDEX_PLAIN ? 2 : 1});
        begin_table_row(rows, table);
        set_text(rows, "index_name", index->name);
        set_text(rows, "kind", index->kind != INDEX_PLAIN ? "CUSTOM" : "COMPOSITES");
        set_options(rows, (struct cql_options){&(struct cql_option){"options", NULL, all.at, all.count}, 1});
    }
}

/* In IndexInfo, which lists the indexes that are built, table_name holds the keyspace. */
static void add_built_indexes(struct system_rows *rows, const struct cql_table *table)
{
    for (size_t i = 0; i < table->index_count; i++) {
        begin_row(rows);
        set_text(rows, "table_name", table->keyspace);
        set_text(rows, "index_name", table->indexes[i].name);
    }
}

static void keyspace_rows(struct system_rows *rows)
{
    for (size_t i = 0; i < ARRAY_COUNT(cql_system_keyspaces); i++) add_keyspace(rows, &cql_system_keyspaces[i]);
    each_keyspace(rows, add_keyspace);
}

static void type_rows(struct system_rows *rows) { each_keyspace(rows, add_types); }
static void table_rows(struct system_rows *rows) { each_table(rows, add_table); }
static void column_rows(struct system_rows *rows) { each_table(rows, add_columns); }
static void index_rows(struct system_rows *rows) { each_table(rows, add_indexes); }
static void view_rows(struct system_rows *rows) { each_table(rows, add_views); }
static void built_view_rows(struct system_rows *rows) { each_table(rows, add_built_view); }
static void built_index_rows(struct system_rows *rows) { each_table(rows, add_built_indexes); }

/* ---- the tables ---- */

#define NODE_COLUMNS \
    "data_center text, host_id uuid, rack text, release_version text, schema_version uuid, tokens set<text>"
#define COLUMN_COLUMNS                                                                                        \
    "(keyspace_name text, table_name text, column_name text, clustering_order text, column_name_bytes blob, " \
    "kind text, position int, type text, PRIMARY KEY (keyspace_name, table_name, column_name))"
#define TEXT_MAP  "frozen<map<text, text>>"
#define TEXT_LIST "frozen<list<text>>"
#define OPTION_COLUMNS                                                                            \
    "bloom_filter_fp_chance double, caching " TEXT_MAP ", comment text, compaction " TEXT_MAP     \
    ", compression " TEXT_MAP                                                                     \
    ", crc_check_chance double, dclocal_read_repair_chance double, default_time_to_live int, "    \
    "extensions frozen<map<text, blob>>, gc_grace_seconds int, id uuid, max_index_interval int, " \
    "memtable_flush_period_in_ms int, min_index_interval int, read_repair_chance double, speculative_retry text"

static const struct {
    const char *definition;
    void (*produce)(struct system_rows *rows);
} definitions[] = {
    {"system.local (key text PRIMARY KEY, bootstrapped text, broadcast_address inet, cluster_name text, cql_version text, "
     "listen_address inet, native_protocol_version text, partitioner text, rpc_address inet, rpc_port int, " NODE_COLUMNS
     ")",
     local_rows},
    {"system.peers (peer inet PRIMARY KEY, preferred_ip inet, rpc_address inet, " NODE_COLUMNS ")", peer_rows},
    {"system.peers_v2 (peer inet, peer_port int, native_address inet, native_port int, preferred_ip inet, "
     "preferred_port int, " NODE_COLUMNS ", PRIMARY KEY (peer, peer_port))",
     peer_rows},
    {"system.\"IndexInfo\" (table_name text, index_name text, PRIMARY KEY (table_name, index_name))", built_index_rows},
    {"system.built_views (keyspace_name text, view_name text, status_replicated boolean, PRIMARY KEY (keyspace_name, view_name))",
     built_view_rows},
    {"system.size_estimates (keyspace_name text, table_name text, range_start text, range_end text, "
     "mean_partition_size bigint, partitions_count bigint, PRIMARY KEY (keyspace_name, table_name, range_start, range_end))"},
    {"system_schema.keyspaces (keyspace_name text PRIMARY KEY, durable_writes boolean, replication " TEXT_MAP ")",
     keyspace_rows},
    {"system_schema.tables (keyspace_name text, table_name text, flags frozen<set<text>>, " OPTION_COLUMNS
     ", PRIMARY KEY (keyspace_name, table_name))",
     table_rows},
    {"system_schema.columns " COLUMN_COLUMNS, column_rows},
    {"system_schema.types (keyspace_name text, type_name text, field_names " TEXT_LIST ", field_types " TEXT_LIST
     ", PRIMARY KEY (keyspace_name, type_name))",
     type_rows},
    {"system_schema.indexes (keyspace_name text, table_name text, index_name text, kind text, options " TEXT_MAP
     ", PRIMARY KEY (keyspace_name, table_name, index_name))",
     index_rows},
    {"system_schema.triggers (keyspace_name text, table_name text, trigger_name text, options " TEXT_MAP
     ", PRIMARY KEY (keyspace_name, table_name, trigger_name))"},
    {"system_schema.views (keyspace_name text, view_name text, base_table_id uuid, base_table_name text, "
     "include_all_columns boolean, where_clause text, " OPTION_COLUMNS ", PRIMARY KEY (keyspace_name, view_name))",
     view_rows},
    {"system_schema.functions (keyspace_name text, function_name text, argument_types " TEXT_LIST
     ", argument_names " TEXT_LIST ", body text, called_on_null_input boolean, language text, return_type text, "
     "PRIMARY KEY (keyspace_name, function_name, argument_types))"},
    {"system_schema.aggregates (keyspace_name text, aggregate_name text, argument_types " TEXT_LIST
     ", final_func text, "
     "initcond text, return_type text, state_func text, state_type text, PRIMARY KEY (keyspace_name, aggregate_name, argument_types))"},
    {CQL_VIRTUAL_SCHEMA ".keyspaces (keyspace_name text PRIMARY KEY)"},
    {CQL_VIRTUAL_SCHEMA
     ".tables (keyspace_name text, table_name text, comment text, PRIMARY KEY (keyspace_name, table_name))"},
    {CQL_VIRTUAL_SCHEMA ".columns " COLUMN_COLUMNS},
};

static void define_tables(struct cql_engine *engine)
{
    struct sql_error err;
    struct sql_context context = {.arena = &engine->system_arena, .error = &err};
    engine->system_tables = ARENA_ARRAY(context.arena, struct cql_table, ARRAY_COUNT(definitions) + 1);
    for (size_t i = 0; i < ARRAY_COUNT(definitions); i++) {
        struct cql_statement statement;
        bool ok = cql_parse(context.arena,
                            bytes_str(arena_printf(context.arena, "CREATE TABLE %s", definitions[i].definition)),
                            &statement, &err) &&
                  cql_define_table(&context, &(struct cql_keyspace){statement.name.keyspace}, &statement,
                                   &engine->system_tables[i]);
        ASSERT(ok);
        engine->system_tables[i].produce = definitions[i].produce;
    }
}

const struct cql_table *cql_system_tables(struct cql_engine *engine)
{
    if (engine->system_tables == NULL) define_tables(engine);
    return engine->system_tables;
}

const struct cql_table *cql_system_table(struct cql_engine *engine, const char *keyspace, const char *name)
{
    for (const struct cql_table *table = cql_system_tables(engine); table->name != NULL; table++)
        if (strcmp(table->keyspace, keyspace) == 0 && strcmp(table->name, name) == 0) return table;
    return NULL;
}

struct sorted_row {
    struct bytes key;
    const struct cql_cell *cells;
};

static int compare_rows(const void *a, const void *b)
{
    return bytes_compare(((const struct sorted_row *)a)->key, ((const struct sorted_row *)b)->key);
}

/* Drivers rely on the order of the key. */
static struct cql_cell *sort_rows(const struct system_rows *rows)
{
    struct arena *arena = rows->context->arena;
    size_t width = rows->table->column_count;
    struct sorted_row *sorted = ARENA_ARRAY(arena, struct sorted_row, rows->count);
    struct cql_cell *cells = ARENA_ARRAY(arena, struct cql_cell, rows->count * width);
    for (size_t i = 0; i < rows->count; i++) {
        struct buf key = {0};
        sorted[i].cells = rows->cells + i * width;
        for (size_t k = 0; k < rows->table->key_count; k++)
            cql_put_key(rows->table->columns[k].type, sorted[i].cells[k].value, false, &key);
        sorted[i].key = cql_take(arena, &key);
    }
    qsort(sorted, rows->count, sizeof *sorted, compare_rows);
    for (size_t i = 0; i < rows->count; i++) memcpy(cells + i * width, sorted[i].cells, width * sizeof *cells);
    return cells;
}

bool cql_system_rows(struct cql_request *request, const struct cql_table *table, struct cql_cell **out,
                     size_t *out_count)
{
    struct system_rows rows = {request, &request->context, table};
    if (table->produce != NULL) {
        if (!catalog_refresh(request->txn, request->context.error)) return false;
        table->produce(&rows);
    }
    *out = sort_rows(&rows);
    *out_count = rows.count;
    return true;
}
