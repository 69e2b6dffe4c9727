/* records.c - chooses the format of an input and connects the stages that read it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/records.h"

#include <ctype.h>
#include <strings.h>

#include "base/decompress.h"
#include "base/mem.h"
#include "format/csv.h"
#include "format/deb822.h"
#include "format/json_records.h"

struct record_reader {
    enum record_format format;
    struct decompressor *decompressor;
    struct text text;
    struct csv_reader csv;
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
    *out = format_named(bytes_str(name));
    return *out != FORMAT_DETECT;
}

bool text_encoding_parse(const char *name, enum text_encoding *out)
{
    static const struct {
        const char *name;
        enum text_encoding encoding;
    } names[] = {{"utf-8", ENCODING_UTF8},          {"utf8", ENCODING_UTF8},
                 {"utf-16le", ENCODING_UTF16LE},    {"utf-16be", ENCODING_UTF16BE},
                 {"cp1252", ENCODING_WINDOWS_1252}, {"windows-1252", ENCODING_WINDOWS_1252},
                 {"latin1", ENCODING_WINDOWS_1252}, {"bytes", ENCODING_BYTES}};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (strcasecmp(name, names[i].name) != 0) continue;
        *out = names[i].encoding;
        return true;
    }
    return false;
}

/* "orders.csv.gz" gives FORMAT_CSV. */
static enum record_format format_of_file(const char *file_name)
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

/* ---- detection ---- */

static bool begins_like_json(struct bytes start) { return start.n != 0 && (start.p[0] == '{' || start.p[0] == '['); }

/* True for starts that no table has: {" and [{ */
static bool is_surely_json(struct bytes start)
{
    if (!begins_like_json(start)) return false;
    struct bytes rest = text_trim_blanks(bytes_of(start.p + 1, start.n - 1));
    return rest.n != 0 && rest.p[0] == (start.p[0] == '{' ? '"' : '{');
}

static bool has_table_options(const struct record_options *options)
{
    return options->delimiter != 0 || options->no_quotes || options->short_rows || options->header_line != 0 ||
           options->columns != NULL || options->quote != 0 || options->escape != 0 || options->comment != 0;
}

static enum record_format choose_format(struct bytes sample, const struct record_options *options)
{
    enum record_format named = format_of_file(options->file_name);
    struct bytes start = text_trim_blanks(sample);
    if (options->format != FORMAT_DETECT) return options->format;
    if (is_surely_json(start) && !has_table_options(options)) return named == FORMAT_JSONL ? named : FORMAT_JSON;
    if (named != FORMAT_DETECT) return named;
    if (has_table_options(options)) return FORMAT_CSV;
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
    if (zero != NULL && options->encoding == ENCODING_DETECT && options->format == FORMAT_DETECT)
        return error_set(err, ST_INVALID,
                         "line %llu has a zero byte, so this does not look like text: give --encoding if it is",
                         (unsigned long long)text_count_lines(bytes_of(sample.p, (size_t)(zero - sample.p))) + 1);
    if (reader->format == FORMAT_DEB822 && is_surely_json(start))
        return error_set(err, ST_INVALID, "line 1: this is not deb822; it looks like JSON");
    if (table && options->format == FORMAT_DETECT && start.n > 1 && start.p[0] == '<' &&
        (start.p[1] == '?' || start.p[1] == '!' || start.p[start.n - 1] == '>'))
        return error_set(err, ST_UNSUPPORTED, "line 1: this looks like XML or HTML; give --format csv if it is CSV");
    if (!table && has_table_options(options))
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
    if (reader->format == FORMAT_CSV || reader->format == FORMAT_TSV)
        return csv_reader_init(&reader->csv, &reader->text, options, reader->format == FORMAT_TSV, err);
    if (reader->format == FORMAT_JSON && options->array == NULL)
        st = json_reader_survey(sample, whole, &reader->format, err);
    if (st == ST_OK) reader->json = json_reader_new(reader->format, options->array);
    return st;
}

/* ---- the reader ---- */

enum status record_reader_new(struct byte_source source, const struct record_options *options,
                              struct record_reader **out, struct error *err)
{
    struct record_reader *reader = mem_zalloc(sizeof *reader);
    enum status st = decompressor_new(source, &reader->decompressor, err);
    if (st == ST_OK) {
        text_init(&reader->text, decompressor_source(reader->decompressor), options->encoding);
        reader->text.keep_invalid = options->format == FORMAT_DEB822 && options->encoding == ENCODING_DETECT;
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
    csv_reader_deinit(&reader->csv);
    text_deinit(&reader->text);
    decompressor_free(reader->decompressor);
    mem_free(reader);
}

enum status record_reader_next(struct record_reader *reader, struct record *out, struct error *err)
{
    if (reader->json != NULL) return json_reader_next(reader->json, &reader->text, out, err);
    if (reader->format == FORMAT_DEB822) return deb822_next(&reader->deb822, &reader->text, out, err);
    return csv_reader_next(&reader->csv, &reader->text, out, err);
}

enum record_format record_reader_format(const struct record_reader *reader) { return reader->format; }

uint8_t record_reader_delimiter(const struct record_reader *reader) { return reader->csv.layout.dialect.delimiter; }

static void describe_table(const struct csv_reader *csv, struct buf *out)
{
    uint8_t delimiter = csv->layout.dialect.delimiter;
    buf_printf(out, delimiter == '\t' ? "TSV" : "CSV");
    if (delimiter != '\t' && delimiter != ',' && isprint(delimiter)) buf_printf(out, ", separated by '%c'", delimiter);
    buf_printf(out, ", %zu column%s", csv->required, csv->required == 1 ? "" : "s");
    if (csv->has_header && csv->layout.header_line > 1)
        buf_printf(out, ", header on line %llu", (unsigned long long)csv->layout.header_line);
    else if (csv->has_header && csv->layout.names_are_guess) buf_printf(out, ", first row taken as the header");
    if (csv->last_is_total) buf_printf(out, ", including a last row that looks like a total");
    if (csv->repeated_headers != 0)
        buf_printf(out, ", %llu repeated header%s skipped", (unsigned long long)csv->repeated_headers,
                   csv->repeated_headers == 1 ? "" : "s");
}

void record_reader_describe(const struct record_reader *reader, struct buf *out)
{
    enum text_encoding encoding = reader->text.encoding;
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
    if (encoding == ENCODING_UTF16LE || encoding == ENCODING_UTF16BE) buf_printf(out, ", UTF-16");
    if (encoding == ENCODING_WINDOWS_1252) buf_printf(out, ", Windows-1252");
    if (compression != NULL) buf_printf(out, ", %s", compression);
}
