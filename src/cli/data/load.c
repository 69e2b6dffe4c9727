/* load.c - cairn load: its options, its input and its progress.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/load.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/cli.h"
#include "cli/result.h"
#include "env/real.h"
#include "format/parquet/parquet_records.h"
#include "format/text.h"

#define REDRAW_NS (100 * NS_PER_MS)
#define LINE_NS   (5 * NS_PER_S) /* between lines of progress where there is no terminal */
#define BAR_WIDTH 30

static struct load_options options;
static struct {
    const char *deb822, *format, *encoding, *delimiter, *quote, *escape, *comment, *decimal, *total_rows;
} given;

static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]"},
    {"key", CLI_TEXT, &options.key, "COLUMN[,COLUMN]",
     "columns that identify a record; of hashes with one key the last wins [id, key or the first column; deb822: Package; --sql: none]"},
    {"table", CLI_TEXT, &options.table, "NAME", "existing table for the hashes [default]"},
    {"prefix", CLI_TEXT, &options.prefix, "TEXT", "text before each key [none; deb822: package:]"},
    {"sql", CLI_TEXT, &options.sql_table, "TABLE", "load into this SQL table instead, and create it if necessary"},
    {"database", CLI_TEXT, &options.database, "NAME", "with --sql, the database [cairn]"},
    {"decimal", CLI_TEXT, &given.decimal, "CHARACTER", "with --sql, the decimal separator: ',' or '.' [detected]"},
    {"null", CLI_TEXT, &options.null_text, "TEXT", "with --sql, the text that means NULL, such as NA [the empty text]"},
    {"date-format", CLI_TEXT, &options.types.date_format, "FORMAT", "with --sql, such as DD/MM/YYYY [detected]"},
    {"timestamp-format", CLI_TEXT, &options.types.timestamp_format, "FORMAT",
     "with --sql, such as 'DD/MM/YYYY HH24:MI' [detected]"},
    {"format", CLI_TEXT, &given.format, "FORMAT", "csv, tsv, json, jsonl, parquet or deb822 [detected]"},
    {"encoding", CLI_TEXT, &given.encoding, "NAME",
     "such as windows-1251 or utf-16le; bytes keeps the text as it is [utf-8, or a byte-order mark]"},
    {"delimiter", CLI_TEXT, &given.delimiter, "CHARACTER", "CSV: the field separator, or 'tab' [detected]"},
    {"header-line", CLI_NUMBER, &options.format.header_line, "N", "CSV: the line of the header [detected]", 1, 0},
    {"columns", CLI_TEXT, &options.format.columns, "A,B,...", "CSV: column names, for a file without a header"},
    {"quote", CLI_TEXT, &given.quote, "CHARACTER", "CSV: what encloses a value [\"]"},
    {"escape", CLI_TEXT, &given.escape, "CHARACTER", "CSV: what precedes a quote inside quotes [another quote]"},
    {"comment", CLI_TEXT, &given.comment, "CHARACTER", "CSV: skip lines that begin with it"},
    {"no-quotes", CLI_FLAG, &options.format.no_quotes, NULL, "CSV: treat quotes as ordinary characters"},
    {"short-rows", CLI_FLAG, &options.format.short_rows, NULL, "CSV: accept rows with fewer fields than the header"},
    {"total-rows", CLI_TEXT, &given.total_rows, "skip|keep",
     "CSV: rows labelled Total or Sum [a last one that adds up is an error]"},
    {"array", CLI_TEXT, &options.format.array, "NAME", "JSON: the member that holds the records [detected]"},
    {"deb822", CLI_TEXT, &given.deb822, "FILE", "the same as FILE --format deb822"},
    CLI_JSON_OPTION,
};

void load_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExamples: cairn load people.csv --key email --prefix person:\n"
           "          cairn load orders.jsonl.gz --sql orders --key id\n"
           "          apt-cache dumpavail | cairn load -\n");
}

/* ---- the input ---- */

static enum status read_input(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    struct load_input *input = ctx;
    ssize_t size;
    do size = read(input->fd, out, max);
    while (size < 0 && errno == EINTR);
    if (size < 0) return error_set(err, ST_IO, "can't read it: %s", strerror(errno));
    input->position += (uint64_t)size;
    *out_size = (size_t)size;
    return ST_OK;
}

static bool open_input(struct load_input *input, const char *path)
{
    struct stat status;
    bool standard_input = strcmp(path, "-") == 0;
    *input = (struct load_input){.name = standard_input ? "standard input" : path,
                                 .fd = standard_input ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC),
                                 .terminal = isatty(STDERR_FILENO) == 1};
    if (input->fd < 0) {
        cli_error("can't open '%s': %s", path, strerror(errno));
        return false;
    }
    if (fstat(input->fd, &status) == 0 && S_ISREG(status.st_mode)) {
        off_t start = lseek(input->fd, 0, SEEK_CUR);
        input->start = start > 0 ? (uint64_t)start : 0;
        input->size = (uint64_t)status.st_size - MIN(input->start, (uint64_t)status.st_size);
    }
    input->env = env_real_new();
    return true;
}

enum status load_input_make_seekable(struct load_input *input, struct error *err)
{
    if (input->size != 0) return ST_OK;
    char path[4096];
    uint8_t block[64u << 10];
    const char *directory = getenv("TMPDIR");
    snprintf(path, sizeof path, "%s/cairn-load-XXXXXX", directory != NULL ? directory : "/var/tmp");
    int copy = mkstemp(path);
    if (copy < 0) return error_set(err, ST_IO, "can't create '%.200s': %s; set TMPDIR", path, strerror(errno));
    unlink(path);
    size_t size = 0;
    enum status st;
    while ((st = read_input(input, block, sizeof block, &size, err)) == ST_OK && size != 0) {
        if (write(copy, block, size) == (ssize_t)size) continue;
        st = error_set(err, ST_IO, "can't copy it to '%.200s': is that disk full? Set TMPDIR", path);
        break;
    }
    close(input->fd);
    input->fd = copy;
    input->size = input->position;
    return st;
}

static bool read_range(void *ctx, uint64_t offset, uint64_t length, struct buf *out, struct sql_error *err)
{
    const struct load_input *input = ctx;
    uint8_t *to = buf_extend(out, length);
    for (uint64_t done = 0; done < length;) {
        ssize_t size = pread(input->fd, to + done, length - done, (off_t)(input->start + offset + done));
        if (size > 0) done += (uint64_t)size;
        else if (size == 0 || errno != EINTR)
            return sql_fail(err, "58030", "can't read it: %s", size == 0 ? "it has become shorter" : strerror(errno));
    }
    return true;
}

static bool ends_like_parquet(const struct load_input *input)
{
    char end[5]; /* the highest byte of the footer's length, and the magic number */
    return pread(input->fd, end, sizeof end, (off_t)(input->start + input->size - sizeof end)) == sizeof end &&
           memcmp(end, "\0PAR1", sizeof end) == 0;
}

/* A page usually follows the magic number. A CSV file may still have a first column named PAR1. */
static bool is_parquet(const struct load_input *input, enum record_format stated)
{
    char start[5];
    if (stated != FORMAT_DETECT) return stated == FORMAT_PARQUET;
    return pread(input->fd, start, sizeof start, (off_t)input->start) == sizeof start &&
           memcmp(start, "PAR1", 4) == 0 && (start[4] == 0x15 || ends_like_parquet(input));
}

static enum status start_parquet(struct load_input *input, const struct record_options *format, struct error *err)
{
    if (record_options_are_for_csv(format) || format->array != NULL || given.encoding != NULL ||
        given.decimal != NULL || options.null_text != NULL || options.types.date_format != NULL ||
        options.types.timestamp_format != NULL)
        return error_set(err, ST_INVALID,
                         "Parquet states its columns and types, so the options of CSV and JSON do not apply");
    enum status st = load_input_make_seekable(input, err);
    if (st != ST_OK) return st;
    input->format = FORMAT_PARQUET;
    input->parquet = mem_alloc(sizeof *input->parquet);
    return parquet_records_open(input->parquet, (struct parquet_source){read_range, input, input->size}, err);
}

static void stop_reading(struct load_input *input)
{
    record_reader_free(input->reader);
    if (input->parquet != NULL) parquet_records_close(input->parquet);
    mem_free(input->parquet);
    input->reader = NULL;
    input->parquet = NULL;
}

enum status load_input_start(struct load_input *input, const struct record_options *format, struct error *err)
{
    stop_reading(input);
    if (input->position != 0 && lseek(input->fd, (off_t)input->start, SEEK_SET) < 0)
        return error_set(err, ST_IO, "can't read it a second time: %s", strerror(errno));
    input->position = 0;
    input->started_ns = input->reported_ns = env_now_ns(input->env);
    if (is_parquet(input, format->format)) return start_parquet(input, format, err);
    enum status st = record_reader_new((struct byte_source){read_input, input}, format, &input->reader, err);
    if (st == ST_OK) input->format = record_reader_format(input->reader);
    return st;
}

enum status load_input_next(struct load_input *input, struct record *out, struct error *err)
{
    struct parquet_records *parquet = input->parquet;
    if (parquet == NULL) return record_reader_next(input->reader, out, err);
    double share = parquet->rows_read < parquet->file.rows ? (double)parquet->rows_read / (double)parquet->file.rows
                                                           : 1;
    input->position = (uint64_t)(share * (double)input->size);
    return parquet_records_next(parquet, out, err);
}

size_t load_key_columns(const char *key, const struct record *first, struct bytes out[LOAD_KEY_COLUMNS_MAX])
{
    size_t count = 0;
    const char *comma = record_find(first, bytes_str(key)) == NULL ? strchr(key, ',') : NULL;
    for (; comma != NULL && count + 1 < LOAD_KEY_COLUMNS_MAX; comma = strchr(key, ',')) {
        out[count++] = bytes_of(key, (size_t)(comma - key));
        key = comma + 1;
    }
    out[count++] = bytes_str(key);
    return count;
}

/* ---- progress ---- */

const char *load_count(uint64_t records, char out[48])
{
    char number[32];
    snprintf(out, 48, "%s record%s", cli_thousands(records, number), records == 1 ? "" : "s");
    return out;
}

static const char *rate_text(uint64_t records, uint64_t elapsed_ns, char out[32])
{
    return cli_thousands((uint64_t)((double)records * 1e9 / (double)MAX(elapsed_ns, 1u)), out);
}

void load_progress(struct load_input *input, uint64_t records, const char *verb)
{
    char count[48], rate[32];
    uint64_t now_ns = env_now_ns(input->env), elapsed_ns = now_ns - input->started_ns;
    if (now_ns - input->reported_ns < (input->terminal ? REDRAW_NS : LINE_NS)) return;
    input->reported_ns = now_ns;
    input->line_open = input->terminal;
    double share = input->size != 0 ? MIN((double)input->position / (double)input->size, 1.0) : 0;
    if (input->terminal) fprintf(stderr, "\r\033[K");
    if (input->terminal && share > 0) {
        char bar[BAR_WIDTH + 1] = {0};
        for (int i = 0; i < BAR_WIDTH; i++) bar[i] = i < (int)(share * BAR_WIDTH) ? '#' : '.';
        fprintf(stderr, "[%s] ", bar);
    }
    if (share > 0) fprintf(stderr, "%3d%%  ", (int)(share * 100));
    fprintf(stderr, "%s %s, %s/s", load_count(records, count), verb, rate_text(records, elapsed_ns, rate));
    if (share > 0) {
        unsigned long long left = (unsigned long long)((double)elapsed_ns / 1e9 * (1 - share) / share);
        fprintf(stderr, ", %llu:%02llu left", left / 60, left % 60);
    }
    if (!input->terminal) fprintf(stderr, "\n");
}

void load_progress_end(struct load_input *input)
{
    if (input->line_open) fprintf(stderr, "\r\033[K");
    input->line_open = false;
}

static void print_notices(struct notices *notices)
{
    char text[NOTICE_BYTES];
    for (enum notice_kind kind = 0; kind < NOTICE_KIND_COUNT; kind++) {
        if (!notices_take(notices, kind, STYLE_COMMAND, text)) continue;
        if (notices->first[kind].line == 0) cli_say("Notice: %s\n", text);
        else cli_say("Notice: line %llu: %s\n", (unsigned long long)notices->first[kind].line, text);
        CLI_RESULT_ITEM("notices", FIELD("line", notices->first[kind].line), FIELD("text", text));
    }
}

void load_summary(struct load_input *input, uint64_t records)
{
    char count[48], size[32], took[32], rate[32];
    struct buf layout = {0};
    uint64_t elapsed_ns = env_now_ns(input->env) - input->started_ns;
    if (input->parquet != NULL) buf_printf(&layout, "Parquet");
    else record_reader_describe(input->reader, &layout);
    cli_say("%s (%s) stored in %s: %s a second\n", load_count(records, count), cli_bytes(input->position, size),
            cli_time(elapsed_ns, took), rate_text(records, elapsed_ns, rate));
    cli_say("Read as %.*s\n", (int)layout.n, (const char *)layout.p);
    CLI_RESULT(FIELD("records", records), FIELD("bytes", input->position), FIELD("took_ms", elapsed_ns / NS_PER_MS),
               FIELD("read_as", buf_view(&layout)), FIELD("notices", json_array()));
    print_notices(input->parquet != NULL ? input->parquet->file.notices : record_reader_notices(input->reader));
    buf_deinit(&layout);
}

/* ---- the command ---- */

static bool parse_delimiter(const char *text, uint8_t *out)
{
    if (strcmp(text, "tab") == 0 || strcmp(text, "\\t") == 0) text = "\t";
    *out = (uint8_t)text[0];
    return strlen(text) == 1 && *out < 0x80 && strchr("\"\r\n", text[0]) == NULL;
}

static bool parse_character(const char *text, uint8_t *out)
{
    if (text == NULL) return true;
    *out = (uint8_t)text[0];
    return strlen(text) == 1 && *out > ' ' && *out < 0x80 && *out != options.format.delimiter;
}

static const char *check_type_options(void)
{
    const char *date = options.types.date_format, *timestamp = options.types.timestamp_format;
    if (options.sql_table == NULL && options.null_text != NULL) return "--null needs --sql";
    if (options.sql_table == NULL && (given.decimal != NULL || date != NULL || timestamp != NULL))
        return "--decimal, --date-format and --timestamp-format need --sql";
    if (given.decimal != NULL && strcmp(given.decimal, ",") != 0 && strcmp(given.decimal, ".") != 0)
        return "--decimal must be ',' or '.'";
    if (given.decimal != NULL) options.types.decimal = (uint8_t)given.decimal[0];
    if ((date != NULL && !date_format_is_valid(date)) || (timestamp != NULL && !date_format_is_valid(timestamp)))
        return "--date-format and --timestamp-format must have a year, a month and a day, as in 'DD/MM/YYYY HH24:MI:SS'";
    return NULL;
}

/* Returns what is wrong with the command line, or NULL. */
static const char *check_options(int argc)
{
    if (argc < 2 && given.deb822 == NULL) return "name a file: cairn load FILE, or - for the standard input";
    if (given.deb822 != NULL && (argc > 1 || given.format != NULL)) return "give either FILE or --deb822 FILE";
    if (given.format != NULL && !record_format_parse(given.format, &options.format.format))
        return "--format must be csv, tsv, json, jsonl, parquet or deb822";
    if (given.encoding != NULL && (options.format.encoding = encoding_find(given.encoding)) == NULL)
        return "--encoding must be bytes, or the name of an encoding, such as windows-1250, iso-8859-5 or shift_jis";
    options.format.total_rows = TOTAL_ROWS_REFUSED;
    if (given.total_rows != NULL && !total_rows_parse(given.total_rows, &options.format.total_rows))
        return "--total-rows must be skip or keep";
    if (given.delimiter != NULL && !parse_delimiter(given.delimiter, &options.format.delimiter))
        return "--delimiter must be 'tab', or one ASCII character other than a quote";
    if (!parse_character(given.quote, &options.format.quote) ||
        !parse_character(given.escape, &options.format.escape) ||
        !parse_character(given.comment, &options.format.comment))
        return "--quote, --escape and --comment must each be one visible ASCII character other than the delimiter";
    if (options.sql_table != NULL && (options.table != NULL || options.prefix != NULL))
        return "--table and --prefix are for hashes and can't be combined with --sql";
    if (options.sql_table == NULL && options.database != NULL) return "--database needs --sql";
    return check_type_options();
}

int load_main(int argc, char **argv)
{
    struct load_input input;
    options.address = DEFAULT_ADDRESS;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    const char *mistake = check_options(argc);
    if (mistake != NULL) {
        cli_error("%s", mistake);
        return EXIT_USAGE;
    }
    if (given.deb822 != NULL) options.format.format = FORMAT_DEB822;
    options.format.file_name = given.deb822 != NULL ? given.deb822 : argv[1];
    if (!open_input(&input, options.format.file_name)) return EXIT_FAILED;
    int code = options.sql_table != NULL ? load_sql(&input, &options) : load_hashes(&input, &options);
    stop_reading(&input);
    env_real_free(input.env);
    close(input.fd);
    return code;
}
