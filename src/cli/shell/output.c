/* output.c - prints results as tables, as CSV or as JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/output.h"

#include <stdarg.h>
#include <stdio.h>

#include "cli/cli.h"
#include "cli/result.h"
#include "cli/shell/programs.h"

static size_t character_count(struct bytes text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.n; i++) count += (text.p[i] & 0xc0) != 0x80;
    return count;
}

void output_put_printable(struct buf *out, struct bytes text)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c == 0xc2 && i + 1 < text.n && text.p[i + 1] < 0xa0) buf_printf(out, "\\u%04X", text.p[++i]);
        else if (c == '\n') buf_printf(out, "\\n");
        else if (c < 0x20 || c == 0x7f) buf_printf(out, "\\x%02X", c);
        else buf_put_u8(out, c);
    }
}

static void print_csv_cell(struct bytes text, size_t column, size_t count)
{
    if (text.p == NULL) text.n = 0;
    bool quoted = text.p != NULL && text.n == 0;
    for (size_t i = 0; i < text.n; i++) quoted = quoted || strchr(",\"\r\n", text.p[i]) != NULL;
    if (quoted) putchar('"');
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"') putchar('"');
        putchar(text.p[i]);
    }
    if (quoted) putchar('"');
    putchar(column + 1 < count ? ',' : '\n');
}

static void add_cell(struct output *output, size_t column, struct bytes text)
{
    if (output->is_for_scripts) {
        print_csv_cell(text, column, output->column_count);
        return;
    }
    struct buf printable = {0};
    output_put_printable(&printable, text);
    uint8_t *width = output->widths.p + 4 * column;
    put_u32(width, MAX(get_u32(width), (uint32_t)character_count(buf_view(&printable))));
    buf_put_lp(&output->cells, buf_view(&printable));
    buf_deinit(&printable);
}

static bool is_numeric(uint32_t type)
{
    return type == 20 || type == 21 || type == 23 || type == 26 || type == 700 || type == 701 || type == 1700;
}

static void on_columns(void *ctx, const struct sql_client_column *columns, size_t count)
{
    struct output *output = ctx;
    output->open = true;
    output->column_count = count;
    output->row_count = 0;
    buf_clear(&output->types);
    buf_clear(&output->widths);
    buf_clear(&output->cells);
    for (size_t i = 0; i < count; i++) {
        buf_put_u32(&output->types, columns[i].type);
        buf_put_u32(&output->widths, 0);
        add_cell(output, i, bytes_str(columns[i].name));
    }
}

static void on_row(void *ctx, const struct bytes *values, size_t count)
{
    struct output *output = ctx;
    if (count != output->column_count) return;
    for (size_t i = 0; i < count; i++) add_cell(output, i, values[i]);
    output->row_count++;
}

static void print_line(const struct output *output, struct reader *cells, FILE *out)
{
    for (size_t i = 0; i < output->column_count; i++) {
        struct bytes text = reader_lp(cells);
        int padding = (int)(get_u32(output->widths.p + 4 * i) - character_count(text));
        bool right = is_numeric(get_u32(output->types.p + 4 * i)), last = i + 1 == output->column_count;
        fprintf(out, "%s%*s%.*s%*s", i == 0 ? " " : " | ", right ? padding : 0, "", (int)text.n, (const char *)text.p,
                right || last ? 0 : padding, "");
    }
    putc('\n', out);
}

static void print_table(const struct output *output, FILE *out)
{
    struct reader cells = reader_of(buf_view(&output->cells));
    print_line(output, &cells, out);
    for (size_t i = 0; i < output->column_count; i++) {
        if (i > 0) putc('+', out);
        for (size_t dashes = get_u32(output->widths.p + 4 * i) + 2; dashes > 0; dashes--) putc('-', out);
    }
    putc('\n', out);
    for (size_t row = 0; row < output->row_count; row++) print_line(output, &cells, out);
}

static void print_records(const struct output *output, FILE *out)
{
    struct reader cells = reader_of(buf_view(&output->cells));
    size_t width = 0;
    for (size_t i = 0; i < output->column_count; i++) {
        size_t name_width = character_count(reader_lp(&cells));
        width = MAX(width, name_width);
    }
    for (size_t row = 0; row < output->row_count; row++) {
        struct reader names = reader_of(buf_view(&output->cells));
        fprintf(out, "-[ RECORD %zu ]\n", row + 1);
        for (size_t i = 0; i < output->column_count; i++) {
            struct bytes name = reader_lp(&names), value = reader_lp(&cells);
            fprintf(out, "%.*s%*s | %.*s\n", (int)name.n, (const char *)name.p, (int)(width - character_count(name)),
                    "", (int)value.n, (const char *)value.p);
        }
    }
}

static void print_rows(const struct output *output, FILE *out)
{
    if (output->expanded) print_records(output, out);
    else print_table(output, out);
    if (!output->omits_count) fprintf(out, "(%zu %s)\n", output->row_count, output->row_count == 1 ? "row" : "rows");
}

static void show_rows(const struct output *output)
{
    size_t width = 0, lines = output->row_count * (output->expanded ? output->column_count + 1 : 1) + 3;
    for (size_t i = 0; i < output->column_count && !output->expanded; i++)
        width += get_u32(output->widths.p + 4 * i) + 3;
    FILE *pager = output->uses_pager ? pager_open(lines, width) : NULL;
    if (pager != NULL) print_rows(output, pager);
    if (pager == NULL || !pager_close(pager)) print_rows(output, stdout);
}

static void on_complete(void *ctx, const char *tag)
{
    struct output *output = ctx;
    if (!output->is_for_scripts && output->open && output->column_count > 0) show_rows(output);
    if (!output->is_for_scripts && !output->open) puts(tag);
    output->open = false;
}

static void on_copy_data(void *ctx, struct bytes data)
{
    struct output *output = ctx;
    output->open = true; /* the command tag must not end up among the rows */
    output->column_count = 0;
    output->has_copied = true;
    fwrite(data.p, 1, data.n, stdout);
}

void output_complain(const char *format, ...)
{
    char text[2048];
    struct buf printable = {0};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    output_put_printable(&printable, bytes_str(text));
    cli_error("%.*s", (int)printable.n, (const char *)printable.p);
    buf_deinit(&printable);
}

static void on_notice(void *ctx, const char *severity, const char *message)
{
    output_complain("%s: %s", severity, message);
}

/* ---- JSON: {"columns": [NAME, …], "rows": [[VALUE, …], …], "tag": TEXT} ---- */

static void print_json(json_t *value)
{
    json_dumpf(value, stdout, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
    json_decref(value);
}

static void on_json_columns(void *ctx, const struct sql_client_column *columns, size_t count)
{
    struct output *output = ctx;
    json_t *names = json_array();
    output->open = true;
    output->column_count = count;
    output->row_count = 0;
    buf_clear(&output->types);
    for (size_t i = 0; i < count; i++) {
        buf_put_u32(&output->types, columns[i].type);
        json_array_append_new(names, cli_json_text(columns[i].name));
    }
    fputs("{\"columns\":", stdout);
    print_json(names);
    fputs(",\"rows\":[", stdout);
}

/* Numbers and documents are copied as text, so that they keep all their digits. NaN and the infinities become strings. */
static void print_json_value(struct bytes text, uint32_t type)
{
    enum { BOOL_OID = 16, JSON_OID = 114, JSONB_OID = 3802 };
    bool is_finite = text.n != 0 && text.p[text.n - 1] >= '0' && text.p[text.n - 1] <= '9';
    if (text.n != 0 && type == BOOL_OID) fputs(text.p[0] == 't' ? "true" : "false", stdout);
    else if (text.n != 0 && (type == JSON_OID || type == JSONB_OID || (is_numeric(type) && is_finite)))
        for (size_t i = 0; i < text.n; i++) putchar(text.p[i] == '\n' || text.p[i] == '\r' ? ' ' : text.p[i]);
    else print_json(cli_json_bytes(text));
}

static void on_json_row(void *ctx, const struct bytes *values, size_t count)
{
    struct output *output = ctx;
    if (count != output->column_count) return;
    fputs(output->row_count++ == 0 ? "[" : ",[", stdout);
    for (size_t i = 0; i < count; i++) {
        if (i != 0) putchar(',');
        print_json_value(values[i], get_u32(output->types.p + 4 * i));
    }
    putchar(']');
}

/* A NULL tag stands for a statement that has failed after its first rows. */
static void on_json_complete(void *ctx, const char *tag)
{
    struct output *output = ctx;
    fputs(output->open ? "],\"tag\":" : "{\"tag\":", stdout);
    print_json(cli_json_text(tag));
    puts("}");
    output->open = false;
}

static void on_json_copy_data(void *ctx, struct bytes data)
{
    struct output *output = ctx;
    if (!output->open) on_json_columns(output, &(struct sql_client_column){"line"}, 1);
    on_json_row(output, &data, 1);
}

static void output_end(struct output *output)
{
    if (output->json && output->open) on_json_complete(output, NULL);
}

struct sql_client_handler output_begin(struct output *output)
{
    output_end(output);
    output->open = false;
    if (output->json)
        return (struct sql_client_handler){on_json_columns,  on_json_row, on_json_copy_data,
                                           on_json_complete, on_notice,   output};
    return (struct sql_client_handler){on_columns, on_row, on_copy_data, on_complete, on_notice, output};
}

void output_deinit(struct output *output)
{
    output_end(output);
    buf_deinit(&output->types);
    buf_deinit(&output->widths);
    buf_deinit(&output->cells);
}
