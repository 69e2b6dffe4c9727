/* cql_frame_fuzz.c - any bytes as a frame, as a statement on a table of many types, and as values, text and JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/exec/cql_catalog.h"
#include "cql/plan/cql_plan.h"
#include "cql/value/cql_history.h"
#include "cql/value/cql_sql.h"
#include "data/request_kinds.h"
#include "scalar/value/scalar.h"
#include "sql/built_in/built_in.h"
#include "wire/cql/cql_frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char schema[] =
    "CREATE TYPE u (a int, b frozen<list<text>>);"
    "CREATE TABLE t (p int, q text, c varint, d timeuuid, s int STATIC, l list<decimal>, m map<date, duration>, "
    "e set<frozen<tuple<inet, time>>>, u u, f float, g double, h timestamp, i blob, j boolean, k uuid, n tinyint, "
    "o ascii, PRIMARY KEY ((p, q), c, d)) WITH CLUSTERING ORDER BY (c DESC);"
    "CREATE INDEX ON t (f) USING 'sai';"
    "CREATE INDEX ON t (q) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false', 'normalize': 'true', 'ascii': 'true'};"
    "CREATE INDEX ON t (o) USING 'org.apache.cassandra.index.sasi.SASIIndex' WITH OPTIONS = {'mode': 'CONTAINS', "
    "'analyzer_class': 'org.apache.cassandra.index.sasi.analyzer.DelimiterAnalyzer'}";

static void no_randomness(struct sql_context *context, void *out, size_t size) { memset(out, 0, size); }
static int64_t no_time(struct sql_context *context) { return 0; }

/* What is accepted must be valid, and can be printed and stored. */
static void use_value(struct sql_context *context, const struct cql_type *type, struct bytes value)
{
    struct buf out = {0};
    struct bytes checked;
    ASSERT(cql_check(context, type, value, &checked) && cql_compare(type, value, checked) == 0);
    cql_put_json(context->arena, type, value, &out);
    cql_put_key(type, value, true, &out);
    buf_deinit(&out);
    struct value stored = cql_cell_store(context->arena, type, (struct cql_cell){value});
    ASSERT(bytes_equal(cql_cell_read(context->arena, type, stored, 0).value, value));
}

/* Any bytes as a stored cell can be merged and stored again. */
static void read_stored(struct sql_context *context, const struct cql_type *type, struct bytes input)
{
    struct cql_history history;
    struct cql_cell cell = cql_cell_read(context->arena, type, value_bytes(input), 0);
    if (!cql_history_read(context, type, cell, &history) || !cql_history_merge(context, &history)) return;
    cql_history_settle(context->arena, &history, CQL_NO_TIMESTAMP, 1, 0);
    cql_cell_store(context->arena, type, cql_history_cell(context->arena, &history));
}

static void compress_and_expand(struct arena *arena, enum cql_compression compression, struct bytes input)
{
    size_t claimed = cql_expanded_size(compression, input);
    if (claimed < 1 << 20) cql_expand(compression, input, arena_alloc(arena, claimed));
    struct buf compressed = {0};
    uint8_t *expanded = arena_alloc(arena, input.n);
    cql_compress(compression, input, &compressed);
    ASSERT(cql_expanded_size(compression, buf_view(&compressed)) == input.n);
    ASSERT(cql_expand(compression, buf_view(&compressed), expanded) && memcmp(expanded, input.p, input.n) == 0);
    buf_deinit(&compressed);
}

static void read_as(struct sql_context *context, const struct cql_type *type, struct bytes input)
{
    struct bytes value;
    read_stored(context, type, input);
    if (cql_check(context, type, input, &value)) use_value(context, type, value);
    if (sql_check_utf8(input, context->error) && cql_from_json(context, type, input, &value))
        use_value(context, type, value);
    if (cql_is_native(type) && cql_from_text(context, type, input, &value)) use_value(context, type, value);
    for (size_t i = 0; i < type->part_count; i++) read_as(context, type->parts[i], input);
}

static void evaluate(struct sql_context *context, const struct cql_statement *statement)
{
    struct scope scope = {*context, .arguments = ARENA_ARRAY(context->arena, struct bytes, statement->marker_count),
                          .row = ARENA_ARRAY(context->arena, struct cql_cell, statement->table->column_count)};
    struct operand *operands;
    struct cql_spans spans;
    struct bytes value;
    if (statement->json_row != NULL) return;
    for (size_t i = 0; i < statement->selector_count && statement->selection->aggregate_count == 0; i++)
        cql_evaluate(&scope, &statement->selectors[i].term, &value);
    for (size_t i = 0; i < statement->change_count; i++) cql_evaluate(&scope, &statement->changes[i].value, &value);
    if (cql_evaluate_operands(&scope, statement->where, statement->where_count, &operands))
        cql_spans_of(&scope, statement, operands, true, true, &spans);
}

static void define_view_or_index(struct binder binder, struct cql_statement *statement)
{
    struct sql_context *context = &binder.context;
    struct cql_table base = *binder.table, table;
    struct cql_view view;
    struct cql_index index;
    struct buf text = {0};
    if (statement->definition.target == TARGET_INDEX) {
        if (!cql_define_index(context, &base, statement, &index)) return;
        index.name = "i";
        base.indexes = &index;
    } else {
        if (!cql_define_view(context, binder.keyspace, &base, statement, &view) ||
            !cql_define_view_table(context, &base, &view, statement, &table))
            return;
        base.views = &view;
    }
    base.index_count = base.indexes == &index;
    base.view_count = base.views == &view;
    cql_put_table_text(&base, &text);
    cql_parse_script(context->arena, cql_take(context->arena, &text), statement, context->error);
}

static void run_text(struct binder binder, struct bytes text)
{
    struct cql_statement statement;
    struct cql_table table;
    int64_t replicas;
    if (!cql_parse(binder.context.arena, text, &statement, binder.context.error)) return;
    binder.marker_count = statement.marker_count;
    binder.markers = ARENA_ARRAY(binder.context.arena, struct cql_marker, statement.marker_count);
    if (statement.kind < STATEMENT_BATCH &&
        (statement.kind == STATEMENT_SELECT ? cql_bind_select : cql_bind_modification)(&binder, &statement))
        evaluate(&binder.context, &statement);
    if (statement.kind != STATEMENT_CREATE) return;
    if (statement.definition.target == TARGET_TABLE)
        cql_define_table(&binder.context, binder.keyspace, &statement, &table);
    else if (statement.definition.target >= TARGET_INDEX) define_view_or_index(binder, &statement);
    else cql_check_keyspace_options(&binder.context, "k", &statement.definition.options, &replicas);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sql_register_built_ins(cql_functions);
    static const struct sql_hooks hooks = {.random = no_randomness, .clock_us = no_time};
    struct bytes input = size != 0 ? bytes_of(data, size) : BYTES_LIT("");
    struct arena arena = {0};
    struct sql_error err;
    struct sql_context context = {.arena = &arena, .error = &err, .hooks = &hooks};
    struct cql_statement script;
    const struct cql_type *type;
    struct cql_keyspace keyspace = {.name = "k", .types = &type};
    struct cql_table table;
    struct cql_frame frame;
    ASSERT(cql_parse_script(&arena, bytes_str(schema), &script, &err) &&
           cql_define_type(&context, &keyspace, NULL, script.children, &type));
    keyspace.type_count = 1;
    ASSERT(cql_define_table(&context, &keyspace, &script.children[1], &table));
    table.indexes = ARENA_ARRAY(&arena, struct cql_index, script.child_count);
    for (size_t i = 2; i < script.child_count; i++)
        ASSERT(cql_define_index(&context, &table, &script.children[i], &table.indexes[table.index_count++]));

    if (size >= CQL_HEADER_BYTES) cql_frame_parse(&arena, input, &frame, &err);
    run_text((struct binder){context, &keyspace, &table}, input);
    struct kind_text shape;
    cql_shape(input, &shape);
    cql_type_read(&arena, input);
    compress_and_expand(&arena, COMPRESSION_LZ4, input);
    compress_and_expand(&arena, COMPRESSION_SNAPPY, input);
    for (size_t i = 0; i < table.column_count; i++) read_as(&context, table.columns[i].type, input);
    arena_deinit(&arena);
    return 0;
}
