/* file_scan.c - the options of a scan of files, and its description as bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/file_scan.h"

#include <strings.h>

#include "base/units.h"
#include "format/text.h"
#include "sql/catalog/schema.h"
#include "sql/files/old_view_encoding.h"

enum { SPLIT_BYTES = 16 << 20, SAMPLE_BYTES = 1 << 20, SIZE_OPTION_MIN = 1 << 10 };

static const char *const function_names[FILE_FORMAT_COUNT] = {"read_csv", "read_json", "read_text", "read_parquet"};

bool file_scan_init(struct file_scan *scan, const char *function_name)
{
    for (enum file_format format = 0; format < FILE_FORMAT_COUNT; format++) {
        if (strcmp(function_name, function_names[format]) != 0) continue;
        *scan = (struct file_scan){format,
                                   .null_text = "",
                                   .array = "",
                                   .types = {.date_format = "", .timestamp_format = ""},
                                   .header = true,
                                   .quotes = true,
                                   .split_bytes = SPLIT_BYTES,
                                   .sample_bytes = SAMPLE_BYTES};
        return true;
    }
    return false;
}

/* ---- options ---- */

static bool set_on_error(struct file_scan *scan, const char *value)
{
    static const char *const words[] = {"fail", "skip", "keep"};
    for (scan->on_error = ON_ERROR_FAIL; scan->on_error <= ON_ERROR_KEEP; scan->on_error++)
        if (strcasecmp(value, words[scan->on_error]) == 0) return true;
    return false;
}

static bool set_total_rows(struct file_scan *scan, const char *value)
{
    return total_rows_parse(value, &scan->total_rows);
}

static bool set_delimiter(struct file_scan *scan, const char *value)
{
    if (strcmp(value, "\\t") == 0) value = "\t";
    scan->delimiter = (uint8_t)value[0];
    return strlen(value) == 1 && strchr("\"\r\n", value[0]) == NULL;
}

static bool set_skip(struct file_scan *scan, const char *value)
{
    scan->skip_stated = true;
    return bytes_to_u64(bytes_str(value), &scan->skip);
}

static bool set_decimal(struct file_scan *scan, const char *value)
{
    scan->types.decimal = (uint8_t)value[0];
    return strcmp(value, ",") == 0 || strcmp(value, ".") == 0;
}

static bool set_date_format(struct file_scan *scan, const char *value)
{
    scan->types.date_format = value;
    return date_format_is_valid(value);
}

static bool set_timestamp_format(struct file_scan *scan, const char *value)
{
    scan->types.timestamp_format = value;
    return date_format_is_valid(value);
}

static bool set_encoding(struct file_scan *scan, const char *value)
{
    scan->encoding = encoding_find(value);
    return scan->encoding != NULL && strcmp(scan->encoding, ENCODING_BYTES) != 0;
}

bool file_scan_set_option(struct file_scan *scan, const char *name, const char *value, struct sql_error *err)
{
    enum { CSV = 1 << FILE_CSV, JSON = 1 << FILE_JSON, TEXT = 1 << FILE_TEXT, PARQUET = 1 << FILE_PARQUET };
    const struct {
        const char *name;
        unsigned formats;
        const char *expected;
        bool *flag;
        const char **text;
        uint64_t *size;
        bool (*set)(struct file_scan *scan, const char *value);
        uint8_t *character;
    } options[] = {
        {"header", CSV, "true or false", .flag = &scan->header},
        {"quotes", CSV, "true or false", .flag = &scan->quotes},
        {"short_rows", CSV, "true or false", .flag = &scan->short_rows},
        {"keep_empty_rows", CSV, "true or false", .flag = &scan->keep_empty_rows},
        {"total_rows", CSV, "'skip' or 'keep'", .set = set_total_rows},
        {"quote", CSV, "one visible ASCII character", .character = &scan->quote},
        {"escape", CSV, "one visible ASCII character", .character = &scan->escape},
        {"comment", CSV, "one visible ASCII character", .character = &scan->comment},
        {"skip", CSV, "a number of lines", .set = set_skip},
        {"decimal_separator", CSV, "',' or '.'", .set = set_decimal},
        {"date_format", CSV | JSON, "a format with year, month and day, such as 'DD/MM/YYYY'", .set = set_date_format},
        {"timestamp_format", CSV | JSON, "a format such as 'DD/MM/YYYY HH24:MI:SS'", .set = set_timestamp_format},
        {"all_text", CSV | JSON, "true or false", .flag = &scan->all_text},
        {"union_by_name", CSV | JSON | PARQUET, "true or false", .flag = &scan->union_by_name},
        {"filename", CSV | JSON | TEXT | PARQUET, "true or false", .flag = &scan->filename},
        {"cache", CSV | JSON | TEXT | PARQUET, "true or false", .flag = &scan->cache},
        {"types", CSV | JSON, .text = &scan->types_text},
        {"null_text", CSV | JSON, .text = &scan->null_text},
        {"member", JSON, .text = &scan->array},
        {"split_size", CSV | JSON | TEXT | PARQUET, "a size of at least 1KiB", .size = &scan->split_bytes},
        {"sample_size", CSV | JSON, "a size of at least 1KiB", .size = &scan->sample_bytes},
        {"delimiter", CSV, "one byte that is no quote or line end", .set = set_delimiter},
        {"on_error", CSV | JSON | TEXT, "'fail', 'skip' or 'keep'", .set = set_on_error},
        {"encoding", CSV | JSON | TEXT, "the name of an encoding, such as 'windows-1250' or 'utf-16le'",
         .set = set_encoding},
    };
    for (size_t i = 0; i < ARRAY_COUNT(options); i++) {
        if (strcmp(options[i].name, name) != 0 || (options[i].formats >> scan->format & 1) == 0) continue;
        bool valid = true;
        if (options[i].text != NULL) {
            *options[i].text = value;
        } else if (options[i].character != NULL) {
            *options[i].character = (uint8_t)value[0];
            valid = strlen(value) == 1 && *options[i].character > ' ' && *options[i].character < 0x7f;
        } else if (options[i].flag != NULL) {
            scan->header_stated |= options[i].flag == &scan->header;
            *options[i].flag = strcasecmp(value, "true") == 0;
            valid = *options[i].flag || strcasecmp(value, "false") == 0;
        } else {
            valid = options[i].set != NULL ? options[i].set(scan, value)
                                           : parse_size(value, options[i].size) && *options[i].size >= SIZE_OPTION_MIN;
        }
        if (valid && scan->delimiter != 0 && (scan->delimiter == scan->quote || scan->delimiter == scan->comment))
            return sql_fail(err, "22023", "the delimiter must differ from the quote and the comment character");
        return valid || sql_fail(err, "22023", "option \"%s\" must be %s", name, options[i].expected);
    }
    return sql_fail(err, "42883", "%s has no option \"%s\"", function_names[scan->format], name);
}

bool file_scan_casts_any_date(const struct file_scan *scan, const struct sql_context *context)
{
    return context->style.date_order != ORDER_MDY || strcmp(scan->encoding, ENCODING_OF_OLD_VIEW) == 0;
}

/* ---- the description: the fields in the order below, then the planner's conditions ---- */

enum { TOTAL_ROWS_SHIFT = 4 }; /* they share a byte with on_error, and are 0 below cluster version 7 */

/* By their numbers in a description. Any other encoding has the next number, and its name follows the fixed fields. */
static const char *const numbered_encodings[] = {ENCODING_OF_OLD_VIEW,  "",           "utf-16le", "utf-16be",
                                                 ENCODING_WINDOWS_1252, ENCODING_UTF8};

static uint8_t encoding_number(const struct file_scan *scan)
{
    uint8_t number = 0;
    while (number < ARRAY_COUNT(numbered_encodings) && strcasecmp(scan->encoding, numbered_encodings[number]) != 0)
        number++;
    return number;
}

bool file_scan_needs_named_encodings(const struct file_scan *scan)
{
    return encoding_number(scan) == ARRAY_COUNT(numbered_encodings);
}

struct bytes file_scan_encode(const struct file_scan *scan, struct arena *arena)
{
    struct buf out = {0};
    uint8_t handling = (uint8_t)(scan->total_rows << TOTAL_ROWS_SHIFT | scan->on_error);
    const uint8_t small[] = {(uint8_t)scan->format, scan->delimiter,       encoding_number(scan), handling,
                             scan->header,          scan->quotes,          scan->union_by_name,   scan->cache,
                             scan->declared,        scan->quote,           scan->escape,          scan->comment,
                             scan->short_rows,      scan->keep_empty_rows, scan->header_stated,   scan->skip_stated};
    buf_put(&out, small, sizeof small);
    if (file_scan_needs_named_encodings(scan)) buf_put_lp(&out, bytes_str(scan->encoding));
    buf_put_varint(&out, scan->skip);
    buf_put_lp(&out, bytes_str(scan->types.date_format));
    buf_put_lp(&out, bytes_str(scan->types.timestamp_format));
    buf_put_lp(&out, bytes_str(scan->path));
    buf_put_lp(&out, bytes_str(scan->null_text));
    buf_put_lp(&out, bytes_str(scan->array));
    buf_put_varint(&out, scan->split_bytes);
    buf_put_varint(&out, scan->column_count);
    for (size_t i = 0; i < scan->column_count; i++) {
        buf_put_lp(&out, bytes_str(scan->columns[i].name));
        buf_put_u32(&out, scan->columns[i].type);
        buf_put_u32(&out, (uint32_t)scan->columns[i].typmod);
        buf_put_u8(&out, (uint8_t)scan->columns[i].origin);
        buf_put_u8(&out, (uint8_t)scan->columns[i].notation);
    }
    struct bytes description = bytes_of(arena_copy(arena, out.p, out.n), out.n);
    buf_deinit(&out);
    return description;
}

bool file_scan_decode(struct bytes description, struct arena *arena, struct file_scan *out, struct sql_error *err)
{
    struct reader in = reader_of(description);
    uint8_t small[16];
    reader_take(&in, small, sizeof small);
    *out = (struct file_scan){.format = small[0],
                              .delimiter = small[1],
                              .on_error = small[3] & ((1 << TOTAL_ROWS_SHIFT) - 1),
                              .total_rows = small[3] >> TOTAL_ROWS_SHIFT,
                              .header = small[4],
                              .quotes = small[5],
                              .union_by_name = small[6],
                              .cache = small[7],
                              .declared = small[8],
                              .quote = small[9],
                              .escape = small[10],
                              .comment = small[11],
                              .short_rows = small[12],
                              .keep_empty_rows = small[13],
                              .header_stated = small[14],
                              .skip_stated = small[15]};
    out->encoding = small[2] < ARRAY_COUNT(numbered_encodings) ? numbered_encodings[small[2]]
                                                               : arena_string(arena, reader_lp(&in));
    out->skip = reader_varint(&in);
    out->types.date_format = arena_string(arena, reader_lp(&in));
    out->types.timestamp_format = arena_string(arena, reader_lp(&in));
    out->path = arena_string(arena, reader_lp(&in));
    out->null_text = arena_string(arena, reader_lp(&in));
    out->array = arena_string(arena, reader_lp(&in));
    out->split_bytes = reader_varint(&in);
    uint64_t count = reader_varint(&in);
    in.failed |= count > RELATION_COLUMNS_MAX || out->format >= FILE_FORMAT_COUNT || out->split_bytes == 0;
    out->column_count = in.failed ? 0 : count;
    out->columns = ARENA_ARRAY(arena, struct file_column, out->column_count);
    for (size_t i = 0; i < out->column_count; i++) {
        out->columns[i].name = arena_string(arena, reader_lp(&in));
        out->columns[i].type = reader_u32(&in);
        out->columns[i].typmod = (int32_t)reader_u32(&in);
        out->columns[i].origin = reader_u8(&in);
        out->columns[i].notation = reader_u8(&in);
    }
    out->unconditional_bytes = description.n - reader_left(&in);
    return source_conditions_decode(&in, arena, out->column_count, &out->conditions, &out->condition_count) ||
           sql_fail(err, "XX000", "the description of a scan of files can't be decoded");
}
