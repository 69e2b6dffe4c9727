/* copy.c - \copy: COPY with a file of the client's machine.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/shell/copy_line.h"
#include "cli/shell/shell.h"

struct written_file {
    FILE *file;
    bool is_emptied;
    char tag[32];
};

/* The file keeps its content until the node sends rows, so a mistyped statement does not empty it. A pipe can't be truncated. */
static void write_rows(void *ctx, struct bytes rows)
{
    struct written_file *written = ctx;
    if (!written->is_emptied) (void)!ftruncate(fileno(written->file), 0);
    written->is_emptied = true;
    fwrite(rows.p, 1, rows.n, written->file);
}

static void end_rows(void *ctx, const char *tag)
{
    struct written_file *written = ctx;
    write_rows(written, BYTES_LIT(""));
    snprintf(written->tag, sizeof written->tag, "%s", tag);
}

static bool report(struct shell *shell, enum status st, const struct error *err, const char *sql, uint64_t line)
{
    if (st == ST_OK) shell_note_success(shell, line, false);
    else shell_report(shell, err, sql, line, line);
    return st == ST_OK;
}

static bool copy_file(struct shell *shell, const struct copy_line *line, const char *path)
{
    const char *sql = (const char *)line->sql.p;
    struct error err = {0};
    if (!line->is_from && shell->input->kind == INPUT_FILE)
        return shell_fail(shell,
                          "a script can't write a file: use \\copy … TO STDOUT, or give the command as an argument");
    struct written_file written = {fopen(path, line->is_from ? "re" : "ae")};
    if (written.file == NULL) return shell_fail(shell, "'%s': %s", path, strerror(errno));
    struct sql_client_handler handler = {.copy_data = write_rows, .complete = end_rows, .ctx = &written};
    if (line->is_from) handler = output_begin(&shell->output);
    enum status st = sql_client_query(shell->client, sql, &handler, &err);
    while (st == ST_OK && sql_client_copying(shell->client)) st = shell_send_file(shell, written.file, &err);
    bool has_failed = ferror(written.file) != 0;
    has_failed = fclose(written.file) != 0 || has_failed;
    if (!report(shell, st, &err, sql, shell->input->lines.number)) return false;
    if (has_failed) return shell_fail(shell, "'%s' could not be written whole", path);
    if (!line->is_from && !shell->output.is_for_scripts) puts(written.tag);
    return true;
}

static bool run_copy(struct shell *shell, const struct copy_line *line)
{
    const char *sql = (const char *)line->sql.p, *path = (const char *)line->path.p, *home = getenv("HOME");
    uint64_t number = shell->input->lines.number;
    struct error err = {0};
    if (!script_admit(shell, SPLIT_NO_CONTROL)) return false;
    if (path == NULL) return report(shell, shell_send(shell, sql, &err), &err, sql, number);
    if (home == NULL || strncmp(path, "~/", 2) != 0) return copy_file(shell, line, path);
    struct buf expanded = {0};
    buf_printf(&expanded, "%s%s%c", home, path + 1, 0);
    bool ok = copy_file(shell, line, (const char *)expanded.p);
    buf_deinit(&expanded);
    return ok;
}

bool shell_copy(struct shell *shell, char *arguments)
{
    struct copy_line line = {0};
    struct error err;
    bool ok = copy_line_parse(arguments, &line, &err) == ST_OK ? run_copy(shell, &line)
                                                               : shell_fail(shell, "%s", err.text);
    copy_line_deinit(&line);
    return ok;
}
