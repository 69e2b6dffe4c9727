/* text_records.c - splits of CSV, JSON and text files.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/text_records.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "base/decompress.h"
#include "base/pairs.h"
#include "format/json_records.h"
#include "sql/catalog/schema.h"
#include "sql/catalog/txn/runtime.h"

enum { FIRST_PIECE_BYTES = 128 << 10, PIECE_BYTES_MAX = 4 << 20, BOUNDARY_WINDOW_BYTES = 64 << 10 };

/* ---- the text of a range ---- */

static enum status read_range(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    struct text_records *records = ctx;
    if (records->piece_at == records->piece.n && records->position < records->end) {
        uint64_t length = MIN(records->piece_bytes, records->end - records->position);
        buf_clear(&records->piece);
        records->piece_at = 0;
        records->read_failed = !input_read(records->input, records->position, length, &records->piece,
                                           &records->read_error);
        if (records->read_failed) return error_set(err, ST_IO, "%s", records->read_error.message);
        records->position += length;
        records->piece_bytes = MIN(4 * records->piece_bytes, (size_t)PIECE_BYTES_MAX);
    }
    *out_size = MIN(max, records->piece.n - records->piece_at);
    if (*out_size != 0) memcpy(out, records->piece.p + records->piece_at, *out_size);
    records->piece_at += *out_size;
    return ST_OK;
}

/* A small compressed file can hold gigabytes of blanks without a record, so other work gets its turn here. */
static enum status read_decompressed(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    struct text_records *records = ctx;
    struct byte_source source = decompressor_source(records->decompressor);
    if (runtime_poll(records->runtime, &records->read_error)) return source.read(source.ctx, out, max, out_size, err);
    records->read_failed = true;
    return error_set(err, ST_IO, "%s", records->read_error.message);
}

/* The errors of format begin with a line, which is taken off here. */
static bool format_failed(struct text_records *records, const struct error *cause, struct sql_error *err)
{
    const char *text = cause->text;
    if (strncmp(text, "line ", 5) == 0) {
        char *rest;
        uint64_t line = strtoull(text + 5, &rest, 10);
        if (!records->json_lines) records->line = line;
        text = rest + strspn(rest, ": ");
    }
    if (records->read_failed) *err = records->read_error;
    else sql_error_set(err, cause->status == ST_TOO_LARGE ? "54000" : "22P04", "%s", text);
    return false;
}

static bool more_text(struct text_records *records, struct sql_error *err)
{
    struct error cause;
    return text_more(&records->text, &cause) == ST_OK || format_failed(records, &cause, err);
}

static bool begin_range(struct text_records *records, uint64_t start, uint64_t end, const char *encoding,
                        struct sql_error *err)
{
    struct byte_source source = {read_range, records};
    bool is_unsettled = strcmp(encoding, ENCODING_OF_OLD_VIEW) == 0;
    struct error cause;
    text_deinit(&records->text);
    old_view_encoding_deinit(&records->old_view);
    buf_clear(&records->piece);
    decompressor_free(records->decompressor);
    records->decompressor = NULL;
    records->start = records->position = start;
    records->end = end;
    records->piece_at = 0;
    records->piece_bytes = FIRST_PIECE_BYTES;
    if (start == 0 && decompressor_new(source, &records->decompressor, &cause) != ST_OK)
        return format_failed(records, &cause, err);
    text_init(&records->text, start == 0 ? (struct byte_source){read_decompressed, records} : source,
              is_unsettled ? NULL : encoding);
    if (is_unsettled) old_view_encoding_init(&records->old_view, &records->text, start == 0);
    records->text.line_ends = LINE_ENDS_LF; /* carriage returns stay as they are, in every split alike */
    records->text.keep_invalid = true; /* UTF-8 is checked value by value, so that a bad byte is one malformed record */
    records->text.started = start != 0; /* only the start of the file can have a byte-order mark */
    return more_text(records, err);
}

static void consume(struct text_records *records, size_t size, uint64_t lines)
{
    records->line = records->text.line;
    records->bytes_taken += size;
    text_consume(&records->text, size, lines);
}

/* ---- records ---- */

static enum record_step next_line(struct text_records *records, struct bytes *out, struct sql_error *err)
{
    for (;;) {
        struct bytes in = text_peek(&records->text);
        const uint8_t *end = memchr(in.p, '\n', in.n);
        if (end == NULL && !records->text.ended) {
            if (more_text(records, err)) continue;
            return RECORD_FAILED;
        }
        if (in.n == 0) return RECORD_END;
        *out = bytes_of(in.p, end != NULL ? (size_t)(end - in.p) : in.n);
        consume(records, out->n + (end != NULL), 1);
        out->n -= out->n != 0 && out->p[out->n - 1] == '\r';
        return RECORD_READ;
    }
}

static enum record_step bad_quotes(struct text_records *records, const struct error *cause, struct sql_error *err)
{
    struct bytes ignored;
    if (cause->status != ST_INVALID) {
        format_failed(records, cause, err);
        return RECORD_FAILED;
    }
    bool is_open = strstr(cause->text, ": the quote is never closed") != NULL;
    if (next_line(records, &ignored, err) == RECORD_FAILED) return RECORD_FAILED;
    sql_error_set(err, "22P04", is_open ? "a quote is not closed" : "a quote inside a quoted value is not doubled");
    sql_error_hint(err, "Give quotes => false if quotes are ordinary text, or escape => '\\' if that precedes them.");
    return RECORD_MALFORMED;
}

/* The next split may begin inside this value, so it can't be skipped. */
static enum record_step quote_open_at_boundary(struct text_records *records, struct sql_error *err)
{
    records->line = records->text.line;
    sql_error_set(err, "22P04", "a quote is not closed");
    sql_error_hint(err, "If the value is very long, give a split_size above the file's size. "
                        "Give quotes => false if quotes are ordinary text.");
    return RECORD_FAILED;
}

static enum record_step next_row(struct text_records *records, struct sql_error *err)
{
    struct text *text = &records->text;
    struct csv_row *row = &records->csv.row;
    for (struct error cause;;) {
        struct bytes in = text_peek(text);
        if (in.n == 0 && text->ended) return RECORD_END;
        bool at_boundary = text->ended && records->end < records->input->file.size;
        enum status st = csv_row_parse(row, records->csv.layout.dialect, in, text->ended && !at_boundary, text->line,
                                       &cause);
        if (st == ST_NOT_READY && at_boundary) return quote_open_at_boundary(records, err);
        if (st == ST_NOT_READY && !more_text(records, err)) return RECORD_FAILED;
        if (st == ST_NOT_READY) continue;
        if (st != ST_OK) return bad_quotes(records, &cause, err);
        consume(records, row->size, row->lines);
        return RECORD_READ;
    }
}

/* A split has not seen the rows before it, and adding up would slow every scan. So only this rare file is read a second time. */
static enum record_step end_after_total_label(struct text_records *records, struct sql_error *err)
{
    if (records->csv.adds_up) return RECORD_END; /* this is that second reading */
    bool is_sum = false;
    if (records->scan->total_rows == TOTAL_ROWS_REFUSED) {
        struct text_records whole;
        struct record ignored;
        enum record_step step = RECORD_FAILED;
        if (text_records_open(&whole, records->runtime, records->scan, records->input, 0, records->input->file.size,
                              err))
            step = RECORD_READ;
        whole.csv.adds_up = true;
        while (step == RECORD_READ || step == RECORD_MALFORMED) step = text_records_next(&whole, &ignored, err);
        is_sum = whole.csv.last_is_sum;
        text_records_close(&whole);
        if (step == RECORD_FAILED) return step;
    }
    records->csv.last_is_total = false;
    if (!is_sum) {
        notices_add(&records->notices, NOTICE_TOTAL, 0, BYTES_LIT(""));
        return RECORD_END;
    }
    records->line = records->record_line;
    sql_error_set(err, "22P04", "the last row is the total of the rows above it: give total_rows => 'skip' or 'keep'");
    return RECORD_FAILED;
}

static enum record_step next_csv(struct text_records *records, struct record *out, struct sql_error *err)
{
    struct csv_row *row = &records->csv.row;
    enum csv_verdict verdict = ROW_IS_SKIPPED;
    while (verdict == ROW_IS_SKIPPED) {
        enum record_step step = next_row(records, err);
        if (step == RECORD_END && records->csv.last_is_total && records->end == records->input->file.size)
            return end_after_total_label(records, err);
        if (step != RECORD_READ) return step;
        verdict = csv_table_judge_row(&records->csv, records->line);
        if (verdict == ROW_IS_RECORD) records->record_line = records->line;
    }
    *out = (struct record){row->fields, MIN(row->count, records->csv.columns)};
    if (verdict == ROW_IS_RECORD) return RECORD_READ;
    sql_error_set(err, "22P04", "the row has %zu field%s, but the file has %zu column%s", row->count,
                  row->count == 1 ? "" : "s", records->csv.columns, records->csv.columns == 1 ? "" : "s");
    sql_error_hint(err, verdict == ROW_IS_TOO_LONG
                            ? "Put quotes around values that contain the delimiter, or give delimiter or skip."
                            : "Give short_rows => true to fill it with NULLs, or on_error => 'skip'.");
    return RECORD_MALFORMED;
}

static enum record_step next_json_line(struct text_records *records, struct record *out, struct sql_error *err)
{
    struct bytes line = {0};
    struct error cause;
    while (line.n == 0) {
        enum record_step step = next_line(records, &line, err);
        if (step != RECORD_READ) return step;
        line = text_trim_blanks(line);
    }
    if (json_reader_line(records->json, line, records->line, out, &cause) == ST_OK) return RECORD_READ;
    json_reader_free(records->json);
    records->json = json_reader_new(FORMAT_JSONL, NULL, &records->notices);
    format_failed(records, &cause, err);
    return RECORD_MALFORMED;
}

static enum record_step next_json_element(struct text_records *records, struct record *out, struct sql_error *err)
{
    struct error cause;
    enum status st = json_reader_next(records->json, &records->text, out, &cause);
    if (st == ST_NOT_FOUND) return RECORD_END;
    if (st != ST_OK) {
        format_failed(records, &cause, err);
        return RECORD_FAILED;
    }
    records->line = out->line;
    records->bytes_taken += 2;
    for (size_t i = 0; i < out->count; i++) records->bytes_taken += out->fields[i].name.n + out->fields[i].value.n + 4;
    return RECORD_READ;
}

enum record_step text_records_next(struct text_records *records, struct record *out, struct sql_error *err)
{
    if (records->start == records->end) return RECORD_END;
    if (records->scan->format == FILE_CSV) return next_csv(records, out, err);
    if (records->scan->format == FILE_JSON)
        return records->json_lines ? next_json_line(records, out, err) : next_json_element(records, out, err);
    *out = (struct record){&records->line_field, 1};
    return next_line(records, &records->line_field.value, err);
}

/* ---- boundaries ---- */

/* Moves an offset forward to where a record begins, or to the end of the file. The head stays in the first split: in the
 * file it is no longer than as text, but for a byte-order mark. */
static bool find_boundary(struct text_records *records, uint64_t *offset, struct sql_error *err)
{
    uint64_t size = records->input->file.size;
    if (*offset != 0) *offset = MIN(MAX(*offset, records->head_bytes + UTF8_MARK_BYTES), size);
    uint64_t first = *offset;
    struct buf *window = &records->piece;
    for (size_t length = BOUNDARY_WINDOW_BYTES; *offset != 0 && *offset < size; length = PIECE_BYTES_MAX) {
        if (*offset - first > RECORD_BYTES_MAX)
            return sql_fail(err, "54000", "a line is longer than %u MiB", RECORD_BYTES_MAX >> 20);
        buf_clear(window);
        if (!input_read(records->input, *offset, MIN(length, size - *offset), window, err)) return false;
        bool has_quotes = records->scan->format == FILE_CSV && records->scan->quotes && *offset == first;
        size_t skipped = has_quotes ? csv_boundary_find(buf_view(window), records->csv.layout.dialect) : 0;
        bool is_last = has_quotes && *offset + window->n == size && memchr(window->p, '"', window->n) != NULL;
        const uint8_t *newline = memchr(window->p, '\n', window->n);
        if (skipped == 0 && newline != NULL && !is_last) skipped = (size_t)(newline - window->p) + 1;
        *offset += skipped != 0 ? skipped : window->n;
        if (skipped != 0) break;
    }
    return true;
}

/* ---- the start of the file ---- */

static bool skip_text(struct text_records *records, uint64_t size, struct sql_error *err)
{
    while (size != 0) {
        struct bytes in = text_peek(&records->text);
        if (in.n == 0 && records->text.ended) break;
        if (in.n == 0 && !more_text(records, err)) return false;
        in.n = MIN(in.n, size);
        consume(records, in.n, text_count_lines(in));
        size -= in.n;
    }
    return true;
}

/* The query's options go before what COPY has noted. */
static void take_exported_layout(struct text_records *records, const char *noted, struct csv_options *options)
{
    struct csv_dialect *dialect = &options->dialect;
    options->is_exact = true;
    if (options->header == HEADER_DETECT)
        options->header = noted[CSV_HEADER_AT] == 'H' ? HEADER_PRESENT : HEADER_ABSENT;
    if (dialect->delimiter == 0) dialect->delimiter = (uint8_t)noted[CSV_DELIMITER_AT];
    if (dialect->quote == 0) dialect->quote = (uint8_t)noted[CSV_QUOTE_AT];
    if (dialect->escape == 0) dialect->escape = (uint8_t)noted[CSV_ESCAPE_AT];
    if (records->null_text.n == 0) records->null_text = bytes_str(noted + CSV_NULL_AT);
}

static bool names_declared_column(const void *ctx, const struct csv_row *row)
{
    const struct file_scan *scan = ctx;
    for (size_t i = 0; i < MIN(row->count, (size_t)RELATION_COLUMNS_MAX); i++) {
        struct bytes name = text_trim_blanks(row->fields[i].value);
        for (size_t k = 0; k < scan->column_count; k++)
            if (strlen(scan->columns[k].name) == name.n &&
                strncasecmp(scan->columns[k].name, (const char *)name.p, name.n) == 0)
                return true;
    }
    return false;
}

static bool head_failed(struct text_records *records, const struct error *cause, struct sql_error *err)
{
    const struct csv_layout *layout = &records->csv.layout;
    records->line = layout->header_line;
    switch (records->csv.doubt) {
    case CSV_NO_DOUBT:
        if (records->text.fault.status != ST_OK) return format_failed(records, cause, err);
        bad_quotes(records, cause, err);
        return false;
    case CSV_DOUBT_DELIMITER:
        sql_error_set(err, "22P04", "several characters could be the delimiter");
        return sql_hint(err, "Give it, such as delimiter => ';'.");
    case CSV_DOUBT_HEADER: sql_error_set(err, "22P04", "this line could be the header or data"); break;
    default: sql_error_set(err, "22P04", "this line or line %" PRIu64 " could be the header", layout->rival_line);
    }
    if (layout->title_may_be_header)
        return sql_hint(err,
                        "If it is a title, give the number of lines before the table, such as skip => 1. If the "
                        "file has one column, give a delimiter that it does not contain, such as delimiter => '|'.");
    return sql_hint(err,
                    layout->rival_line != 0 || layout->title_line != 0
                        ? "Give header => true or false, and the number of lines before the table, such as skip => 0."
                        : "Give header => true or header => false.");
}

static bool read_csv_head(struct text_records *records, struct sql_error *err)
{
    const struct file_scan *scan = records->scan;
    const char *noted = pairs_get(records->input->file.attributes, ATTRIBUTE_CSV);
    struct csv_options options = {.dialect = {scan->delimiter, !scan->quotes, scan->quote, scan->escape, scan->comment},
                                  .header = !scan->header_stated ? HEADER_DETECT
                                            : scan->header       ? HEADER_PRESENT
                                                                 : HEADER_ABSENT,
                                  .empty_rows = scan->keep_empty_rows ? EMPTY_ROWS_KEPT : EMPTY_ROWS_DEFAULT,
                                  .total_rows = scan->total_rows,
                                  .skip = scan->skip,
                                  .skip_stated = scan->skip_stated,
                                  .short_rows = scan->short_rows,
                                  .prefer_tab = record_format_of_file(records->input->input->name.path) == FORMAT_TSV,
                                  .has_known_name = scan->declared ? names_declared_column : NULL,
                                  .ctx = scan};
    struct error cause;
    if (noted != NULL && strlen(noted) >= CSV_NULL_AT) take_exported_layout(records, noted, &options);
    if (csv_table_read_head(&records->csv, &records->text, &options, &records->notices, &cause) != ST_OK)
        return head_failed(records, &cause, err);
    records->head_bytes = records->bytes_taken = records->text.consumed;
    records->line = records->csv.layout.header_line;
    if (records->csv.columns > RELATION_COLUMNS_MAX)
        return sql_fail(err, "54011", "the file has more than %d columns", RELATION_COLUMNS_MAX);
    for (size_t i = 0; i < records->csv.columns; i++)
        if (!sql_check_utf8(records->csv.names[i], err)) return sql_hint(err, ENCODING_HINT);
    return true;
}

/* JSON Lines begins with an object, and has a line that is a whole one. */
static bool is_json_lines(struct bytes head)
{
    head = text_trim_blanks(head);
    if (head.n == 0 || head.p[0] == '[') return false;
    for (size_t at = 0, length; at < head.n; at += length + 1) {
        const uint8_t *end = memchr(head.p + at, '\n', head.n - at);
        length = end != NULL ? (size_t)(end - head.p) - at : head.n - at;
        struct bytes line = text_trim_blanks(bytes_of(head.p + at, length));
        if (head.p[at] == '{' && line.p[line.n - 1] == '}') return true;
    }
    return false;
}

static bool read_head(struct text_records *records, struct sql_error *err)
{
    const struct file_scan *scan = records->scan;
    uint64_t size = records->input->file.size;
    if (!begin_range(records, 0, size, scan->encoding, err)) return false;
    if (scan->format == FILE_JSON) {
        records->json_lines = scan->array[0] == 0 && is_json_lines(text_peek(&records->text));
        records->json = json_reader_new(FORMAT_JSONL, scan->array[0] != 0 ? scan->array : NULL, &records->notices);
    }
    return scan->format != FILE_CSV || read_csv_head(records, err);
}

bool text_records_open(struct text_records *records, struct sql_runtime *runtime, const struct file_scan *scan,
                       struct input_reader *input, uint64_t start, uint64_t end, struct sql_error *err)
{
    *records = (struct text_records){runtime, scan, input, .null_text = bytes_str(scan->null_text),
                                     .lines_before = UINT64_MAX};
    if (!read_head(records, err)) return text_records_blame(records, err);
    if (start != 0) records->notices = (struct notices){0}; /* the first split tells of the head */
    bool is_unsettled = records->old_view.text != NULL && !records->old_view.is_settled;
    const char *encoding = is_unsettled ? ENCODING_OF_OLD_VIEW : records->text.decoder.encoding;
    if (start == 0 && end == input->file.size) return true;
    if (decompressor_name(records->decompressor) != NULL || !decoder_is_splittable(&records->text.decoder) ||
        (scan->format == FILE_JSON && !records->json_lines)) {
        if (start != 0) records->start = records->end;
        return true;
    }
    if (!find_boundary(records, &start, err) || !find_boundary(records, &end, err))
        return input_blame(input->input, 0, err);
    if (end < start) {
        sql_error_set(err, "22P04", "its quotes do not show where records begin");
        sql_error_hint(err, "Give a split_size above the file's size.");
        return input_blame(input->input, 0, err);
    }
    bool ok = begin_range(records, start, end, encoding, err) &&
              (start != 0 || skip_text(records, records->head_bytes, err));
    return ok || text_records_blame(records, err);
}

/* The lines before a split are counted only for an error. */
bool text_records_blame(struct text_records *records, struct sql_error *err)
{
    struct buf piece = {0};
    struct sql_error ignored;
    uint64_t lines = 0;
    bool known = !records->read_failed;
    for (uint64_t at = 0; known && records->lines_before == UINT64_MAX && at < records->start; at += piece.n) {
        buf_clear(&piece);
        known = input_read(records->input, at, MIN((uint64_t)PIECE_BYTES_MAX, records->start - at), &piece, &ignored);
        lines += text_count_lines(buf_view(&piece));
    }
    buf_deinit(&piece);
    if (known && records->lines_before == UINT64_MAX) records->lines_before = lines;
    return input_blame(records->input->input, known && records->line != 0 ? records->lines_before + records->line : 0,
                       err);
}

void text_records_close(struct text_records *records)
{
    json_reader_free(records->json);
    csv_table_deinit(&records->csv);
    text_deinit(&records->text);
    old_view_encoding_deinit(&records->old_view);
    decompressor_free(records->decompressor);
    buf_deinit(&records->piece);
}
