/* script.c - runs a script as one transaction.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/script.h"

#include "cli/shell/shell.h"

/* Reads up to the first token or backslash command that follows a statement. */
static bool is_lone_statement(struct shell_input *input)
{
    bool has_statement = false;
    for (struct bytes line; lines_next(&input->lines, &line);) {
        while (line.n != 0) {
            enum split_event event = splitter_feed(&input->splitter, &line, input->lines.number);
            if (event == SPLIT_COMMAND || (has_statement && input->splitter.text.n != 0)) return false;
            if (event != SPLIT_STATEMENT) continue;
            has_statement = true;
            splitter_reset(&input->splitter);
        }
    }
    return !has_statement || !splitter_finish(&input->splitter);
}

/* The shell's own BEGIN and COMMIT print no command tag. */
static bool send_own(struct shell *shell, const char *sql)
{
    struct error err = {0};
    struct sql_client_handler handler = {.notice = output_begin(&shell->output).notice, .ctx = &shell->output};
    if (sql_client_query(shell->client, sql, &handler, &err) == ST_OK) return true;
    shell_report(shell, &err, sql, shell->input->lines.number, shell->input->lines.number);
    return false;
}

static bool go_on_after_commit(struct shell *shell)
{
    struct shell_script *script = &shell->script;
    if (script->commit.text.n == 0) return shell_fail(shell, "a statement follows ROLLBACK: " SCRIPT_HINT);
    if (script->has_local_setting) return shell_fail(shell, "SET LOCAL would outlast its COMMIT: " SCRIPT_HINT);
    splitter_reset(&script->commit);
    *script = (struct shell_script){SCRIPT_OPEN, .has_work = script->has_work, .has_earlier_work = script->has_work};
    return true;
}

bool script_admit(struct shell *shell, enum split_control control)
{
    struct shell_script *script = &shell->script;
    if (script->state == SCRIPT_AUTOCOMMIT) return true;
    if (script->state == SCRIPT_ENDED && !go_on_after_commit(shell)) return false;
    if (control == SPLIT_ROLLS_BACK && script->has_earlier_work)
        return shell_fail(shell, "ROLLBACK would also undo the statements before its block: " SCRIPT_HINT);
    if (control == SPLIT_BEGINS && !script->has_own_begin) script->has_earlier_work = script->has_work;
    script->has_own_begin |= control == SPLIT_BEGINS;
    script->has_work |= control != SPLIT_BEGINS;
    script->has_local_setting |= control == SPLIT_SETS_LOCALLY;
    if (script->state != SCRIPT_NOT_BEGUN) return true;
    script->state = SCRIPT_OPEN;
    return send_own(shell, "BEGIN");
}

bool script_holds_back(struct shell_script *script, struct splitter *statement)
{
    if (script->state != SCRIPT_OPEN) return false;
    enum split_control control = splitter_control(statement);
    if (control == SPLIT_COMMITS || control == SPLIT_ROLLS_BACK) script->state = SCRIPT_ENDED;
    if (control != SPLIT_COMMITS) return false;
    script->commit = *statement;
    *statement = (struct splitter){0};
    return true;
}

static bool commit(struct shell *shell)
{
    struct shell_script script = shell->script;
    shell->script = (struct shell_script){SCRIPT_AUTOCOMMIT};
    if (script.commit.text.n == 0)
        return script.state != SCRIPT_OPEN || script.has_own_begin || send_own(shell, "COMMIT");
    shell->input->splitter = script.commit;
    return shell_run_statement(shell);
}

/* A script that was cut off must not look like a success. */
static bool check_ended(struct shell *shell)
{
    if (sql_client_state(shell->client) == SQL_CLIENT_IDLE) return true;
    output_complain("the script ends without COMMIT");
    return false;
}

/* Shell invariant 3. */
static void report_failure(struct shell *shell)
{
    enum sql_client_state state = sql_client_state(shell->client);
    unsigned long long line = shell->transaction_line;
    if (line == 0) {
        if (shell->has_committed) output_complain("the script has stopped; what it did before the error is kept");
    } else if (state == SQL_CLIENT_LOST || strcmp(sql_client_sqlstate(shell->client), "40003") == 0) {
        output_complain("it is not known whether the transaction that began at line %llu was committed", line);
    } else {
        if (!shell->output.is_for_scripts && !shell->output.has_copied) puts("ROLLBACK");
        output_complain("the transaction that began at line %llu was rolled back", line);
    }
}

bool shell_run_script(struct shell *shell, struct shell_input *input, bool autocommit)
{
    shell->input = input;
    input->lines.keeps_all = true;
    if (!autocommit && !is_lone_statement(input)) shell->script.state = SCRIPT_NOT_BEGUN;
    splitter_reset(&input->splitter);
    bool ok = shell_check_input(shell);
    lines_rewind(&input->lines);
    shell->input = NULL; /* a failure to connect has no line */
    if (!ok || !shell_connect(shell, shell->database)) return false;
    shell->input = input;
    ok = shell_run_each(shell, input) && commit(shell) && check_ended(shell);
    if (!ok) report_failure(shell);
    splitter_reset(&shell->script.commit);
    shell->input = NULL;
    return ok;
}
