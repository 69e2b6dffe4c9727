/* branch_diff.c - cairn branch diff: prints how a branch differs from its parent.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "cli/cli.h"
#include "cli/project/branch.h"

struct printer {
    size_t definitions_printed, counts_printed, left_out;
    const char *database; /* of the last definition; "": it is of none */
    struct arena arena;
};

static const char *text_of(const json_t *difference, const char *member)
{
    const char *text = json_string_value(json_object_get(difference, member));
    return text != NULL ? text : "";
}

static void print_definition(struct printer *p, const json_t *difference)
{
    const char *text = text_of(difference, "text"), *database = text_of(difference, "database");
    if (p->definitions_printed == 0 || strcmp(database, p->database) != 0)
        printf("%sDefinitions%s%s (- in the parent, + in the branch):\n", p->definitions_printed != 0 ? "\n" : "",
               database[0] != 0 ? " in database " : "", printable_of(&p->arena, database));
    p->definitions_printed++;
    p->database = database;
    printf("%c %s%s", strcmp(text_of(difference, "side"), "parent") == 0 ? '-' : '+',
           printable_of(&p->arena, text_of(difference, "object")), text[0] != 0 ? ":" : "");
    const char *before = strchr(text, '\n') != NULL ? "\n      " : " ";
    for (size_t length; *text != 0; text += length + (text[length] != 0)) {
        length = strcspn(text, "\n");
        printf("%s%s", before, printable_of(&p->arena, arena_string(&p->arena, bytes_of(text, length))));
    }
    printf("\n");
}

static void print_counts(struct printer *p, const json_t *difference)
{
    static const char *const counts[] = {"added", "changed", "removed"};
    const char *database = text_of(difference, "database");
    char number[32];
    if (p->counts_printed++ == 0)
        printf("%s%11s %11s %11s\n", p->definitions_printed != 0 ? "\n" : "", "ADDED", "CHANGED", "REMOVED");
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++)
        printf("%11s ", cli_thousands((uint64_t)json_integer_value(json_object_get(difference, counts[i])), number));
    printf(" %s %s%s%s\n", text_of(difference, "kind"), printable_of(&p->arena, text_of(difference, "name")),
           database[0] != 0 ? " of " : "", printable_of(&p->arena, database));
}

static void print_left_out(struct printer *p, const json_t *difference)
{
    p->left_out++;
    cli_error("%s", printable_of(&p->arena, text_of(difference, "left_out")));
}

static void print_each(struct printer *p, const json_t *differences, const char *with_member,
                       void (*print)(struct printer *p, const json_t *difference))
{
    for (size_t i = 0; i < json_array_size(differences); i++)
        if (json_object_get(json_array_get(differences, i), with_member) != NULL)
            print(p, json_array_get(differences, i));
}

void branch_print_diff(const json_t *answer)
{
    const json_t *differences = json_object_get(answer, "differences");
    struct printer p = {0};
    print_each(&p, differences, "left_out", print_left_out);
    print_each(&p, differences, "side", print_definition);
    print_each(&p, differences, "kind", print_counts);
    if (json_is_true(json_object_get(answer, "cut"))) printf("There are more differences.\n");
    if (p.definitions_printed + p.counts_printed == 0)
        printf("The %sbranch does not differ from its parent.\n", p.left_out != 0 ? "rest of the " : "");
    arena_deinit(&p.arena);
}
