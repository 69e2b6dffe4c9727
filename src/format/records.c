/* records.c - chooses the format of an input and connects the stages that read it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/records.h"

#include <ctype.h>
#include <strings.h>

#include "base/decompress.h"
#include "base/mem.h"
#include "format/csv_table.h"
#include "format/deb822.h"
#include "format/json_records.h"

struct record_reader {
    enum record_format format;
    struct decompressor *decompressor;
    struct text text;
    struct notices notices;
    bool as_rows;
    struct csv_table csv;
    struct record_field *fields; /* CSV: one for each column */
    struct json_reader *json;
    struct record_builder deb822;
};

/* ---- names ---- */

static enum record_format format_named(struct bytes name)
{
    static const struct {
        const char *name;
        enum record_format format;
    } names[] = {{"csv", FORMAT_CSV},     {"tsv", FORMAT_TSV},      {"tab", FORMAT_TSV},      {"json", FORMAT_JSON},
                 {"jsonl", FORMAT_JSONL}, {"ndjson", FORMAT_JSONL}, {"deb822", FORMAT_DEB822}};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (bytes_equal_nocase(name, names[i].name)) return names[i].format;
    return FORMAT_DETECT;
}

bool record_format_parse(const char *name, enum record_format *out)
{
    *out = strcasecmp(name, "parquet") == 0 ? FORMAT_PARQUET : format_named(bytes_str(name));
    return *out != FORMAT_DETECT;
}

enum record_format record_format_of_file(const char *file_name)
{
    struct bytes name = bytes_str(file_name != NULL ? file_name : "");
    for (;;) {
        const uint8_t *dot = memrchr(name.p, '.', name.n);
        if (dot == NULL) return FORMAT_DETECT;
        struct bytes extension = bytes_of(dot + 1, (size_t)(name.p + name.n - dot) - 1);
        if (!bytes_equal_nocase(extension, "gz") && !bytes_equal_nocase(extension, "zst"))
            return format_named(extension);
        name.n = (size_t)(dot - name.p);
    }
}

const struct record_field *record_find(const struct record *record, struct bytes name)
{
    const struct record_field *other_case = NULL;
    for (size_t i = record->count; i-- != 0;) { /* of repeated names the last counts */
        const struct record_field *field = &record->fields[i];
        if (field->name.n != name.n) continue;
        if (bytes_equal(field->name, name)) return field;
        if (strncasecmp((const char *)field->name.p, (const char *)name.p, name.n) == 0) other_case = field;
    }
    return other_case;
}

/* ---- CSV and TSV ---- */

bool total_rows_parse(const char *word, enum total_rows *out)
{
    bool skips = strcasecmp(word, "skip") == 0;
    if (!skips && strcasecmp(word, "keep") != 0) return false;
    *out = skips ? TOTAL_ROWS_SKIPPED : TOTAL_ROWS_KEPT;
    return true;
}

static enum status start_csv(struct record_reader *reader, const struct record_options *options, struct error *err)
{
    struct csv_table *csv = &reader->csv;
    struct csv_options stated = {
        .dialect = {options->delimiter, options->no_quotes, options->quote, options->escape, options->comment},
        .header = options->header_line != 0  ? HEADER_PRESENT
                  : options->columns != NULL ? HEADER_ABSENT
                                             : HEADER_DETECT,
        .empty_rows = options->allows_empty_rows ? EMPTY_ROWS_DEFAULT : EMPTY_ROWS_SKIPPED,
        .total_rows = options->total_rows,
        .skip = MAX(options->header_line, 1u) - 1,
        .skip_stated = options->header_line != 0,
        .short_rows = options->short_rows,
        .prefer_tab = reader->format == FORMAT_TSV,
        .names = options->columns};
    if (options->delimiter == 0 && options->format == FORMAT_TSV &&
        csv_declared_delimiter(text_peek(&reader->text)) == 0)
        stated.dialect.delimiter = '\t';
    enum status st = csv_table_read_head(csv, &reader->text, &stated, &reader->notices, err);
    unsigned long long line = csv->layout.header_line;
    csv->adds_up = options->total_rows == TOTAL_ROWS_REFUSED;
    if (csv->doubt == CSV_DOUBT_HEADER_LINE)
        return error_set(err, ST_INVALID, "line %llu or line %llu could be the header: choose with --header-line N",
                         line, (unsigned long long)csv->layout.rival_line);
    if (csv->doubt == CSV_DOUBT_HEADER || (!csv->has_header && options->columns == NULL && !options->as_rows))
        return error_set(err, ST_INVALID,
                         "line %llu looks like data, not like a header: name the columns with --columns A,B,... or "
                         "confirm the header with --header-line %llu",
                         line, line);
    reader->fields = ARENA_ARRAY(&csv->arena, struct record_field, csv->columns);
    return st;
}

static enum status wrong_width(const struct csv_table *csv, unsigned long long line, bool too_many, struct error *err)
{
    size_t count = csv->row.count;
    return error_set(err, ST_INVALID, "line %llu has %zu field%s, but there %s %zu column%s: %s", line, count,
                     count == 1 ? "" : "s", csv->required == 1 ? "is" : "are", csv->required,
                     csv->required == 1 ? "" : "s",
                     too_many ? "put quotes around values that contain the delimiter, or check --delimiter and "
                                "--header-line"
                              : "remove the line if it is not data, or give --short-rows to accept it");
}

/* Refuses the row, which is not consumed yet, if only empty rows follow it. Reading ahead moves its text, so it is parsed again. */
static enum status check_sum_is_not_last(struct record_reader *reader, struct error *err)
{
    struct csv_table *csv = &reader->csv;
    size_t offset = csv->row.size;
    enum status st;
    while ((st = csv_row_peek(&csv->row, csv->layout.dialect, &reader->text, offset, err)) == ST_OK &&
           csv_row_extent(&csv->row) == 0)
        offset += csv->row.size;
    if (st != ST_NOT_FOUND) {
        st = csv_row_peek(&csv->row, csv->layout.dialect, &reader->text, 0, err);
        if (st == ST_OK) csv_table_trim_row(csv, reader->text.line);
        return st;
    }
    csv->last_is_total = false; /* it gets no notice as well */
    return error_set(
        err, ST_INVALID,
        "line %llu is the total of the rows above it: give --total-rows skip to leave it out, or --total-rows keep",
        (unsigned long long)reader->text.line);
}

static enum status next_csv(struct record_reader *reader, struct record *out, struct error *err)
{
    struct csv_table *csv = &reader->csv;
    enum csv_verdict verdict = ROW_IS_SKIPPED;
    uint64_t line = 0;
    while (verdict == ROW_IS_SKIPPED) {
        enum status st = csv_row_peek(&csv->row, csv->layout.dialect, &reader->text, 0, err);
        if (st != ST_OK) return st;
        line = reader->text.line;
        verdict = csv_table_judge_row(csv, line);
        if (verdict == ROW_IS_RECORD && csv->last_is_sum) st = check_sum_is_not_last(reader, err);
        if (st != ST_OK) return st;
        text_consume(&reader->text, csv->row.size, csv->row.lines);
    }
    if (verdict != ROW_IS_RECORD) return wrong_width(csv, line, verdict == ROW_IS_TOO_LONG, err);
    if (csv->row.has_line_ends && reader->text.line_ends != LINE_ENDS_LF)
        notices_add(&reader->notices, NOTICE_LINE_ENDS, line, BYTES_LIT(""));
    for (size_t i = 0; i < csv->columns; i++) {
        struct record_field *field = &reader->fields[i];
        *field = i < csv->row.count ? csv->row.fields[i] : (struct record_field){.value = BYTES_LIT(""), FIELD_NULL};
        field->name = csv->names[i];
        if (csv->unnamed[i] && field->value.n == 0 && !reader->as_rows) field->kind = FIELD_NULL;
    }
    *out = (struct record){.fields = reader->fields, .count = csv->columns, .line = line};
    return ST_OK;
}

/* ---- detection ---- */

static bool begins_like_json(struct bytes start) { return start.n != 0 && (start.p[0] == '{' || start.p[0] == '['); }

/* True for starts that no table has: {" and [{ */
static bool is_surely_json(struct bytes start)
{
    if (!begins_like_json(start)) return false;
    struct bytes rest = text_trim_blanks(bytes_of(start.p + 1, start.n - 1));
    return rest.n != 0 && rest.p[0] == (start.p[0] == '{' ? '"' : '{');
}

bool record_options_are_for_csv(const struct record_options *options)
{
    return options->delimiter != 0 || options->no_quotes || options->short_rows || options->header_line != 0 ||
           options->columns != NULL || options->quote != 0 || options->escape != 0 || options->comment != 0;
}

static enum record_format choose_format(struct bytes sample, const struct record_options *options)
{
    enum record_format named = record_format_of_file(options->file_name);
    struct bytes start = text_trim_blanks(sample);
    if (options->format != FORMAT_DETECT) return options->format;
    if (is_surely_json(start) && !record_options_are_for_csv(options))
        return named == FORMAT_JSONL ? named : FORMAT_JSON;
    if (named != FORMAT_DETECT) return named;
    if (record_options_are_for_csv(options)) return FORMAT_CSV;
    if (begins_like_json(start)) return FORMAT_JSON;
    return deb822_recognise(sample) ? FORMAT_DEB822 : FORMAT_CSV;
}

static enum status check_content(const struct record_reader *reader, struct bytes sample,
                                 const struct record_options *options, struct error *err)
{
    struct bytes start = text_trim_blanks(sample);
    bool table = reader->format == FORMAT_CSV || reader->format == FORMAT_TSV;
    bool json = reader->format == FORMAT_JSON || reader->format == FORMAT_JSONL;
    const uint8_t *zero = memchr(sample.p, 0, MIN(sample.n, 1024u));
    /* UTF-16 without a byte-order mark has one in its first line. */
    bool is_in_first_line = zero != NULL && memchr(sample.p, '\n', (size_t)(zero - sample.p)) == NULL;
    if (zero != NULL && options->encoding == NULL && (options->format == FORMAT_DETECT || is_in_first_line))
        return error_set(
            err, ST_INVALID,
            "line %llu has a zero byte, so this does not look like text: give --encoding if it is, such as utf-16le",
            (unsigned long long)text_count_lines(bytes_of(sample.p, (size_t)(zero - sample.p))) + 1);
    if (reader->format == FORMAT_DEB822 && is_surely_json(start))
        return error_set(err, ST_INVALID, "line 1: this is not deb822; it looks like JSON");
    if (table && options->format == FORMAT_DETECT && start.n > 1 && start.p[0] == '<' &&
        (start.p[1] == '?' || start.p[1] == '!' || start.p[start.n - 1] == '>'))
        return error_set(err, ST_UNSUPPORTED, "line 1: this looks like XML or HTML; give --format csv if it is CSV");
    if (!table && record_options_are_for_csv(options))
        return error_set(
            err, ST_INVALID,
            "--delimiter, --quote, --escape, --comment, --no-quotes, --short-rows, --header-line and --columns apply "
            "only to CSV and TSV");
    if (!json && options->array != NULL) return error_set(err, ST_INVALID, "--array applies only to JSON");
    return ST_OK;
}

static enum status start_format(struct record_reader *reader, const struct record_options *options, struct error *err)
{
    bool whole = false;
    struct bytes sample = text_sample(&reader->text, &whole);
    reader->format = choose_format(sample, options);
    enum status st = check_content(reader, sample, options, err);
    if (st != ST_OK || reader->format == FORMAT_DEB822) return st;
    if (reader->format == FORMAT_CSV || reader->format == FORMAT_TSV) return start_csv(reader, options, err);
    if (reader->format == FORMAT_JSON && options->array == NULL)
        st = json_reader_survey(sample, whole, &reader->format, err);
    if (st == ST_OK) reader->json = json_reader_new(reader->format, options->array, &reader->notices);
    return st;
}

/* ---- the reader ---- */

enum status record_reader_new(struct byte_source source, const struct record_options *options,
                              struct record_reader **out, struct error *err)
{
    ASSERT(options->format != FORMAT_PARQUET);
    struct record_reader *reader = mem_zalloc(sizeof *reader);
    reader->as_rows = options->as_rows;
    enum status st = decompressor_new(source, &reader->decompressor, err);
    if (st == ST_OK) {
        text_init(&reader->text, decompressor_source(reader->decompressor), options->encoding);
        reader->text.keep_invalid = options->format == FORMAT_DEB822 && options->encoding == NULL;
        if (options->as_rows && options->format != FORMAT_DEB822) reader->text.line_ends = LINE_ENDS_LF;
        st = start_format(reader, options, err);
    }
    if (st == ST_OK) *out = reader;
    else record_reader_free(reader);
    return st;
}

void record_reader_free(struct record_reader *reader)
{
    if (reader == NULL) return;
    record_builder_deinit(&reader->deb822);
    json_reader_free(reader->json);
    csv_table_deinit(&reader->csv);
    text_deinit(&reader->text);
    decompressor_free(reader->decompressor);
    mem_free(reader);
}

enum status record_reader_next(struct record_reader *reader, struct record *out, struct error *err)
{
    if (reader->json != NULL) return json_reader_next(reader->json, &reader->text, out, err);
    if (reader->format == FORMAT_DEB822) return deb822_next(&reader->deb822, &reader->text, out, err);
    return next_csv(reader, out, err);
}

enum record_format record_reader_format(const struct record_reader *reader) { return reader->format; }

uint8_t record_reader_delimiter(const struct record_reader *reader) { return reader->csv.layout.dialect.delimiter; }

bool record_reader_is_unnamed(const struct record_reader *reader, size_t column)
{
    return column < reader->csv.columns && reader->csv.unnamed[column];
}

struct notices *record_reader_notices(struct record_reader *reader)
{
    if (reader->csv.last_is_total) notices_add(&reader->notices, NOTICE_TOTAL, 0, BYTES_LIT(""));
    return &reader->notices;
}

static void describe_table(const struct csv_table *csv, struct buf *out)
{
    uint8_t delimiter = csv->layout.dialect.delimiter;
    buf_printf(out, delimiter == '\t' ? "TSV" : "CSV");
    if (delimiter != '\t' && delimiter != ',' && isprint(delimiter)) buf_printf(out, ", separated by '%c'", delimiter);
    buf_printf(out, ", %zu column%s", csv->required, csv->required == 1 ? "" : "s");
    if (csv->has_header && csv->layout.header_line > 1)
        buf_printf(out, ", header on line %llu", (unsigned long long)csv->layout.header_line);
}

void record_reader_describe(const struct record_reader *reader, struct buf *out)
{
    const char *encoding = reader->text.decoder.encoding;
    const char *compression = decompressor_name(reader->decompressor);
    if (reader->json != NULL) {
        const char *array = json_reader_array(reader->json);
        buf_printf(out, reader->format == FORMAT_JSONL ? "JSON Lines" : "JSON");
        if (array[0] != 0) buf_printf(out, ", array \"%s\"", array);
    } else if (reader->format == FORMAT_DEB822) {
        buf_printf(out, "deb822");
    } else {
        describe_table(&reader->csv, out);
    }
    if (strncasecmp(encoding, "utf-16", 6) == 0) buf_printf(out, ", UTF-16");
    else if (reader->text.decoder.converter != NULL) buf_printf(out, ", %s", encoding);
    if (compression != NULL) buf_printf(out, ", %s", compression);
}
