/* help.c - prints the help of commands and subcommands.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/help.h"

#include <stdio.h>

#include "cli/connection.h"

static const struct cli_subcommand *chosen; /* NULL: the help is that of a whole command */
static struct buf shown;                    /* the options printed for it, separated by spaces */

static bool has_word(struct bytes list, const char *word)
{
    size_t length = strlen(word);
    for (size_t at = 0; at + length <= list.n; at++)
        if ((at == 0 || list.p[at - 1] == ' ') && memcmp(list.p + at, word, length) == 0 &&
            (at + length == list.n || list.p[at + length] == ' ' || list.p[at + length] == ','))
            return true;
    return false;
}

/* ---- options ---- */

static bool is_wanted(const char *option)
{
    if (chosen == NULL) return true;
    if (has_word(buf_view(&shown), option)) return false;
    bool is_named = has_word(bytes_str(chosen->options), option);
    if (has_word(bytes_str(chosen->options), "all but")) return !is_named;
    return is_named || has_word(BYTES_LIT("address json"), option);
}

/* An option's help may begin with the subcommands that take it, as in "create, alter: …". */
static const char *without_subcommands(const char *help)
{
    size_t length = strspn(help, "abcdefghijklmnopqrstuvwxyz-, ");
    bool names_it = chosen != NULL && strncmp(help + length, ": ", 2) == 0 &&
                    has_word(bytes_of(help, length), strrchr(chosen->name, ' ') + 1);
    return names_it ? help + length + 2 : help;
}

static void print_option(const struct cli_option *option)
{
    char left[64];
    snprintf(left, sizeof left, "--%s %s", option->name, option->argument != NULL ? option->argument : "");
    printf("  %-26s %s%s\n", left, without_subcommands(option->help),
           strcmp(option->name, "address") == 0 ? ", or $CAIRN_ADDRESS" : "");
    if (option->type == CLI_ADDRESS)
        printf("  %-26s of several, separated by commas, the first healthy one is used\n", "");
}

void cli_options_help(const struct cli_option *options, size_t count)
{
    size_t shared_count;
    const struct cli_option *shared = connection_options(&shared_count);
    if (chosen == NULL) printf("Options:\n");
    for (const struct cli_option *option = options; option < options + count; option++) {
        if (!is_wanted(option->name)) continue;
        if (chosen != NULL && shown.n == 0) printf("Options:\n");
        if (chosen != NULL) buf_printf(&shown, "%s ", option->name);
        print_option(option);
        for (size_t k = 0; strcmp(option->name, "address") == 0 && k < shared_count; k++) print_option(&shared[k]);
    }
}

void cli_help_text(const char *text)
{
    if (chosen == NULL) {
        fputs(text, stdout);
        return;
    }
    char start[64];
    snprintf(start, sizeof start, "cairn %s ", chosen->name);
    const char *label = "\nExample: ";
    for (const char *example = text; (example = strstr(example, start)) != NULL; example++, label = "         ")
        printf("%s%.*s\n", label, (int)strcspn(example, "\n"), example);
}

/* ---- commands ---- */

static bool belongs_to(const struct cli_subcommand *subcommand, const struct cli_command *command)
{
    size_t length = strlen(command->name);
    return strncmp(subcommand->name, command->name, length) == 0 && subcommand->name[length] == ' ';
}

static const struct cli_subcommand *find_named(const char *name)
{
    const struct cli_subcommand *subcommand = cli_subcommands;
    while (subcommand->name != NULL && strcmp(subcommand->name, name) != 0) subcommand++;
    return subcommand->name != NULL ? subcommand : NULL;
}

/* Options may stand before the subcommand, whose name has one word or two. */
static const struct cli_subcommand *find_subcommand(const struct cli_command *command, int word_count, char **words)
{
    const struct cli_subcommand *found = NULL;
    for (int i = 0; found == NULL && i < word_count; i++) {
        char name[64];
        snprintf(name, sizeof name, "%s %s %s", command->name, words[i], i + 1 < word_count ? words[i + 1] : "");
        found = find_named(name);
        snprintf(name, sizeof name, "%s %s", command->name, words[i]);
        if (found == NULL) found = find_named(name);
    }
    return found;
}

static void print_heading(const char *name, const char *arguments, const char *summary, const char *about)
{
    printf("cairn %s%s%s\n\n%s\n", name, arguments[0] != 0 ? " " : "", arguments, summary);
    if (about != NULL) printf("\n%s\n", about);
}

static void list_subcommands(const struct cli_command *command)
{
    bool is_first = true;
    for (const struct cli_subcommand *subcommand = cli_subcommands; subcommand->name != NULL; subcommand++) {
        if (!belongs_to(subcommand, command)) continue;
        if (is_first) printf("\nSubcommands, each with its own --help:\n");
        is_first = false;
        printf("  %-26s %s\n", subcommand->name + strlen(command->name) + 1, subcommand->summary);
    }
}

void cli_help(const struct cli_command *command, int word_count, char **words)
{
    chosen = find_subcommand(command, word_count, words);
    if (chosen != NULL) print_heading(chosen->name, chosen->arguments, chosen->summary, chosen->about);
    else print_heading(command->name, command->arguments, command->summary, command->about);
    if (chosen == NULL) list_subcommands(command);
    void (*more)(void) = chosen != NULL && chosen->more != NULL ? chosen->more : command->more;
    if (more != NULL) {
        printf("\n");
        more();
    }
    buf_deinit(&shown);
}
