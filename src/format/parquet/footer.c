/* footer.c - the schema and the row groups of a Parquet file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/parquet/parquet_internal.h"

enum { TAIL_BYTES = 64 << 10, FOOTER_BYTES_MAX = 64 << 20, NODES_MAX = 20000, NESTING_MAX = 60 };

/* A real column chunk takes more than 16 bytes of the footer. An empty one takes one byte there, and far more in memory. */
enum { CHUNKS_MAX = FOOTER_BYTES_MAX / 16 };

/* ---- the schema ---- */

static void read_logical_parameter(struct reader *in, struct thrift_field field, struct parquet_node *node)
{
    bool is_time = node->logical == LOGICAL_TIME || node->logical == LOGICAL_TIMESTAMP;
    if (node->logical == LOGICAL_DECIMAL && field.id == 1) node->scale = thrift_size(in, field);
    else if (node->logical == LOGICAL_DECIMAL && field.id == 2) node->precision = thrift_size(in, field);
    else if (node->logical == LOGICAL_INTEGER && field.id == 1) node->integer_bits = thrift_size(in, field);
    else if (node->logical == LOGICAL_INTEGER && field.id == 2) node->is_unsigned = thrift_integer(in, field) == 0;
    else if (is_time && field.id == 1) node->is_utc = thrift_integer(in, field) != 0;
    else if (is_time && field.id == 2 && thrift_struct(in, field))
        for (struct thrift_field unit = {0}; thrift_next(in, &unit); thrift_skip(in, unit))
            node->unit = (uint64_t)unit.id;
    else thrift_skip(in, field);
}

static void read_logical_type(struct reader *in, struct parquet_node *node)
{
    for (struct thrift_field choice = {0}; thrift_next(in, &choice) && thrift_struct(in, choice);) {
        node->logical = (uint64_t)choice.id;
        for (struct thrift_field field = {0}; thrift_next(in, &field);) read_logical_parameter(in, field, node);
    }
}

/* The annotation of older writers. Newer ones give a logical type too, which comes later and so prevails. */
static void apply_converted_type(uint64_t converted, struct parquet_node *node)
{
    enum { TIME_MILLIS = 7, UINT_8 = 11, INT_8 = 15, JSON = 19, INTERVAL = 21 };
    static const uint8_t plain[] = {LOGICAL_STRING, LOGICAL_MAP,     LOGICAL_MAP, LOGICAL_LIST,
                                    LOGICAL_ENUM,   LOGICAL_DECIMAL, LOGICAL_DATE};
    if (converted < TIME_MILLIS) {
        node->logical = plain[converted];
    } else if (converted < UINT_8) {
        node->logical = converted < TIME_MILLIS + 2 ? LOGICAL_TIME : LOGICAL_TIMESTAMP;
        node->unit = (converted - TIME_MILLIS) % 2 == 0 ? IN_MILLIS : IN_MICROS;
        node->is_utc = true;
    } else if (converted < JSON) {
        node->logical = LOGICAL_INTEGER;
        node->integer_bits = 8u << (converted - UINT_8) % 4;
        node->is_unsigned = converted < INT_8;
    } else if (converted == JSON) {
        node->logical = LOGICAL_JSON;
    } else if (converted == INTERVAL) {
        node->logical = LOGICAL_INTERVAL;
    }
}

static void read_element(struct arena *arena, struct reader *in, struct parquet_node *node)
{
    node->name = "";
    node->physical = UINT64_MAX;
    for (struct thrift_field field = {0}; thrift_next(in, &field);) {
        node->has_id |= field.id == 9;
        if (field.id == 1) node->physical = thrift_size(in, field);
        else if (field.id == 2) node->width = thrift_size(in, field);
        else if (field.id == 3) node->repetition = thrift_size(in, field);
        else if (field.id == 4) node->name = arena_string(arena, thrift_binary(in, field));
        else if (field.id == 5) node->child_count = thrift_size(in, field);
        else if (field.id == 6) apply_converted_type(thrift_size(in, field), node);
        else if (field.id == 7) node->scale = (uint64_t)thrift_integer(in, field);
        else if (field.id == 8) node->precision = (uint64_t)thrift_integer(in, field);
        else if (field.id == 9) node->id = (int64_t)thrift_integer(in, field);
        else if (field.id == 10 && thrift_struct(in, field)) read_logical_type(in, node);
        else thrift_skip(in, field);
    }
}

static uint32_t integer_type(const struct parquet_node *leaf)
{
    bool wide = leaf->physical == PHYSICAL_INT64;
    if (leaf->logical == LOGICAL_DATE && !wide) return TYPE_DATE;
    if (leaf->logical == LOGICAL_TIME) return TYPE_TIME;
    if (leaf->logical == LOGICAL_TIMESTAMP) return leaf->is_utc ? TYPE_TIMESTAMPTZ : TYPE_TIMESTAMP;
    if (wide) return leaf->is_unsigned ? TYPE_NUMERIC : TYPE_INT8;
    return leaf->is_unsigned ? TYPE_INT8 : TYPE_INT4;
}

static uint32_t sql_type(const struct parquet_node *leaf)
{
    if (leaf->physical == PHYSICAL_BOOLEAN) return TYPE_BOOL;
    if (leaf->physical == PHYSICAL_FLOAT) return TYPE_FLOAT4;
    if (leaf->physical == PHYSICAL_DOUBLE) return TYPE_FLOAT8;
    if (leaf->physical == PHYSICAL_INT96) return leaf->origin->is_spark ? TYPE_TIMESTAMPTZ : TYPE_TIMESTAMP;
    if (leaf->logical == LOGICAL_DECIMAL) return TYPE_NUMERIC;
    if (leaf->physical < PHYSICAL_BYTES) return integer_type(leaf);
    if (leaf->logical == LOGICAL_STRING || leaf->logical == LOGICAL_ENUM) return TYPE_TEXT;
    if (leaf->logical == LOGICAL_JSON) return TYPE_JSONB;
    if (leaf->logical == LOGICAL_FLOAT16 && leaf->width == 2) return TYPE_FLOAT4;
    if (leaf->logical == LOGICAL_INTERVAL && leaf->width == 12) return TYPE_INTERVAL;
    return leaf->logical == LOGICAL_UUID && leaf->width == 16 ? TYPE_UUID : TYPE_BYTEA;
}

static bool finish_leaf(struct parquet_node *leaf)
{
    static const uint8_t widths[] = {0, 4, 8, 12, 4, 8, 0};
    if (leaf->physical > PHYSICAL_FIXED) return false;
    if (leaf->physical != PHYSICAL_FIXED) leaf->width = widths[leaf->physical];
    else if (leaf->width == 0 || leaf->width > VALUE_BYTES_MAX) return false;
    leaf->type = sql_type(leaf);
    return leaf->logical != LOGICAL_DECIMAL || (leaf->precision <= 1000 && leaf->scale <= leaf->precision);
}

/* The fields of the footer that follow the schema, and that its meaning depends on. */
struct annotations {
    struct parquet_origin *origin;
    bool *ordered; /* for each leaf */
    size_t order_count;
    struct stated_scale {
        struct bytes column;
        uint64_t scale;
    } * scales; /* in the order of the columns */
    size_t scale_count;
};

struct schema_reader {
    struct arena *arena;
    struct reader *in;
    const struct annotations *annotations;
    size_t unclaimed; /* elements of the list that are not yet some node's children */
    size_t leaf_count;
};

/* The list has the nodes depth first. `parent` is NULL for the root. */
static void read_node(struct schema_reader *schema, const struct parquet_node *parent, unsigned depth,
                      struct parquet_node *node)
{
    struct reader *in = schema->in;
    read_element(schema->arena, in, node);
    if (node->child_count > schema->unclaimed || depth > NESTING_MAX || node->repetition > REPETITION_REPEATED)
        in->failed = true;
    if (in->failed) return;
    if (parent != NULL) {
        node->definition_level = parent->definition_level + (node->repetition != REPETITION_REQUIRED);
        node->repetition_level = parent->repetition_level + (node->repetition == REPETITION_REPEATED);
    }
    node->first_leaf = schema->leaf_count;
    if (node->child_count == 0 && parent != NULL) {
        const struct annotations *annotations = schema->annotations;
        node->origin = annotations->origin;
        node->is_ordered = node->first_leaf < annotations->order_count && annotations->ordered[node->first_leaf];
        schema->leaf_count++;
        if (!finish_leaf(node)) in->failed = true;
    }
    schema->unclaimed -= node->child_count;
    node->children = ARENA_ARRAY(schema->arena, struct parquet_node, node->child_count);
    for (size_t i = 0; i < node->child_count && !in->failed; i++)
        read_node(schema, node, depth + 1, &node->children[i]);
    node->leaf_count = schema->leaf_count - node->first_leaf;
}

static void read_schema(struct arena *arena, struct reader *in, size_t count, const struct annotations *annotations,
                        struct parquet_file *file)
{
    struct parquet_node *root = ARENA_NEW(arena, struct parquet_node);
    struct schema_reader schema = {arena, in, annotations, count - 1};
    if (count == 0 || count > NODES_MAX || file->root != NULL) in->failed = true;
    else read_node(&schema, NULL, 0, root);
    if (schema.unclaimed != 0) in->failed = true;
    if (in->failed) return;
    struct parquet_column *columns = ARENA_ARRAY(arena, struct parquet_column, root->child_count);
    for (size_t i = 0, scaled = 0; i < root->child_count; i++) {
        struct parquet_node *node = &root->children[i];
        if (scaled < annotations->scale_count &&
            bytes_equal(annotations->scales[scaled].column, bytes_str(node->name))) {
            uint64_t scale = annotations->scales[scaled++].scale;
            if (scale < node->scale && node->scale <= DECIMAL_DIGITS_MAX) node->padding = node->scale - scale;
        }
        bool nested = node->child_count != 0 || node->repetition == REPETITION_REPEATED;
        columns[i] = (struct parquet_column){node->name, nested ? TYPE_JSONB : node->type, -1};
        if (columns[i].type == TYPE_NUMERIC && node->logical == LOGICAL_DECIMAL && node->precision != 0)
            columns[i].typmod = (int32_t)(node->precision << 16 | (node->scale - node->padding)) + 4;
    }
    file->root = root;
    file->columns = columns;
    file->column_count = root->child_count;
}

/* ---- row groups ---- */

static void read_statistics(struct arena *arena, struct reader *in, struct parquet_chunk *chunk)
{
    for (struct thrift_field field = {0}; thrift_next(in, &field);) {
        if (field.id != 5 && field.id != 6) {
            if (field.id == 3) chunk->nulls = (uint64_t)thrift_integer(in, field);
            else thrift_skip(in, field);
            continue;
        }
        struct bytes bound = thrift_binary(in, field);
        *(field.id == 5 ? &chunk->max : &chunk->min) = bytes_of(arena_string(arena, bound), bound.n);
    }
}

static void read_chunk_metadata(struct arena *arena, struct reader *in, struct parquet_chunk *chunk)
{
    uint64_t dictionary_offset = 0;
    for (struct thrift_field field = {0}; thrift_next(in, &field);) {
        if (field.id == 4) chunk->codec = thrift_size(in, field);
        else if (field.id == 7) chunk->length = thrift_size(in, field);
        else if (field.id == 9) chunk->offset = thrift_size(in, field);
        else if (field.id == 11) dictionary_offset = thrift_size(in, field);
        else if (field.id == 12 && thrift_struct(in, field)) read_statistics(arena, in, chunk);
        else thrift_skip(in, field);
    }
    if (dictionary_offset != 0 && (dictionary_offset < chunk->offset || chunk->offset == 0))
        chunk->offset = dictionary_offset;
}

static void read_chunks(struct arena *arena, struct reader *in, size_t count, const struct parquet_file *file,
                        struct parquet_group *group)
{
    if (count != file->root->leaf_count || group->chunks != NULL) in->failed = true;
    if (in->failed) return;
    struct parquet_chunk *chunks = ARENA_ARRAY(arena, struct parquet_chunk, count);
    for (size_t i = 0; i < count; i++) {
        for (struct thrift_field field = {0}; thrift_next(in, &field);) {
            if (field.id == 3 && thrift_struct(in, field)) read_chunk_metadata(arena, in, &chunks[i]);
            else if (field.id == 1) in->failed |= thrift_binary(in, field).n != 0; /* the chunk is in another file */
            else thrift_skip(in, field);
        }
        if (chunks[i].offset >= file->source.size || chunks[i].length > file->source.size - chunks[i].offset)
            in->failed = true;
    }
    group->chunks = chunks;
    group->offset = count != 0 ? chunks[0].offset : 0;
}

static void read_groups(struct arena *arena, struct reader *in, size_t count, struct parquet_file *file)
{
    struct parquet_group *groups = NULL;
    if (file->root == NULL || file->groups != NULL || count * MAX(file->root->leaf_count, (size_t)1) > CHUNKS_MAX)
        in->failed = true;
    for (size_t i = 0; i < count && !in->failed; i++) {
        groups = arena_grow(arena, groups, i, sizeof *groups);
        for (struct thrift_field field = {0}; thrift_next(in, &field);) {
            if (field.id == 1) read_chunks(arena, in, thrift_struct_list(in, field), file, &groups[i]);
            else if (field.id == 3) groups[i].rows = thrift_size(in, field);
            else thrift_skip(in, field);
        }
        if (groups[i].chunks == NULL || groups[i].rows > UINT32_MAX) in->failed = true;
        file->rows += groups[i].rows;
    }
    file->groups = groups;
    file->group_count = count;
}

static void find_null_columns(struct parquet_file *file)
{
    for (size_t i = 0; i < file->column_count; i++) {
        const struct parquet_node *node = &file->root->children[i];
        bool only_nulls = node->child_count == 0 && node->repetition == REPETITION_OPTIONAL;
        for (size_t k = 0; only_nulls && node->logical != LOGICAL_NULL && k < file->group_count; k++)
            only_nulls = file->groups[k].chunks[node->first_leaf].nulls == file->groups[k].rows;
        file->columns[i].only_nulls = only_nulls;
    }
}

/* ---- annotations ---- */

static bool begins_with(struct bytes text, const char *start)
{
    return text.n >= strlen(start) && memcmp(text.p, start, strlen(start)) == 0;
}

/* Spark changed its calendar in 3.0, and for INT96 in 3.1. Later versions say so if they were told to use the old one. */
static void apply_key(struct arena *arena, struct bytes key, struct bytes value, struct annotations *out)
{
    struct parquet_origin *origin = out->origin;
    uint64_t scale;
    origin->is_spark |= begins_with(key, "org.apache.spark.");
    origin->julian_dates |= bytes_equal(key, BYTES_LIT("org.apache.spark.legacyDateTime"));
    origin->julian_int96 |= bytes_equal(key, BYTES_LIT("org.apache.spark.legacyINT96"));
    if (bytes_equal(key, BYTES_LIT("org.apache.spark.timeZone"))) origin->time_zone = arena_string(arena, value);
    if (bytes_equal(key, BYTES_LIT("org.apache.spark.version"))) {
        bool before_3 = begins_with(value, "1.") || begins_with(value, "2.");
        origin->julian_dates |= before_3;
        origin->julian_int96 |= before_3 || begins_with(value, "3.0.");
    }
    if (begins_with(key, SCALE_KEY) && bytes_to_u64(value, &scale) && out->scale_count < NODES_MAX) {
        out->scales = arena_grow(arena, out->scales, out->scale_count, sizeof *out->scales);
        out->scales[out->scale_count++] = (struct stated_scale){
            bytes_of(key.p + strlen(SCALE_KEY), key.n - strlen(SCALE_KEY)), scale};
    }
}

static void read_keys(struct arena *arena, struct reader *in, size_t count, struct annotations *out)
{
    for (size_t i = 0; i < count && !in->failed; i++) {
        struct bytes key = BYTES_LIT(""), value = BYTES_LIT("");
        for (struct thrift_field field = {0}; thrift_next(in, &field);) {
            if (field.id == 1) key = thrift_binary(in, field);
            else if (field.id == 2) value = thrift_binary(in, field);
            else thrift_skip(in, field);
        }
        if (!in->failed) apply_key(arena, key, value, out);
    }
}

static void read_orders(struct arena *arena, struct reader *in, size_t count, struct annotations *out)
{
    if (count > NODES_MAX || out->ordered != NULL) in->failed = true;
    if (in->failed) return;
    out->ordered = ARENA_ARRAY(arena, bool, count + 1);
    out->order_count = count;
    for (size_t i = 0; i < count; i++)
        for (struct thrift_field choice = {0}; thrift_next(in, &choice); thrift_skip(in, choice))
            out->ordered[i] = choice.id == 1;
}

/* ---- the file ---- */

static bool fetch_footer(struct sql_context *context, struct parquet_source source, struct buf *tail, struct bytes *out)
{
    uint64_t length = MIN(source.size, (uint64_t)TAIL_BYTES);
    if (!source.read(source.ctx, source.size - length, length, tail, context->error)) return false;
    struct bytes magic = length >= 12 ? bytes_of(tail->p + tail->n - 4, 4) : (struct bytes){0};
    if (bytes_equal(magic, BYTES_LIT("PARE"))) return sql_unsupported(context->error, "encrypted Parquet");
    if (magic.n == 0 || !bytes_equal(magic, PARQUET_MAGIC))
        return sql_fail(context->error, "22P04", "this is not a Parquet file, or its end is missing");
    length = (uint64_t)get_u32(magic.p - 4) + 8;
    if (length > source.size) return parquet_damaged(context, "the footer is longer than the file");
    if (length > FOOTER_BYTES_MAX)
        return sql_fail(context->error, "54000", "the Parquet footer is larger than %d MiB", FOOTER_BYTES_MAX >> 20);
    if (length > tail->n) {
        buf_clear(tail);
        if (!source.read(source.ctx, source.size - length, length, tail, context->error)) return false;
    }
    *out = bytes_of(tail->p + tail->n - length, length - 8);
    return true;
}

bool parquet_open(struct sql_context *context, struct parquet_source source, struct parquet_file *out)
{
    struct buf tail = {0};
    struct bytes footer = {0};
    bool ok = fetch_footer(context, source, &tail, &footer);
    struct reader in = reader_of(footer);
    *out = (struct parquet_file){source};
    struct annotations annotations = {ARENA_NEW(context->arena, struct parquet_origin)};
    out->notices = annotations.origin->notices = ARENA_NEW(context->arena, struct notices);
    for (struct thrift_field field = {0}; ok && thrift_next(&in, &field);) {
        if (field.id == 5) read_keys(context->arena, &in, thrift_struct_list(&in, field), &annotations);
        else if (field.id == 6) annotations.origin->is_duckdb = begins_with(thrift_binary(&in, field), "DuckDB");
        else if (field.id == 7) read_orders(context->arena, &in, thrift_struct_list(&in, field), &annotations);
        else thrift_skip(&in, field);
    }
    if (!in.failed) in = reader_of(footer);
    for (struct thrift_field field = {0}; ok && thrift_next(&in, &field);) {
        if (field.id == 2) read_schema(context->arena, &in, thrift_struct_list(&in, field), &annotations, out);
        else if (field.id == 4) read_groups(context->arena, &in, thrift_struct_list(&in, field), out);
        else thrift_skip(&in, field);
    }
    if (ok && !in.failed) find_null_columns(out);
    buf_deinit(&tail);
    return ok && ((!in.failed && out->root != NULL) || parquet_damaged(context, "the footer can't be decoded"));
}

static bool read_bound(struct sql_context *context, const struct parquet_node *leaf, struct bytes stored,
                       struct value *out)
{
    struct value_decoder decoder = {leaf};
    if (stored.p == NULL) return false;
    if (leaf->type == TYPE_TEXT) {
        *out = value_bytes(stored);
        return true;
    }
    return stored.n == leaf->width && values_begin(context, &decoder, PAGE_PLAIN, stored) &&
           values_read(context, &decoder, out, 1);
}

/* The bounds of floats leave out NaN, which SQL sorts last. INT96 and intervals have no defined order. The change from
 * Spark's legacy calendar does not keep the order of timestamps around a leap day that only that calendar has. */
bool parquet_bounds(struct sql_context *context, const struct parquet_file *file, size_t group, size_t column,
                    struct value *out_min, struct value *out_max)
{
    const struct parquet_node *leaf = &file->root->children[column];
    const struct parquet_chunk *chunk = &file->groups[group].chunks[leaf->first_leaf];
    uint32_t type = file->columns[column].type;
    if (type == TYPE_JSONB || type == TYPE_FLOAT4 || type == TYPE_FLOAT8 || type == TYPE_INTERVAL ||
        leaf->physical == PHYSICAL_INT96 || !leaf->is_ordered ||
        (type == TYPE_TIMESTAMPTZ && leaf->origin->julian_dates))
        return false;
    struct sql_error ignored;
    struct sql_context quiet = *context;
    quiet.error = &ignored;
    return read_bound(&quiet, leaf, chunk->min, out_min) && read_bound(&quiet, leaf, chunk->max, out_max);
}
