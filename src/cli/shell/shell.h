/* shell.h - a session of `cairn sql`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: a function that returns false has printed why. */
#ifndef CAIRN_CLI_SHELL_SHELL_H
#define CAIRN_CLI_SHELL_SHELL_H

#include "cli/shell/lines.h"
#include "cli/shell/output.h"
#include "cli/shell/script.h"

enum input_kind { INPUT_ARGUMENT, INPUT_FILE, INPUT_TERMINAL };

/* Where statements come from. */
struct shell_input {
    enum input_kind kind;
    const char *path; /* of \i; else NULL */
    struct lines lines;
    struct splitter splitter;
    struct terminal *terminal;
    bool has_quit;
};

struct shell {
    const char *address;
    char *database;
    struct sql_client *client;
    struct output output;
    const char *encoding; /* of the files that have no byte-order mark; NULL: UTF-8 */
    struct shell_input *input;
    struct shell_script script;
    unsigned include_depth;
    bool shows_time;
    struct buf last_typed;              /* the statement that \e begins with */
    char *restrict_key;                 /* between \restrict and \unrestrict, the only command that is then allowed */
    uint64_t transaction_line;          /* of the first statement that has succeeded and is not committed; 0: none */
    bool has_committed;                 /* any statement */
    volatile sig_atomic_t *interrupted; /* at a terminal, Ctrl-C sets it; else NULL */
};

/* shell.c */
bool shell_connect(struct shell *shell, const char *database); /* after a failure, the former connection stays */
void shell_deinit(struct shell *shell);
/* Prints the results, and gives COPY its rows. It does not print the error. */
enum status shell_send(struct shell *shell, const char *sql, struct error *err);
enum status shell_send_file(struct shell *shell, FILE *rows, struct error *err); /* to the COPY that waits for them */
void shell_note_success(struct shell *shell, uint64_t line, bool ends_transaction); /* of a statement */
/* `sql` began at `first_line`, and the statement of it that failed at `statement_line`. */
void shell_report(struct shell *shell, const struct error *err, const char *sql, uint64_t first_line,
                  uint64_t statement_line);
bool shell_fail(struct shell *shell, const char *format, ...) __attribute__((format(printf, 2, 3))); /* adds the line */
bool shell_check_input(struct shell *shell);                         /* after its last line: has it ended in order? */
bool shell_run_statement(struct shell *shell);                       /* that in the input's splitter, if there is one */
bool shell_run_each(struct shell *shell, struct shell_input *input); /* statement by statement, to its end */

/* commands.c. `line` begins with the backslash. */
bool shell_command_run(struct shell *shell, struct bytes line);
const char *shell_command_name(size_t index); /* with its backslash; NULL after the last */

/* describe.c. `command` is "dt" or the like, and `pattern` may be empty. */
bool shell_describe(struct shell *shell, const char *command, bool with_comments, const char *pattern);
void shell_put_literal(struct buf *sql, struct bytes text);
/* The catalogs hide the schema cairn. If the name is in it, this shows it, and returns whether it has to be hidden again. */
bool shell_show_own_schema(struct shell *shell, struct bytes name);
void shell_hide_own_schema(struct shell *shell);

/* copy.c */
bool shell_copy(struct shell *shell, char *arguments);

/* terminal.c */
bool terminal_run(struct shell *shell);
/* Puts what is typed next into the input's lines. False after Ctrl-D; for a row of COPY, also after Ctrl-C. */
bool terminal_read(struct terminal *terminal, bool is_row);
/* Opens the statement so far, or else the last one, in the editor. What is saved there is read next, as if it were typed. */
bool terminal_edit(struct terminal *terminal);

/* completion.c. Appends the words that could replace the last one of `text`, each with a zero after it, and returns that word. */
struct bytes completion_find(struct shell *shell, struct bytes text, struct buf *out);

#endif
