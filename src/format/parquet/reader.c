/* reader.c - the rows of one row group.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each entry of a leaf has two levels. The definition level counts its optional and repeated ancestors that are present,
 * and the repetition level tells which list it continues (Melnik et al., "Dremel", 2010). */
#include <math.h>

#include "base/mem.h"
#include "format/parquet/parquet_internal.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"

enum { NESTED_BYTES_MAX = 32 << 20, NESTED_ENTRIES_MAX = 1 << 24, BATCH_BYTES = 8 << 20, HELD_BYTES_MAX = 1 << 30 };

struct leaf_reader {
    struct page_reader pages;
    bool peeked, ended; /* of a leaf in a nested column: the levels of its next entry are known; it has none */
    uint32_t definition, repetition;
};

struct parquet_reader {
    const struct parquet_file *file;
    uint64_t rows_left;
    size_t *columns, column_count;
    struct leaf_reader **leaves; /* for each leaf of the file; NULL where it is not read */
    struct sql_context *context;
    struct jsonb_writer json;
    size_t entries; /* of the nested value in `json` */
    struct buf text;
    size_t held_bytes; /* by the pages of all leaves */
};

static bool is_nested(const struct parquet_node *node)
{
    return node->child_count != 0 || node->repetition == REPETITION_REPEATED;
}

static const struct parquet_node *column_node(const struct parquet_reader *reader, size_t position)
{
    return &reader->file->root->children[reader->columns[position]];
}

static bool short_column(struct sql_context *context)
{
    return parquet_damaged(context, "a column has too few values");
}

static size_t held_by(const struct page_reader *pages)
{
    return pages->input.cap + pages->page.cap + pages->dictionary_arena.bytes;
}

/* Each page has a limit of its own, but a file has many columns. */
static bool advance(struct parquet_reader *reader, struct page_reader *pages)
{
    if (pages->left != 0) return true;
    reader->held_bytes -= held_by(pages);
    bool ok = pages_advance(reader->context, pages);
    reader->held_bytes += held_by(pages);
    if (!ok || reader->held_bytes <= HELD_BYTES_MAX) return ok;
    sql_error_set(reader->context->error, "54000", "the Parquet pages of these columns need more than %d MiB of memory",
                  HELD_BYTES_MAX >> 20);
    return sql_hint(reader->context->error, "Select fewer columns, or write the file with smaller row groups.");
}

/* ---- plain columns ---- */

static bool read_flat(struct sql_context *context, struct page_reader *pages, struct value *out, size_t rows)
{
    uint32_t defined[PARQUET_BATCH_ROWS];
    size_t present = rows;
    pages->left -= rows;
    if (pages->values.leaf->definition_level == 0) return values_read(context, &pages->values, out, rows);
    struct run_decoder *levels = &pages->definitions;
    if (!levels->packed && levels->value == 1 && levels->left >= rows) {
        levels->left -= rows;
        return values_read(context, &pages->values, out, rows);
    }
    if (!runs_read(levels, defined, rows)) return short_column(context);
    for (size_t i = 0; i < rows; i++) present -= defined[i] == 0;
    if (!values_read(context, &pages->values, out, present)) return false;
    for (size_t i = rows; i-- > 0 && present <= i;) out[i] = defined[i] != 0 ? out[--present] : value_null();
    return true;
}

/* ---- nested columns ---- */

static bool peek(struct parquet_reader *reader, struct leaf_reader *leaf)
{
    struct page_reader *pages = &leaf->pages;
    if (leaf->peeked) return true;
    if (!advance(reader, pages)) return false;
    leaf->peeked = true;
    leaf->ended = pages->left == 0;
    leaf->definition = leaf->repetition = 0;
    if (leaf->ended) return true;
    pages->left--;
    return ((pages->definitions.bits == 0 || runs_read(&pages->definitions, &leaf->definition, 1)) &&
            (pages->repetitions.bits == 0 || runs_read(&pages->repetitions, &leaf->repetition, 1))) ||
           short_column(reader->context);
}

/* The value lives until the leaf is next looked at. */
static bool take(struct parquet_reader *reader, struct leaf_reader *leaf, struct value *out)
{
    if (!peek(reader, leaf)) return false;
    if (leaf->ended) return short_column(reader->context);
    if (++reader->entries > NESTED_ENTRIES_MAX || reader->json.bytes.n > NESTED_BYTES_MAX)
        return sql_fail(reader->context->error, "54000", "a nested Parquet value is larger than %d MiB",
                        NESTED_BYTES_MAX >> 20);
    leaf->peeked = false;
    *out = value_null();
    return leaf->definition != leaf->pages.values.leaf->definition_level ||
           values_read(reader->context, &leaf->pages.values, out, 1);
}

/* If the node is absent here, takes the one entry that each of its leaves has for it. */
static bool take_absent(struct parquet_reader *reader, const struct parquet_node *node, bool *out_absent)
{
    struct leaf_reader *first = reader->leaves[node->first_leaf];
    struct value ignored;
    if (!peek(reader, first)) return false;
    *out_absent = first->definition < node->definition_level;
    for (size_t i = 0; *out_absent && i < node->leaf_count; i++)
        if (!take(reader, reader->leaves[node->first_leaf + i], &ignored)) return false;
    return true;
}

/* Leaves the value in reader->text. */
static bool format_scalar(struct parquet_reader *reader, uint32_t type, struct value value)
{
    buf_clear(&reader->text);
    if (type != TYPE_TIMESTAMP && type != TYPE_TIMESTAMPTZ)
        return value_to_text(reader->context, type, value, &reader->text);
    datetime_format(reader->context, type, value, true, &reader->text);
    return true;
}

static bool put_scalar(struct parquet_reader *reader, const struct parquet_node *leaf)
{
    struct jsonb_writer *json = &reader->json;
    struct value value;
    uint32_t type = leaf->shown_type != TYPE_NONE ? leaf->shown_type : leaf->type;
    if (!take(reader, reader->leaves[leaf->first_leaf], &value) ||
        (type != leaf->type && !value_cast(reader->context, leaf->type, type, -1, CAST_ASSIGNMENT, value, &value)))
        return false;
    if (value.null) jsonb_put_constant(json, JSON_KIND_NULL);
    else if (type == TYPE_BOOL) jsonb_put_constant(json, value.i != 0 ? JSON_KIND_TRUE : JSON_KIND_FALSE);
    else if (type == TYPE_INT4 || type == TYPE_INT8 || type == TYPE_NUMERIC) jsonb_put_number(json, value);
    else if (type == TYPE_JSONB) jsonb_put_node(json, value_view(value));
    else if (!format_scalar(reader, type, value)) return false;
    else if ((type == TYPE_FLOAT4 || type == TYPE_FLOAT8) && isfinite(value.f))
        return jsonb_put_parsed(reader->context, json, buf_view(&reader->text));
    else jsonb_put_string(json, buf_view(&reader->text));
    return true;
}

static bool put_node(struct parquet_reader *reader, const struct parquet_node *node);
static bool put_present(struct parquet_reader *reader, const struct parquet_node *node);

static bool put_occurrence(struct parquet_reader *reader, const struct parquet_node *node, enum occurrence kind)
{
    struct value key;
    if (kind != OCCURRENCE_MAP_ENTRY) {
        jsonb_member(&reader->json, BYTES_LIT(""));
        return kind == OCCURRENCE_ITSELF ? put_present(reader, node) : put_node(reader, &node->children[0]);
    }
    if (!take(reader, reader->leaves[node->first_leaf], &key)) return false;
    if (key.null) return parquet_damaged(reader->context, "the key of a map is NULL");
    if (!format_scalar(reader, node->children[0].type, key)) return false;
    jsonb_member(&reader->json, buf_view(&reader->text));
    return put_node(reader, &node->children[1]);
}

static bool put_repeated(struct parquet_reader *reader, const struct parquet_node *node, enum occurrence kind)
{
    struct leaf_reader *first = reader->leaves[node->first_leaf];
    bool done;
    if (!take_absent(reader, node, &done)) return false;
    struct jsonb_container container = jsonb_open(&reader->json,
                                                  kind == OCCURRENCE_MAP_ENTRY ? JSON_KIND_OBJECT : JSON_KIND_ARRAY);
    for (; !done; done = first->repetition < node->repetition_level)
        if (!put_occurrence(reader, node, kind) || !peek(reader, first)) return false;
    jsonb_close(&reader->json, container);
    return true;
}

/* Lists of older writers have two levels, where the repeated node is the element. */
enum occurrence parquet_occurrence(const struct parquet_node *parent, const struct parquet_node *repeated)
{
    if (parent->logical == LOGICAL_MAP)
        return repeated->child_count == 2 && !is_nested(&repeated->children[0]) ? OCCURRENCE_MAP_ENTRY
                                                                                : OCCURRENCE_ITSELF;
    size_t length = strlen(parent->name);
    bool is_tuple = strncmp(repeated->name, parent->name, length) == 0 &&
                    strcmp(repeated->name + length, "_tuple") == 0;
    bool is_element = repeated->child_count != 1 || repeated->children[0].repetition == REPETITION_REPEATED ||
                      is_tuple || strcmp(repeated->name, "array") == 0;
    return is_element ? OCCURRENCE_ITSELF : OCCURRENCE_ONLY_CHILD;
}

struct parquet_node *parquet_repeated_child(const struct parquet_node *node)
{
    bool is_collection = (node->logical == LOGICAL_LIST || node->logical == LOGICAL_MAP) && node->child_count == 1;
    return is_collection && node->children[0].repetition == REPETITION_REPEATED ? &node->children[0] : NULL;
}

/* Its leaves have to keep step with the others. */
static bool pass_over(struct parquet_reader *reader, const struct parquet_node *node)
{
    struct jsonb_writer kept = reader->json;
    reader->json = (struct jsonb_writer){0};
    bool ok = put_node(reader, node);
    buf_deinit(&reader->json.bytes);
    buf_deinit(&reader->json.members);
    reader->json = kept;
    return ok;
}

static bool put_present(struct parquet_reader *reader, const struct parquet_node *node)
{
    const struct parquet_node *repeated = parquet_repeated_child(node);
    if (node->child_count == 0) return put_scalar(reader, node);
    if (repeated != NULL) return put_repeated(reader, repeated, parquet_occurrence(node, repeated));
    struct jsonb_container container = jsonb_open(&reader->json, JSON_KIND_OBJECT);
    for (size_t i = 0; i < node->added_count; i++) {
        jsonb_member(&reader->json, bytes_str(node->added[i]));
        jsonb_put_constant(&reader->json, JSON_KIND_NULL);
    }
    for (size_t i = 0; i < node->child_count; i++) {
        if (node->is_matched && node->children[i].shown_name == NULL) {
            if (!pass_over(reader, &node->children[i])) return false;
            continue;
        }
        struct bytes name = bytes_str(node->is_matched ? node->children[i].shown_name : node->children[i].name);
        if (!sql_check_utf8(name, reader->context->error)) return false;
        jsonb_member(&reader->json, name);
        if (!put_node(reader, &node->children[i])) return false;
    }
    jsonb_close(&reader->json, container);
    return true;
}

static bool put_node(struct parquet_reader *reader, const struct parquet_node *node)
{
    bool absent;
    if (node->repetition == REPETITION_REPEATED) return put_repeated(reader, node, OCCURRENCE_ITSELF);
    if (!take_absent(reader, node, &absent)) return false;
    if (absent) jsonb_put_constant(&reader->json, JSON_KIND_NULL);
    return absent || put_present(reader, node);
}

static bool read_nested(struct parquet_reader *reader, const struct parquet_node *node, struct value *out)
{
    reader->json = (struct jsonb_writer){0};
    reader->entries = 0;
    bool ok = put_node(reader, node);
    if (!jsonb_finish(reader->context, ok, &reader->json, out)) return false;
    if (jsonb_kind(value_view(*out)) == JSON_KIND_NULL) *out = value_null();
    return true;
}

/* ---- the reader ---- */

static void open_leaves(struct parquet_reader *reader, const struct parquet_group *group,
                        const struct parquet_node *node)
{
    for (size_t i = 0; i < node->child_count; i++) open_leaves(reader, group, &node->children[i]);
    if (node->child_count != 0) return;
    struct leaf_reader *leaf = mem_alloc(sizeof *leaf);
    *leaf = (struct leaf_reader){.pages = {&reader->file->source, &group->chunks[node->first_leaf], {node}}};
    ASSERT(reader->leaves[node->first_leaf] == NULL);
    reader->leaves[node->first_leaf] = leaf;
}

struct parquet_reader *parquet_reader_new(const struct parquet_file *file, size_t group, const size_t *columns,
                                          size_t count)
{
    struct parquet_reader *reader = mem_alloc(sizeof *reader);
    *reader = (struct parquet_reader){file, file->groups[group].rows, mem_alloc((count + 1) * sizeof *columns), count,
                                      mem_zalloc((file->root->leaf_count + 1) * sizeof(struct leaf_reader *))};
    for (size_t i = 0; i < count; i++) {
        reader->columns[i] = columns[i];
        open_leaves(reader, &file->groups[group], column_node(reader, i));
    }
    return reader;
}

/* A batch ends where a page of any plain column does, so that its values can stay in the pages. */
bool parquet_read(struct parquet_reader *reader, struct sql_context *context, struct value *const *out, size_t rows_max,
                  size_t *out_rows)
{
    size_t rows = MIN(MIN(rows_max, (size_t)PARQUET_BATCH_ROWS), reader->rows_left), nested = 0;
    reader->context = context;
    for (size_t i = 0; i < reader->column_count && rows != 0; i++) {
        struct page_reader *pages = &reader->leaves[column_node(reader, i)->first_leaf]->pages;
        nested += is_nested(column_node(reader, i));
        if (is_nested(column_node(reader, i))) continue;
        if (!advance(reader, pages)) return false;
        if (pages->left == 0) return short_column(context);
        rows = MIN(rows, pages->left);
    }
    size_t bytes_before = context->arena->bytes;
    for (size_t row = 0; nested != 0 && row < rows; row++) {
        for (size_t i = 0; i < reader->column_count; i++)
            if (is_nested(column_node(reader, i)) && !read_nested(reader, column_node(reader, i), &out[i][row]))
                return false;
        if (context->arena->bytes > bytes_before + BATCH_BYTES) rows = row + 1;
    }
    for (size_t i = 0; i < reader->column_count && rows != 0; i++) {
        const struct parquet_node *node = column_node(reader, i);
        if (!is_nested(node) && !read_flat(context, &reader->leaves[node->first_leaf]->pages, out[i], rows))
            return false;
    }
    reader->rows_left -= rows;
    *out_rows = rows;
    return true;
}

static bool read_unpacked(struct parquet_reader *reader, struct sql_context *context, struct packed_column *const *out,
                          size_t *out_rows)
{
    struct value **values = ARENA_ARRAY(context->arena, struct value *, reader->column_count);
    for (size_t i = 0; i < reader->column_count; i++) {
        values[i] = arena_alloc(context->arena, PARQUET_BATCH_ROWS * sizeof(struct value));
        *out[i] = packed_column_of(values[i]);
    }
    return parquet_read(reader, context, values, PARQUET_BATCH_ROWS, out_rows);
}

bool parquet_read_packed(struct parquet_reader *reader, struct sql_context *context, struct packed_column *const *out,
                         size_t *out_rows)
{
    size_t rows = MAX(BATCH_BYTES / sizeof(struct value) / (reader->column_count + 1), (size_t)PARQUET_BATCH_ROWS);
    rows = MIN(MIN(rows, (size_t)PACKED_ROWS_MAX) / 8 * 8, reader->rows_left);
    reader->context = context;
    for (size_t i = 0; i < reader->column_count && rows != 0; i++) {
        struct page_reader *pages = &reader->leaves[column_node(reader, i)->first_leaf]->pages;
        if (is_nested(column_node(reader, i))) return read_unpacked(reader, context, out, out_rows);
        if (!advance(reader, pages) || !sql_keep_going(context)) return false;
        if (pages->left == 0) return short_column(context);
        rows = MIN(page_is_compact(pages) ? rows : MIN(rows, (size_t)PARQUET_BATCH_ROWS), pages->left);
    }
    for (size_t i = 0; i < reader->column_count && rows != 0; i++)
        if (!page_pack(context, &reader->leaves[column_node(reader, i)->first_leaf]->pages, rows, out[i]) ||
            !sql_keep_going(context))
            return false;
    reader->rows_left -= rows;
    *out_rows = rows;
    return true;
}

void parquet_reader_free(struct parquet_reader *reader)
{
    if (reader == NULL) return;
    for (size_t i = 0; i < reader->file->root->leaf_count; i++) {
        if (reader->leaves[i] != NULL) pages_deinit(&reader->leaves[i]->pages);
        mem_free(reader->leaves[i]);
    }
    buf_deinit(&reader->text);
    mem_free((void *)reader->leaves);
    mem_free(reader->columns);
    mem_free(reader);
}
