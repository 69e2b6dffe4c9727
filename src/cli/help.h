/* help.h - prints the help of a command, or only the part that concerns one of its subcommands.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a command's help function prints everything, with cli_options_help and cli_help_text. For a subcommand, those two
 *            leave out what its row in subcommands.c does not name.
 * Threading: the main thread. */
#ifndef CAIRN_CLI_HELP_H
#define CAIRN_CLI_HELP_H

#include "cli/cli.h"

struct cli_subcommand {
    const char *name; /* with its command: "backup schedule set" */
    const char *arguments;
    const char *summary;
    /* Its options beside --address and --json, separated by spaces. After "all but", those that it does not take. */
    const char *options;
    const char *about;  /* may be NULL */
    void (*more)(void); /* in place of the command's; may be NULL */
};

extern const struct cli_subcommand cli_subcommands[]; /* up to the first without a name */

/* `words` follow the command's name on the command line, and may name a subcommand. */
void cli_help(const struct cli_command *command, int word_count, char **words);

#endif
