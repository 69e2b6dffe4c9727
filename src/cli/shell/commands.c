/* commands.c - the backslash commands. They have psql's names, and take the rest of their line.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <strings.h>

#include "base/mem.h"
#include "cli/shell/shell.h"

enum { INCLUDE_DEPTH_MAX = 16 };
#define BLANKS " \t\r\n"

/* Cuts off the next word, and removes its quotes. It is empty at the end. */
static char *take_word(char **text)
{
    char *word = *text + strspn(*text, BLANKS), *from = word, *to = word, quote = 0;
    for (; *from != 0 && (quote != 0 || strchr(BLANKS, *from) == NULL); from++) {
        if (quote == 0 && (*from == '\'' || *from == '"')) quote = *from;
        else if ((*from == quote && from[1] == quote) || (quote == '\'' && *from == '\\' && from[1] != 0))
            *to++ = *++from;
        else if (*from == quote) quote = 0;
        else *to++ = *from;
    }
    *text = from + (*from != 0);
    *to = 0;
    return word;
}

static bool set_switch(struct shell *shell, const char *label, const char *value, bool *on)
{
    if (*value != 0 && strcasecmp(value, "on") != 0 && strcasecmp(value, "off") != 0)
        return shell_fail(shell, "'%s' is neither on nor off", value);
    *on = *value != 0 ? strcasecmp(value, "on") == 0 : !*on;
    if (!shell->output.is_for_scripts) printf("%s is %s.\n", label, *on ? "on" : "off");
    return true;
}

static bool set_timing(struct shell *shell, char *arguments)
{
    return set_switch(shell, "Timing", arguments, &shell->shows_time);
}

static bool set_expanded(struct shell *shell, char *arguments)
{
    return set_switch(shell, "Expanded display", arguments, &shell->output.expanded);
}

/* For an unusual name, pg_dump writes: \connect -reuse-previous=on "dbname='the name'" */
static bool change_database(struct shell *shell, char *arguments)
{
    char *name = take_word(&arguments);
    if (strcmp(name, "-reuse-previous=on") == 0) name = take_word(&arguments);
    if (*arguments == 0 && strncmp(name, "dbname=", strlen("dbname=")) == 0) {
        arguments = name + strlen("dbname=");
        name = take_word(&arguments);
    }
    if (*arguments != 0)
        return shell_fail(shell, "\\c takes only a database: for another user or node, start cairn sql again");
    if (shell->script.state == SCRIPT_OPEN || shell->script.state == SCRIPT_ENDED)
        return shell_fail(shell, "\\c follows a statement: " SCRIPT_HINT);
    if (sql_client_state(shell->client) == SQL_CLIENT_IN_TRANSACTION)
        return shell_fail(shell, "a transaction is open: COMMIT or ROLLBACK before \\c");
    if (!shell_connect(shell, *name != 0 && strcmp(name, "-") != 0 ? name : shell->database)) return false;
    if (!shell->output.is_for_scripts) printf("You are now connected to database \"%s\".\n", shell->database);
    return true;
}

static bool include(struct shell *shell, char *arguments)
{
    struct shell_input input = {INPUT_FILE, take_word(&arguments)};
    if (*input.path == 0 || *arguments != 0) return shell_fail(shell, "\\i takes the name of one file");
    if (shell->include_depth == INCLUDE_DEPTH_MAX)
        return shell_fail(shell, "\\i is nested more than %d deep", INCLUDE_DEPTH_MAX);
    FILE *file = fopen(input.path, "re");
    if (file == NULL) return shell_fail(shell, "'%s': %s", input.path, strerror(errno));
    lines_init(&input.lines, file, shell->encoding);
    shell->include_depth++;
    bool ok = shell_run_each(shell, &input);
    shell->include_depth--;
    mem_free(shell->restrict_key); /* of a dump that has stopped early */
    shell->restrict_key = NULL;
    lines_deinit(&input.lines);
    fclose(file);
    return ok;
}

static bool echo(struct shell *shell, char *arguments)
{
    for (const char *separator = ""; *arguments != 0; separator = " ") printf("%s%s", separator, take_word(&arguments));
    putchar('\n');
    return true;
}

static bool quit(struct shell *shell, char *arguments)
{
    shell->input->has_quit = true;
    return true;
}

static bool send(struct shell *shell, char *arguments) { return shell_run_statement(shell); }

static bool edit(struct shell *shell, char *arguments) { return terminal_edit(shell->input->terminal); }

static bool forget(struct shell *shell, char *arguments)
{
    splitter_reset(&shell->input->splitter);
    return true;
}

/* Scripts for psql often begin with \set ON_ERROR_STOP on, which is what Cairn does anyway. */
static bool set_variable(struct shell *shell, char *arguments)
{
    const char *name = take_word(&arguments), *value = take_word(&arguments);
    bool is_on = *value == 0 || strcasecmp(value, "on") == 0 || strcasecmp(value, "true") == 0 ||
                 strcmp(value, "1") == 0;
    return (strcmp(name, "ON_ERROR_STOP") == 0 && is_on) ||
           shell_fail(shell, "psql's variables are not supported: use psql");
}

/* The node treats these two alike. */
static bool set_encoding(struct shell *shell, char *arguments)
{
    return strcasecmp(arguments, "UTF8") == 0 || strcasecmp(arguments, "SQL_ASCII") == 0 ||
           shell_fail(shell, "the session's encoding is always UTF8: give --encoding for a script in another");
}

/* A dump is enclosed in these two, so that nothing which came from the dumped server can act as a command. */
static bool restrict_commands(struct shell *shell, char *arguments)
{
    shell->restrict_key = mem_strdup(arguments);
    return true;
}

static bool allow_commands(struct shell *shell, char *arguments)
{
    if (shell->restrict_key == NULL || strcmp(shell->restrict_key, arguments) != 0)
        return shell_fail(shell, "\\unrestrict needs the key that \\restrict was given");
    mem_free(shell->restrict_key);
    shell->restrict_key = NULL;
    return true;
}

static bool help(struct shell *shell, char *arguments);

static const struct shell_command {
    const char *name, *arguments;
    const char *help;                                  /* NULL: it is not listed */
    bool (*run)(struct shell *shell, char *arguments); /* NULL: shell_describe does, and the name may end in + */
} commands[] = {
    {"\\d", "[PATTERN]", "describes tables, views and indexes, or lists them"},
    {"\\dt", "[PATTERN]", "lists tables"},
    {"\\dv", "[PATTERN]", "lists views"},
    {"\\dm", "[PATTERN]", "lists materialized views"},
    {"\\di", "[PATTERN]", "lists indexes"},
    {"\\ds", "[PATTERN]", "lists sequences"},
    {"\\df", "[PATTERN]", "lists functions and procedures"},
    {"\\dn", "[PATTERN]", "lists schemas"},
    {"\\du", "[PATTERN]", "lists users and roles"},
    {"\\l", "[PATTERN]", "lists databases"},
    {"\\c", "[DATABASE]", "connects to another database", change_database},
    {"\\timing", "[on|off]", "shows how long each statement takes", set_timing},
    {"\\x", "[on|off]", "shows each value on a line of its own", set_expanded},
    {"\\i", "FILE", "runs a script", include},
    {"\\copy", "...", "runs COPY with a file of this machine", shell_copy},
    {"\\e", "", "edits the statement so far, or the last one, in $EDITOR", edit},
    {"\\echo", "TEXT", "prints the text", echo},
    {"\\g", "", "runs the statement so far, as a semicolon does", send},
    {"\\r", "", "forgets the statement so far, as Ctrl-C does", forget},
    {"\\?", "", "shows this list", help},
    {"\\q", "", "quits, as Ctrl-D does", quit},
    {"\\connect", "[DATABASE]", NULL, change_database},
    {"\\edit", "", NULL, edit},
    {"\\include", "FILE", NULL, include},
    {"\\list", "[PATTERN]"},
    {"\\quit", "", NULL, quit},
    {"\\set", "NAME VALUE", NULL, set_variable},
    {"\\encoding", "NAME", NULL, set_encoding},
    {"\\restrict", "KEY", NULL, restrict_commands},
    {"\\unrestrict", "KEY", NULL, allow_commands},
};

const char *shell_command_name(size_t index) { return commands[index].help != NULL ? commands[index].name : NULL; }

static bool help(struct shell *shell, char *arguments)
{
    for (const struct shell_command *c = commands; c->help != NULL; c++)
        printf("  %-8s %-11s %s\n", c->name, c->arguments, c->help);
    printf(
        "A pattern is NAME or SCHEMA.NAME, with * and ? as wildcards. \\d+, \\dt+ and the like also show comments.\n");
    return true;
}

struct invocation {
    const struct shell_command *command;
    bool has_plus;
    struct bytes arguments;
};

static bool parse(struct shell *shell, struct bytes line, struct invocation *out)
{
    while (strchr(BLANKS ";", line.p[line.n - 1]) != NULL) line.n--;
    size_t size = 1;
    while (size < line.n && strchr(BLANKS, line.p[size]) == NULL) size++;
    *out = (struct invocation){NULL, line.p[size - 1] == '+', text_trim_blanks(bytes_of(line.p + size, line.n - size))};
    struct bytes name = bytes_of(line.p, size - out->has_plus);
    if (bytes_equal_nocase(name, "\\copy")) name = BYTES_LIT("\\copy");
    for (const struct shell_command *c = commands; c < commands + ARRAY_COUNT(commands); c++)
        if (bytes_equal(name, bytes_str(c->name)) && (!out->has_plus || c->run == NULL)) out->command = c;
    const struct shell_command *c = out->command;
    const char *problem = NULL;
    if (c == NULL) problem = "is not a command of cairn sql: \\? lists them";
    else if (c->run == edit && shell->input->kind != INPUT_TERMINAL) problem = "works only at a terminal";
    else if (*c->arguments == 0 && out->arguments.n != 0) problem = "takes no arguments";
    else if (shell->restrict_key != NULL && c->run != allow_commands)
        problem = "is not allowed between \\restrict and \\unrestrict";
    else if (shell->input->kind != INPUT_TERMINAL && shell->input->splitter.text.n != 0 && c->run != send)
        problem = "is inside a statement: is a semicolon or a quote missing?";
    if (problem != NULL) shell_fail(shell, "%.*s %s", (int)MIN(size, 40u), (const char *)line.p, problem);
    return problem == NULL;
}

bool shell_command_run(struct shell *shell, struct bytes line)
{
    struct invocation call;
    if (!parse(shell, line, &call)) return false;
    char *arguments = mem_zalloc(call.arguments.n + 1);
    memcpy(arguments, call.arguments.p, call.arguments.n);
    bool was_shown = call.command->run == NULL && shell_show_own_schema(shell, call.arguments);
    bool ok = call.command->run != NULL ? call.command->run(shell, arguments)
                                        : shell_describe(shell, call.command->name + 1, call.has_plus, arguments);
    if (was_shown) shell_hide_own_schema(shell);
    mem_free(arguments);
    return ok;
}
