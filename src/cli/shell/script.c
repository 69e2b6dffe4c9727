/* script.c - runs a script as one transaction if it can be one, and otherwise statement by statement.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Programs rely on a script being sent as one query, which the node runs as one transaction. So only a script that would fail
 * that way is divided: one with a backslash command, with rows of COPY, or with a statement that must run alone. The script is
 * kept in memory only until the first of these, which in a dump comes early. */
#include "cli/shell/shell.h"

enum verdict { AS_ONE_QUERY, ONE_BY_ONE, REFUSED };

struct statement_place {
    uint64_t line;
    bool ends_transaction;
};

static enum verdict survey_statement(struct shell_input *input, struct buf *places)
{
    struct splitter *statement = &input->splitter;
    struct statement_place place = {statement->line, splitter_ends_transaction(statement)};
    bool divides = splitter_must_run_alone(statement) ||
                   (input->kind == INPUT_FILE && splitter_copies_from_client(statement));
    buf_put(places, &place, sizeof place);
    splitter_reset(statement);
    return divides ? ONE_BY_ONE : AS_ONE_QUERY;
}

static enum verdict survey(struct shell *shell, struct buf *places)
{
    struct shell_input *input = shell->input;
    for (struct bytes line; lines_next(&input->lines, &line);) {
        enum split_event event;
        while ((event = splitter_feed(&input->splitter, &line, input->lines.number)) == SPLIT_STATEMENT)
            if (survey_statement(input, places) == ONE_BY_ONE) return ONE_BY_ONE;
        /* A stray backslash must not make the statements before it commit. */
        if (event == SPLIT_COMMAND) return shell_command_check(shell, line) ? ONE_BY_ONE : REFUSED;
    }
    if (!shell_check_input(shell)) return REFUSED;
    return splitter_finish(&input->splitter) ? survey_statement(input, places) : AS_ONE_QUERY;
}

static bool run_as_one_query(struct shell *shell, const struct statement_place *places, size_t count)
{
    struct buf *text = &shell->input->lines.buffer;
    struct error err = {0};
    buf_reserve(text, 1);
    text->p[text->n] = 0;
    bool ok = shell_send(shell, (const char *)text->p, &err) == ST_OK;
    size_t done = MIN(shell->output.completed_count, count);
    for (size_t i = 0; i < done; i++) {
        if (places[i].ends_transaction) shell->transaction_line = 0;
        else if (shell->transaction_line == 0) shell->transaction_line = places[i].line;
    }
    if (ok) return true;
    shell_report(shell, &err, (const char *)text->p, 1, count != 0 ? places[MIN(done, count - 1)].line : 1);
    if (count > 1 && strcmp(sql_client_sqlstate(shell->client), "25001") == 0)
        output_complain("this script is one transaction; --autocommit runs each statement by itself");
    return false;
}

/* Shell invariant 3. */
static void report_outcome(struct shell *shell, bool ok)
{
    enum sql_client_state state = sql_client_state(shell->client);
    unsigned long long line = shell->transaction_line;
    if (ok) {
        if (state != SQL_CLIENT_IDLE)
            output_complain("WARNING: the script ends without COMMIT, so its open transaction is rolled back");
    } else if (line == 0) {
        if (shell->has_committed) output_complain("the script has stopped; what it did before the error is kept");
    } else if (state == SQL_CLIENT_LOST || strcmp(sql_client_sqlstate(shell->client), "40003") == 0) {
        output_complain("it is not known whether the transaction that began at line %llu was committed", line);
    } else {
        if (!shell->output.csv && !shell->output.has_copied) puts("ROLLBACK");
        output_complain(
            "the transaction that began at line %llu was rolled back%s", line,
            shell->output.has_changed_roles ? ", except for the roles and grants that 'cairn user list' shows" : "");
    }
}

bool shell_run_script(struct shell *shell, struct shell_input *input, bool autocommit)
{
    struct buf places = {0};
    shell->input = input;
    input->lines.keeps_all = true;
    enum verdict verdict = autocommit ? ONE_BY_ONE : survey(shell, &places);
    splitter_reset(&input->splitter);
    shell->input = NULL; /* a failure to connect has no line */
    bool connected = verdict != REFUSED && shell_connect(shell, shell->database), ok = false;
    shell->input = input;
    if (connected && verdict == AS_ONE_QUERY) {
        ok = run_as_one_query(shell, (const struct statement_place *)places.p,
                              places.n / sizeof(struct statement_place));
    } else if (connected) {
        lines_rewind(&input->lines);
        ok = shell_run_each(shell, input);
    }
    if (connected) report_outcome(shell, ok);
    shell->input = NULL;
    buf_deinit(&places);
    return ok;
}
