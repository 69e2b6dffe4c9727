/* csv_table.c - reads the head of delimited text, and judges its rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/csv_table.h"

#include "format/column_names.h"

/* ---- the head ---- */

/* Each line is parsed as a row, because a carriage return alone also ends one. */
static enum status skip_lines(struct csv_table *table, struct text *text, struct error *err)
{
    const struct csv_dialect whole_lines = {.delimiter = 0xff, .no_quotes = true};
    for (uint64_t i = 0; i < table->options.skip; i++) {
        enum status st = csv_row_peek(&table->row, whole_lines, text, 0, err);
        if (st != ST_OK) return st;
        text_consume(text, table->row.size, 1);
    }
    return ST_OK;
}

static bool has_known_name(struct csv_table *table, struct text *text)
{
    const struct csv_options *options = &table->options;
    struct csv_row *row = &table->row;
    return options->has_known_name != NULL &&
           csv_row_parse(row, table->layout.dialect, text_peek(text), true, 1, NULL) == ST_OK &&
           options->has_known_name(options->ctx, row);
}

/* Decides whether the row at the start of the text has names. */
static enum csv_doubt decide_header(struct csv_table *table, struct text *text)
{
    struct csv_layout *layout = &table->layout;
    bool stated = table->options.header == HEADER_PRESENT, has_names = layout->first_row == FIRST_ROW_NAMES;
    if (!table->has_header || has_known_name(table, text)) return CSV_NO_DOUBT;
    if (layout->title_may_be_header) {
        layout->rival_line = layout->header_line;
        layout->header_line = layout->title_line;
        return CSV_DOUBT_HEADER_LINE;
    }
    if (stated && (has_names || layout->title_line == 0)) return CSV_NO_DOUBT;
    if (layout->rival_line != 0) return CSV_DOUBT_HEADER_LINE;
    if (layout->first_row == FIRST_ROW_UNCLEAR) return CSV_DOUBT_HEADER;
    table->has_header = has_names;
    if (!has_names || layout->names_are_guess)
        notices_add(table->notices, has_names ? NOTICE_HEADER_GUESSED : NOTICE_NO_HEADER, text->line, BYTES_LIT(""));
    return CSV_NO_DOUBT;
}

static enum status detect_layout(struct csv_table *table, struct text *text, struct error *err)
{
    struct csv_layout *layout = &table->layout;
    struct bytes sample = text_peek(text);
    bool whole = text->ended;
    if (text_count_lines(sample) <= CSV_SURVEY_ROWS) sample = text_sample(text, &whole);
    if (csv_layout_detect(sample, whole, text->line, &table->options, layout, err) != ST_OK) {
        table->doubt = CSV_DOUBT_DELIMITER;
        return ST_INVALID;
    }
    if (layout->title_line != 0) notices_add(table->notices, NOTICE_TITLE, layout->header_line, layout->title);
    text_consume(text, layout->header_offset, layout->header_line - text->line);
    table->doubt = decide_header(table, text);
    return table->doubt == CSV_NO_DOUBT ? ST_OK : error_set(err, ST_INVALID, "the header is not clear");
}

/* Parses the first row that is not empty. Without a header nothing is consumed, as empty rows may be NULLs. */
static enum status find_first_row(struct csv_table *table, struct text *text, struct error *err)
{
    struct csv_row *row = &table->row;
    bool any_counts = table->options.is_exact;
    for (size_t offset = 0;;) {
        enum status st = csv_row_peek(row, table->layout.dialect, text, offset, err);
        if (st != ST_OK) return st;
        table->layout.header_line = text->line;
        if (table->has_header) text_consume(text, row->size, row->lines);
        else offset += row->size;
        if (csv_row_extent(row) != 0 || (any_counts && row->count != 0) || (!table->has_header && row->count > 1))
            return ST_OK;
    }
}

static void keep_header(struct csv_table *table)
{
    const struct csv_row *row = &table->row;
    table->header_count = csv_row_extent(row);
    table->header = ARENA_ARRAY(&table->arena, struct bytes, table->header_count);
    table->padded = csv_row_is_padded(row);
    for (size_t i = 0; i < table->header_count; i++) {
        struct bytes name = text_trim_blanks(row->fields[i].value);
        table->header[i] = bytes_of(arena_string(&table->arena, name), name.n);
    }
}

static void name_columns(struct csv_table *table, bool row_has_names)
{
    const struct csv_row *row = &table->row;
    table->columns = row->count;
    table->required = row_has_names && !table->options.is_exact ? csv_row_extent(row) : row->count;
    table->names = ARENA_ARRAY(&table->arena, struct bytes, row->count);
    table->unnamed = ARENA_ARRAY(&table->arena, bool, row->count);
    for (size_t i = 0; row_has_names && i < row->count; i++) {
        table->names[i] = text_trim_blanks(row->fields[i].value);
        table->unnamed[i] = table->names[i].n == 0;
    }
    column_names_make_distinct(&table->arena, table->names, row->count, SIZE_MAX);
    for (size_t i = 0; row_has_names && i < row->count; i++)
        if (!table->unnamed[i] && table->names[i].n != text_trim_blanks(row->fields[i].value).n)
            notices_add(table->notices, NOTICE_REPEATED_NAME, table->layout.header_line, table->names[i]);
}

enum status csv_table_read_head(struct csv_table *table, struct text *text, const struct csv_options *options,
                                struct notices *notices, struct error *err)
{
    *table = (struct csv_table){*options, notices, {options->dialect}, .has_header = options->header != HEADER_ABSENT};
    uint8_t declared = options->is_exact ? 0 : csv_declared_delimiter(text_peek(text));
    if (options->dialect.delimiter == 0) table->options.dialect.delimiter = declared;
    if (declared != 0 && !options->skip_stated) table->options.skip = 1;
    enum status st = skip_lines(table, text, err);
    if (st == ST_OK && !options->is_exact) st = detect_layout(table, text, err);
    if (st == ST_OK) st = find_first_row(table, text, err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    if (table->has_header && !options->is_exact) keep_header(table);
    if (options->names != NULL)
        st = csv_row_parse(&table->row, (struct csv_dialect){','}, bytes_str(options->names), true, 1, err);
    if (st != ST_OK) return error_prefix(err, st, "the list of columns: ");
    name_columns(table, table->has_header || options->names != NULL);
    return ST_OK;
}

void csv_table_deinit(struct csv_table *table)
{
    csv_row_deinit(&table->row);
    csv_sums_deinit(&table->of_file);
    csv_sums_deinit(&table->of_group);
    arena_deinit(&table->arena);
}

/* ---- rows ---- */

/* A byte-order mark hides the quote after it from the parser. */
static struct bytes without_mark(struct bytes value, uint8_t quote)
{
    if (value.n == 0 || value.p[0] < 0x80 || encoding_take_mark(&value) == NULL) return value;
    size_t quotes = value.n >= 2 && value.p[0] == quote && value.p[value.n - 1] == quote;
    return bytes_of(value.p + quotes, value.n - 2 * quotes);
}

/* Files that were joined with cat repeat their header. In a file of one column a value may equal the name. */
static bool repeats_header(const struct csv_table *table, size_t extent)
{
    if (table->header == NULL || table->columns < 2 || extent != table->header_count) return false;
    for (size_t i = 0; i < extent; i++) {
        struct bytes value = without_mark(table->row.fields[i].value, csv_quote(table->layout.dialect));
        if (!bytes_equal(text_trim_blanks(value), table->header[i])) return false;
    }
    return true;
}

/* A blank line is a row only in a file of one column, where it is a NULL. */
static bool keeps_empty_row(struct csv_table *table, uint64_t line)
{
    enum csv_empty_rows rule = table->options.empty_rows;
    if (table->options.is_exact) return true;
    if (table->row.count == 1 && table->columns != 1) return false;
    if (rule == EMPTY_ROWS_DEFAULT && table->columns == 1 && table->row.fields[0].kind == FIELD_BARE)
        notices_add(table->notices, NOTICE_BLANK_LINE, line, BYTES_LIT(""));
    if (rule == EMPTY_ROWS_KEPT ||
        (rule == EMPTY_ROWS_DEFAULT && (table->columns == 1 || table->options.header == HEADER_ABSENT)))
        return true;
    notices_add(table->notices, NOTICE_EMPTY_ROW, line, BYTES_LIT(""));
    return false;
}

void csv_table_trim_row(struct csv_table *table, uint64_t line)
{
    for (size_t i = 0; table->padded && i < table->row.count; i++) {
        struct record_field *field = &table->row.fields[i];
        struct bytes trimmed = text_trim_blanks(field->value);
        if (field->kind != FIELD_BARE || trimmed.n == field->value.n) continue;
        notices_add(table->notices, NOTICE_TRIMMED, line, field->value);
        field->value = trimmed;
    }
}

/* Most programs write TSV without quoting, so two stray quotes can enclose whole rows. */
static void notice_joined_lines(struct csv_table *table, uint64_t line)
{
    for (size_t i = 0; i < table->row.count; i++) {
        struct bytes value = table->row.fields[i].value;
        if (memchr(value.p, '\n', value.n) != NULL && memchr(value.p, '\t', value.n) != NULL)
            notices_add(table->notices, NOTICE_JOINED_LINES, line, value);
    }
}

static void note_total(struct csv_table *table)
{
    const struct csv_row *row = &table->row;
    bool has_label = table->options.total_rows != TOTAL_ROWS_KEPT && csv_has_total_label(row);
    table->last_is_total = has_label;
    if (!table->adds_up) return;
    table->last_is_sum = has_label && (csv_sums_match(&table->of_file, row) || csv_sums_match(&table->of_group, row));
    if (has_label) csv_sums_deinit(&table->of_group);
    else csv_sums_add(&table->of_file, row);
    if (!has_label && table->has_groups) csv_sums_add(&table->of_group, row);
    table->has_groups |= has_label;
}

enum csv_verdict csv_table_judge_row(struct csv_table *table, uint64_t line)
{
    const struct csv_row *row = &table->row;
    size_t extent = csv_row_extent(row);
    if (row->count == 0 || (extent == 0 && !keeps_empty_row(table, line))) return ROW_IS_SKIPPED;
    if (repeats_header(table, extent)) {
        notices_add(table->notices, NOTICE_REPEATED_HEADER, line, BYTES_LIT(""));
        return ROW_IS_SKIPPED;
    }
    if (table->options.total_rows == TOTAL_ROWS_SKIPPED && csv_has_total_label(row)) {
        notices_add(table->notices, NOTICE_SKIPPED_TOTAL, line, BYTES_LIT(""));
        return ROW_IS_SKIPPED;
    }
    if (extent > table->columns) return ROW_IS_TOO_LONG;
    if (row->count < table->required && !table->options.short_rows) return ROW_IS_TOO_SHORT;
    if (table->options.is_exact) return ROW_IS_RECORD;
    csv_table_trim_row(table, line);
    if (table->layout.dialect.delimiter == '\t' && row->has_line_ends) notice_joined_lines(table, line);
    note_total(table);
    return ROW_IS_RECORD;
}
