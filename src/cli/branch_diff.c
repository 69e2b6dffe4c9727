/* branch_diff.c - cairn branch diff: prints how a branch differs from its parent.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "cli/branch.h"
#include "cli/cli.h"

struct printer {
    const char *address;
    struct sql_client *clients[DIFF_SESSIONS];
    size_t definitions_printed, counts_printed;
    struct arena arena;
};

static enum status open_client(void *ctx, enum diff_session session, const char *database, struct error *err)
{
    struct printer *p = ctx;
    return sql_client_open(p->address, database, &p->clients[session], err);
}

static enum status query(void *ctx, enum diff_session session, const char *sql, struct text_rows *out,
                         struct error *err)
{
    struct sql_client *client = ((struct printer *)ctx)->clients[session];
    enum status st = out != NULL ? text_rows_read(client, sql, out->arena, out, err)
                                 : sql_client_query(client, sql, NULL, err);
    return st != ST_OK && strcmp(sql_client_sqlstate(client), "42501") == 0 ? ST_DENIED : st;
}

static void print_definition(void *ctx, enum diff_session side, const char *object, const char *text)
{
    struct printer *p = ctx;
    if (p->definitions_printed++ == 0) printf("Definitions (- in the parent, + in the branch):\n");
    printf("%c %s%s", side == DIFF_PARENT ? '-' : '+', printable_of(&p->arena, object), text[0] != 0 ? ":" : "");
    const char *before = strchr(text, '\n') != NULL ? "\n      " : " ";
    for (size_t length; *text != 0; text += length + (text[length] != 0)) {
        length = strcspn(text, "\n");
        printf("%s%s", before, printable_of(&p->arena, arena_string(&p->arena, bytes_of(text, length))));
    }
    printf("\n");
}

static void print_counts(void *ctx, const char *kind, const char *name, const uint64_t counts[DIFF_COUNTS])
{
    struct printer *p = ctx;
    char number[32];
    if (p->counts_printed++ == 0)
        printf("%s%11s %11s %11s\n", p->definitions_printed != 0 ? "\n" : "", "ADDED", "CHANGED", "REMOVED");
    for (int i = 0; i < DIFF_COUNTS; i++) printf("%11s ", cli_thousands(counts[i], number));
    printf(" %s %s\n", kind, printable_of(&p->arena, name));
}

static void print_left_out(void *ctx, const char *reason) { cli_error("%s", reason); }

enum status branch_print_diff(struct sql_client *client, const char *address, const char *branch, bool since_branching,
                              struct error *err)
{
    static const struct diff_driver driver = {open_client, query, print_definition, print_counts, print_left_out};
    struct printer p = {address, {[DIFF_CALLER] = client}};
    enum status st = branch_diff(&driver, &p, branch, since_branching, err);
    if (st == ST_OK && p.definitions_printed + p.counts_printed == 0)
        printf("The branch does not differ from its parent.\n");
    sql_client_close(p.clients[DIFF_PARENT]);
    sql_client_close(p.clients[DIFF_BRANCH]);
    arena_deinit(&p.arena);
    return st;
}
