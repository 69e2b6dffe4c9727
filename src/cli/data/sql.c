/* sql.c - cairn sql: runs a statement or a script, or is a shell at a terminal.
 * SPDX-License-Identifier: Apache-2.0 */
#include <unistd.h>

#include "base/mem.h"
#include "cli/cli.h"
#include "cli/result.h"
#include "cli/shell/shell.h"

static struct {
    const char *address, *database, *encoding;
    bool csv, autocommit;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "the database to use [cairn]", 0, 0},
    {"csv", CLI_FLAG, &options.csv, NULL, "prints rows as CSV with a header, and no command tags", 0, 0},
    {"json", CLI_FLAG, &cli_json, NULL, "prints the result of each statement as JSON, on one line", 0, 0},
    {"autocommit", CLI_FLAG, &options.autocommit, NULL, "commits each statement of a script by itself", 0, 0},
    {"encoding", CLI_TEXT, &options.encoding, "NAME",
     "of scripts and rows, such as windows-1251 [utf-8, or a byte-order mark]", 0, 0},
};

void sql_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf(
        "\nAt a terminal it is a shell, in which \\? lists the commands. Otherwise it runs its argument, or a script from\n"
        "standard input. A script is one transaction: at its first error it stops, keeps nothing, and exits with 1. Give\n"
        "--autocommit to one that can't be, because it has CREATE DATABASE or VACUUM, for example. With an\n"
        "argument, COPY … FROM STDIN reads its rows from standard input. Example: cairn sql 'SELECT version()'\n");
}

static bool run_script(struct shell *shell, const char *argument)
{
    struct shell_input input = {argument != NULL ? INPUT_ARGUMENT : INPUT_FILE};
    if (argument != NULL) buf_put_bytes(&input.lines.buffer, bytes_str(argument));
    else lines_init(&input.lines, stdin, shell->encoding);
    bool ok = shell_run_script(shell, &input, options.autocommit);
    lines_deinit(&input.lines);
    return ok;
}

int sql_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.database = "cairn";
    options.encoding = NULL;
    options.csv = options.autocommit = false;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    const char *encoding = options.encoding != NULL ? encoding_find(options.encoding) : NULL;
    if (options.encoding != NULL && encoding == NULL) {
        cli_error("--encoding: '%s' is not a known encoding", options.encoding);
        return EXIT_USAGE;
    }
    if (options.csv && cli_json) {
        cli_error("give --csv or --json, not both");
        return EXIT_USAGE;
    }
    struct shell shell = {options.address, mem_strdup(options.database),
                          .output = {.is_for_scripts = options.csv || cli_json, .json = cli_json},
                          .encoding = encoding};
    bool ok = argc == 1 && isatty(STDIN_FILENO) ? terminal_run(&shell) : run_script(&shell, argc > 1 ? argv[1] : NULL);
    shell_deinit(&shell);
    return ok ? EXIT_OK : EXIT_FAILED;
}
