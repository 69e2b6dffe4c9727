/* sql.c - cairn sql: runs SQL statements where psql is not installed.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "cli/cli.h"
#include "cli/sql_client.h"

static struct {
    const char *address, *database;
    bool csv;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "the database to use [cairn]", 0, 0},
    {"csv", CLI_FLAG, &options.csv, NULL, "prints rows as CSV with a header, and no command tags", 0, 0},
};

void sql_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nWithout a statement it reads statements from standard input. With one, COPY … FROM STDIN reads its rows\n"
           "from there. The exit code is 1 if a statement fails. Example: cairn sql 'SELECT version()'\n");
}

/* One result, kept until it is whole, because a column is as wide as its widest value. */
struct result {
    bool open;
    size_t column_count, row_count;
    struct buf numeric; /* a byte for each column: 1 if it is aligned to the right */
    struct buf widths;  /* a uint32_t for each column */
    struct buf cells;   /* the header, then the rows; each cell with its length before it */
};

static size_t character_count(struct bytes text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.n; i++) count += (text.p[i] & 0xc0) != 0x80;
    return count;
}

/* Control characters are shown escaped, so that a value can't steer the terminal. */
static void put_printable(struct buf *out, struct bytes text)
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

static void add_cell(struct result *result, size_t column, struct bytes text)
{
    if (options.csv) {
        print_csv_cell(text, column, result->column_count);
        return;
    }
    struct buf printable = {0};
    put_printable(&printable, text);
    uint8_t *width = result->widths.p + 4 * column;
    put_u32(width, MAX(get_u32(width), (uint32_t)character_count(buf_view(&printable))));
    buf_put_lp(&result->cells, buf_view(&printable));
    buf_deinit(&printable);
}

static bool is_numeric(uint32_t type)
{
    return type == 20 || type == 21 || type == 23 || type == 26 || type == 700 || type == 701 || type == 1700;
}

static void on_columns(void *ctx, const struct sql_client_column *columns, size_t count)
{
    struct result *result = ctx;
    result->open = true;
    result->column_count = count;
    result->row_count = 0;
    buf_clear(&result->numeric);
    buf_clear(&result->widths);
    buf_clear(&result->cells);
    for (size_t i = 0; i < count; i++) {
        buf_put_u8(&result->numeric, is_numeric(columns[i].type));
        buf_put_u32(&result->widths, 0);
        add_cell(result, i, bytes_str(columns[i].name));
    }
}

static void on_row(void *ctx, const struct bytes *values, size_t count)
{
    struct result *result = ctx;
    if (count != result->column_count) return;
    for (size_t i = 0; i < count; i++) add_cell(result, i, values[i]);
    result->row_count++;
}

static void print_line(const struct result *result, struct reader *cells)
{
    for (size_t i = 0; i < result->column_count; i++) {
        struct bytes text = reader_lp(cells);
        int padding = (int)(get_u32(result->widths.p + 4 * i) - character_count(text));
        bool right = result->numeric.p[i] != 0, last = i + 1 == result->column_count;
        printf("%s%*s%.*s%*s", i == 0 ? " " : " | ", right ? padding : 0, "", (int)text.n, (const char *)text.p,
               right || last ? 0 : padding, "");
    }
    putchar('\n');
}

static void print_table(const struct result *result)
{
    struct reader cells = reader_of(buf_view(&result->cells));
    print_line(result, &cells);
    for (size_t i = 0; i < result->column_count; i++) {
        if (i > 0) putchar('+');
        for (size_t dashes = get_u32(result->widths.p + 4 * i) + 2; dashes > 0; dashes--) putchar('-');
    }
    putchar('\n');
    for (size_t row = 0; row < result->row_count; row++) print_line(result, &cells);
    printf("(%zu %s)\n", result->row_count, result->row_count == 1 ? "row" : "rows");
}

static void on_complete(void *ctx, const char *tag)
{
    struct result *result = ctx;
    if (!options.csv && result->open && result->column_count > 0) print_table(result);
    if (!options.csv && !result->open) puts(tag);
    result->open = false;
}

static void on_copy_data(void *ctx, struct bytes data)
{
    struct result *result = ctx;
    result->open = true; /* the command tag must not end up among the rows */
    result->column_count = 0;
    fwrite(data.p, 1, data.n, stdout);
}

static void complain(const char *severity, const char *message)
{
    struct buf text = {0};
    put_printable(&text, bytes_str(message));
    cli_error("%s: %.*s", severity, (int)text.n, (const char *)text.p);
    buf_deinit(&text);
}

static void on_notice(void *ctx, const char *severity, const char *message) { complain(severity, message); }

static enum status copy_standard_input(struct sql_client *client, struct error *err)
{
    static uint8_t piece[1 << 16];
    enum status st = ST_OK;
    for (size_t n; st == ST_OK && (n = fread(piece, 1, sizeof piece, stdin)) > 0;)
        st = sql_client_copy_data(client, bytes_of(piece, n), err);
    return st != ST_OK ? st : sql_client_copy_end(client, ferror(stdin) ? "standard input can't be read" : NULL, err);
}

int sql_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.database = "cairn";
    options.csv = false;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    struct buf text = {0};
    if (argc > 1) buf_put_bytes(&text, bytes_str(argv[1]));
    else
        for (int c; (c = getchar()) != EOF;) buf_put_u8(&text, (uint8_t)c);
    buf_put_u8(&text, 0);

    struct result result = {0};
    struct sql_client_handler handler = {on_columns, on_row, on_copy_data, on_complete, on_notice, &result};
    struct sql_client *client = NULL;
    struct error err = {0};
    enum status st = sql_client_open(options.address, options.database, &client, &err);
    if (st == ST_OK) st = sql_client_query(client, (const char *)text.p, &handler, &err);
    while (st == ST_OK && sql_client_copying(client)) {
        if (argc > 1) st = copy_standard_input(client, &err);
        else st = sql_client_copy_end(client, "standard input holds the statements; pass them as an argument", &err);
    }
    if (st != ST_OK) {
        char label[300];
        if (st == ST_INVALID && client != NULL) snprintf(label, sizeof label, "ERROR %s", sql_client_sqlstate(client));
        else snprintf(label, sizeof label, "%s", options.address);
        complain(label, err.text);
    }
    sql_client_close(client);
    buf_deinit(&text);
    buf_deinit(&result.numeric);
    buf_deinit(&result.widths);
    buf_deinit(&result.cells);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
