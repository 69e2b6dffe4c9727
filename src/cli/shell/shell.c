/* shell.c - runs statements one by one, and says where one has failed.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/shell.h"

#include <stdarg.h>
#include <unicode/utf8.h>

#include "base/mem.h"
#include "format/pg_message.h"

enum { COPY_PIECE_BYTES = 1 << 16 };

bool shell_connect(struct shell *shell, const char *database)
{
    struct sql_client *client;
    struct error err = {0};
    if (sql_client_open(shell->address, database, &client, &err) != ST_OK)
        return shell_fail(shell, "%s: %s", shell->address, err.text);
    char *name = mem_strdup(database);
    sql_client_close(shell->client);
    mem_free(shell->database);
    shell->client = client;
    shell->database = name;
    shell->transaction_line = 0;
    sql_client_cancel_when(client, shell->interrupted);
    return true;
}

void shell_deinit(struct shell *shell)
{
    sql_client_close(shell->client);
    output_deinit(&shell->output);
    mem_free(shell->database);
    mem_free(shell->restrict_key);
    buf_deinit(&shell->last_typed);
}

/* ---- errors ---- */

static void complain_at(const struct shell_input *input, uint64_t line, const char *text)
{
    bool has_lines = input != NULL &&
                     (input->kind == INPUT_FILE || (input->kind == INPUT_ARGUMENT && lines_are_several(&input->lines)));
    if (!has_lines) output_complain("%s", text);
    else if (input->path != NULL) output_complain("%s (line %llu of %s)", text, (unsigned long long)line, input->path);
    else output_complain("%s (line %llu)", text, (unsigned long long)line);
}

bool shell_fail(struct shell *shell, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    complain_at(shell->input, shell->input != NULL ? shell->input->lines.number : 0, text);
    return false;
}

bool shell_check_input(struct shell *shell)
{
    const struct lines *lines = &shell->input->lines;
    if (lines->fault.status != ST_OK) complain_at(shell->input, lines->number + 1, lines->fault.text);
    return lines->fault.status == ST_OK;
}

struct spot {
    uint64_t lines_before;
    const char *line;
    int column; /* in characters, from 0 */
};

/* Finds the character at `position`, from 1, or else the first byte that is not UTF-8: the node does not say where that is. */
static bool find_spot(const char *sql, size_t position, struct spot *out)
{
    *out = (struct spot){.line = sql};
    int64_t size = (int64_t)strlen(sql);
    for (int64_t at = 0, count = 1; at < size && (size_t)count != position; count++) {
        UChar32 c;
        U8_NEXT((const uint8_t *)sql, at, size, c);
        if (c < 0) return true;
        out->column++;
        if (at < size && (c == '\n' || (c == '\r' && sql[at] != '\n')))
            *out = (struct spot){out->lines_before + 1, sql + at};
    }
    return position != 0;
}

static void point_at(struct spot spot)
{
    int indent = fprintf(stderr, "LINE %llu: ", (unsigned long long)spot.lines_before + 1);
    for (const char *c = spot.line; strchr("\r\n", *c) == NULL; c++) fputc((uint8_t)*c < ' ' ? ' ' : *c, stderr);
    fprintf(stderr, "\n%*s^\n", indent + spot.column, "");
}

void shell_report(struct shell *shell, const struct error *err, const char *sql, uint64_t first_line,
                  uint64_t statement_line)
{
    char text[1024];
    struct spot spot;
    bool has_spot = find_spot(sql, sql_client_error_position(shell->client), &spot);
    if (err->status == ST_INVALID)
        snprintf(text, sizeof text, "ERROR %s: %s", sql_client_sqlstate(shell->client), err->text);
    else snprintf(text, sizeof text, "%s: %s", shell->address, err->text);
    complain_at(shell->input, has_spot ? first_line + spot.lines_before : statement_line, text);
    const char *sqlstate = sql_client_sqlstate(shell->client);
    bool needs_own_transaction = strcmp(sqlstate, "25001") == 0 || strcmp(sqlstate, "2D000") == 0;
    if (needs_own_transaction && shell->script.state == SCRIPT_OPEN) output_complain(SCRIPT_HINT);
    if (shell->input->kind != INPUT_TERMINAL) return;
    if (has_spot) point_at(spot);
    if (*sql_client_error_hint(shell->client) != 0) output_complain("HINT: %s", sql_client_error_hint(shell->client));
}

/* ---- COPY FROM STDIN ---- */

static bool next_line(struct shell_input *input, bool is_row, struct bytes *out)
{
    while (!lines_next(&input->lines, out))
        if (input->kind != INPUT_TERMINAL || !terminal_read(input->terminal, is_row)) return false;
    return true;
}

static bool is_interrupted(const struct shell *shell) { return shell->interrupted != NULL && *shell->interrupted != 0; }

/* The rows may be binary, so only the node can tell whether they must be UTF-8. */
enum status shell_send_file(struct shell *shell, FILE *rows, struct error *err)
{
    struct text text;
    struct error fault = {0};
    enum status st = ST_OK;
    lines_init_text(&text, rows, shell->encoding);
    text.keep_invalid = true;
    while (st == ST_OK && !is_interrupted(shell) && !text.ended && text_more(&text, &fault) == ST_OK) {
        struct bytes piece = text_peek(&text);
        st = sql_client_copy_data(shell->client, piece, err);
        text_consume(&text, piece.n, text.decoder.converter != NULL ? text_count_lines(piece) : 0);
    }
    text_deinit(&text);
    const char *failure = is_interrupted(shell)        ? "it was canceled"
                          : fault.status == ST_INVALID ? fault.text
                          : fault.status != ST_OK      ? "the input can't be read"
                                                       : NULL;
    if (st == ST_OK) st = sql_client_copy_end(shell->client, failure, err);
    if (st != ST_INVALID || strcmp(sql_client_sqlstate(shell->client), "22021") != 0) return st;
    fault = *err;
    return error_set(err, st, "%s: name the rows' encoding, such as --encoding windows-1252", fault.text);
}

static bool ends_rows(struct bytes line)
{
    return line.n >= 2 && line.p[0] == '\\' && line.p[1] == '.' &&
           (line.n == 2 || line.p[2] == '\n' || line.p[2] == '\r');
}

static enum status copy_following_lines(struct shell *shell, struct error *err)
{
    struct shell_input *input = shell->input;
    bool is_typed = input->kind == INPUT_TERMINAL, has_end = false;
    struct buf piece = {0};
    struct bytes line;
    enum status st = ST_OK;
    if (is_typed) fprintf(stderr, "Enter the rows, and then \\. on a line of its own.\n");
    /* After an error, rows that are still being pasted must not be taken for statements. */
    while ((st == ST_OK || is_typed) && !is_interrupted(shell) && next_line(input, true, &line)) {
        has_end = ends_rows(line);
        if (has_end) break;
        buf_put_bytes(&piece, line);
        if (piece.n < COPY_PIECE_BYTES) continue;
        st = sql_client_copy_data(shell->client, buf_view(&piece), err);
        buf_clear(&piece);
    }
    if (st == ST_OK) st = sql_client_copy_data(shell->client, buf_view(&piece), err);
    buf_deinit(&piece);
    const char *failure = is_interrupted(shell)                ? "it was canceled"
                          : input->lines.fault.status != ST_OK ? input->lines.fault.text
                          : has_end || is_typed                ? NULL
                                                : "the script ends before the line \\. that ends the rows";
    return st != ST_OK ? st : sql_client_copy_end(shell->client, failure, err);
}

/* ---- statements ---- */

enum status shell_send(struct shell *shell, const char *sql, struct error *err)
{
    struct sql_client_handler handler = output_begin(&shell->output);
    /* The node would warn of a script's own BEGIN, which follows the shell's. */
    if (shell->script.state == SCRIPT_OPEN && splitter_control(&shell->input->splitter) == SPLIT_BEGINS)
        handler.notice = NULL;
    enum status st = sql_client_query(shell->client, sql, &handler, err);
    while (st == ST_OK && sql_client_copying(shell->client))
        st = shell->input->kind == INPUT_ARGUMENT ? shell_send_file(shell, stdin, err)
                                                  : copy_following_lines(shell, err);
    return st;
}

void shell_note_success(struct shell *shell, uint64_t line, bool ends_transaction)
{
    if (sql_client_state(shell->client) == SQL_CLIENT_IDLE || ends_transaction) {
        shell->transaction_line = 0;
        shell->has_committed = shell->script.state == SCRIPT_AUTOCOMMIT;
    } else if (shell->transaction_line == 0) {
        shell->transaction_line = line;
    }
}

bool shell_run_statement(struct shell *shell)
{
    struct splitter *statement = &shell->input->splitter;
    struct error err = {0};
    if (!splitter_finish(statement)) return true;
    if (!script_admit(shell, splitter_control(statement))) return false;
    if (script_holds_back(&shell->script, statement)) return true;
    if (shell->input->kind == INPUT_TERMINAL) {
        buf_clear(&shell->last_typed);
        buf_put_bytes(&shell->last_typed, buf_view(&statement->text));
    }
    buf_put_u8(&statement->text, 0);
    const char *sql = (const char *)statement->text.p;
    bool ok = shell_send(shell, sql, &err) == ST_OK;
    if (!ok && shell_check_input(shell)) shell_report(shell, &err, sql, statement->line, statement->line);
    if (shell->shows_time)
        fprintf(shell->output.is_for_scripts ? stderr : stdout, "Time: %.3f ms\n",
                (double)sql_client_elapsed_ns(shell->client) / 1e6);
    fflush(stdout);
    enum split_control control = splitter_control(statement);
    if (ok) shell_note_success(shell, statement->line, control == SPLIT_COMMITS || control == SPLIT_ROLLS_BACK);
    splitter_reset(statement);
    return ok;
}

/* An error drops the rest of the line. */
static bool run_line(struct shell *shell, struct bytes line)
{
    struct shell_input *input = shell->input;
    uint64_t number = input->lines.number;
    for (;;) {
        if (is_interrupted(shell)) return shell_fail(shell, "canceled");
        enum split_event event = splitter_feed(&input->splitter, &line, number);
        if (input->splitter.text.n > PG_MESSAGE_BYTES_MAX)
            return shell_fail(shell, "the statement that begins at line %llu is longer than %d bytes",
                              (unsigned long long)input->splitter.line, PG_MESSAGE_BYTES_MAX);
        if (event == SPLIT_NEEDS_LINE) return true;
        if (event == SPLIT_COMMAND) return shell_command_run(shell, line);
        if (!shell_run_statement(shell)) return false;
    }
}

bool shell_run_each(struct shell *shell, struct shell_input *input)
{
    struct shell_input *outer = shell->input;
    struct buf own = {0}; /* COPY takes further lines while this one is in use */
    bool ok = true;
    shell->input = input;
    for (struct bytes line; ok && !input->has_quit && next_line(input, false, &line);) {
        buf_clear(&own);
        buf_put_bytes(&own, line);
        ok = run_line(shell, buf_view(&own)) || input->kind == INPUT_TERMINAL;
    }
    if (ok && !input->has_quit && input->kind != INPUT_TERMINAL)
        ok = shell_check_input(shell) && shell_run_statement(shell);
    splitter_reset(&input->splitter);
    buf_deinit(&own);
    shell->input = outer;
    return ok;
}
