/* writer.c - writes Parquet: optional columns without nesting, in plain pages.
 * SPDX-License-Identifier: Apache-2.0 */
#include <snappy-c.h>

#include "base/compress.h"
#include "base/mem.h"
#include "env/fiber_pages.h"
#include "format/parquet/parquet_internal.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"

enum {
    GROUP_BYTES = 32 << 20, /* of rows in memory */
    PAGE_BYTES = 512 << 10,
    BOUND_BYTES_MAX = 64,
    OPEN_SCALE =
        20, /* of a numeric that has no scale: that of most quotients, with room for 18 digits before the point */
};

/* The scales at which a decimal can hold some values. */
struct scale_range {
    int least, most;
};

struct written_column {
    struct parquet_node leaf; /* its `type` is that of the values below */
    bool has_open_scale;
    int value_scale;           /* with an open scale: the largest among the values */
    struct scale_range scales; /* that are still possible */
    struct value next;         /* of the row that is being checked */
    struct scale_range next_scales;
    struct buf values; /* of struct value, for the current row group */
};

struct parquet_writer {
    const struct parquet_column *given;
    struct written_column *columns;
    size_t column_count;
    enum codec codec;
    struct arena arena; /* of the current row group */
    size_t group_rows, group_count;
    uint64_t rows, offset;
    struct buf groups; /* their part of the footer */
    struct buf page, plain, packed;
};

static struct parquet_node leaf_for(const struct parquet_column *column)
{
    struct parquet_node leaf = {.name = column->name, .type = column->type, .physical = PHYSICAL_BYTES};
    switch (column->type) {
    case TYPE_BOOL: leaf.physical = PHYSICAL_BOOLEAN; break;
    case TYPE_INT2:
    case TYPE_INT4: leaf.physical = PHYSICAL_INT32; break;
    case TYPE_INT8: leaf.physical = PHYSICAL_INT64; break;
    case TYPE_FLOAT4: leaf.physical = PHYSICAL_FLOAT; break;
    case TYPE_FLOAT8: leaf.physical = PHYSICAL_DOUBLE; break;
    case TYPE_DATE: leaf.physical = PHYSICAL_INT32, leaf.logical = LOGICAL_DATE; break;
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ: leaf.physical = PHYSICAL_INT64, leaf.logical = LOGICAL_TIMESTAMP; break;
    case TYPE_NUMERIC:
        leaf.physical = PHYSICAL_FIXED, leaf.logical = LOGICAL_DECIMAL, leaf.precision = DECIMAL_DIGITS_MAX;
        break;
    case TYPE_BYTEA: break;
    default:
        leaf.type = TYPE_TEXT,
        leaf.logical = column->type == TYPE_JSONB || column->type == TYPE_JSON ? LOGICAL_JSON : LOGICAL_STRING;
    }
    return leaf;
}

struct parquet_writer *parquet_writer_new(const struct parquet_column *columns, size_t count, enum parquet_codec codec)
{
    static const enum codec codecs[] = {CODEC_SNAPPY, CODEC_ZSTD, CODEC_GZIP, CODEC_NONE};
    struct parquet_writer *writer = mem_alloc(sizeof *writer);
    *writer = (struct parquet_writer){columns, mem_zalloc((count + 1) * sizeof *writer->columns), count, codecs[codec]};
    for (size_t i = 0; i < count; i++) {
        struct written_column *column = &writer->columns[i];
        column->leaf = leaf_for(&columns[i]);
        if (columns[i].type != TYPE_NUMERIC) continue;
        int precision = numeric_modifier_precision(columns[i].typmod),
            scale = numeric_modifier_scale(columns[i].typmod);
        column->has_open_scale = columns[i].typmod < 0 || precision > DECIMAL_DIGITS_MAX || scale < 0 ||
                                 scale > precision;
        column->leaf.scale = OPEN_SCALE;
        column->scales = (struct scale_range){0, DECIMAL_DIGITS_MAX};
        if (column->has_open_scale) continue;
        column->scales = (struct scale_range){scale, scale};
        column->leaf.precision = (uint64_t)precision;
        column->leaf.scale = (uint64_t)scale;
        if (precision <= 18) column->leaf.physical = PHYSICAL_INT64;
    }
    return writer;
}

void parquet_writer_free(struct parquet_writer *writer)
{
    if (writer == NULL) return;
    for (size_t i = 0; i < writer->column_count; i++) buf_deinit(&writer->columns[i].values);
    arena_deinit(&writer->arena);
    buf_deinit(&writer->groups);
    buf_deinit(&writer->page);
    buf_deinit(&writer->plain);
    buf_deinit(&writer->packed);
    mem_free(writer->columns);
    mem_free(writer);
}

/* ---- values ---- */

/* The scale must not follow the values, because readers of several files take the first one's and round the others to it.
 * Only a first row group that OPEN_SCALE can't hold moves it, and no further than it must. */
static int choose_scale(struct scale_range scales) { return MIN(MAX(scales.least, (int)OPEN_SCALE), scales.most); }

static bool check_decimal(struct sql_context *context, struct written_column *column, struct value value)
{
    const struct parquet_node *leaf = &column->leaf;
    struct scale_range *scales = &column->next_scales;
    if (numeric_is_finite(value)) {
        if (numeric_sign(value) == 0) return true;
        int least = -numeric_last_power(value), most = (int)leaf->precision - 1 - numeric_first_power(value);
        *scales = (struct scale_range){MAX(scales->least, least), MIN(scales->most, most)};
        if (scales->least <= scales->most) return true;
    }
    sql_error_set(context->error, "22003", "a value of column \"%s\" does not fit Parquet's decimal(%d, %d)",
                  leaf->name, (int)leaf->precision, choose_scale(column->scales));
    return sql_hint(context->error, "Cast the column to numeric(precision, scale) or to double precision.");
}

static bool check_value(struct sql_context *context, struct written_column *column, struct value value)
{
    const struct parquet_node *leaf = &column->leaf;
    if (leaf->type == TYPE_NUMERIC) return check_decimal(context, column, value);
    bool fits = leaf->logical == LOGICAL_DATE
                    ? date_is_finite(value.i) && value.i <= INT32_MAX - UNIX_EPOCH_DAYS
                    : leaf->logical != LOGICAL_TIMESTAMP ||
                          (timestamp_is_finite(value.i) && value.i <= INT64_MAX - SQL_EPOCH_UNIX_US);
    return fits || sql_fail(context->error, "22008", "a value of column \"%s\" is out of Parquet's range", leaf->name);
}

static void put_decimal(const struct parquet_node *leaf, struct value value, struct buf *out)
{
    int scale = (int)leaf->scale, sign = numeric_sign(value);
    __int128 number = 0;
    if (value.n == 0 && value.scale == scale) number = value.i;
    else if (sign != 0)
        for (int power = numeric_first_power(value); power >= -scale; power--)
            number = number * 10 + (__int128)sign * numeric_digit(value, power);
    if (leaf->physical == PHYSICAL_INT64) {
        buf_put_u64(out, (uint64_t)number);
    } else {
        buf_put_be64(out, (uint64_t)((unsigned __int128)number >> 64));
        buf_put_be64(out, (uint64_t)number);
    }
}

/* Without the length that precedes bytes in a page. A boolean takes a whole byte. */
static void put_value(const struct parquet_node *leaf, struct value value, struct buf *out)
{
    float narrow;
    if (leaf->type == TYPE_NUMERIC) {
        put_decimal(leaf, value, out);
        return;
    }
    if (leaf->logical == LOGICAL_DATE) value.i += UNIX_EPOCH_DAYS;
    if (leaf->logical == LOGICAL_TIMESTAMP) value.i += SQL_EPOCH_UNIX_US;
    switch (leaf->physical) {
    case PHYSICAL_BOOLEAN: buf_put_u8(out, value.i != 0); break;
    case PHYSICAL_INT32: buf_put_u32(out, (uint32_t)value.i); break;
    case PHYSICAL_FLOAT:
        narrow = (float)value.f;
        buf_put(out, &narrow, sizeof narrow);
        break;
    case PHYSICAL_BYTES: buf_put_bytes(out, value_view(value)); break;
    default: buf_put_u64(out, (uint64_t)value.i);
    }
}

/* Appends bytes that are 0 or 1 as bits. */
static void put_bits(struct bytes flags, struct buf *out)
{
    uint8_t *bits = memset(buf_extend(out, (flags.n + 7) / 8), 0, (flags.n + 7) / 8);
    for (size_t i = 0; i < flags.n; i++) bits[i / 8] |= (uint8_t)(flags.p[i] << i % 8);
}

/* ---- pages and chunks ---- */

/* Makes writer->page from as many values as fit, and gives their number. */
static size_t encode_page(struct parquet_writer *writer, const struct parquet_node *leaf, const struct value *values,
                          size_t count)
{
    struct buf *plain = &writer->plain, *page = &writer->page, *defined = &writer->packed;
    buf_clear(plain);
    buf_clear(page);
    buf_clear(defined);
    for (size_t i = 0; i < count && plain->n < PAGE_BYTES; i++) {
        buf_put_u8(defined, !values[i].null);
        if (values[i].null) continue;
        if (leaf->physical == PHYSICAL_BYTES) buf_put_u32(plain, values[i].n);
        if (values[i].n > PAGE_BYTES) fiber_reserve(plain, values[i].n);
        put_value(leaf, values[i], plain);
    }
    buf_put_u32(page, 0);
    if (memchr(defined->p, 0, defined->n) == NULL) {
        buf_put_varint(page, defined->n << 1);
        buf_put_u8(page, 1);
    } else {
        buf_put_varint(page, (defined->n + 7) / 8 << 1 | 1);
        put_bits(buf_view(defined), page);
    }
    put_u32(page->p, (uint32_t)(page->n - 4));
    fiber_reserve(page, plain->n);
    if (leaf->physical == PHYSICAL_BOOLEAN) put_bits(buf_view(plain), page);
    else buf_put_bytes(page, buf_view(plain));
    return defined->n;
}

static bool put_compressed(struct sql_context *context, const void *ctx, struct buf *out)
{
    const struct parquet_writer *writer = ctx;
    const struct buf *page = &writer->page;
    if (writer->codec == CODEC_NONE) {
        buf_put_bytes(out, buf_view(page));
        return true;
    }
    if (writer->codec != CODEC_SNAPPY) {
        struct compressor *compressor = compressor_new(writer->codec == CODEC_GZIP ? COMPRESSION_GZIP
                                                                                   : COMPRESSION_ZSTD);
        compressor_write(compressor, buf_view(page), true, out);
        compressor_free(compressor);
        return true;
    }
    size_t size = snappy_max_compressed_length(page->n), before = out->n;
    snappy_status status = snappy_compress((const char *)page->p, page->n, (char *)buf_extend(out, size), &size);
    ASSERT(status == SNAPPY_OK);
    out->n = before + size;
    return true;
}

/* Adds the bytes that it would take without compression to `plain_bytes`. */
static bool put_page(struct parquet_writer *writer, struct sql_context *context, size_t count, struct buf *out,
                     size_t *plain_bytes)
{
    buf_clear(&writer->packed);
    /* Snappy is quick enough to compress a page of the usual size in place. Only one large value can make it much larger. */
    bool is_quick = writer->codec <= CODEC_SNAPPY && writer->page.n <= 2 * PAGE_BYTES;
    if (!heavy_put(context, is_quick ? 0 : writer->page.n, put_compressed, writer, &writer->packed)) return false;
    size_t size = writer->packed.n, before = out->n;
    struct thrift_writer header = {out};
    thrift_put_integer(&header, 1, THRIFT_I32, PAGE_DATA);
    thrift_put_integer(&header, 2, THRIFT_I32, writer->page.n);
    thrift_put_integer(&header, 3, THRIFT_I32, size);
    struct thrift_writer details = thrift_put_struct(&header, 5);
    thrift_put_integer(&details, 1, THRIFT_I32, count);
    thrift_put_integer(&details, 2, THRIFT_I32, PAGE_PLAIN);
    thrift_put_integer(&details, 3, THRIFT_I32, PAGE_RLE);
    thrift_put_integer(&details, 4, THRIFT_I32, PAGE_RLE);
    thrift_end(&details);
    thrift_end(&header);
    *plain_bytes += out->n - before + writer->page.n;
    fiber_reserve(out, size);
    buf_put(out, writer->packed.p, size);
    return true;
}

static void put_statistics(struct parquet_writer *writer, const struct parquet_node *leaf, const struct value *values,
                           struct thrift_writer *metadata)
{
    struct value bounds[2] = {value_null(), value_null()}; /* greatest, least */
    enum representation representation = type_representation(leaf->type);
    size_t nulls = 0;
    for (size_t i = 0; i < writer->group_rows; i++) {
        nulls += values[i].null;
        if (values[i].null) continue;
        if (bounds[0].null || value_compare_as(representation, values[i], bounds[0]) > 0) bounds[0] = values[i];
        if (value_compare_as(representation, values[i], bounds[1]) < 0) bounds[1] = values[i];
    }
    struct thrift_writer statistics = thrift_put_struct(metadata, 12);
    thrift_put_integer(&statistics, 3, THRIFT_I64, nulls);
    bool has_bounds = !bounds[0].null && representation != REPR_FLOAT &&
                      MAX(bounds[0].n, bounds[1].n) <= BOUND_BYTES_MAX;
    for (unsigned i = 0; has_bounds && i < 2; i++) {
        buf_clear(&writer->plain);
        put_value(leaf, bounds[i], &writer->plain);
        thrift_put_binary(&statistics, 5 + i, buf_view(&writer->plain));
    }
    thrift_end(&statistics);
}

/* The first row group fixes the scale. */
static void follow_scale(struct written_column *column, const struct value *values, size_t count)
{
    int scale = choose_scale(column->scales);
    column->leaf.scale = (uint64_t)scale;
    column->scales = (struct scale_range){scale, scale};
    for (size_t i = 0; i < count; i++)
        if (!values[i].null) column->value_scale = MAX(column->value_scale, (int)values[i].scale);
}

static bool put_chunk(struct parquet_writer *writer, struct sql_context *context, struct written_column *column,
                      struct buf *out)
{
    const struct value *values = (const struct value *)(void *)column->values.p;
    const struct parquet_node *leaf = &column->leaf;
    size_t start = out->n, plain_bytes = 0;
    if (column->has_open_scale) follow_scale(column, values, writer->group_rows);
    for (size_t done = 0, count = 0; done < writer->group_rows; done += count) {
        count = encode_page(writer, leaf, values + done, writer->group_rows - done);
        if (!sql_keep_going(context) || !put_page(writer, context, count, out, &plain_bytes)) return false;
    }
    struct thrift_writer chunk = {&writer->groups};
    thrift_put_integer(&chunk, 2, THRIFT_I64, writer->offset);
    struct thrift_writer metadata = thrift_put_struct(&chunk, 3);
    thrift_put_integer(&metadata, 1, THRIFT_I32, leaf->physical);
    thrift_put_list(&metadata, 2, THRIFT_I32, 2);
    buf_put_varint(metadata.out, PAGE_PLAIN << 1);
    buf_put_varint(metadata.out, PAGE_RLE << 1);
    thrift_put_list(&metadata, 3, THRIFT_BINARY, 1);
    buf_put_lp(metadata.out, bytes_str(leaf->name));
    thrift_put_integer(&metadata, 4, THRIFT_I32, writer->codec);
    thrift_put_integer(&metadata, 5, THRIFT_I64, writer->group_rows);
    thrift_put_integer(&metadata, 6, THRIFT_I64, plain_bytes);
    thrift_put_integer(&metadata, 7, THRIFT_I64, out->n - start);
    thrift_put_integer(&metadata, 9, THRIFT_I64, writer->offset);
    put_statistics(writer, leaf, values, &metadata);
    thrift_end(&metadata);
    thrift_end(&chunk);
    writer->offset += out->n - start;
    buf_clear(&column->values);
    return true;
}

static bool put_group(struct parquet_writer *writer, struct sql_context *context, struct buf *out)
{
    if (writer->offset == 0) {
        buf_put_bytes(out, PARQUET_MAGIC);
        writer->offset = PARQUET_MAGIC.n;
    }
    if (writer->group_rows == 0) return true;
    struct thrift_writer group = {&writer->groups};
    uint64_t start = writer->offset;
    thrift_put_list(&group, 1, THRIFT_STRUCT, writer->column_count);
    for (size_t i = 0; i < writer->column_count; i++)
        if (!put_chunk(writer, context, &writer->columns[i], out)) return false;
    thrift_put_integer(&group, 2, THRIFT_I64, writer->offset - start);
    thrift_put_integer(&group, 3, THRIFT_I64, writer->group_rows);
    thrift_end(&group);
    writer->rows += writer->group_rows;
    writer->group_rows = 0;
    writer->group_count++;
    arena_reset(&writer->arena);
    return true;
}

size_t parquet_writer_held_bytes(const struct parquet_writer *writer)
{
    return writer->arena.bytes + writer->group_rows * writer->column_count * sizeof(struct value);
}

static struct value keep_value(struct parquet_writer *writer, struct value value)
{
    if (value.n == 0) return value;
    uint8_t *copy = arena_alloc(&writer->arena, value.n);
    fiber_touch_pages(copy, value.n);
    value.p = memcpy(copy, value.p, value.n);
    return value;
}

struct typed_value {
    uint32_t type;
    struct value value;
};

static bool put_text(struct sql_context *context, const void *ctx, struct buf *out)
{
    const struct typed_value *typed = ctx;
    return value_to_text(context, typed->type, typed->value, out);
}

bool parquet_write(struct parquet_writer *writer, struct sql_context *context, const struct value *row, struct buf *out)
{
    for (size_t i = 0; i < writer->column_count; i++) {
        struct value value = row[i];
        struct written_column *column = &writer->columns[i];
        column->next_scales = column->scales;
        if (!value.null && !check_value(context, column, value)) return false;
        if (!value.null && writer->given[i].type != column->leaf.type) {
            buf_clear(&writer->plain);
            struct typed_value typed = {writer->given[i].type, value};
            if (!heavy_put(context, value.n, put_text, &typed, &writer->plain)) return false;
            value = value_bytes(buf_view(&writer->plain));
        }
        column->next = value.null ? value_null() : keep_value(writer, value);
    }
    for (size_t i = 0; i < writer->column_count; i++) {
        struct written_column *column = &writer->columns[i];
        column->scales = column->next_scales;
        buf_put(&column->values, &column->next, sizeof column->next);
    }
    writer->group_rows++;
    return parquet_writer_held_bytes(writer) < GROUP_BYTES || put_group(writer, context, out);
}

/* ---- the footer ---- */

static void put_timestamp_type(const struct parquet_node *leaf, struct thrift_writer *element)
{
    struct thrift_writer choice = thrift_put_struct(element, 10);
    struct thrift_writer timestamp = thrift_put_struct(&choice, LOGICAL_TIMESTAMP);
    thrift_put_field(&timestamp, 1, leaf->type == TYPE_TIMESTAMPTZ ? THRIFT_TRUE : THRIFT_FALSE);
    struct thrift_writer unit = thrift_put_struct(&timestamp, 2);
    struct thrift_writer micros = thrift_put_struct(&unit, IN_MICROS);
    thrift_end(&micros);
    thrift_end(&unit);
    thrift_end(&timestamp);
    thrift_end(&choice);
}

/* Every reader knows the older annotations, and only timestamps need the newer ones. */
static void put_element(const struct parquet_node *leaf, struct buf *out)
{
    static const uint8_t converted[] = {
        [LOGICAL_STRING] = 0, [LOGICAL_DECIMAL] = 5, [LOGICAL_DATE] = 6, [LOGICAL_JSON] = 19};
    struct thrift_writer element = {out};
    thrift_put_integer(&element, 1, THRIFT_I32, leaf->physical);
    if (leaf->physical == PHYSICAL_FIXED) thrift_put_integer(&element, 2, THRIFT_I32, 16);
    thrift_put_integer(&element, 3, THRIFT_I32, REPETITION_OPTIONAL);
    thrift_put_binary(&element, 4, bytes_str(leaf->name));
    if (leaf->logical == LOGICAL_TIMESTAMP) put_timestamp_type(leaf, &element);
    else if (leaf->logical != LOGICAL_NONE) thrift_put_integer(&element, 6, THRIFT_I32, converted[leaf->logical]);
    if (leaf->logical == LOGICAL_DECIMAL) {
        thrift_put_integer(&element, 7, THRIFT_I32, leaf->scale);
        thrift_put_integer(&element, 8, THRIFT_I32, leaf->precision);
    }
    thrift_end(&element);
}

/* Lets Cairn read 1.25 back as 1.25, and not with twenty decimals. */
static void put_value_scales(const struct parquet_writer *writer, struct thrift_writer *footer)
{
    struct buf text = {0};
    size_t count = 0;
    for (size_t i = 0; i < writer->column_count; i++) count += writer->columns[i].has_open_scale;
    if (count != 0) thrift_put_list(footer, 5, THRIFT_STRUCT, count);
    for (size_t i = 0; i < writer->column_count; i++) {
        if (!writer->columns[i].has_open_scale) continue;
        struct thrift_writer pair = {footer->out};
        buf_clear(&text);
        buf_printf(&text, SCALE_KEY "%s", writer->columns[i].leaf.name);
        thrift_put_binary(&pair, 1, buf_view(&text));
        buf_clear(&text);
        buf_printf(&text, "%d", writer->columns[i].value_scale);
        thrift_put_binary(&pair, 2, buf_view(&text));
        thrift_end(&pair);
    }
    buf_deinit(&text);
}

bool parquet_writer_finish(struct parquet_writer *writer, struct sql_context *context, struct buf *out)
{
    if (!put_group(writer, context, out)) return false;
    size_t start = out->n;
    struct thrift_writer footer = {out}, root = {out};
    thrift_put_integer(&footer, 1, THRIFT_I32, 1);
    thrift_put_list(&footer, 2, THRIFT_STRUCT, writer->column_count + 1);
    thrift_put_binary(&root, 4, BYTES_LIT("schema"));
    thrift_put_integer(&root, 5, THRIFT_I32, writer->column_count);
    thrift_end(&root);
    for (size_t i = 0; i < writer->column_count; i++) put_element(&writer->columns[i].leaf, out);
    thrift_put_integer(&footer, 3, THRIFT_I64, writer->rows);
    thrift_put_list(&footer, 4, THRIFT_STRUCT, writer->group_count);
    buf_put_bytes(out, buf_view(&writer->groups));
    put_value_scales(writer, &footer);
    thrift_put_binary(&footer, 6, BYTES_LIT("cairn"));
    thrift_put_list(&footer, 7, THRIFT_STRUCT, writer->column_count); /* the bounds are in the order of their types */
    for (size_t i = 0; i < writer->column_count; i++) {
        struct thrift_writer order = {out}, by_type = thrift_put_struct(&order, 1);
        thrift_end(&by_type);
        thrift_end(&order);
    }
    thrift_end(&footer);
    buf_put_u32(out, (uint32_t)(out->n - start));
    buf_put_bytes(out, PARQUET_MAGIC);
    return true;
}
